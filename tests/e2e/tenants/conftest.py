"""The fixtures that the tests of tenants share."""

import contextlib

import pytest

from support.rigs.footprint import counting_cluster


@pytest.fixture(scope="module")
def cluster():
    with counting_cluster() as made:
        yield made


@pytest.fixture
def make(cluster, kafka):
    """Makes rigs that are closed with the test: make(Tenants, sql, over={…})."""
    with contextlib.ExitStack() as stack:
        yield lambda kind, *words, **options: stack.enter_context(
            contextlib.closing(kind(cluster, kafka, *words, **options))
        )
