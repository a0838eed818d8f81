"""A core for the database alone, as if the application, the relay and Kafka had another host."""

import contextlib
import os
from pathlib import Path


def obstacle():
    """Why no core can be set aside, or None."""
    return None if len(os.sched_getaffinity(0)) > 1 else "it needs two cores"


@contextlib.contextmanager
def database_apart(cluster, others):
    """Keeps the server on one core. This process and the `others` (process ids) get the rest.

    Threads and children that start meanwhile inherit their side.
    """
    every = os.sched_getaffinity(0)
    own = {max(every)}
    others = [os.getpid(), *others]
    try:
        _pin(cluster.pids(), own)
        _pin(others, every - own)
        yield
    finally:
        _pin([*cluster.pids(), *others], every)


def _pin(pids, cores):
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").glob("*"):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread.name), cores)
