"""Everything that outbox.* may add to a record, at once, on real servers, under both plugins."""

import json

import pytest

from support.rigs import relay as relays
from support.cleanup import wait_until

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
TABLE = """
CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_id text, event_type text, payload jsonb,
                     at timestamptz, slice smallint, trace text, tenant text);
"""
OUTBOX = {
    "columns": {"timestamp": "at", "partition": "slice", "trace_context": "trace"},
    "headers": ["tenant", "region"],
    "envelope": ["event_type:type", "slice", "region"],
    "missing_columns": "ignore",
    "empty_payload": "tombstone",
    "position_headers": True,
    "cloudevents": {"source": "/shop"},
}


HEARTBEAT = """
INSERT INTO public.outbox (id, aggregate_id, event_type, payload)
VALUES (gen_random_uuid(), 'heartbeat', 'Heartbeat', '{}');
DELETE FROM public.outbox
"""


def row(number, payload, at, part, trace="NULL"):
    return (f"INSERT INTO outbox VALUES ('00000000-0000-4000-8000-{number:012d}', 'k{number}',"
            f" 'Paid', {payload}, {at}, {part}, {trace}, 'acme');")


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_a_record_with_all_options(kafka, postgres, database, consumer, relay_factory, topic,
                                   unique, plugin):
    postgres.install_dead_letters(database)
    postgres.psql(TABLE, database)
    relay = relay_factory(relays.pipeline(
        postgres.dsn(database), kafka.bootstrap_servers, slot=f"options_{unique}", plugin=plugin,
        topic=topic, outbox=OUTBOX,
        source={"heartbeat_sql": HEARTBEAT, "heartbeat_interval_ms": 500}))
    relay.start()
    postgres.psql("BEGIN;"
                  + row(1, "'{\"a\": 1}'", "now() - interval '1 hour'", "3", f"'{TRACE}'")
                  + row(2, "NULL", "NULL", "4", f"'#x\ntraceparent={TRACE}\ntracestate=a\\=1\n'")
                  # The topic has six partitions: this row alone is at fault.
                  + row(3, "'{}'", "NULL", "99") + "COMMIT;", database)
    wait_until(lambda: {r.key for r in consumer.read(topic)} >= {b"heartbeat", b"k1", b"k2"}, 20,
               "a heartbeat and both records")
    wait_until(lambda: postgres.query("SELECT 1 FROM outrider.dead_letters", dbname=database), 20,
               "the dead letter")
    first, second = (next(r for r in consumer.read(topic) if r.key == key)
                     for key in (b"k1", b"k2"))
    assert (first.partition, second.partition) == (3, 4)
    assert json.loads(first.value) == {"payload": {"a": 1}, "type": "Paid", "slice": 3}
    assert second.value is None
    assert 3_590_000 < second.timestamp_ms - first.timestamp_ms < 3_610_000
    headers = {name: value.decode() for name, value in first.headers}
    assert list(headers) == ["id", "tenant", "traceparent", "ce_specversion", "ce_id", "ce_type",
                             "ce_source", "ce_time", "ce_subject", "content-type", "outrider.xid",
                             "outrider.commit_lsn", "outrider.index"]
    assert headers["traceparent"] == TRACE
    assert headers["ce_id"] == headers["id"] == "00000000-0000-4000-8000-000000000001"
    assert headers["outrider.index"] == "0"
    assert second.header("tracestate") == b"a=1"
    assert second.header("outrider.index") == b"1"
    assert second.header("outrider.xid") == first.header("outrider.xid")
    letters = postgres.query("SELECT event_id, message FROM outrider.outbox_dead_letters",
                             dbname=database)
    assert [event for event, _message in letters] == ["00000000-0000-4000-8000-000000000003"]
    assert "partition 99" in letters[0][1]
    assert relay.stop() == 0
