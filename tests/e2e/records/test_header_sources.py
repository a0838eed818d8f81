"""Which source of a header wins, what counts as no headers, and what counts as no routing value."""

import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.published import plain
from support.rigs.shipped_sql import run_file
from support.rigs.verify import Verification

MESSAGES = {"messages": {"prefixes": ["outrider"]}}
TABLE = f"{plain()}; ALTER TABLE outbox ADD headers text, ADD trace text, ADD a text, ADD b text"
OWN_TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
COLUMN_TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
NO_HEADERS = ["[]", " [ ]\n", '""', '"{}"', '"[]"', '"null"', "a:0:{}", "N;", "--- {}\n", "null"]
TYPED = ("outrider.event_type", b"made")
SOURCES = {
    "stream": {},
    "snapshot": {"snapshot": "initial"},
    "polling": {"mode": "polling", "polling": {"interval_ms": 100}},
}


def send(r, text):
    r.sql("SELECT pg_logical_emit_message(true, 'outrider', %s::text)", (text,))


def message(payload, **more):
    event = {"id": payload, "aggregate_id": "k", "event_type": "made", "payload": payload}
    return json.dumps(event | more)


def insert(r, payload, **columns):
    names, places = ", ".join(columns), ", %s" * len(columns)
    r.sql(
        f"INSERT INTO outbox (payload, {names}) VALUES (%s{places})", (payload, *columns.values())
    )


def single_headers(record):
    names = [name for name, _ in record.headers]
    assert len(names) == len(set(names)) and names[0] == "id", names
    return {name: value and value.decode() for name, value in record.headers}


def wait_letters(r, count):
    query = "SELECT reason, message FROM outrider.outbox_dead_letters ORDER BY aggregate_id"
    wait_until(lambda: len(r.sql(query)) >= count, 30, f"{count} dead letters")
    return r.sql(query)


def by_aggregate_type(r, **more):
    """The aggregate type `order` leads to the topic that the rig reads."""
    route = {"topic": "", "by": "aggregate_type", "replacement": f"{r.topic}.$1", **more}
    r.topic += ".order"
    return r.configure({"route": route})


def test_each_name_is_sent_once_and_the_documented_source_wins(init_rig):
    outbox = {
        "columns": {"headers": "headers", "trace_context": "trace"},
        "headers": ["a:x", "b:x", "a:y", "a:ce_subject", "a:traceparent", "a:outrider.table"],
        "cloudevents": {"source": "/shop"},
        "position_headers": True,
        "source_headers": True,
        **MESSAGES,
    }
    r = init_rig(TABLE, over={"outbox": outbox}).init().start()
    own = (
        f'{{"y": "first", "y": "object", "traceparent": "{OWN_TRACE}", "tracestate": "own=1",'
        ' "ce_type": "object", "outrider.index": "object", "outrider.schema": "object"}'
    )
    r.sql('BEGIN; SELECT outrider.annotate(\'{"y": 0, "ce_source": 0, "z": "noted"}\')')
    for trace in (COLUMN_TRACE, OWN_TRACE, "no trace"):
        insert(r, "row", headers=own, trace=trace, a="a", b="b")
    send(r, message("message", headers="OWN").replace('"OWN"', own))
    r.sql("COMMIT")
    *rows, sent = map(single_headers, r.records(4))
    for index, headers in enumerate([*rows, sent]):
        expected = {"y": "object", "ce_type": "object", "ce_source": "/shop", "z": "noted"}
        assert headers.items() >= (expected | {"outrider.index": str(index)}).items()
    for headers in rows:
        expected = {"x": "b", "ce_subject": "a", "outrider.table": "outbox"}
        assert headers.items() >= (expected | {"outrider.schema": "public"}).items()
    assert sent["outrider.schema"] == "message"
    traces = [(headers["traceparent"], headers.get("tracestate")) for headers in rows]
    assert traces == [(COLUMN_TRACE, None), (OWN_TRACE, "own=1"), (OWN_TRACE, "own=1")]


def test_a_dead_letter_and_a_restamped_record_have_each_name_once(init_rig):
    outbox = {"columns": {"headers": "headers", "timestamp": "created_at", "partition": "part"}}
    r = init_rig(TABLE, over={"outbox": outbox, "delivery": {"on_expired": "stamp_now"}})
    r.kafka.admin.alter_topic(r.topic, {"retention.ms": 3_600_000})
    letters = f"{r.topic}-letters"
    r.configure({"dead_letters": {"topic": letters}}).init().start()
    own = '{"outrider.dead_letter.reason": "own", "outrider.original_timestamp": "own"}'
    insert(r, "old", headers=own, created_at="2001-09-09 01:46:40+00")
    insert(r, "refused", headers=own, part=99)
    assert single_headers(r.records(1)[0])["outrider.original_timestamp"] == "1000000000000"
    (letter,) = r.consumer.read_until(letters, 1)
    assert single_headers(letter)["outrider.dead_letter.reason"] != "own"


def test_verify_accepts_the_headers_that_a_release_has_sent(init_rig):
    outbox = {"columns": {"headers": "headers"}, "headers": ["a:x", "b"]}
    r = init_rig(TABLE, over={"outbox": outbox}).init().start()
    insert(r, "1", headers='{"x": "object"}', a="a", b="b")
    event = r.records(1)[0].header("id").decode()
    r.stop()
    by_aggregate_type(r).kafka.create_topics(r.topic, partitions=1)
    # 0.2.0 sent both values of x, and no outrider.event_type.
    headers = [f"-H{each}" for each in (f"id={event}", "x=a", "b=b", "x=object")]
    produce = ["kcat", "-P", "-b", r.kafka.bootstrap_servers, "-t", r.topic, "-kk", *headers]
    subprocess.run(produce, input=b"1\n", check=True, timeout=60)
    assert Verification(r.relay, 0).events == []


@pytest.mark.parametrize("source", SOURCES)
def test_an_empty_map_in_any_spelling_is_no_headers(init_rig, source):
    outbox = {"columns": {"headers": "headers"}, "headers": ["a->tenant"]}
    r = init_rig(TABLE, over={"outbox": outbox, "source": SOURCES[source]}).init()
    insert(r, "a list", headers='["tenant"]', aggregate_id="other")
    for number, text in enumerate(NO_HEADERS):
        insert(r, number, headers=text, a=text)
    assert sorted(map(int, r.start().values(len(NO_HEADERS)))) == list(range(len(NO_HEADERS)))
    assert all(record.headers[1:] == [("tenant", b"NULL"), TYPED] for record in r.records())


def test_the_functions_and_messages_take_an_empty_map(init_rig):
    r = init_rig(plain(), over={"outbox": MESSAGES}).init("--with", "emit").start()
    spellings = ["[]", '""', '"{}"', '"[]"', "null"]
    for text in spellings:
        send(r, message("1", headers=json.loads(text)))
        r.sql(
            "SELECT outrider.annotate(%(map)s), outrider.emit('made', 'k', '2', %(map)s),"
            " outrider.emit_message('made', 'k', '3', %(map)s)",
            {"map": text},
        )
    r.expect([1, 2, 3] * len(spellings))
    assert all(record.headers[1:] == [TYPED] for record in r.records())


@pytest.mark.parametrize("source", SOURCES)
def test_an_empty_routing_value_is_a_missing_one(init_rig, source):
    r = init_rig(plain(), over={"source": SOURCES[source], "dead_letters": {"max_attempts": 1}})
    prefix = r.topic
    by_aggregate_type(r, pattern=r"(\w*)(?:/v\d)?").init("--with", "emit")
    r.sql("SELECT outrider.emit('OrderPlaced', 'a', '1')")
    insert(r, "1", aggregate_type="/v2", aggregate_id="b")
    r.sql("SELECT outrider.emit('OrderPlaced', 'c', '2', aggregate_type => 'order/v2')")
    r.start().expect([2])
    if source == "polling":
        refused = "SELECT 'unroutable', last_error FROM outbox_dead_letters ORDER BY number"
        letters = wait_until(lambda: len(rows := r.sql(refused)) == 2 and rows, 30, "two letters")
    else:
        letters = wait_letters(r, 2)
    assert [reason for reason, _ in letters] == ["unroutable"] * 2
    assert "is empty" in letters[0][1] and "takes nothing from the value" in letters[1][1]
    assert f"{prefix}." not in r.kafka.topics()
    assert single_headers(r.records()[0])["outrider.event_type"] == "OrderPlaced"


def test_an_event_without_aggregate_type_waits_as_a_dead_letter_for_another_route(init_rig):
    r = init_rig(plain(), over={"outbox": MESSAGES})
    prefix = r.topic
    by_aggregate_type(r).init()
    run_file(r.cluster, r.dbname, "emit.sql")
    r.start()
    r.sql("SELECT outrider.emit('order', 'k', '1')")
    r.sql("SELECT outrider.emit_message('order', 'k', '2', aggregate_type => '')")
    r.sql("SELECT outrider.emit_message('OrderPaid', 'k', '3', aggregate_type => 'order')")
    assert single_headers(r.records(1)[0])["outrider.event_type"] == "OrderPaid"
    assert len(wait_letters(r, 2)) == 2
    assert f"{prefix}." not in r.kafka.topics()
    r.stop()
    r.configure({"route": {"by": "event_type"}}).relay.write_config()
    r.start()
    obeyed(r.relay, "dead-letters", "retry", "--all")
    r.expect([3, 1, 2])


def test_an_optional_suffix_of_a_topic_may_be_empty(init_rig):
    r = init_rig(plain())
    route = {"topic": "", "pattern": "made(.*)", "replacement": f"{r.topic}$1"}
    r.configure({"route": route}).init().start()
    r.write("1")
    r.expect([1])


@pytest.mark.parametrize("limited_by", ["client", "topic"])
def test_the_type_is_left_out_of_a_record_that_fits_only_without_it(init_rig, limited_by):
    own = {"client": {"message.max.bytes": "20000"}, "topic": {"compression.codec": "none"}}
    r = init_rig(plain(), over={"kafka": {"properties": own[limited_by]}})
    if limited_by == "topic":
        r.topic += "-small"
        r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": "20000"})
        r.configure({"route": {"topic": r.topic}})
    r.init().start()
    for size in (19_000, 19_700, 20_000):
        insert(r, "x" * size, event_type="T" * 400)
    sent = [(len(each.value), each.header("outrider.event_type")) for each in r.records(2)]
    assert sent == [(19_000, b"T" * 400), (19_700, None)]
    assert [reason for reason, _message in wait_letters(r, 1)] == ["too_large"]


@pytest.mark.usefixtures("overtaking")
def test_a_type_header_that_was_asked_for_is_never_left_out(init_rig):
    over = {
        "kafka": {"properties": {"message.max.bytes": "20000"}},
        "outbox": {"headers": ["event_type:outrider.event_type"]},
    }
    r = init_rig(plain(), over=over).init().start()
    for size in (19_700, 19_000):
        insert(r, "x" * size, event_type="T" * 400)
    assert r.records(1)[0].header("outrider.event_type") == b"T" * 400
    assert [reason for reason, _message in wait_letters(r, 1)] == ["too_large"]
