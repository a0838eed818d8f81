"""The fixture of the polling tests that run with the role and grants of init."""

import pytest

from support.rigs.polled_by_init import InitRig


@pytest.fixture
def by_init(victim_postgres, victim_kafka):
    """Make rigs that are closed with the test: by_init(ddl, over={…})."""
    made = []

    def make(*ddl, **options):
        cluster = options.pop("cluster", victim_postgres)
        made.append(InitRig(cluster, victim_kafka, *ddl, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()
