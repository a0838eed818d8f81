"""pgoutput sends a partition's rows under the name that its root had at the first of them."""

import pytest

from support.rigs.changing_outbox import PARTITIONED
from support.rigs.log_messages import GAP_POSSIBLE

TRIGGER = pytest.mark.parametrize("trigger", [False, True], ids=["bare", "trigger"])
STAGING = (
    "CREATE TABLE next (LIKE outbox INCLUDING ALL) PARTITION BY LIST (part);"
    " CREATE TABLE next_child PARTITION OF next DEFAULT"
)
SWAP = "ALTER TABLE outbox RENAME TO old; ALTER TABLE next RENAME TO outbox"


@pytest.fixture
def outbox(outbox):
    def make(trigger, members, watch_interval_ms=30):
        over = {"cleanup": {"retention_ms": 0}, "source": {"watch_interval_ms": watch_interval_ms}}
        r = outbox(PARTITIONED, trigger, members=members, over=over, plugin="pgoutput")
        r.start().wait_confirmed(60)
        return r

    return make


@TRIGGER
def test_rows_arrive_after_the_table_got_its_name_back(outbox, trigger):
    r = outbox(trigger, "TABLE outbox")
    r.sql(
        "ALTER TABLE outbox RENAME TO events; INSERT INTO events (payload) VALUES ('renamed');"
        " ALTER TABLE events RENAME TO outbox"
    )
    r.expect(["renamed"])
    r.write("later")
    r.expect(["renamed", "later"])
    # Without the trigger, another table may have had the name meanwhile.
    assert not trigger or GAP_POSSIBLE not in r.relay.log_text()


@TRIGGER
@pytest.mark.parametrize("watch_interval_ms", [30, 5_000], ids=["seen first", "written first"])
def test_rows_arrive_from_a_table_that_was_filled_and_then_swapped_in(
    outbox, trigger, watch_interval_ms
):
    r = outbox(trigger, "ALL TABLES", watch_interval_ms)
    r.sql(STAGING)
    r.write("copy", "next")
    r.write("first")
    r.expect(["first"])
    r.sql(SWAP)
    r.write("later")
    r.expect(["first", "later"])


def test_the_trigger_tells_a_swapped_table_s_copies_from_its_events_afterwards(outbox):
    r = outbox(True, "ALL TABLES")
    r.relay.stop()
    r.sql(STAGING)
    r.write("copy", "next")
    r.sql(SWAP)
    r.write("event")
    r.sql("ALTER TABLE outbox RENAME TO retired; ALTER TABLE old RENAME TO outbox")
    r.write("no event", "retired")
    r.write("last")
    r.start().expect(["event", "last"])
