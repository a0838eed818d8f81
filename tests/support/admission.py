"""A hook for conftest.py by which a worker begins no test while the processors are overloaded.

The number of workers suits a fast machine, on which most of them wait. On a slow one they would
only delay each other, until the timers of brokers and relays fire at moments that no test intends.
"""

import os
import time
from pathlib import Path

import pytest

#: The worker itself and the builds that run at the lowest priority count too.
_RUNNABLE_PER_CORE = 2
_LOOK_INTERVAL_S = 0.5
#: The load may be somebody else's.
_WAIT_MAX_S = 15


def is_overloaded():
    """Both figures are the host's, also in a container."""
    runnable = int(Path("/proc/loadavg").read_text().split()[3].partition("/")[0])
    return runnable > _RUNNABLE_PER_CORE * os.cpu_count()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    if not hasattr(item.config, "workerinput"):
        return
    deadline = time.monotonic() + _WAIT_MAX_S
    while is_overloaded() and time.monotonic() < deadline:
        time.sleep(_LOOK_INTERVAL_S)
