"""The outbox without a table: events as logical messages, under both plugins."""

import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.field_faults import GUARANTEES, arrive, letters
from support.rigs.relay import EXIT_OK, EXIT_POISON, Relay, binary, environment
from support.rigs.rig import first_appearances

PLUGINS = pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
EMIT = "SELECT pg_logical_emit_message({}, 'outrider', {});"


def event(payload, transactional=True, **more):
    """A statement that sends one by hand."""
    text = json.dumps({"id": f"id-{payload}", "aggregate_id": "k", "event_type": "made",
                       "payload": str(payload), **more})
    return EMIT.format(str(transactional).lower(), "$m$" + text + "$m$")


def row(payload):
    return f"INSERT INTO outbox (payload) VALUES ('{payload}');"


def messages(prefixes=("outrider",), **more):
    return {"outbox": {"messages": {"prefixes": list(prefixes), **more}}}


@PLUGINS
def test_a_message_is_the_record_that_a_row_would_be(rig, plugin):
    """And what a transaction is annotated with goes onto all that follows in it, rows included."""
    r = rig(plugin=plugin, payload="jsonb", over=messages())
    r.cluster.install_message_functions(r.dbname)
    r.start()
    r.sql("BEGIN; INSERT INTO outbox (id, aggregate_id, payload) VALUES"
          " ('11111111-1111-4111-8111-111111111111', '17', '{\"b\": 1, \"é\": \"\\\"\\\\\"}');"
          "SELECT outrider.annotate('{\"actor\": \"anna\", \"tenant\": 7}');"
          "SELECT outrider.emit_message('made', '17', '{\"b\": 1, \"é\": \"\\\"\\\\\"}',"
          " id => '11111111-1111-4111-8111-111111111111', headers => '{\"tenant\": \"own\"}');"
          "INSERT INTO outbox (id, aggregate_id, payload) VALUES"
          " ('22222222-2222-4222-8222-222222222222', '17', '{}'); COMMIT")
    r.sql("SELECT outrider.emit_message('made', NULL, NULL)")
    first, second, third, last = r.records(4)
    value = '{"b": 1, "é": "\\"\\\\"}'.encode()
    assert (first.key, first.value) == (second.key, second.value) == (b"17", value)
    assert first.timestamp_ms == second.timestamp_ms == third.timestamp_ms
    typed = ("outrider.event_type", b"made")
    assert first.headers == [("id", b"11111111-1111-4111-8111-111111111111"), typed]
    assert second.headers == [first.headers[0], ("tenant", b"own"), typed, ("actor", b"anna")]
    assert third.headers == [("id", b"22222222-2222-4222-8222-222222222222"), typed,
                             ("actor", b"anna"), ("tenant", b"7")]
    assert (last.key, last.value, last.headers[1:]) == (None, None, [typed])
    assert r.relay.stop() == EXIT_OK


@PLUGINS
def test_messages_need_no_table(postgres, kafka, database, unique, topic, plugin):
    """init, doctor and the relay agree on that, and a lost publication or table does not matter."""
    name = f"bare_{unique}"
    line = {"name": "bare", "outbox": {"tables": [], **messages()["outbox"]},
            "source": {"dsn": postgres.dsn(database), "slot": name, "publication": name,
                       "plugin": plugin},
            "delivery": {"position_topic": name}, "route": {"topic": topic},
            "kafka": {"bootstrap_servers": kafka.bootstrap_servers, "topics": {"create": True}}}
    with Relay(line) as relay:
        def outrider(*words):
            return subprocess.run([binary(), words[0], "-c", relay.config_path, *words[1:]],
                                  capture_output=True, text=True, timeout=60, check=False,
                                  env=environment())

        done = outrider("init", "--apply", "--role", "")
        assert done.returncode == 0 and "emit_message" in done.stdout, done.stdout + done.stderr
        checked = outrider("doctor", "--json")
        found = {one["number"]: one for one in json.loads(checked.stdout)["checks"]}
        assert found[40]["verdict"] == "pass" and "messages" in found[40]["found"], found[40]
        assert checked.returncode == 0, checked.stdout
        relay.start()
        postgres.psql("SELECT outrider.emit_message('made', 'k', '1')", database)
        postgres.psql("CREATE TABLE other (n int); INSERT INTO other VALUES (1);"
                      "SELECT outrider.emit_message('made', 'k', '2')", database)
        reader = Consumer(kafka.bootstrap_servers)
        assert [record.value for record in reader.read_until(topic, 2, 30)] == [b"1", b"2"]
        assert relay.stop() == EXIT_OK
        gone = outrider("teardown", "--yes", "--tables")
        assert gone.returncode == 0, gone.stderr
    assert not postgres.query("SELECT FROM pg_namespace WHERE nspname = 'outrider'", None, database)


@PLUGINS
def test_a_message_before_its_transaction_or_of_a_rolled_back_one_confuses_nothing(rig, plugin):
    """Where such messages are events they arrive at once, and confirm no row but themselves."""
    r = rig(plugin=plugin, over=messages(non_transactional=True))
    r.start()
    r.sql("BEGIN;" + row(2) + event(1, False) + "COMMIT")
    r.sql("BEGIN;" + row("no") + event("no-either") + event(3, False) + "ROLLBACK")
    r.sql("BEGIN;" + event(5) + row(6) + event(4, False) + "COMMIT")
    r.expect([1, 2, 3, 4, 5, 6])
    r.wait_confirmed()
    r.relay.kill()
    r.relay.start()
    r.sql(event(7, False) + row(8))
    r.expect([1, 2, 3, 4, 5, 6, 7, 8])
    assert r.relay.stop() == EXIT_OK
    r.relay.start()
    r.sql(row(9))
    r.expect([1, 2, 3, 4, 5, 6, 7, 8, 9])


@PLUGINS
def test_a_non_transactional_message_is_no_event_unless_asked_for(rig, plugin):
    """By default it is passed over, and the row behind it is not."""
    r = rig(plugin=plugin, over=messages()).start()
    r.sql("BEGIN;" + event("no", False) + row(1) + event("neither", False) + event(2) + "COMMIT")
    r.sql(event("nor this", False))
    r.sql(row(3))
    r.expect([1, 2, 3])
    assert r.relay.metric("outbox_messages_ignored_total") == 3


@GUARANTEES
@PLUGINS
def test_a_message_and_the_row_behind_it_share_a_position_and_neither_is_lost(rig, plugin, delivery):
    """kill -9 between the two, over and over; each arrives, under an id that does not change."""
    over = {**messages(), "limits": {"in_flight_records_max": 3}}
    if delivery:
        over["delivery"] = {**delivery["delivery"], "transaction_records_max": 3}
    r = rig(plugin=plugin, over=over).start()
    wanted = list(range(1, 401))
    r.sql("BEGIN;" + "".join(event(n) if n % 2 else row(n) for n in wanted) + "COMMIT")
    for at_least in (20, 150):
        r.consumer.wait_for(r.topic, at_least)
        r.relay.kill()
        r.relay.start()
    if delivery:
        arrive(r, wanted)
    else:
        wait_until(lambda: len(set(r.values())) == len(wanted), 30, "all of them")
        assert first_appearances(r.values()) == [str(number) for number in wanted]
        ids = {}
        for record in r.records():
            assert ids.setdefault(record.value, record.header("id")) == record.header("id")
    r.wait_confirmed()
    # A fast relay has sent all rows before a kill; its repeats end before this row.
    r.sql(row(401))
    wait_until(lambda: r.values()[-1] == "401", 20, "the row before the stop")
    before = r.values()
    r.wait_confirmed()
    assert r.relay.stop() == EXIT_OK
    r.relay.start()
    r.sql(row(402))
    wait_until(lambda: r.values()[-1] == "402", 20, "the last row")
    assert r.values() == [*before, "402"], "nothing comes again after a clean stop"


@PLUGINS
def test_foreign_messages_do_not_disturb_the_stream(rig, plugin):
    """Binary ones, megabytes, near names, and what looks like an event of somebody else."""
    r = rig(plugin=plugin, over=messages(["outrider", "shop/v1"])).start()
    foreign = ("SELECT pg_logical_emit_message(t, 'outrider2', '{'),"
               " pg_logical_emit_message(t, '', '\\x00ff7b'::bytea),"
               " pg_logical_emit_message(t, 'Outrider', repeat('\\', 3000000))"
               " FROM (VALUES (true), (false)) AS x(t);")
    r.sql("BEGIN;" + row(1) + foreign + event(2) + "COMMIT")
    r.sql(foreign)
    r.sql(event(3).replace("'outrider'", "'shop/v1'"))
    r.expect([1, 2, 3])
    assert r.relay.metric("outbox_messages_ignored_total") == (12 if plugin == "pgoutput" else 0)
    assert r.relay.metric("outbox_dead_letters_total") == 0


@PLUGINS
def test_a_malformed_message_is_a_dead_letter_with_its_bytes(rig, plugin):
    """It leaves alone, with what its transaction was annotated with, and is found by its text."""
    r = rig(plugin=plugin, over=messages()).start()
    r.sql("BEGIN;" + event(1) + EMIT.format("true", "'{\"annotate\": {\"actor\": \"anna\"}}'")
          + EMIT.format("true", "'{\"broken by Bob'") + event(2) + "COMMIT")
    r.expect([1, 2])
    ((reason, _code, message, _id, attempts),) = letters(r, 1)
    assert (reason, attempts) == ("unroutable", 1) and "prefix \"outrider\"" in message
    ((table, raw),) = r.sql("SELECT table_name, raw_row FROM outrider.outbox_dead_letters")
    assert table == "message:outrider"
    assert "{\"broken by Bob" in raw and "anna" in raw
    r.wait_confirmed()
    assert "Bob" not in r.relay.log_text()
    assert r.relay.stop() == EXIT_OK


def test_a_malformed_message_stops_the_relay_where_that_is_the_policy(rig):
    r = rig(over={**messages(), "dead_letters": {"on_poison": "stop"}}).start()
    r.sql(event(1) + EMIT.format("true", "'x'") + event(2))
    assert r.relay.wait() == EXIT_POISON
    assert r.values()[:1] == ["1"] and "2" not in r.values()


def test_rows_and_messages_of_a_parked_key_wait_together(rig):
    """A message that is too large parks its key; the row behind it follows."""
    r = rig(over={**messages(), "dead_letters": {"on_poison": "park_key", "automatic_retry": "off"},
                  "route": {"topic": "", "replacement": "${routedByValue}"}})
    r.start()
    topic = f"'{r.topic}'"
    send = "INSERT INTO outbox (aggregate_id, event_type, payload) VALUES ({}, {}, {});"
    r.sql(event("x" * 1_100_000, id="big", event_type=r.topic)
          + send.format("'k'", topic, "'follows'")
          + send.format("'other'", topic, "'1'")
          + event("follows", event_type=r.topic) + event(2, event_type=r.topic, aggregate_id="x"))
    r.expect([1, 2])
    assert [reason for reason, *_ in letters(r, 3)] == ["too_large", "key_parked", "key_parked"]


@PLUGINS
def test_a_run_until_a_position_sends_no_lone_message_from_behind_it(rig, plugin):
    r = rig(plugin=plugin, over=messages(non_transactional=True)).start()
    r.relay.stop()
    r.sql(event(1))
    ((end,),) = r.sql(event(2, False))
    r.sql(event(3, False))
    r.insert("4")
    assert r.another_relay(arguments=["--until-lsn", end]).start(wait_ready=False).wait() == EXIT_OK
    r.expect([1, 2])
    r.start().expect([1, 2, 3, 4])


@pytest.mark.usefixtures("overtaking")
def test_no_header_of_a_message_stands_beside_one_of_the_same_name(rig):
    over = messages()
    over["outbox"]["cloudevents"] = {"source": "/shop"}
    r = rig(over=over).start()
    r.sql(event(1, headers={"id\0": "forged"}) + event(2, headers={"content-type": "text/xml"}))
    (record,) = r.records(1)
    assert [value for name, value in record.headers if name == "content-type"] == [b"text/xml"]
    assert "zero byte" in letters(r, 1)[0][2]
