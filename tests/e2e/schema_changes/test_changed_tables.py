"""outbox.tables changes while a transaction is half relayed: its rows have other numbers then."""

import pytest

from support.rigs.control import forget_position
from support.rigs.field_faults import EXACTLY_ONCE, arrive, letters
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, EXIT_POISON
from support.rigs.rig import merged

BOTH = ["public.outbox", "public.second"]
ROUTED = {"outbox": {"tables": BOTH}, "kafka": {"topics": {"create": False}},
          "route": {"topic": "", "replacement": "${routedByValue}"}}


def started(rig, over):
    r = rig(over=merged(ROUTED, over))
    r.sql(f"ALTER TABLE outbox ALTER event_type SET DEFAULT '{r.topic}';"
          "CREATE TABLE second (LIKE outbox INCLUDING ALL)")
    return r.start()


def start_with(r, tables):
    r.pipeline["outbox"]["tables"] = tables
    r.relay.write_config()
    r.start(wait_ready=False)


@pytest.mark.parametrize("last, way_out", [(50, "settings"), (15, "forget")])
def test_a_split_transaction_does_not_go_on_at_the_number_of_another_row(rig, last, way_out):
    r = started(rig, merged(EXACTLY_ONCE, {"delivery": {"transaction_records_max": 10},
                                           "dead_letters": {"on_poison": "stop"}}))
    r.sql("INSERT INTO second (payload) SELECT generate_series(1, 12);"
          "INSERT INTO second (event_type, payload) VALUES ('no topic', 'bad');"
          f"INSERT INTO outbox (payload) SELECT generate_series(13, {last})")
    assert r.relay.wait(60) == EXIT_POISON
    arrive(r, range(1, 12))
    for _ in range(2):
        start_with(r, BOTH[:1])
        assert r.relay.wait(60) == EXIT_CONFIGURATION
    assert "SPLIT_TRANSACTION_DIFFERS" in r.relay.log_text()
    if way_out == "settings":
        r.pipeline["dead_letters"]["on_poison"] = "dead_letter"
        start_with(r, BOTH)
        arrive(r, range(1, last + 1))
    else:
        assert forget_position(r.relay).returncode == EXIT_OK
        start_with(r, BOTH[:1])
        arrive(r, [*range(1, 12), *range(13, last + 1)])


def test_a_dead_letter_is_not_taken_for_that_of_another_row_with_its_number(rig):
    # Only in a full window does a missing topic hold up the rows behind it.
    r = started(rig, {"limits": {"in_flight_records_max": 1}})
    r.sql("INSERT INTO second (event_type, payload) VALUES ('no topic', ''), ('never-made', '');"
          "INSERT INTO outbox (event_type, payload) VALUES ('no topic', ''), (%s, '')",
          (r.topic + "-late",))
    letters(r, 1)
    r.relay.kill()
    start_with(r, BOTH[:1])
    letters(r, 2)
    r.relay.kill()  # Its own letter is known again.
    r.kafka.create_topics(r.topic + "-late")
    r.start()
    r.wait_confirmed(60)
    assert r.sql("SELECT table_name FROM outrider.outbox_dead_letters ORDER BY 1") == [
        (name,) for name in BOTH]
