"""A server whose forked worker exits during a hung job, and prints how long its exit took."""
import atexit
import os
import threading
import time

import lead

hanging = threading.Event()


def hang(term: str) -> None:
    hanging.set()
    time.sleep(3600)


def work() -> None:
    while not lead.if_leading(hang):
        time.sleep(0.01)


@atexit.register  # first, so that it runs after the client's handlers
def report() -> None:
    if hanging.is_set():
        print(f"{time.monotonic() - exit_started:f}s")


lead.start()
lead.stop()
if os.fork() == 0:
    lead.start()
    threading.Thread(target=work, daemon=True).start()
    hanging.wait()
    exit_started = time.monotonic()
else:
    os.wait()
