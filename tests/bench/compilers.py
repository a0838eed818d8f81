"""How much CPU the optimising compilers of the JVMs take, which tells whether they are warm."""

import contextlib
import time
from pathlib import Path

#: A JVM is warm when its compiler takes less than this share of a core.
WARM_BELOW = 0.05


def _java_threads():
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "comm").read_text() == "java\n":
                yield from (process / "task").iterdir()


def _compiler_seconds():
    seconds = {}
    for thread in _java_threads():
        with contextlib.suppress(OSError):
            if (thread / "comm").read_text().startswith("C2 Compiler"):
                seconds[thread] = int((thread / "schedstat").read_text().split()[0]) / 1e9
    return seconds


class Watch:
    """Counts the JVMs that run from now until `share`, and so none whose start is measured.

    Those of other programs count too, because their compilers take the same cores.
    """

    def __init__(self):
        self._began = time.monotonic()
        self._before = _compiler_seconds()

    def share(self):
        """The share of a core that they have spent on compiling."""
        now = _compiler_seconds()
        spent = sum(now[thread] - self._before[thread] for thread in now.keys() & self._before)
        return spent / (time.monotonic() - self._began)
