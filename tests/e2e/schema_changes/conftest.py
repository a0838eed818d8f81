"""Fixtures of the tests that change an outbox's schema."""

import pytest

from support.rigs.changing_outbox import PLAIN, ChangingOutbox


@pytest.fixture
def outbox(victim_postgres, victim_kafka):
    """Makes outboxes that are closed with the test, which then prints their relays' complaints."""
    made = []

    def make(layout=PLAIN, trigger=False, **options):
        made.append(
            ChangingOutbox(victim_postgres, victim_kafka, layout, trigger=trigger, **options)
        )
        return made[-1]

    yield make
    for r in made:
        if r.relay.running() or r.relay.exit_code() is not None:
            print(*r.complaints(), sep="\n")
        r.close()
