"""Numbers for the names of databases and slots."""

import itertools
import os


def unique_numbers(first):
    """No other worker gets the same: their checkpoints meet in the common broker's topic."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    return itertools.count(first + worker, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))
