"""Serves service.py with uvicorn, and starts a new server in the same process for each line of input."""
import asyncio
import sys

import uvicorn

import service


async def main() -> None:
    while True:
        server = uvicorn.Server(uvicorn.Config(service.app, port=0))
        serving = asyncio.create_task(server.serve())
        line = await asyncio.to_thread(sys.stdin.readline)
        server.should_exit = True
        await serving
        if not line:
            return
        print("restarting", flush=True)


asyncio.run(main())
