"""source.mode: polling on a real PostgreSQL and a real Kafka."""

import json
import subprocess
import time

import psycopg2
import pytest

from support import audit as audits
from support.cleanup import wait_until
from support.rigs.control import command, socket_in
from support.rigs.neighbours import outrider
from support.servers.pgbouncer import PgBouncer
from support.rigs.polled import POLLING, PolledRig, loaded
from support.servers.postgres_majors import MajorCluster, each
from support.rigs.relay import binary, check_config, environment, pipeline
from support.rigs.rig import Rig, first_appearances, merged
from support.rigs.shipped_sql import run_file


def outrider(*arguments):
    return subprocess.run([binary(), *arguments], capture_output=True, text=True, timeout=60,
                          check=False, env=environment())


@pytest.fixture
def polled(victim_postgres, victim_kafka):
    """Make rigs over a polled table that are closed with the test."""
    made = []

    def make(**options):
        made.append(PolledRig(victim_postgres, victim_kafka, tell=True, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()


def test_rows_are_published_in_order_and_marked(polled):
    r = polled()
    r.numbers(500)
    r.start()
    r.expect(range(1, 501))
    r.singles(20, start=501)
    r.expect(range(1, 521))
    wait_until(lambda: r.pending() == 0, 5, "all rows to be marked")
    assert r.slot_state() is None
    assert r.relay.stop() == 0


def test_rows_are_deleted_when_asked_for(polled):
    r = polled(over={"source": {"polling": {"on_success": "delete"}}})
    r.start()
    r.numbers(300)
    r.expect(range(1, 301))
    wait_until(lambda: r.sql("SELECT count(*) FROM outbox") == [(0,)], 5, "the table to be empty")


def test_a_killed_relay_loses_nothing(polled):
    r = polled()
    r.start()
    for start in range(1, 2001, 500):
        r.numbers(500, start=start, keys=5)
        wait_until(lambda least=start: len(r.records()) >= least, 20, "some records")
        r.relay.kill()
        r.relay.start()
    wait_until(lambda: r.pending() == 0, 20, "all rows to be marked")
    values = [int(value) for value in first_appearances(r.values())]
    assert sorted(values) == list(range(1, 2001))
    for key in range(5):
        of_key = [value for value in values if value % 5 == key]
        assert of_key == sorted(of_key)


def test_a_row_that_somebody_has_locked_holds_up_its_key_only(polled):
    r = polled()
    r.insert("first", key="a")
    with r.cluster.connect(r.dbname) as other, other.cursor() as cursor:
        cursor.execute("BEGIN; SELECT FROM outbox FOR UPDATE")
        r.start()
        r.insert("second", key="a")
        r.insert("third", key="b")
        r.expect(["third"])
        cursor.execute("COMMIT")
    r.expect(["third", "first", "second"])


@pytest.mark.parametrize("ordering", ["per_key", "none"])
def test_locked_rows_at_the_head_hold_up_no_other_key(polled, ordering):
    """More of them than a batch takes."""
    r = polled(over={"source": {"polling": {"ordering": ordering, "batch_rows_max": 20,
                                            "interval_ms": 200}}})
    r.numbers(50)
    with r.cluster.connect(r.dbname) as other, other.cursor() as cursor:
        cursor.execute("BEGIN; SELECT FROM outbox FOR UPDATE")
        r.start()
        r.insert("other", key="b")
        r.expect(["other"])
        cursor.execute("COMMIT")
    r.consumer.wait_for(r.topic, 51, 60)


def test_more_bytes_than_a_batch_behind_a_locked_row_hold_up_no_other_key(polled):
    r = polled(over={"source": {"polling": {"batch_bytes_max": 1_024}}})
    r.numbers(300, filler=1_000)
    r.insert("other", key="b")
    with r.cluster.connect(r.dbname) as other, other.cursor() as cursor:
        cursor.execute("BEGIN; SELECT FROM outbox WHERE number = 1 FOR UPDATE")
        r.start()
        r.expect(["other"])
        cursor.execute("COMMIT")
    r.expect(["other", *range(1, 301)], 60)


@pytest.mark.parametrize("side_table", [False, True])
def test_a_backlog_after_quiet_times_is_not_read_whole_for_each_batch(polled, side_table):
    """The server's statistics say that no row waits."""
    rows = 20_000
    r = polled()
    r.sql("ALTER TABLE outbox SET (autovacuum_enabled = off)")
    if side_table:
        r.sql("ALTER TABLE outbox DROP attempts CASCADE, DROP retry_after, DROP last_error")
        run_file(r.cluster, r.dbname, "polling_refusals.sql")
    r.sql("INSERT INTO outbox (aggregate_id, processed_at) SELECT i, now()"
          " FROM generate_series(1, %s) AS i; ANALYZE outbox", (rows,))
    r.insert("x" * 2_000_000, key="refused")
    r.numbers(rows, keys=500)
    r.start()
    r.consumer.wait_for(r.topic, rows, 120)
    assert r.relay.stop() == 0
    wait_until(lambda: not r.sql("SELECT 1 FROM pg_stat_activity WHERE datname = current_database()"
                                 " AND application_name LIKE 'outrider%'"), 10, "its statistics")
    ((read,),) = r.sql("SELECT idx_tup_fetch + seq_tup_read FROM pg_stat_user_tables"
                       " WHERE relname = 'outbox'")
    assert rows <= read < 30 * rows


def test_marks_that_are_refused_end_the_relay_instead_of_a_flood(polled):
    r = polled()
    r.sql("CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not here''; END';"
          " CREATE TRIGGER no BEFORE UPDATE ON outbox FOR EACH ROW EXECUTE FUNCTION no()")
    r.numbers(5)
    r.relay.start(wait_ready=False)
    assert r.relay.wait() == 78
    assert "cannot be marked: not here" in r.relay.log_text()
    assert len(r.values()) == 5


def test_two_relays_behind_a_transaction_pooler_keep_the_order(polled, victim_postgres):
    with PgBouncer(victim_postgres) as pooler:
        r = polled(port=pooler.port, partitions=3,
                   over={"source": {"polling": {"interval_ms": 50, "batch_rows_max": 20}}})
        other = r.another_relay()
        load = loaded(r, keys=20, large=0)
        try:
            r.start()
            other.start()
            assert "the connection goes through a pooler" in r.relay.log_text()
            load.run(3_000, writers=4)
            wait_until(lambda: r.pending() == 0, 30, "all rows to be marked")
            oracle = audits.load_oracle(r.cluster, r.dbname)
            audits.audit(oracle, r.consumer.stream(r.topic)).check()
            shares = [relay.metric("outbox_events_published_total") for relay in (r.relay, other)]
            assert min(shares) > 0, "one relay did all the work"
            # What a relay sets for its transactions does not stay with the pooler's connections.
            with r.cluster.connect(r.dbname) as direct:
                search_path = direct.cursor()
                search_path.execute("SHOW search_path")
                wanted = search_path.fetchone()
            dsn = r.cluster.dsn(r.dbname).replace(f"port={r.cluster.port}", f"port={pooler.port}")
            for _ in range(5):
                pooled = psycopg2.connect(dsn)
                cursor = pooled.cursor()
                cursor.execute("SHOW search_path")
                assert cursor.fetchone() == wanted
                pooled.close()
        finally:
            load.stop()
            other.close()


def test_a_slot_says_that_nobody_polls(polled):
    r = polled(over={"source": {"polling": {"interval_ms": 100}}})
    r.start()
    r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox")
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    r.insert("waits")
    wait_until(lambda: r.relay.role() == "standby", 5, "the relay to stand by")
    assert r.records() == []
    r.drop_slot()
    r.expect(["waits"])
    assert r.relay.role() == "active"


def test_rows_are_given_back_when_the_broker_does_not_answer(polled):
    r = polled(over={"source": {"polling": {"hold_max_ms": 500}}})
    r.start()
    r.insert("before")
    # A busy broker may overrun the short hold with this row too, which then comes twice.
    wait_until(lambda: r.pending() == 0, 30, "the first row to be marked")
    r.kafka.freeze()
    logged = len(r.relay.log_text())
    r.numbers(100)
    r.relay.wait_for_log("code=HELD_TOO_LONG", 10, after=logged)
    r.kafka.thaw()
    r.consumer.wait_for(r.topic, 101, 60)
    wait_until(lambda: r.pending() == 0, 30, "all rows to be marked")
    assert first_appearances(r.values()) == ["before"] + [str(n) for n in range(1, 101)]
    assert r.sql("SELECT max(attempts) FROM outbox") == [(0,)]


def test_a_table_that_cannot_be_polled_is_refused_with_the_statement_that_repairs_it(polled):
    r = polled(notify=False)
    r.sql("DROP VIEW outbox_dead_letters; ALTER TABLE outbox DROP retry_after")
    r.relay.start(wait_ready=False)
    assert r.relay.wait() == 78
    statement = "ALTER TABLE public.outbox ADD COLUMN retry_after timestamptz"
    assert statement in r.relay.log_text()
    r.sql(statement)
    r.insert("now")
    r.start()
    r.expect(["now"])


@pytest.mark.parametrize("aside", [False, True], ids=["own columns", "side table"])
@pytest.mark.parametrize("on_success", ["mark", "delete"])
def test_a_refused_row_is_given_up_holds_up_its_key_and_comes_back(polled, victim_kafka, aside,
                                                                   on_success):
    """Also where the table has no columns for attempts."""
    r = polled(create_topic=False, over={
        "source": {"polling": {"on_success": on_success, "interval_ms": 200}},
        "kafka": {"properties": {"compression.codec": "none"}},
        "dead_letters": {"max_attempts": 3, "retry_first_ms": 100, "retry_max_ms": 200}})
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    if aside:
        r.sql("DROP VIEW outbox_dead_letters; ALTER TABLE outbox DROP attempts, DROP retry_after,"
              " DROP last_error")
        run_file(r.cluster, r.dbname, "polling_refusals.sql")
    socket_in(r.relay)
    r.start()
    r.insert("1", key="a")
    r.sql("INSERT INTO outbox (aggregate_id, payload) SELECT 'a', '2 ' ||"
          " string_agg(md5(random()::text), '') FROM generate_series(1, 300)")
    r.insert("3", key="a")
    r.insert("4", key="b")

    def refused():
        code, lines, errors = command(r.relay, "dead-letters", "list")
        assert code == 0, errors
        return lines

    wait_until(lambda: [one.get("attempts") for one in refused()] == [3], 60, "three attempts")
    time.sleep(0.5)  # It is not tried again.
    assert [one["attempts"] for one in refused()] == [3]
    r.expect([1, 4])

    def status():
        return outrider("status", "-c", r.relay.config_path).stdout

    wait_until(lambda: "except for refused rows" in status(), 10, "the status to name them")
    assert "0 keys parked" not in status()
    r.relay.stop()
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    r.start()
    r.expect([1, 4])
    code, lines, errors = command(r.relay, "dead-letters", "retry", "--all")
    assert code == 0, (lines, errors)
    wait_until(lambda: r.pending() == 0, 30, "all rows to be published")
    assert [value.split(" ")[0] for value in r.values()] == ["1", "4", "2", "3"]
    assert refused() == []
    r.relay.stop()
    victim_kafka.admin.alter_topic(r.topic, {"max.message.bytes": 5_000})
    r.start()
    r.sql("INSERT INTO outbox (aggregate_id, payload) SELECT 'a', '5 ' ||"
          " string_agg(md5(random()::text), '') FROM generate_series(1, 300)")
    wait_until(lambda: len(refused()) == 1, 30, "a refusal")
    code, lines, errors = command(r.relay, "dead-letters", "discard", "--all")
    assert code == 0, (lines, errors)
    assert refused() == [] and r.pending() == 0
    if aside:
        assert r.sql("SELECT * FROM outrider.polling_refusals") == []


@pytest.mark.parametrize("over, words", [
    ({"delivery": {"guarantee": "exactly_once"}}, "a crash may repeat records"),
    ({"outbox": {"messages": {"prefixes": ["outbox"]}}}, "only rows are seen"),
    ({"outbox": {"position_headers": True}}, "are positions in the WAL"),
])
def test_what_polling_cannot_give_is_refused(over, words):
    base = pipeline("dbname=x", "localhost:9092", source={"mode": "polling"})
    done = check_config({"version": 1, "pipelines": [merged(base, over)]})
    assert done.returncode == 78 and words in done.stderr, done.stderr


def test_init_prepares_a_table_and_doctor_finds_nothing_wrong(victim_postgres, victim_kafka):
    r = Rig(victim_postgres, victim_kafka, table=None, over=POLLING)
    try:
        r.relay.config["pipelines"][0]["source"]["dsn"] = r.cluster.dsn(
            r.dbname, user="polled_relay")
        r.relay.write_config()
        for _ in range(2):
            done = outrider("init", "-c", r.relay.config_path, "--dsn", r.cluster.dsn(r.dbname),
                            "--role", "polled_relay", "--apply")
            assert done.returncode == 0, done.stderr
        assert r.sql("SELECT rolreplication FROM pg_roles WHERE rolname = 'polled_relay'") == [
            (False,)]
        done = outrider("doctor", "-c", r.relay.config_path, "--json")
        checks = {one["number"]: one for one in json.loads(done.stdout)["checks"]}
        assert {n for n, one in checks.items() if one["verdict"] == "fail"} == set(), checks
        assert checks[43]["verdict"] == "pass" and checks[30]["verdict"] == "not applicable"
        r.sql("ALTER TABLE outbox ALTER number SET CACHE 50; DROP INDEX outbox_pending")
        done = outrider("doctor", "-c", r.relay.config_path, "--json")
        checks = {one["number"]: one for one in json.loads(done.stdout)["checks"]}
        assert checks[43]["verdict"] == "fail" and "SET CACHE 1" in checks[43]["fix"]["text"]
        r.sql("ALTER TABLE outbox ALTER number SET CACHE 1")
        r.start()
        r.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
              " VALUES ('order', 'k', 'made', '1')")
        r.expect([1])
    finally:
        r.close()


def test_a_column_that_is_dropped_ends_no_relay(polled):
    r = polled()
    r.sql("ALTER TABLE outbox ADD remark text")
    r.start()
    r.insert("first")
    r.expect(["first"])
    r.sql("ALTER TABLE outbox DROP remark")
    r.insert("second")
    r.expect(["first", "second"])
    assert r.relay.stop() == 0


@pytest.mark.parametrize("version", each([12, 18], usual=[12]))
def test_oldest_and_newest_server(version, victim_kafka):
    with MajorCluster(version) as cluster:
        r = PolledRig(cluster, victim_kafka, tell=True)
        try:
            r.start()
            r.numbers(300, keys=3)
            r.records(300)
            wait_until(lambda: r.pending() == 0, 10, "all rows to be marked")
            assert r.relay.stop() == 0
            assert "unrecognized configuration parameter" not in cluster.log_text()
        finally:
            r.close()
