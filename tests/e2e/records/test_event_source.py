"""Outboxes with serial ids: the record names its source by choice, and doctor says when to."""

import copy
import json

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.field_faults import letters
from support.rigs.polled import PolledRig
from support.rigs.positions import doctor_checks, run_command
from support.rigs.rig import merged
from support.rigs.verify import EXIT_FAILED, Verification, withhold
from support.servers.elasticmq import SqsDestination

COLUMNS = """aggregate_type text DEFAULT 'order', aggregate_id text DEFAULT 'k',
  event_type text DEFAULT 'made', payload text"""
#: The second outbox has a partition in another schema, and a name that SQL has to quote.
TENANTS = f"""
CREATE SCHEMA a; CREATE SCHEMA "B";
CREATE TABLE a.outbox (id serial PRIMARY KEY, {COLUMNS});
CREATE TABLE "B".events (id bigserial PRIMARY KEY, {COLUMNS}) PARTITION BY RANGE (id);
CREATE TABLE public.part PARTITION OF "B".events DEFAULT"""
TABLES = ["a.outbox", '"B".events']
HEADERS = {"outbox": {"source_headers": True}}
DEBEZIUM = {
    "topic.prefix": "shop",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    "transforms": "outbox",
    "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    "transforms.outbox.table.field.event.key": "aggregate_id",
    "transforms.outbox.route.by.field": "aggregate_type",
}
IDS = 46


def tenants(make, over=None, **options):
    r = make(table=None, over=merged({"outbox": {"tables": TABLES}}, over or {}), **options)
    r.sql(TENANTS)
    return r


def write(r, payload):
    for table in TABLES:
        r.sql(f"INSERT INTO {table} (payload) VALUES (%s)", (payload,))


def route(r, **options):
    r.pipeline["route"] = options
    r.relay.write_config()


def identities(records):
    names = ("outrider.schema", "outrider.table", "id")
    return [b"/".join(record.header(name) for name in names).decode() for record in records]


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
@pytest.mark.usefixtures("reporting")
def test_headers_tell_equal_ids_apart_on_every_path(rig, plugin):
    r = tenants(rig, merged(HEADERS, {"source": {"snapshot": "initial"}}), plugin=plugin)
    socket_in(r.relay)
    write(r, "snapshot")
    r.start().records(2)
    write(r, "stream")
    r.records(4)
    obeyed(r.relay, "republish", "--id", "2")
    first, second = ["a/outbox/1", "B/events/1"], ["a/outbox/2", "B/events/2"]
    assert identities(r.records(6)) == first + second + second
    Verification(r.relay, 0)

    # Only the headers differ between this row and the one that is lost.
    r.sql("INSERT INTO a.outbox (payload) VALUES ('twin')")
    withhold(r, """INSERT INTO "B".events (payload) VALUES ('twin')""")
    events = Verification(r.relay, EXIT_FAILED).events
    found = [(one["table"], one["id"], one["status"]) for one in events]
    assert [one for one in found if one[2] != "duplicate"] == [('"B".events', "3", "missing")]


def test_records_name_no_source_without_the_option(rig):
    r = tenants(rig).start()
    write(r, "1")
    headers = [("id", b"1"), ("outrider.event_type", b"made")]
    assert [list(record.headers) for record in r.records(2)] == [headers] * 2


def test_headers_follow_those_of_debeziums_router(rig):
    r = tenants(rig, HEADERS)
    properties = {**DEBEZIUM, "transforms.outbox.route.topic.replacement": r.topic}
    r.pipeline["debezium"] = {"properties": properties}
    route(r, router="debezium")
    write(r.start(), "1")
    assert identities(r.records(2)) == ["a/outbox/1", "B/events/1"]


def test_each_outbox_and_message_prefix_gets_its_topic(rig):
    r = tenants(rig, merged(HEADERS, {"outbox": {"messages": {"prefixes": ["shop"]}}}))
    route(r, replacement=r.topic + ".${schema}.${table}.${routedByValue}")
    write(r.start(), "row")
    message = {"id": "1", "event_type": "made", "aggregate_id": "k", "payload": "message"}
    r.sql("SELECT pg_logical_emit_message(true, 'shop', %s)", (json.dumps(message),))
    r.wait_confirmed(60)
    for source in ("a.outbox", "B.events", "message.shop"):
        records = r.consumer.read(f"{r.topic}.{source}.made")
        assert identities(records) == [source.replace(".", "/") + "/1"]
    Verification(r.relay, 0)


def test_a_name_that_a_topic_cannot_spell_makes_a_dead_letter_that_keeps_its_source(rig):
    r = tenants(rig, merged(HEADERS, {"outbox": {"tables": ["a.outbox", '"B c".events']}}))
    r.sql('ALTER SCHEMA "B" RENAME TO "B c"')
    socket_in(r.relay)
    route(r, topic=r.topic + ".${schema}")
    r.start().sql("INSERT INTO part (payload) VALUES ('1'); INSERT INTO a.outbox DEFAULT VALUES")
    ((reason, _code, message, *_rest),) = letters(r, 1)
    assert reason == "unroutable" and f'"{r.topic}.B c" is not a valid topic name' in message
    r.wait_confirmed(60)
    assert identities(r.consumer.read(r.topic + ".a")) == ["a/outbox/1"]

    assert r.relay.stop() == 0
    route(r, topic=r.topic + ".${table}")
    obeyed(r.start().relay, "dead-letters", "retry", "--all")
    assert identities(r.consumer.read(r.topic + ".events")) == ["B c/events/1"]


def test_a_polled_row_names_its_table(victim_postgres, victim_kafka):
    r = PolledRig(victim_postgres, victim_kafka, over=HEADERS, tell=True)
    try:
        route(r, topic=r.topic + ".${schema}.${table}")
        r.start().insert("1")
        wait_until(lambda: r.pending() == 0, 60, "the row to be published")
        (identity,) = identities(r.consumer.read(r.topic + ".public.outbox"))
        assert identity.startswith("public/outbox/")
    finally:
        r.close()


@pytest.mark.parametrize("sink", ["rabbit", "elasticmq"])
def test_the_other_sinks_carry_the_source(request, sink_rig, sink):
    server = request.getfixturevalue(sink)
    destination = SqsDestination(server) if sink == "elasticmq" else server
    r = tenants(lambda **options: sink_rig(destination, **options), HEADERS, create_topic=False)
    route(r, topic=r.topic + "-${table}")
    for table in ("outbox", "events"):
        destination.declare(f"{r.topic}-{table}")
        request.addfinalizer(lambda table=table: destination.delete(f"{r.topic}-{table}"))
    write(r.start(), "1")
    r.wait_confirmed()
    for schema, table in (("a", "outbox"), ("B", "events")):
        (message,) = destination.take(f"{r.topic}-{table}")
        headers = message.attributes if sink == "elasticmq" else message.headers
        assert (headers["outrider.schema"], headers["outrider.table"]) == (schema, table)


def test_doctor_warns_of_ids_that_can_collide(rig):
    r = tenants(rig)

    def check():
        (found,) = [one for one in doctor_checks(r.relay).values() if "same id" in one["found"]]
        return found

    def verdict():
        return doctor_checks(r.relay)[IDS]["verdict"]

    warning = check()
    assert (warning["number"], warning["verdict"]) == (IDS, "warn")
    assert all(name in warning["found"] for name in (*TABLES, r.topic))
    assert warning["fix"]["text"] == "outbox.source_headers: true"
    r.pipeline["outbox"]["source_headers"] = True
    r.relay.write_config()
    assert verdict() == "pass"

    r.pipeline["outbox"]["source_headers"] = False
    route(r, replacement="${schema}.${routedByValue}")
    assert verdict() == "pass"
    r.sql('ALTER TABLE "B".events SET SCHEMA a')
    r.pipeline["outbox"]["tables"] = ["a.outbox", "a.events"]
    r.relay.write_config()
    assert 'topic "a.*"' in check()["found"], "the schema no longer tells them apart"

    r.sql("ALTER TABLE a.events ALTER id SET DEFAULT nextval('a.outbox_id_seq')")
    assert verdict() == "pass", "one sequence gives no id twice"
    r.sql("ALTER TABLE a.outbox ALTER id DROP DEFAULT, ALTER id TYPE uuid USING gen_random_uuid()")
    assert verdict() == "pass"


def test_doctor_compares_the_outboxes_of_all_pipelines(rig):
    r = tenants(rig, {"outbox": {"tables": TABLES[:1]}})
    other = merged(copy.deepcopy(r.pipeline), {"name": "other", "source": {"slot": "other"}})
    r.relay.config["pipelines"].append(other)

    def check_of_the_second(table):
        other["outbox"]["tables"] = [table]
        r.relay.write_config()
        report = json.loads(run_command(r.relay, "doctor", "--json").stdout.splitlines()[-1])
        return next(one for one in report["checks"] if one["number"] == IDS)

    assert check_of_the_second(TABLES[0])["verdict"] == "pass", "the same events"
    assert 'a.outbox of pipeline "test"' in check_of_the_second(TABLES[1])["found"]
