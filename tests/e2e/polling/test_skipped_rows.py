"""Polling stops with the cause when rows come that it cannot see, and only then."""

import re
import time

import pytest

from support.cleanup import wait_until
from support.rigs.polled_by_init import BOOKKEEPING, NUMBERED, PATIENCE_S, UUID_EVENT
from support.rigs.relay import EXIT_CONFIGURATION

#: Two turns of the relay's watch.
WATCHED_S = 11
LOST = "were deleted before polling saw them"
DELETING = {"source": {"polling": {"on_success": "delete"}}}
UNMARKED = f"CREATE TABLE outbox ({UUID_EVENT}, number bigserial)"


def write_and_delete(r, count, table="outbox"):
    r.sql(
        f"""DO $$ BEGIN FOR i IN 1..{count} LOOP
          INSERT INTO {table} (payload) VALUES ('gone');
          DELETE FROM {table} WHERE payload = 'gone';
          COMMIT;
        END LOOP; END $$"""
    )
    r.reconnect()  # A session reports its counts when it ends.


def stops_with(r, words):
    assert r.relay.wait(PATIENCE_S) == EXIT_CONFIGURATION, r.relay.log_text()[-3000:]
    assert words in r.relay.log_text()


def goes_on(r):
    r.reconnect()
    end = time.monotonic() + WATCHED_S
    wait_until(lambda: time.monotonic() > end or not r.relay.running(), PATIENCE_S, "two turns")
    assert r.relay.running() and r.relay.ready(), r.relay.log_text()[-3000:]


@pytest.mark.parametrize(
    ("table", "over"), [(NUMBERED, {}), (UNMARKED, DELETING)], ids=["mark", "delete"]
)
def test_rows_that_are_deleted_at_once_stop_the_relay(by_init, table, over):
    r = by_init(table, over=over).start()
    r.insert("1")
    r.expect("1")
    write_and_delete(r, 50)
    stops_with(r, LOST)


def test_one_of_several_tables_is_reported_while_the_others_go_on(by_init):
    ddl = f"{NUMBERED}; {NUMBERED.replace('outbox', 'other')}"
    r = by_init(ddl, over={"outbox": {"tables": ["public.outbox", "public.other"]}}).start()
    r.insert("1")
    r.expect("1")
    write_and_delete(r, 50, "other")
    r.logs(f"of public.other {LOST}")
    assert LOST in r.outrider("status").stdout
    r.insert("2")
    r.expect("12")


def test_an_emit_that_deletes_at_once_stops_the_relay(by_init):
    r = by_init(init=("--with", "emit"))
    for (source,) in r.sql("SELECT pg_get_functiondef(oid) FROM pg_proc WHERE proname = 'emit'"):
        r.sql(re.sub(r'("delete_at_once" ?: ?)false', r"\1true", source))
    done = r.outrider("run")
    assert done.returncode == EXIT_CONFIGURATION and "--keep-rows" in done.stderr, done.stderr
    assert r.init("--with", "emit", "--keep-rows").returncode == 0
    r.start()


def test_rollbacks_purges_and_rows_that_come_marked_are_ordinary(by_init):
    marked = (
        "INSERT INTO outbox (payload, processed_at) SELECT '{}', now() FROM generate_series(1, 20)"
    )
    r = by_init(f"{NUMBERED}; {marked.format('a')}; {marked.format('b')}")
    r.reconnect()
    r.start().insert("1")
    r.expect("1")
    r.sql(f"BEGIN; {marked.format('never')}; ROLLBACK")
    r.sql(f"{marked.format('c')}; DELETE FROM outbox WHERE payload IN ('a', 'b', '1')")
    goes_on(r)


def test_cancelling_a_scheduled_event_is_ordinary(by_init):
    table = f"""CREATE TABLE outbox ({UUID_EVENT}, {BOOKKEEPING}, number bigserial,
      due_at timestamptz DEFAULT now() + interval '1 hour')"""
    r = by_init(table, over={"source": {"polling": {"due_column": "due_at"}}}).start()
    write_and_delete(r, 50)
    goes_on(r)


def test_a_placeholder_that_comes_later_stops_the_relay_until_it_is_mended(by_init):
    r = by_init(NUMBERED).start()
    r.insert("1")
    r.expect("1")
    r.sql("INSERT INTO outbox (payload, processed_at) VALUES ('2', '0001-01-01 00:00+00')")
    r.reconnect()
    stops_with(r, "neither waiting nor sent")
    r.sql(re.search(r"UPDATE .* WHERE processed_at = '[^']*'", r.relay.log_text())[0])
    r.start().expect("12")


@pytest.mark.full
def test_a_placeholder_in_the_middle_of_a_table_is_found(by_init):
    r = by_init(NUMBERED)
    r.sql(
        """INSERT INTO outbox (processed_at)
        SELECT CASE i WHEN 50000 THEN 'epoch' ELSE now() END FROM generate_series(1, 100000) i"""
    )
    r.start()
    assert r.relay.wait(180) == EXIT_CONFIGURATION
    assert "neither waiting nor sent" in r.relay.log_text()
