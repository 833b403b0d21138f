"""An application whose step is canceled on SIGTERM. The argument names the case."""
import asyncio
import os
import signal
import sys
import time
from contextlib import suppress

import lead

HOLD = os.environ["WORK"] + ".hold"


def blocking_step(term: str) -> None:
    print("working in term", term, flush=True)
    time.sleep(0.1)
    if os.path.exists(HOLD):
        print("holding", flush=True)
        while os.path.exists(HOLD):
            time.sleep(0.01)
    print("done in term", term, flush=True)


async def in_thread(term: str) -> None:
    await asyncio.to_thread(blocking_step, term)


async def swallowing(term: str) -> None:
    thread = asyncio.get_running_loop().run_in_executor(None, blocking_step, term)
    while not thread.done():
        with suppress(asyncio.CancelledError):
            await asyncio.shield(thread)


async def work() -> None:
    while True:
        await lead.if_leading_async(in_thread if sys.argv[1] == "task" else swallowing)
        await asyncio.sleep(0.01)


async def main() -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    lead.start()
    task = asyncio.create_task(work())
    await terminated.wait()
    print("canceling", flush=True)
    if sys.argv[1] == "task":  # otherwise asyncio.run cancels all tasks
        while not task.done():  # repeatedly, as AnyIO does
            task.cancel()
            await asyncio.sleep(0.01)


asyncio.run(main())
