"""Tables without a key, with camelCase names or with JSON columns, through every kind of source."""

import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs import control
from support.rigs import relay as relays
from support.rigs.shipped_sql import run_file

POLLED = """number bigint GENERATED ALWAYS AS IDENTITY, processed_at timestamptz,
            attempts integer NOT NULL DEFAULT 0, retry_after timestamptz, last_error text"""
MEMBERS = {"aggregate_id": "doc->meta->key", "payload": "doc->body", "headers": "doc->meta"}


def insert(r, number, topic, key="k"):
    doc = {"topic": topic, "meta": {"key": key, "n": number}, "body": f"é{number}"}
    r.sql("INSERT INTO outbox (id, doc) VALUES (%s, %s)", (number, json.dumps(doc)))


def sent(r, count):
    return [(each.key, each.value.decode(), dict(each.headers)) for each in r.records(count)]


def record(number, key=b"k"):
    return key, f"é{number}", {"id": b"%d" % number, "key": key, "n": b"%d" % number}


def by_members(rig, column_type, more="", source=None, **options):
    over = {"outbox": {"columns": MEMBERS}, "source": source or {}}
    r = rig(table=None, over=over, **options)
    r.pipeline["route"] = {"by": "doc->topic", "replacement": "$1"}
    control.socket_in(r.relay)
    r.sql(f"CREATE TABLE outbox (id integer PRIMARY KEY, doc {column_type}{more})")
    return r


def outrider(r, *words):
    return subprocess.run(
        [relays.binary(), *words, "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        env=relays.environment(),
    )


@pytest.mark.parametrize(("plugin", "column_type"), [("pgoutput", "text"), ("wal2json", "jsonb")])
def test_members_in_snapshot_stream_and_retry(rig, plugin, column_type):
    r = by_members(rig, column_type, source={"snapshot": "initial"}, plugin=plugin)
    insert(r, 1, r.topic)
    r.start()
    insert(r, 2, None, key="lost")
    insert(r, 3, r.topic)
    assert sent(r, 2) == [record(1), record(3)]
    letters = "SELECT aggregate_id, message FROM outrider.outbox_dead_letters"
    ((key, message),) = wait_until(lambda: r.sql(letters), 30, "a dead letter")
    assert key == "lost" and '"doc->topic"' in message

    assert r.relay.stop() == relays.EXIT_OK
    r.pipeline["route"] = {"topic": r.topic}
    r.relay.write_config()
    r.start()
    control.obeyed(r.relay, "dead-letters", "retry", "--all")
    assert sent(r, 3)[2:] == [record(2, b"lost")]


@pytest.mark.parametrize(("column_type", "others_pass"), [("jsonb", True), ("text", False)])
def test_a_polled_row_holds_back_the_key_inside_its_json(rig, column_type, others_pass):
    polling = {"mode": "polling", "polling": {"interval_ms": 20, "batch_rows_max": 1}}
    r = by_members(rig, column_type, ", " + POLLED, source=polling)
    r.pipeline["dead_letters"] = {"max_attempts": 1}
    r.relay.write_config()
    r.sql("CREATE INDEX ON outbox (attempts) WHERE processed_at IS NULL AND attempts > 0")
    insert(r, 1, None)
    insert(r, 2, r.topic)
    insert(r, 3, r.topic, key="other")
    if not others_pass:
        r.sql("INSERT INTO outbox (id, doc) VALUES (4, 'no JSON')")
    r.start()
    wait_until(lambda: r.sql("SELECT 1 FROM outbox WHERE attempts > 0"), 30, "a refused row")
    first = [record(3, b"other")] if others_pass else []
    assert sent(r, len(first) or None) == first
    assert ("keep one order" in r.relay.log_text()) != others_pass

    control.obeyed(r.relay, "dead-letters", "discard", "--id", "1")
    in_order = [record(2), record(3, b"other")]
    assert sent(r, 2) == (in_order[::-1] if others_pass else in_order)


@pytest.mark.parametrize("keyed", [True, False])
def test_init_and_polling_know_camel_case_and_no_key(rig, keyed):
    over = {"source": {"mode": "polling"}, "outbox": {"key": "aggregate_id" if keyed else "none"}}
    r = rig(table=None, over=over)
    key = '"aggregateId" text DEFAULT 7,' if keyed else ""
    r.sql(f'CREATE TABLE outbox ("Id" serial PRIMARY KEY, {key} "Payload" text, {POLLED})')
    done = outrider(r, "init", "--dsn", r.cluster.dsn(r.dbname), "--role", "", "--apply")
    assert done.returncode == relays.EXIT_OK, done.stderr
    r.sql("""INSERT INTO outbox ("Payload") VALUES ('a'), ('b')""")
    r.start()
    wanted = b"7" if keyed else None
    assert sent(r, 2) == [(wanted, "a", {"id": b"1"}), (wanted, "b", {"id": b"2"})]
    assert "no index" not in r.relay.log_text()


def test_a_table_without_a_key_is_told_the_way(rig):
    r = rig(table=None, over={"outbox": {"columns": {"headers": "headers"}}})
    r.sql("CREATE TABLE outbox (id text PRIMARY KEY, payload text, headers jsonb)")
    r.start(wait_ready=False)
    assert r.relay.wait() == relays.EXIT_CONFIGURATION
    assert "outbox.key: none" in r.relay.log_text()

    r.pipeline["outbox"]["key"] = "none"
    r.relay.write_config()
    r.start()
    r.sql("""INSERT INTO outbox VALUES ('1', 'a', '{"tenant": "x", "try": 2}'), ('2', 'b', NULL)""")
    assert sent(r, 2) == [
        (None, "a", {"id": b"1", "tenant": b"x", "try": b"2"}),
        (None, "b", {"id": b"2"}),
    ]


@pytest.mark.parametrize("mode", ["wal", "polling"])
def test_large_objects_and_skipped_messages_are_warned_of(rig, mode):
    r = rig(table=None, over={"source": {"mode": mode}})
    r.sql(f"CREATE TABLE outbox (id text PRIMARY KEY, aggregate_id text, payload oid, {POLLED})")
    run_file(r.cluster, r.dbname, "messages.sql")
    r.start()
    report = outrider(r, "doctor").stdout
    for warning in ("is of type oid", "emit_message() is installed"):
        r.relay.wait_for_log(warning)
        assert warning in " ".join(report.split())
