"""With source.polling.due_column a row waits for its time, and holds back nothing meanwhile."""

import contextlib
import json

import pytest
import yaml

from support.cleanup import wait_until
from support.rigs.polled_by_init import BOOKKEEPING, PATIENCE_S, ROLE, TOO_LARGE, UUID_EVENT
from support.rigs.quickstart import blocks
from support.rigs.relay import EXIT_CONFIGURATION, Relay
from support.rigs.rig import merged

GUIDE = "docs/guides/scheduled-events.md"
DUE = {"source": {"polling": {"due_column": "availableAt"}}}
FULL_BOOK = f"{BOOKKEEPING}, number bigserial"
#: Has no counter, and no place for refusals.
BARE = "created_at timestamptz DEFAULT now(), processed_at timestamptz"
WAL = ("--set", "pipelines.0.source.mode=wal")


def table(book=FULL_BOOK, due="timestamptz"):
    return f'CREATE TABLE outbox ({UUID_EVENT}, {book}, "availableAt" {due})'


def partitioned():
    part = "CREATE TABLE part{0} PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER {0})"
    return f"{table()} PARTITION BY HASH (id); {part.format(0)}; {part.format(1)}"


def schedule(r, payload, delay, count=1):
    r.sql(
        'INSERT INTO outbox (payload, "availableAt")'
        " SELECT coalesce(%s, n::text), now() + %s::interval FROM generate_series(1, %s) n",
        (payload, delay, count),
    )


def move(r, delay, where="processed_at IS NULL"):
    r.sql(f'UPDATE outbox SET "availableAt" = now() + %s::interval WHERE {where}', (delay,))


def succeeds(r, *words):
    done = r.outrider(*words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("ddl", "over", "order"),
    [
        (table(), {}, "abc"),
        (table(BARE, "timestamp"), {"source": {"polling": {"due_zone": "UTC"}}}, "abc"),
        (table(), {"outbox": {"tables": ["public.outbo*"]}}, "abc"),
        (table(), {"source": {"polling": {"ordering": "none"}}}, "cba"),
        (partitioned(), {}, "abc"),
    ],
    ids=["numbered", "bare", "pattern", "unordered", "partitioned"],
)
def test_due_rows_leave_in_order_and_none_early(by_init, ddl, over, order):
    r = by_init(ddl, over=merged(DUE, over))
    r.sql(f"SET timezone = 'UTC'; ALTER DATABASE {r.dbname} SET timezone = 'Asia/Tokyo'")
    for payload, delay in [("z", "1 hour"), ("a", "0"), ("b", "-1 hour"), ("c", None)]:
        schedule(r, payload, delay)
    r.start().until("SELECT payload FROM outbox WHERE processed_at IS NULL", [("z",)])
    r.expect(order)
    move(r, "0.7 s")
    r.drained()
    r.expect(order + "z")
    assert r.sql('SELECT payload FROM outbox WHERE processed_at < "availableAt"') == []
    assert "plan" not in r.polling_check()["found"]
    assert "no index finds" not in r.relay.log_text()


def test_a_backlog_too_large_to_sort_keeps_its_order(by_init):
    r = by_init(table(), over=DUE)
    schedule(r, None, "0", 12_000)
    r.sql("UPDATE outbox SET \"availableAt\" = now() - number * interval '1 s'")
    move(r, "1 day", "number <= 500")
    r.start().expect(range(501, 12_001))


@pytest.mark.parametrize("book", [FULL_BOOK, BARE], ids=["numbered", "bare"])
def test_rows_that_are_not_due_are_not_read_whatever_the_statistics_say(by_init, book):
    r = by_init(table(book) + " WITH (autovacuum_enabled = off)", over=DUE)
    schedule(r, "sent", "-1 day", 500)
    r.sql("UPDATE outbox SET processed_at = now()")
    r.sql("VACUUM ANALYZE outbox")
    schedule(r, "later", "7 days", 30_000)
    r.start()
    for payload in "abc":
        schedule(r, payload, "0.2 s")
    r.expect("abc")
    assert r.relay.stop() == 0
    r.reconnect()
    statistics = "FROM pg_stat_user_tables WHERE relname = 'outbox'"
    r.until(f"SELECT n_tup_upd {statistics}", [(503,)])
    assert r.sql(f"SELECT seq_tup_read + idx_tup_fetch {statistics}")[0][0] < 10_000


def test_a_row_that_is_not_due_is_no_backlog_and_is_left_alone(by_init):
    r = by_init(table(), over={**DUE, "cleanup": {"retention_ms": 1_000}}).start()
    r.sql("ALTER TABLE outbox ALTER created_at SET DEFAULT '2020-01-01'")
    succeeds(r, "pause")
    schedule(r, "later", "1 day", 5)
    schedule(r, "now", "0")
    ((due,),) = r.sql('SELECT min("availableAt") FROM outbox')
    wait_until(lambda: r.relay.metric("outbox_events_pending") == 1, PATIENCE_S, "the count")
    succeeds(r, "resume")
    assert r.records(1)[0].timestamp_ms == pytest.approx(1000 * due.timestamp(), abs=2)
    r.until("SELECT payload FROM outbox", [("later",)] * 5)
    for name in ("outbox_events_pending", "outbox_oldest_unconfirmed_age_seconds"):
        wait_until(lambda name=name: r.relay.metric(name) == 0, PATIENCE_S, name)
    assert json.loads(r.outrider("republish", "--where", "true", "--json").stdout)["matched"] == 0
    succeeds(r, "verify")
    ((event_id,),) = r.sql("SELECT id::text FROM outbox LIMIT 1")
    assert r.outrider("trace", event_id).stdout.startswith("waiting")
    r.expect(["now"])


def test_a_refused_row_that_is_postponed_frees_its_key(by_init):
    r = by_init(table(), over=DUE)
    r.limit_size()
    r.sql(f"INSERT INTO outbox (payload) VALUES ({TOO_LARGE})")
    r.insert("behind")
    r.start().until("SELECT number FROM outbox_dead_letters", [(1,)])
    assert r.values() == []
    move(r, "1 day", "number = 1")
    r.expect(["behind"])


def test_a_cancellation_that_is_rolled_back_loses_nothing(by_init):
    r = by_init(table(), over=DUE)
    r.insert("1", "2")
    r.insert("0", key="other")
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as payment:
        payment.cursor().execute("DELETE FROM outbox WHERE payload = '1'")
        r.start().expect("0")
    r.expect("012")


def test_init_proposes_the_column_and_doctor_its_index(by_init):
    r = by_init(table(), init=None)
    said = r.init().stderr
    assert "overtake" in said and "source.polling.due_column=availableAt" in said
    r.pipeline["source"]["polling"]["due_column"] = "availableAt"
    r.relay.write_config()
    checks = json.loads(r.outrider("doctor", "--json").stdout)["checks"]
    (check,) = [each for each in checks if "no index finds the due rows" in str(each)]
    r.sql(check["fix"]["text"])
    assert "no index finds" not in r.outrider("doctor", "--json").stdout
    assert "is due" not in r.init().stderr
    assert r.sql("SELECT count(*) FROM pg_indexes WHERE indexdef ~ 'availableAt'") == [(1,)]


def test_a_column_that_cannot_hold_a_due_time_is_refused(by_init):
    r = by_init(table(), init=None, create_topic=False)
    for column, said in [
        ("nil", "is missing"),
        ("attempts", "not a timestamp"),
        ("processed_at", "written by the relay"),
        ("retry_after", "written by the relay"),
    ]:
        done = r.init("--set", f"pipelines.0.source.polling.due_column={column}")
        assert done.returncode == EXIT_CONFIGURATION and said in done.stderr, done.stderr


def test_the_wal_is_refused_while_a_row_is_not_due_and_warned_of_afterwards(by_init):
    r = by_init(table(), over=DUE)
    schedule(r, "1", "1 day")
    assert r.init(*WAL).returncode == 0
    refused = r.outrider("change-over", "--to", "wal")
    assert refused.returncode == EXIT_CONFIGURATION and "not yet due" in refused.stderr
    assert r.slot_state() is None and r.values() == []
    move(r, "0")
    succeeds(r, "change-over", "--to", "wal")
    r.expect("1")
    assert "every row is sent at once" in r.outrider("doctor", "--json", *WAL).stdout


def test_the_guide_beside_a_pipeline_on_the_wal(by_init):
    r = by_init(f"CREATE TABLE outbox ({UUID_EVENT})", over={"source": {"mode": "wal"}})
    (second,) = yaml.safe_load(blocks(GUIDE, "Set-up", "yaml")[0])
    second["source"]["dsn"] = r.cluster.dsn(r.dbname, user=ROLE)
    second["kafka"]["bootstrap_servers"] = r.kafka.bootstrap_servers
    r.relay.close()
    r.relay = Relay(r.pipeline, {**second, "route": {"topic": r.topic}})
    done = r.init("--pipeline", "scheduled")
    assert done.returncode == 0, done.stderr
    insert, postpone, cancel = blocks(GUIDE, "Schedule, postpone and cancel", "sql")
    r.start()
    for order, change in [("1", postpone), ("2", cancel), ("3", "")]:
        r.sql((insert + change).replace("42", order))
    r.insert("streamed")
    r.expect(["streamed"])
    r.sql("""UPDATE scheduled_events SET headers = '{"tenant": "a"}'""")
    r.sql("UPDATE scheduled_events SET due_at = due_at - interval '30 minutes'")
    r.until("SELECT aggregate_id FROM scheduled_events WHERE processed_at IS NULL", [("1",)])
    assert [record.key for record in r.records(2)] == [b"k", b"3"]
    assert dict(r.records(2)[1].headers)["tenant"] == b"a"
    assert "no index finds" not in r.relay.log_text()
