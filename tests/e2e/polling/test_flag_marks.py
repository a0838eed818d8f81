"""Flags that need a further option, and what init says of the rows that are there."""

import re

import pytest
import yaml

from support.rigs.polled_by_init import UUID_EVENT
from support.rigs.relay import EXIT_CONFIGURATION

TIED = """published_at timestamptz, published boolean NOT NULL DEFAULT false,
  CHECK (published = (published_at IS NOT NULL))"""
PAIR = {"sent_column": "published", "sent_time_column": "published_at"}
ZERO_ROWS = "INSERT INTO outbox (payload, sent) VALUES ('a', 1), ('b', 0), ('c', NULL)"


def rig(by_init, columns, **polling):
    ddl = f"CREATE TABLE outbox ({UUID_EVENT}, number bigserial, {columns})"
    return by_init(ddl, init=None, over={"source": {"polling": polling}})


def follow_init(r):
    """Puts the options that init proposes into the file, and returns them."""
    found = re.findall(r"--set '?pipelines\.test\.source\.polling\.(\w+)=(\w+)", r.init().stderr)
    options = {name: yaml.safe_load(value) for name, value in found}
    r.pipeline["source"]["polling"] |= options
    r.relay.write_config()
    done = r.init()
    assert done.returncode == 0 and "--set" not in done.stderr, done.stderr
    return options


def test_a_row_with_zero_waits(by_init):
    r = rig(by_init, "processed integer")
    r.sql(ZERO_ROWS.replace("sent", "processed"))
    assert r.init().returncode == 0
    r.start().drained(waiting="processed IS DISTINCT FROM 1")
    r.expect("bc")
    assert "no index finds" not in r.relay.log_text()


def test_a_zero_that_is_said_not_to_wait_is_kept_for_later(by_init):
    columns = "sent integer, created_at timestamptz DEFAULT '2020-01-01'"
    r = rig(by_init, columns, sent_column="sent", zero_waits=False)
    r.pipeline["cleanup"] = {"retention_ms": 1_000}
    r.relay.write_config()
    r.sql(ZERO_ROWS)
    assert r.init().returncode == 0
    r.start().until("SELECT payload FROM outbox", [("b",)])
    assert r.relay.stop() == 0
    del r.pipeline["source"]["polling"]["zero_waits"]
    r.relay.write_config()
    r.start().expect("cb")
    assert "no index finds" in r.relay.log_text()


@pytest.mark.parametrize("named", ["", "published", "published_at"])
def test_a_flag_is_set_together_with_its_time(by_init, named):
    r = rig(by_init, TIED, sent_column=named)
    r.sql("INSERT INTO outbox (payload, published, published_at) VALUES ('0', true, now())")
    r.insert("1", "2")
    assert follow_init(r) == PAIR
    r.start().drained(waiting="published_at IS NULL")
    r.expect("12")


def test_init_creates_a_flag_and_its_time(by_init):
    r = by_init(over={"source": {"polling": PAIR}}).start()
    r.sql(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
        " VALUES ('order', 'k', 'made', '1')"
    )
    r.until("SELECT published, published_at IS NOT NULL FROM outbox", [(True, True)])
    r.expect("1")


def test_a_time_that_cannot_be_set_is_refused(by_init):
    r = rig(by_init, TIED, sent_column="published")
    for column, said in [("nil", "no column"), ("payload", "not a time"), ("published", "a flag")]:
        done = r.init("--set", f"pipelines.0.source.polling.sent_time_column={column}")
        assert done.returncode == EXIT_CONFIGURATION and said in done.stderr, done.stderr


def test_init_says_what_the_first_start_will_send(by_init):
    r = rig(by_init, 'status text, retry_count int, "createdAt" timestamp, processed_at timestamp')
    assert "will send" not in r.init().stderr
    r.sql(
        """INSERT INTO outbox (payload, status, retry_count, "createdAt", processed_at) VALUES
        ('0', 'PENDING', 9, now() - interval '90 days', now()),
        ('1', 'CANCELLED', 0, now() - interval '30.5 days', NULL),
        ('2', 'PENDING', 5, now() - interval '4 days', NULL),
        ('3', 'PENDING', 1, now() - interval '2.5 days', NULL)"""
    )
    said = r.init().stderr
    assert re.search(r"send 3 row.* 2 days \S+ to 30 days.*; 1 look.*; 2 have failed up to 5", said)
    assert "WILL send them" in r.outrider("doctor", "--json").stdout
    r.sql("DELETE FROM outbox " + re.search(r"delete the rows (WHERE .*)", said)[1])
    assert "cancelled" not in r.init().stderr
    r.start().drained()
    r.expect("23")
