"""The fixtures of the tests of migrations."""

import contextlib

import pytest

from support.rigs.migrated import Team
from support.rigs.rig import merged
from support.servers.postgres_cluster import PostgresCluster


@pytest.fixture(scope="module")
def bare_postgres():
    """New databases of this server have nothing of ours."""
    with PostgresCluster(dead_letters=False) as cluster:
        yield cluster


@pytest.fixture
def team(bare_postgres, victim_kafka):
    """Make teams that are closed with the test: team(over, role=…)."""
    with contextlib.ExitStack() as stack:

        def make(over=None, **options):
            settings = merged(over or {}, {"source": {"publication": "outrider"}})
            made = Team(bare_postgres, victim_kafka, settings, **options)
            return stack.enter_context(contextlib.closing(made))

        yield make
