"""Ends the servers and removes the folders of a test process that could not do so itself.

pytest-xdist kills a worker that is still tearing down ten seconds after an interrupt. So each
process tells this program, through a pipe, what it has made. The pipe closes however it ends.
"""

import contextlib
import functools
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

_GRACE_S = 10
_lock = threading.Lock()


def watch_server(pid, stop_signal):
    """`pid` is a child that leads a process group."""
    _tell("servers", [pid, start_time(pid), stop_signal])


def watch_folder(path):
    _tell("folders", os.path.abspath(path))


def start_time(pid):
    """Tells a process from a later one with the same id; None once it has ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return None
    return None if fields[0] == b"Z" else int(fields[19])


def _tell(kind, item):
    with _lock:
        print(json.dumps([kind, item]), file=_janitor().stdin, flush=True)


@functools.cache
def _janitor():
    """Its own session keeps it from the signals that end the run."""
    return subprocess.Popen(
        [sys.executable, "-I", "-S", __file__],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        text=True,
        start_new_session=True,
    )


def _stop(pid, started, stop_signal):
    def runs():
        return started is not None and start_time(pid) == started

    for number in (stop_signal, signal.SIGKILL):
        if not runs():
            return
        with contextlib.suppress(ProcessLookupError):
            os.killpg(pid, number)
            os.killpg(pid, signal.SIGCONT)  # The test may have frozen it.
        deadline = time.monotonic() + _GRACE_S
        while runs() and time.monotonic() < deadline:
            time.sleep(0.05)


def main():
    made = {"servers": [], "folders": []}
    for kind, item in map(json.loads, sys.stdin):
        made[kind].append(item)
    for server in reversed(made["servers"]):
        _stop(*server)
    for folder in made["folders"]:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
