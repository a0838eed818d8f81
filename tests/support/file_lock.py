"""A lock between the test processes that share a folder."""

import contextlib
import fcntl


@contextlib.contextmanager
def locked(path):
    """Waits until no other process holds this file, which is created with its folder."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path, "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
