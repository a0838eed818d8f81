"""Polls read only the waiting rows, and whatever makes them read more is named."""

import contextlib
import re

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.polled_by_init import BOOKKEEPING, EVENT, NUMBERED, PATIENCE_S, UUID_EVENT

SERIAL = f"""CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, {BOOKKEEPING})
  WITH (autovacuum_enabled = off)"""
PARTITIONED = f"""CREATE TABLE outbox (id bigserial PRIMARY KEY, {EVENT}, {BOOKKEEPING})
  PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF outbox DEFAULT"""
STATUS = {"status_column": "Status", "waiting_values": ["NEW", "RETRY"], "sent_value": "SENT"}
#: The mark's column and options, then indexes that serve, and indexes that do not.
DEFINITIONS = {
    "time": (
        "processed_at timestamptz",
        {},
        ["(number DESC, id) INCLUDE (event_type) WHERE processed_at IS NULL"],
        [
            "(id) WHERE processed_at IS NULL",
            "(number) WHERE processed_at IS NULL AND event_type = 'made'",
            "(number NULLS FIRST) WHERE processed_at IS NULL",
            "USING hash (number) WHERE processed_at IS NULL",
            "(number)",
        ],
    ),
    "flag": (
        '"isSent" boolean NOT NULL',
        {"sent_column": "isSent"},
        ['(number) WHERE "isSent" = false'],
        ['(number) WHERE "isSent"'],
    ),
    "status": (
        '"Status" varchar(9)',
        STATUS,
        [
            "(number) WHERE \"Status\" IN ('RETRY', 'FAILED', 'NEW')",
            "(number) WHERE \"Status\" <> 'SENT'",
        ],
        [
            "(number) WHERE \"Status\" IN ('RENEWED', 'RETRY')",
            "(number) WHERE \"Status\" NOT IN ('NEW', 'RETRY')",
            "(number) WHERE \"Status\" IN ('NEW', 'RETRY', 'SENT')",
        ],
    ),
}


@pytest.mark.parametrize("mark", DEFINITIONS)
def test_an_index_counts_by_its_definition(by_init, mark):
    column, polling, serving, useless = DEFINITIONS[mark]
    ddl = f"CREATE TABLE outbox ({UUID_EVENT}, number bigserial, {column})"
    r = by_init(ddl, over={"source": {"polling": polling}})
    r.sql("DROP INDEX outbox_pending")
    for definition in serving:
        r.sql(f"CREATE INDEX theirs ON outbox {definition}")
        assert r.polling_check()["verdict"] == "pass", definition
        r.sql("DROP INDEX theirs")
    for definition in useless:
        r.sql(f"CREATE INDEX ON outbox {definition}")
    r.follow_doctor("no index finds")
    assert r.polling_check()["verdict"] == "pass"


@pytest.mark.parametrize(
    ("ddl", "tables"),
    [(SERIAL, "public.outbox"), (PARTITIONED, "public.outbo*")],
    ids=["one", "many"],
)
def test_a_running_relay_reports_a_lost_index_until_it_is_back(by_init, ddl, tables):
    old_pollers = "CREATE INDEX ON outbox (created_at) WHERE processed_at IS NULL"
    r = by_init(f"{ddl}; {old_pollers}", over={"outbox": {"tables": [tables]}}).start()
    r.sql("DROP INDEX outbox_pending")
    r.logs("no index finds")
    r.insert("1")
    r.expect("1")
    assert r.relay.ready() and r.relay.metric("outbox_table_problems") == 1
    r.sql(re.search(r"run (CREATE INDEX .*? IS NULL)", r.relay.get("/readyz")[1])[1])
    r.logs("has its indexes again")
    assert r.relay.metric("outbox_table_problems") == 0
    assert r.relay.log_text().count("no index finds") == 1


def test_the_plan_shows_a_child_without_an_index(by_init):
    r = by_init(NUMBERED)
    r.sql("CREATE TABLE older () INHERITS (outbox)")
    r.follow_doctor("reads the sent rows of public.older")
    assert r.polling_check()["verdict"] == "pass"


def test_the_plan_shows_that_the_server_prefers_the_primary_key(by_init):
    r = by_init(SERIAL, over={"source": {"polling": {"ordering": "none"}}})
    r.numbers(5_000)
    # The padding stands for bloat, and the statistics are from a backlog.
    r.sql("ALTER INDEX outbox_pending SET (fillfactor = 10); REINDEX TABLE outbox; ANALYZE outbox")
    r.sql("UPDATE outbox SET processed_at = now()")
    r.follow_doctor("outbox_pkey")
    assert r.polling_check()["verdict"] == "pass"


def test_an_idle_poll_reads_no_history_whatever_the_statistics_say(by_init):
    r = by_init(f"{NUMBERED} WITH (autovacuum_enabled = off)")
    r.numbers(5_000)
    r.sql("ANALYZE outbox; UPDATE outbox SET processed_at = now()")
    scans = "SELECT seq_tup_read, idx_scan FROM pg_stat_user_tables WHERE relname = 'outbox'"
    r.start()
    wait_until(lambda: r.sql(scans)[0][1] > 20, PATIENCE_S, "some polls")
    assert r.sql(scans)[0][0] <= 5_000, "only the UPDATE may have read the table"


def test_the_session_with_an_old_snapshot_is_named(by_init):
    r = by_init(NUMBERED)
    r.numbers(12_000, keys=100)
    dsn = r.cluster.dsn(r.dbname)
    with contextlib.closing(psycopg2.connect(dsn, application_name="report")) as report:
        report.set_session(isolation_level="REPEATABLE READ")
        report.cursor().execute("SELECT 1")
        assert r.polling_check()["verdict"] == "pass", "it slows nothing yet"
        r.start().drained()
        named = f"pid {report.get_backend_pid()} (role postgres, application 'report')"
        assert named in r.polling_check()["found"]
        r.logs(named)
    wait_until(lambda: r.polling_check()["verdict"] == "pass", PATIENCE_S, "the snapshot's end")
