"""Polling, metrics, receipts and the commands agree on the order and time of a table."""

import contextlib
import re

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.polled_by_init import BOOKKEEPING, EVENT, NUMBERED, PATIENCE_S, UUID_EVENT
from support.rigs.relay import Relay

SERIAL = f"CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, {BOOKKEEPING})"
IN_BLOCKS = f"{SERIAL}; ALTER SEQUENCE outbox_id_seq INCREMENT BY 50"
CAMEL = f"""CREATE TABLE outbox ({UUID_EVENT}, "occurredAt" timestamptz,
  "createdAt" timestamptz NOT NULL DEFAULT now(), processed_at timestamptz)"""


def write_in_turns(r, ids, time="now()"):
    for payload, each in enumerate(ids, 1):
        r.sql(f"INSERT INTO outbox (id, payload, created_at) VALUES ({each}, {payload}, {time})")


def name_the_proposed_time(r):
    (column,) = re.findall(r"--set '?pipelines\.test\.cleanup\.time_column=(\w+)", r.init().stderr)
    r.pipeline["cleanup"] = {"time_column": column}
    r.relay.write_config()
    done = r.init()
    assert done.returncode == 0 and "time_column" not in done.stderr, done.stderr


@pytest.mark.parametrize("time", ["now()", "'2020-01-01'"])
def test_ids_in_blocks_do_not_reorder_a_key(by_init, time):
    r = by_init(IN_BLOCKS)
    write_in_turns(r, [1, 51, 2, 52, 3, 53], time)
    r.start().expect("123456")


def test_the_advised_column_keeps_order_against_the_clocks(by_init):
    r = by_init(IN_BLOCKS).start()
    r.sql(re.search(r"no row waits, run (.*?);", r.init().stderr)[1])
    assert r.init().returncode == 0 and r.polling_check()["verdict"] == "pass"
    r.sql(
        "INSERT INTO outbox (id, payload, created_at)"
        " SELECT -n, n, now() - n * interval '1 s' FROM generate_series(1, 4) n"
    )
    r.expect("1234")


def test_the_advice_to_stop_caching_waits_for_the_backlog(by_init):
    r = by_init(f"{SERIAL}; ALTER SEQUENCE outbox_id_seq CACHE 50")
    write_in_turns(r, [1, 51, 2])
    (advised,) = re.findall(r"no row waits, run (.*?CACHE 1);", r.init().stderr)
    r.start().expect("123")
    r.sql(advised)
    assert r.init().returncode == 0 and r.polling_check()["verdict"] == "pass"


def test_the_advised_index_of_a_partitioned_table_names_its_lock(by_init):
    r = by_init(
        f"""CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, {BOOKKEEPING})
        PARTITION BY RANGE (id); CREATE TABLE outbox_rest PARTITION OF outbox DEFAULT"""
    )
    r.sql("DROP INDEX outbox_pending")
    assert "blocks inserts" in r.polling_check()["fix"]["text"]
    r.follow_doctor("no index finds")
    assert r.polling_check()["verdict"] == "pass"


@pytest.mark.parametrize("time", ["date DEFAULT '2020-01-01'", "bigint DEFAULT 1"])
def test_a_time_that_the_clean_up_cannot_use_does_not_stop_delivery(by_init, time):
    r = by_init(
        f"""CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, created_at {time},
        sent boolean NOT NULL DEFAULT false)""",
        over={"source": {"polling": {"sent_column": "sent"}}},
    )
    r.pipeline["cleanup"] = {"retention_ms": 3_600_000}
    r.relay.write_config()
    r.start().insert("1")
    r.expect("1")


@pytest.mark.parametrize("sequence", ["INCREMENT BY 50", "CACHE 50"])
def test_a_named_column_is_used_with_a_warning(by_init, sequence):
    ddl = f"{SERIAL}; ALTER SEQUENCE outbox_id_seq {sequence}"
    r = by_init(ddl, over={"source": {"polling": {"order_by": "id"}}})
    write_in_turns(r, [1, 51, 2])
    r.start().expect("132")
    for said in (r.init().stderr, r.polling_check()["found"], r.relay.log_text()):
        assert "in blocks" in said
    assert r.outrider("republish", "--where", "true").returncode == 0
    r.expect("132132")


def test_a_sequence_that_the_column_does_not_own_counts(by_init):
    r = by_init(f"{SERIAL}; ALTER SEQUENCE outbox_id_seq OWNED BY NONE")
    r.sql("INSERT INTO outbox (payload, created_at) VALUES (1, now()), (2, '2020-01-01')")
    assert r.polling_check()["verdict"] == "pass"
    r.start().expect("12")
    assert r.outrider("republish", "--where", "true").returncode == 0
    r.expect("1212")


def test_an_identity_that_no_writer_can_set_counts_with_any_step(by_init):
    r = by_init(SERIAL.replace("bigserial", "bigint GENERATED ALWAYS AS IDENTITY (INCREMENT 2)"))
    r.sql("INSERT INTO outbox (payload, created_at) VALUES (1, now()), (2, '2020-01-01')")
    r.start().expect("12")


def test_a_shared_sequence_with_a_cache_is_used_with_a_warning(by_init):
    r = by_init(
        f"{SERIAL}; CREATE SEQUENCE shared CACHE 20;"
        " ALTER TABLE outbox ADD number bigint DEFAULT nextval('shared')"
    )
    r.start().insert("1")
    r.expect("1")
    r.logs("in blocks")


def test_the_proposed_time_gives_order_and_age(by_init):
    r = by_init(CAMEL, init=None)
    name_the_proposed_time(r)
    r.start().insert("0")
    r.drained()
    r.kafka.freeze()
    try:
        r.sql(
            """INSERT INTO outbox (payload, "createdAt")
            VALUES (2, now()), (1, now() - interval '50 min')"""
        )
        age = "outbox_oldest_unconfirmed_age_seconds"
        wait_until(lambda: r.relay.metric(age) >= 3_000, PATIENCE_S, "the backlog's age")
    finally:
        r.kafka.thaw()
    r.expect("012")


def test_a_renamed_time_is_named_as_the_cause(by_init):
    r = by_init(CAMEL, over={"cleanup": {"time_column": "createdAt"}})
    r.sql('ALTER TABLE outbox RENAME "createdAt" TO written')
    check = r.polling_check()
    assert 'no column "createdAt"' in check["found"] and "ADD COLUMN" not in str(check)


def test_the_proposed_time_gives_receipts(by_init):
    r = by_init(CAMEL, init=None, over={"source": {"mode": "wal"}})
    name_the_proposed_time(r)
    r.start().insert("1")
    r.until("SELECT cardinality(hashes) FROM outrider.receipts WHERE kind = 's'", [(1,)])
    r.expect("1")


def test_a_time_for_the_clean_up_does_not_replace_created_at(by_init):
    ddl = f"CREATE TABLE outbox ({UUID_EVENT}, {BOOKKEEPING}, expires timestamptz)"
    r = by_init(ddl, over={"cleanup": {"time_column": "expires"}})
    for payload, expires in [(1, "2031-01-01"), (2, "2030-01-01")]:
        r.sql("INSERT INTO outbox (payload, expires) VALUES (%s, %s)", (payload, expires))
    r.start().expect("12")


def test_a_row_that_is_updated_between_its_choice_and_its_lock_is_sent_once(by_init):
    """The cast of the key waits for a lock, which holds the relay between the two."""
    r = by_init(
        f"""{NUMBERED}; CREATE TYPE slow AS ENUM ('k');
        ALTER TABLE outbox DROP aggregate_id, ADD aggregate_id slow DEFAULT 'k';
        CREATE FUNCTION wait(slow) RETURNS text LANGUAGE plpgsql STABLE AS $$BEGIN
          IF current_setting('outrider.lanes', true) <> '' THEN PERFORM pg_advisory_xact_lock(1);
          END IF; RETURN 'k'; END$$;
        CREATE CAST (slow AS text) WITH FUNCTION wait""",
        over={"source": {"lock_timeout_ms": 60_000}},
    )
    r.insert("old", "2")
    with contextlib.closing(psycopg2.connect(r.cluster.dsn(r.dbname))) as other:
        other.cursor().execute("SELECT pg_advisory_lock(1)")
        r.start(wait_ready=False)
        wait_until(lambda: r.holders("NOT granted"), PATIENCE_S, "the relay to choose its rows")
        r.sql("UPDATE outbox SET payload = '1' WHERE payload = 'old'")
    r.drained()
    r.expect("12")


def test_a_poller_of_the_last_release_shares_the_table(by_init, release):
    r = by_init(NUMBERED).start()
    with contextlib.closing(Relay(r.pipeline)) as old:
        old.start(program=release)
        # The second poller gets rows only if it asks during a batch that leaves lanes free. It
        # misses most backlogs of this size, so the load lasts until both have a share.
        rows = 0
        while not all(each.metric("outbox_events_published_total") for each in (old, r.relay)):
            assert rows < 1_000_000, "one of the pollers gets no row"
            r.singles(20_000, start=rows + 1, keys=100)
            r.drained()
            rows += 20_000
    numbers, written = [int(value) for value in r.values(rows)], range(1, rows + 1)
    assert sorted(numbers, key=lambda n: n % 100) == sorted(written, key=lambda n: n % 100)
