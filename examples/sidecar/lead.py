"""Does work only while this instance is the leader.

Run the sidecar next to it: leader serve --attended --key NAME
"""
import http.client
import os
import sys
import threading
import time
from contextlib import closing

NOT_LEADING = "", 0, 0
lease = NOT_LEADING  # on the leader: the term, and its deadline in Unix time and in uptime
working = threading.Lock()


def step(term):
    """Do one short step of the work. The term is a fencing token."""
    print("working in term", term, flush=True)
    time.sleep(0.1)
    print("done in term", term, flush=True)


def attend():
    global lease
    while True:
        try:
            with closing(http.client.HTTPConnection(os.environ.get("SIDECAR", "127.0.0.1:4040"))) as sidecar:
                sidecar.request("GET", f"/lead?pid={os.getpid()}")
                for line in sidecar.getresponse():
                    word, *rest = line.decode().split()
                    lease = (rest[0], float(rest[1]), float(rest[2])) if word == "lead" else NOT_LEADING
                    if word == "stop":
                        with working:  # wait for the current step to finish,
                            break  # then disconnect
                    if word not in ("lead", "follow"):
                        print("leader says:", line.decode(), file=sys.stderr)
        except (OSError, http.client.HTTPException) as error:
            print("no sidecar:", error, file=sys.stderr)
        lease = NOT_LEADING
        time.sleep(1)


def uptime():
    with open("/proc/uptime") as clock:
        return float(clock.read().split()[0])


threading.Thread(target=attend, daemon=True).start()
while True:
    with working:
        term, until, until_uptime = lease
        if time.time() < until and uptime() < until_uptime:
            step(term)
    time.sleep(0.01)
