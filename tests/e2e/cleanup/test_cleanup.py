"""cleanup.retention_ms: what is published and old goes, and nothing else ever does."""

import subprocess
import time

import pytest

from support.cleanup import wait_until
from support.plugins import wal2json_in_full
from support.rigs.installation import NO_RECEIPTS
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.polled import POLLING, PolledRig
from support.rigs.relay import binary, environment
from support.rigs.rig import merged
from support.rigs.shipped_sql import run_file

KEEP_1_S = {"cleanup": {"retention_ms": 1_000}, "source": {"watch_interval_ms": 100}}
#: Longer than a round, with the look at the catalogue that it waits for.
SEVERAL_ROUNDS_S = 5
DAY_MS = 86_400_000


@pytest.fixture
def cleaned(rig):
    """Rigs whose relay removes rows that are a second old."""
    def make(*, over=None, **options):
        return rig(over=merged(KEEP_1_S, over or {}), **options)

    return make


def left(r):
    return [payload for (payload,) in r.sql("SELECT payload FROM outbox ORDER BY payload")]


def begin(r):
    r.start()
    wait_first_round(r)


def wait_empty(r, seconds=20):
    wait_until(lambda: left(r) == [], seconds, "all rows to be removed")


def wait_first_round(r):
    wait_until(lambda: "outbox_cleanup_age_seconds{" in r.relay.get("/metrics")[1], 20,
               "the first round")


def insert_old(r, *payloads, table="outbox", age="1 hour"):
    for payload in payloads:
        r.sql(f"INSERT INTO {table} (aggregate_id, payload, created_at)"
              " VALUES ('k', %s, now() - %s::interval)", (payload, age))


def cleanup_command(r, *more):
    return subprocess.run([binary(), "cleanup", "--dry-run", "-c", r.relay.config_path, *more],
                          capture_output=True, text=True, timeout=60, check=False,
                          env=environment())


@wal2json_in_full
def test_published_rows_go_when_they_are_old(cleaned, plugin):
    r = cleaned(plugin=plugin, over={"cleanup": {"retention_ms": 60_000}})
    begin(r)
    insert_old(r, "old-1", "old-2")
    r.insert("new")
    r.expect(["old-1", "old-2", "new"])
    wait_until(lambda: left(r) == ["new"], 20, "the old rows to be removed")
    wait_until(lambda: r.relay.metric("outbox_cleanup_removed_rows_total") == 2, 5, "the metric")
    assert r.relay.stop() == 0
    r.expect(["old-1", "old-2", "new"])


def test_many_rows_go_at_the_rate_that_is_set(cleaned):
    r = cleaned(over={"cleanup": {"rows_per_second": 4_000}})
    begin(r)
    began = time.monotonic()
    r.numbers(20_000, filler=300)
    wait_empty(r, 40)
    assert time.monotonic() - began > 4, "that was faster than allowed"


def test_rows_that_kafka_has_not_taken_stay(cleaned, victim_kafka):
    r = cleaned()
    begin(r)
    insert_old(r, "first")
    r.expect(["first"])
    wait_empty(r)
    victim_kafka.freeze()
    try:
        insert_old(r, "second", "third")
        time.sleep(SEVERAL_ROUNDS_S)
        assert left(r) == ["second", "third"]
    finally:
        victim_kafka.thaw()
    r.expect(["first", "second", "third"])
    wait_empty(r)


def test_a_standby_does_not_wake_up_for_it(cleaned):
    r = cleaned()
    begin(r)
    standby = r.another_relay()
    try:
        standby.start()
        before = standby.cpu_seconds()
        time.sleep(3)
        assert standby.role() == "standby" and standby.cpu_seconds() - before < 0.5
    finally:
        standby.close()


def test_rows_written_while_no_relay_runs_are_published_first(cleaned):
    r = cleaned()
    begin(r)
    insert_old(r, "before")
    r.expect(["before"])
    wait_empty(r)
    insert_old(r, "at-the-kill")
    r.wait_confirmed()
    r.relay.kill()
    insert_old(r, "while-it-was-dead")
    r.start()
    assert set(r.values(3)) == {"before", "at-the-kill", "while-it-was-dead"}
    wait_empty(r)


def test_a_row_of_a_long_transaction_is_published_first(cleaned):
    r = cleaned()
    begin(r)
    with r.cluster.connect(r.dbname, autocommit=False) as other, other.cursor() as cursor:
        cursor.execute("INSERT INTO outbox (payload, created_at)"
                       " VALUES ('long', now() - interval '1 hour')")
        insert_old(r, "short")
        r.expect(["short"])
        time.sleep(SEVERAL_ROUNDS_S)
        other.commit()
    r.expect(["short", "long"])
    wait_empty(r)


def test_rows_from_before_the_clean_up_stay_and_are_named(cleaned):
    r = cleaned()
    insert_old(r, "older than the slot")
    begin(r)
    r.insert("new")
    r.expect(["new"])
    wait_until(lambda: left(r) == ["older than the slot"], 20, "the new row to be removed")
    assert "0 rows would be deleted, 1 as old stay" in cleanup_command(r).stdout


@pytest.mark.usefixtures("reporting")
def test_rows_that_a_lost_slot_took_with_it_stay(cleaned):
    r = cleaned(over={"delivery": {"on_slot_lost": "recreate"}})
    begin(r)
    r.insert("published")
    r.expect(["published"])
    wait_empty(r)
    assert r.relay.stop() == 0
    r.insert("lost with the slot")
    r.drop_slot()
    begin(r)
    r.insert("after")
    r.expect(["published", "after"])
    wait_until(lambda: left(r) == ["lost with the slot"], 20, "the last row to be removed")
    time.sleep(SEVERAL_ROUNDS_S)
    assert left(r) == ["lost with the slot"]
    told = cleanup_command(r)
    assert told.returncode == 0, told.stderr
    assert "0 rows would be deleted, 1 as old stay" in told.stdout


@pytest.mark.usefixtures("reporting")
def test_rows_that_passed_the_publication_by_stay(cleaned):
    r = cleaned()
    begin(r)
    r.insert("published")
    r.expect(["published"])
    wait_empty(r)
    r.sql(f"BEGIN; ALTER PUBLICATION {r.slot} DROP TABLE outbox;"
          " INSERT INTO outbox (payload) VALUES ('passed-by');"
          f" ALTER PUBLICATION {r.slot} ADD TABLE outbox; COMMIT")
    r.relay.wait_for_log(GAP_POSSIBLE)
    assert r.relay.stop() == 0
    begin(r)
    r.insert("after")
    wait_until(lambda: "after" not in left(r), 20, "the last row to be removed")
    assert "passed-by" not in r.values() and left(r) == ["passed-by"]


@pytest.mark.usefixtures("reporting")
def test_rows_of_a_table_that_joins_while_they_are_written_stay(cleaned):
    r = cleaned()
    r.sql("CREATE TABLE second (LIKE outbox INCLUDING ALL)")
    begin(r)
    with r.cluster.connect(r.dbname, autocommit=False) as other, other.cursor() as cursor:
        cursor.execute("INSERT INTO second (payload) VALUES ('passed-by')")
        assert r.relay.stop() == 0
        r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE second")
        r.relay.config["pipelines"][0]["outbox"]["tables"].append("public.second")
        r.relay.write_config()
        r.start()
        time.sleep(SEVERAL_ROUNDS_S)
        other.commit()
    wait_first_round(r)
    insert_old(r, "later", table="second", age="0 s")
    r.expect(["later"])
    wait_until(lambda: r.sql("SELECT payload FROM second") == [("passed-by",)], 20,
               "the later row to be removed")
    time.sleep(SEVERAL_ROUNDS_S)
    assert r.sql("SELECT payload FROM second") == [("passed-by",)]


def test_a_missing_right_is_told_once_and_the_relay_goes_on(cleaned):
    r = cleaned()
    r.sql("CREATE ROLE no_delete LOGIN REPLICATION")
    try:
        r.sql("GRANT SELECT ON outbox TO no_delete")
        r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox WITH (publish = 'insert')")
        r.relay.config["pipelines"][0]["source"]["dsn"] = r.cluster.dsn(r.dbname, user="no_delete")
        r.relay.config["pipelines"][0]["dead_letters"] = {"on_poison": "stop"}
        r.relay.write_config()
        r.start()
        r.insert("one")
        r.expect(["one"])
        r.relay.wait_for_log("no rows are cleaned up")
        time.sleep(SEVERAL_ROUNDS_S)
        log = r.relay.log_text()
        assert log.count("no rows are cleaned up") == 1
        assert "GRANT SELECT, DELETE ON public.outbox TO" in log
        r.relay.close()
    finally:
        r.sql("DROP OWNED BY no_delete; DROP ROLE no_delete")


def test_a_dry_run_tells_and_changes_nothing(cleaned):
    r = cleaned(over={"cleanup": {"retention_ms": 3_600_000}})
    begin(r)
    with r.cluster.connect(r.dbname) as holder, holder.cursor() as cursor:
        insert_old(r, "old", age="2 hours")
        cursor.execute("BEGIN; SELECT FROM outbox FOR UPDATE")  # Keeps the relay from it.
        r.insert("new")
        r.expect(["old", "new"])
        told = cleanup_command(r)
    assert told.returncode == 0, told.stderr
    assert "1 rows would be deleted\n" in told.stdout and "Nothing was changed" in told.stdout
    told = cleanup_command(r, "--set", "pipelines.0.cleanup.retention_ms=0")
    assert told.returncode == 78 and "no row is ever removed" in told.stderr


def test_a_dry_run_needs_no_further_write_when_the_wal_ends_with_a_page(cleaned):
    """Only a relay without receipts leaves the WAL alone."""
    r = cleaned(setup=NO_RECEIPTS, over={"cleanup": {"retention_ms": 3_600_000}})
    begin(r)
    segment_header_bytes = 40
    offset = "SELECT file_offset FROM pg_walfile_name_offset(pg_current_wal_insert_lsn())"

    def ended_on_the_empty_page():
        r.sql("SELECT pg_switch_wal()")
        told = cleanup_command(r)
        assert told.returncode == 0, told.stderr
        return r.sql(offset) == [(segment_header_bytes,)]

    # The server writes a record of its own now and then, which spoils an attempt.
    wait_until(ended_on_the_empty_page, 90, "a dry run without a write")


# Partitions --------------------------------------------------------------------------------------

def days(r):
    return [name for (name,) in r.sql(
        "SELECT inhrelid::regclass::text FROM pg_inherits WHERE inhparent = 'outbox'::regclass"
        " ORDER BY 1")]


@pytest.mark.parametrize("method, plugin", [("drop_partitions", "pgoutput"),
                                            ("drop_partitions", "wal2json"),
                                            ("detach_partitions", "pgoutput")])
def test_old_partitions_go_as_a_whole(rig, method, plugin):
    r = rig(table=None, plugin=plugin, over=merged(KEEP_1_S, {
        "cleanup": {"method": method, "retention_ms": 30 * DAY_MS, "days_ahead": 2}}))
    run_file(r.cluster, r.dbname, "outbox_table_partitioned.sql", days_ahead=0)
    r.sql("""
        ALTER TABLE outbox ALTER aggregate_type SET DEFAULT 'order',
          ALTER event_type SET DEFAULT 'made', ALTER payload TYPE text;
        DO $$ BEGIN FOR ago IN 3..5 LOOP EXECUTE format(
          'CREATE TABLE %I PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', 'ago_' || ago,
          date_trunc('day', now() AT TIME ZONE 'UTC') - ago * interval '1 day' || '+00',
          date_trunc('day', now() AT TIME ZONE 'UTC') - (ago - 1) * interval '1 day' || '+00');
        END LOOP; END $$""")
    insert_old(r, "older than the slot", age="5 days")
    begin(r)
    insert_old(r, "fourth-day", age="4 days")
    insert_old(r, "third-day", age="3 days")
    r.expect(["fourth-day", "third-day"])
    assert r.relay.stop() == 0
    # As if so much time had passed. Nobody knows whether the fifth day's row was published.
    r.relay.config["pipelines"][0]["cleanup"]["retention_ms"] = DAY_MS // 8
    r.relay.write_config()
    r.start()
    # A drop waits only 100 ms for its lock, and the next round comes a minute later.
    wait_until(lambda: len(days(r)) == 5, 150, "two partitions to go")
    assert days(r)[0] == "ago_5" and days(r)[-1] == "outbox_default"
    gone = [name for name in ("ago_3", "ago_4")
            if r.sql("SELECT to_regclass(%s)::text", (name,)) == [(None,)]]
    assert gone == (["ago_3", "ago_4"] if method == "drop_partitions" else [])
    insert_old(r, "a-day-that-nobody-made", age="9 days")
    r.insert("today")
    r.expect(["fourth-day", "third-day", "a-day-that-nobody-made", "today"])
    log = r.relay.log_text()
    assert "no rows are cleaned up" not in log and GAP_POSSIBLE not in log


# Polling -----------------------------------------------------------------------------------------

def test_processed_rows_of_a_polled_table_go(victim_postgres, victim_kafka):
    r = PolledRig(victim_postgres, victim_kafka, tell=True,
                  over=merged(POLLING, {"cleanup": {"retention_ms": 1_000}, "route": {
                      "topic": "", "by": "event_type", "replacement": "${routedByValue}"}}))
    try:
        r.sql("INSERT INTO outbox (aggregate_id, event_type, payload) VALUES"
              " ('a', %s, 'fine'), ('b', 'no topic/name', 'refused')", (r.topic,))
        r.start()
        r.expect(["fine"])
        wait_until(lambda: left(r) == ["refused"], 20, "the published row to be removed")
        time.sleep(SEVERAL_ROUNDS_S)
        assert left(r) == ["refused"]
        told = cleanup_command(r)
        assert "0 rows would be deleted" in told.stdout, told.stderr
    finally:
        r.close()
