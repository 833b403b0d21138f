"""An application that embeds the client. serve_promises_linux_test.go lists its commands."""
import asyncio
import os
import signal

import lead


async def step(term: str) -> None:
    print("working in term", term, flush=True)
    await asyncio.sleep(0.1)
    print("done in term", term, flush=True)


async def fail(term: str) -> None:
    raise ValueError("the job failed")


async def work() -> None:
    job = fail
    terms = []

    async def recorded(term: str) -> None:
        terms.append(term)
        await job(term)

    while True:
        terms.clear()
        try:
            if not await lead.if_leading_async(recorded) and terms:
                print("the call returned false", flush=True)
        except ValueError:
            print("caught the job's error", flush=True)
            job = step
        await asyncio.sleep(0.01)


async def start() -> None:
    lead.start()
    if "work" not in tasks:
        tasks["work"] = asyncio.create_task(work())
    print("started", flush=True)


async def stop() -> None:
    print("stop returned", str(await lead.stop_async()).lower(), flush=True)


async def probe() -> None:
    try:
        print("leading", str(await lead.if_leading_async(lambda term: asyncio.sleep(0))).lower(), flush=True)
    except RuntimeError:
        print("leading unknown", flush=True)


async def be_child() -> int:
    try:
        await lead.if_leading_async(step)
    except RuntimeError:
        return 0 if await lead.stop_async() else 1
    return 2


def read_commands() -> None:
    commands = os.read(0, 4096).decode().split()
    if not commands:
        os._exit(0)
    for command in commands:
        if command == "fork":
            child = os.fork()
            if child == 0:
                os._exit(asyncio.run(be_child()))
            print("child exited with", os.waitpid(child, 0)[1], flush=True)
        else:
            tasks[command] = asyncio.create_task({"start": start, "stop": stop, "probe": probe}[command]())


async def main() -> None:
    loop = asyncio.get_running_loop()
    terminated = asyncio.Event()
    loop.add_signal_handler(signal.SIGTERM, terminated.set)
    loop.add_reader(0, read_commands)
    if "UNSTARTED" not in os.environ:
        await start()
    await terminated.wait()
    if not await lead.stop_async():
        os._exit(1)


tasks: dict[str, asyncio.Task[None]] = {}
asyncio.run(main())
