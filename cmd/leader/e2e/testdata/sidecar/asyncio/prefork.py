"""A server that leaves the election before it forks, and whose worker joins the election again."""
import asyncio
import os

import lead


async def step(term: str) -> None:
    print("working in term", term, flush=True)


async def work() -> None:
    lead.start()
    while True:
        await lead.if_leading_async(step)
        await asyncio.sleep(0.1)


lead.start()
asyncio.run(lead.stop_async())
if os.fork() == 0:
    asyncio.run(work())
os.wait()
