import asyncio
import logging
import os
from contextlib import asynccontextmanager
from typing import AsyncIterator

from starlette.applications import Starlette

import lead


async def step(term: str) -> None:
    print("working in term", term, flush=True)
    await asyncio.sleep(0.1)
    print("done in term", term, flush=True)


async def work() -> None:
    while True:
        try:
            await lead.if_leading_async(step)
        except Exception:
            logging.exception("the step failed")
        await asyncio.sleep(0.2)


@asynccontextmanager
async def lifespan(app: Starlette) -> AsyncIterator[None]:
    lead.start()
    task = asyncio.create_task(work())
    yield
    if not await lead.stop_async():  # waits up to 20 s for the step
        os._exit(1)  # a normal exit could keep waiting for a hung step
    task.cancel()  # now close what the step uses


app = Starlette(lifespan=lifespan)
