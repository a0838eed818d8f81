"""The column `headers` of init's table is sent without an option, and never holds an event up."""

import json
import random

import psycopg2.errors
import pytest

ROW = """INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, headers)
  VALUES ('order', 'k', 'made', '1', %s) RETURNING id::text"""
EMIT = """SELECT outrider.emit('made', 'k', '1', '{"tenant": "a"}')::text"""
TOPIC_BYTES_MAX = 20_000
#: What the column has, and the headers that are sent for it.
CASES = [
    ({"tenant": "a", "try": 2}, {"tenant": b"a", "try": b"2"}),
    ({"id": "req-7", "tenant": "a"}, {"tenant": b"a"}),
    ({"x" * 256: "long", "tenant": "a"}, {"tenant": b"a"}),
    (["a"], {}),
    ("text", {}),
    (7, {}),
    (None, {}),
    ({"deep": json.loads("[" * 40 + "]" * 40)}, {}),
    ({"over the topic's limit": random.Random(1).randbytes(2 * TOPIC_BYTES_MAX).hex()}, {}),
    ({"over the client's limit": "x" * 2_000_000}, {}),
]


def sent(starter, consumer):
    starter.command("run", "--until-idle", "1")
    records = [dict(record.headers) for record in consumer.read(starter.name)]
    for headers in records:
        del headers["outrider.event_type"]
    return records


@pytest.mark.parametrize("source", ["plugin=pgoutput", "plugin=wal2json", "mode=polling"])
def test_each_event_arrives_whatever_its_headers_are(starter, consumer, source):
    starter.kafka.admin.create_topics([starter.name], config={"max.message.bytes": TOPIC_BYTES_MAX})
    starter.init("--with", "emit", "--set", f"pipelines.0.source.{source}")
    assert "headers" not in starter.file.read_text()
    wanted = [{"id": starter.as_app(EMIT)[0][0].encode(), "tenant": b"a"}]
    for column, headers in CASES:
        wanted.append({"id": starter.sql(ROW, json.dumps(column))[0][0].encode(), **headers})
    assert sent(starter, consumer) == wanted
    assert starter.doctor(45)["verdict"] == "pass"
    starter.command("verify")


def test_an_empty_option_keeps_the_column_back(starter, consumer):
    starter.init("--with", "emit", "--set", "pipelines.0.outbox.columns.headers=")
    with pytest.raises(psycopg2.errors.InvalidParameterValue, match="no column for header"):
        starter.as_app(EMIT)
    ((event,),) = starter.sql(ROW, '{"secret": "a"}')
    assert sent(starter, consumer) == [{"id": event.encode()}]
    assert starter.doctor(45)["verdict"] == "pass"


def test_a_publication_that_hides_the_column_stops_no_relay(starter, consumer):
    starter.init("--set", "pipelines.0.source.plugin=pgoutput")
    starter.sql(
        "ALTER PUBLICATION outrider SET TABLE outbox"
        " (id, aggregate_type, aggregate_id, event_type, payload, created_at, number)"
    )
    ((event,),) = starter.sql(ROW, '{"tenant": "a"}')
    assert sent(starter, consumer) == [{"id": event.encode()}]
    assert '"headers"' in starter.doctor(45)["found"]


def test_emit_of_a_release_takes_headers_once_it_is_installed_again(starter, consumer, release):
    admin = ("--dsn", starter.cluster.dsn(starter.database), "--apply", "--role", "")
    starter.run("init", *admin, "--only", "outbox_table,emit", program=release)
    with pytest.raises(psycopg2.errors.InvalidParameterValue, match="no column for header"):
        starter.sql(EMIT)
    starter.init("--with", "emit")
    ((event,),) = starter.as_app(EMIT)
    assert sent(starter, consumer) == [{"id": event.encode(), "tenant": b"a"}]
