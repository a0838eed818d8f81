"""A plugin that notes the wall and CPU seconds of each test file beside the run's JUnit file.

A worker runs one file at a time, so the CPU time is that of the worker and all its descendants:
servers, relays and clients. It lacks only the common broker, which is no worker's child.
"""

import collections
import contextlib
import os
import time
from pathlib import Path

import pytest


def cpu_seconds_of_tree(root):
    """Of a process and its descendants, including those that have ended and were waited for."""
    children, ticks = collections.defaultdict(list), {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            children[int(fields[1])].append(pid)
            ticks[pid] = sum(map(int, fields[11:15]))
    tree = [root]
    for pid in tree:
        tree += children[pid]
    return sum(ticks[pid] for pid in tree) / os.sysconf("SC_CLK_TCK")


class Recorder:
    """Appends lines of `FILE WALL CPU CASES` to NAME.times, where the JUnit file is NAME.xml."""

    def __init__(self, junit_path):
        self._path = Path(junit_path).absolute().with_suffix(".times")
        self._cases = 0

    @staticmethod
    def _clocks():
        return time.monotonic(), cpu_seconds_of_tree(os.getpid())

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item, nextitem):
        if self._cases == 0:
            self._began = self._clocks()
        self._cases += 1
        yield
        if nextitem is None or nextitem.path != item.path:
            wall, cpu = (now - then for now, then in zip(self._clocks(), self._began, strict=True))
            self._path.parent.mkdir(parents=True, exist_ok=True)
            with self._path.open("a") as out:
                out.write(f"{item.nodeid.partition('::')[0]} {wall:.1f} {cpu:.1f} {self._cases}\n")
            self._cases = 0
