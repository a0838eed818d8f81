"""A column of very many short entries takes a few times its size, as any other row does."""

import json

import pytest

from support.rigs.field_faults import letters
from support.servers.span_collector import traceparent

SIZE = 10_000_000
PARENT = traceparent(1)
LINES = f"repeat(E'a\\n', {SIZE // 2}) || 'traceparent={PARENT}'"
OBJECT = f"""'{{' || repeat('"":0,', {SIZE // 5}) || '"traceparent":"{PARENT}"}}'"""
STRING = "org.apache.kafka.connect.storage.StringConverter"


def write_in_little_memory(r, value):
    """Returns the headers of the record of a row whose column `extra` has that value."""
    r.insert("small")
    r.records(1)
    r.relay.reset_peak()
    idle_kb = r.relay.rss_kb()[0]
    r.sql(f"INSERT INTO outbox (payload, extra) VALUES ('1', {value})")
    record = r.records(2)[1]
    grown = (r.relay.rss_kb()[1] - idle_kb) * 1024
    print(f"the peak is {grown / SIZE:.1f} times the column's size")
    assert grown < 6 * SIZE
    return dict(record.headers)


@pytest.mark.parametrize("router", ["native", "debezium"])
@pytest.mark.parametrize(
    ("form", "value"), [("properties", LINES), ("json", OBJECT)], ids=["p", "j"]
)
def test_a_trace_context(rig, router, form, value):
    r = rig({"outbox": {"columns": {"trace_context": "extra"}}} if router == "native" else {})
    r.sql("ALTER TABLE outbox ADD extra text")
    if router == "debezium":
        transform = {
            "type": "io.debezium.transforms.outbox.EventRouter",
            "route.by.field": "aggregate_type",
            "table.field.event.key": "aggregate_id",
            "route.topic.replacement": r.topic,
            "tracing.span.context.field": "extra",
            "tracing.span.context.format": form,
        }
        properties = {"topic.prefix": "shop", "key.converter": STRING, "value.converter": STRING}
        properties |= {"transforms.outbox." + name: text for name, text in transform.items()}
        properties["otel.java.global-autoconfigure.enabled"] = "true"
        r.pipeline["route"] = {"router": "debezium"}
        r.pipeline["debezium"] = {"properties": properties | {"transforms": "outbox"}}
        r.relay.write_config()
    assert write_in_little_memory(r.start(), value)["traceparent"] == PARENT.encode()


def test_more_headers_than_any_record_holds(rig):
    r = rig({"outbox": {"columns": {"headers": "extra"}}})
    r.sql("ALTER TABLE outbox ADD extra text")
    many = json.dumps(dict.fromkeys(range(200_001), 0))
    r.start().sql("INSERT INTO outbox (payload, extra) VALUES ('1', %s)", (many,))
    assert "more than 200000 members" in letters(r, 1)[0][2]
