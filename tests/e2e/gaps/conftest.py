"""The fixtures that the tests of gaps share."""

import contextlib

import pytest

from support.rigs.footprint import counting_cluster
from support.rigs.open_gaps import WatchedOutbox


@pytest.fixture(scope="module")
def cluster():
    with counting_cluster() as made:
        yield made


@pytest.fixture
def watched(cluster, kafka):
    """Makes a WatchedOutbox that is closed with the test."""
    with contextlib.ExitStack() as stack:
        yield lambda *words, **options: stack.enter_context(
            contextlib.closing(WatchedOutbox(cluster, kafka, *words, **options))
        )
