"""An application that embeds the client. Two tasks call if_leading_async, without a web server."""
import asyncio
import os
import signal
import sys
from pathlib import Path

import lead


async def step(term: str) -> None:
    print("working in term", term, flush=True)
    await asyncio.sleep(0.1)
    print("done in term", term, flush=True)


async def fail(term: str) -> None:
    raise ValueError("the job failed")


async def work() -> None:
    job = fail
    while True:
        try:
            await lead.if_leading_async(job)
        except ValueError:
            print("caught the job's error", flush=True)
            job = step
        await asyncio.sleep(0.01)


async def take_message(term: str) -> None:
    Path(os.environ["WORK"] + ".message").unlink(missing_ok=True)


async def take_messages() -> None:
    while True:
        await lead.if_leading_async(take_message)
        await asyncio.sleep(0.05)


async def leave() -> None:
    print("stop returned", str(await lead.stop_async()).lower(), flush=True)


async def be_child() -> int:
    try:
        await lead.if_leading_async(step)
    except RuntimeError:
        return 0 if await lead.stop_async() else 1
    return 2


def fork() -> None:  # each input asks for a child
    if not os.read(0, 100):
        sys.exit()
    child = os.fork()
    if child == 0:
        os._exit(asyncio.run(be_child()))
    print("child exited with", os.waitpid(child, 0)[1], flush=True)


async def main() -> None:
    loop = asyncio.get_running_loop()
    terminated = asyncio.Event()
    tasks = [asyncio.create_task(work()), asyncio.create_task(take_messages())]
    loop.add_signal_handler(signal.SIGTERM, terminated.set)
    loop.add_signal_handler(signal.SIGUSR2, lambda: tasks.append(asyncio.create_task(leave())))
    loop.add_reader(0, fork)
    lead.start()
    await terminated.wait()
    if not await lead.stop_async():
        os._exit(1)


asyncio.run(main())
