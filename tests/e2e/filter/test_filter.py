"""filter.include and filter.exclude bind every way in which a pipeline sends or checks events."""

import contextlib
import json

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.plugins import wal2json_in_full
from support.rigs.control import command, obeyed
from support.rigs.migrating_tenants import MigratingTenants
from support.rigs.neighbours import outrider
from support.rigs.published import plain
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK
from support.rigs.rig import merged
from support.rigs.verify import Verification

FILTER = {"filter": {"include": ["Order*", "100%_\\"], "exclude": ["*Draft"]}}
SELECTED = ["Order", "OrderPaid", "100%_\\", "Orderé"]
# Some differ from a pattern only where LIKE has wildcards of its own.
LEFT_OUT = ["OrderDraft", "orderPaid", "AnOrder", "100xy\\", "", None]
EXACTLY_ONCE = {"delivery": {"guarantee": "exactly_once"}}
POLLING = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}


def write_types(r):
    """Returns {type: event id}. The last row is selected."""
    insert = "INSERT INTO outbox (event_type, payload) VALUES (%s, %s) RETURNING id::text"
    return {each: r.sql(insert, (each, str(each)))[0][0] for each in LEFT_OUT + SELECTED}


def bulk(r, count, every):
    """One transaction, of which each `every`th row is selected; returns those payloads."""
    r.sql(
        "INSERT INTO outbox (id, event_type, payload) SELECT lpad(to_hex(i), 32, '0')::uuid,"
        f" CASE WHEN mod(i, {every}) = 0 THEN 'Order' ELSE 'Other' END, i"
        f" FROM generate_series(1, {count}) i"
    )
    return list(range(every, count + 1, every))


def trace(r, event_id):
    _code, (answer,), _errors = command(r.relay, "trace", event_id)
    return answer["state"], answer.get("source")


@wal2json_in_full
def test_snapshot_stream_republish_verify_and_trace_agree(init_rig, plugin):
    over = merged(FILTER, {"source": {"snapshot": "initial"}})
    r = init_rig(plain(), plugin=plugin, over=over).init()
    write_types(r)
    r.start()
    assert sorted(r.values(len(SELECTED))) == sorted(SELECTED)
    ids = write_types(r)
    assert r.values(2 * len(SELECTED))[len(SELECTED) :] == SELECTED
    r.wait_confirmed()
    assert r.relay.metric("outbox_events_filtered_total") == 2 * len(LEFT_OUT)
    assert r.relay.metric("outbox_dead_letters_total") == 0
    assert trace(r, ids["OrderDraft"]) == ("filtered", "relay")
    assert trace(r, ids["OrderPaid"]) == ("delivered", "relay")
    assert Verification(r.relay, EXIT_OK).summary["skipped"] == 2 * len(LEFT_OUT)

    done = obeyed(r.relay, "republish", "--where", "true")
    assert (done["matched"], done["delivered"]) == (2 * len(SELECTED),) * 2
    assert sorted(r.values(4 * len(SELECTED))) == sorted(4 * SELECTED)
    r.stop()
    assert trace(r, ids[None]) == ("filtered", "table")


@wal2json_in_full
def test_messages_are_filtered_and_the_slot_passes_what_is_left_out(init_rig, plugin):
    messages = {"outbox": {"messages": {"prefixes": ["shop"], "non_transactional": True}}}
    r = init_rig(plain(), plugin=plugin, over={**FILTER, **EXACTLY_ONCE, **messages})
    r.init().start()
    bulk(r, 2_000, every=5_000)
    r.wait_confirmed()
    for transactional in (True, False):
        for kind in ("Other", "Order"):
            event = {"id": "1", "event_type": kind, "aggregate_id": "k", "payload": kind}
            r.sql(
                "SELECT pg_logical_emit_message(%s, 'shop', %s), pg_current_xact_id()",
                (transactional, json.dumps(event)),
            )
    r.expect(["Order", "Order"])
    r.wait_confirmed()
    assert r.relay.metric("outbox_events_filtered_total") == 2_002


@pytest.mark.full
@pytest.mark.parametrize("snapshot", ["never", "initial"])
def test_kills_repeat_nothing_under_exactly_once(init_rig, snapshot):
    small = {"delivery": {"transaction_records_max": 30}, "source": {"snapshot": snapshot}}
    r = init_rig(plain(), over=merged({**FILTER, **EXACTLY_ONCE}, small)).init()
    r.consumer = Consumer(r.kafka.bootstrap_servers, read_committed=True)
    wanted = bulk(r, 40_000, every=7)
    for _ in range(3):
        before = len(r.values())
        r.start(wait_ready=False).records(min(before + 300, len(wanted)), 60)
        r.relay.kill()
    r.start()
    # expect() counts offsets, which the markers of transactions take too.
    wait_until(lambda: len(r.values()) >= len(wanted), 120, "all committed records", 1)
    r.expect(wanted)


def test_debeziums_router_filters_by_its_type_column(init_rig):
    r = init_rig(plain().replace("event_type", "kind"), over=FILTER)
    properties = {
        "topic.prefix": "shop",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.outbox.table.field.event.key": "aggregate_id",
        "transforms.outbox.route.by.field": "aggregate_type",
        "transforms.outbox.route.topic.replacement": r.topic,
    }
    r.pipeline["route"] = {"router": "debezium"}
    r.configure({"debezium": {"properties": properties}})
    flags = ["--apply", "--role", r.slot, "--dsn", r.cluster.dsn(r.dbname)]
    refused = outrider("init", "-c", r.relay.config_path, *flags, code=None)
    assert refused.returncode != 0 and "table.field.event.type" in refused.stdout + refused.stderr

    properties["transforms.outbox.table.field.event.type"] = "kind"
    cleanup = {"retention_ms": 1_000, "other_slots": []}
    r.configure({"debezium": {"properties": properties}, "cleanup": cleanup}).init().start()
    r.wait_first_round()
    r.write("other", kind="'Other'")
    r.write("order", kind="'Order'")
    r.expect(["order"])
    wait_until(lambda: r.left() == ["other"], 30, "the sent row to be removed")


def test_a_row_without_its_type_column_is_a_dead_letter(init_rig):
    r = init_rig(plain(), over=FILTER, trigger=False).init().start()
    r.sql(
        "ALTER TABLE outbox RENAME event_type TO kind; INSERT INTO outbox (payload) VALUES ('x');"
        " ALTER TABLE outbox RENAME kind TO event_type"
    )
    wait_until(lambda: r.sql("SELECT 1 FROM outrider.dead_letters"), 30, "the dead letter")
    assert r.relay.metric("outbox_events_filtered_total") == 0


def test_a_filtered_row_is_not_missing_when_its_table_joins(victim_postgres, victim_kafka):
    over = {**FILTER, "cleanup": {"other_slots": [], "other_types": ["made"]}}
    rig = MigratingTenants(victim_postgres, victim_kafka, trigger=False, over=over)
    with contextlib.closing(rig) as r:
        r.start_cleaning().migrate("sign up with an event", "a")
        r.wait_emptied(["a"])
        assert r.complaints() == [] and r.relay.metric("outbox_events_filtered_total") == 1


@pytest.mark.parametrize("on_success", ["mark", pytest.param("delete", marks=pytest.mark.full)])
def test_polling_touches_only_the_rows_that_it_sends(init_rig, on_success):
    over = merged({**FILTER, **POLLING}, {"source": {"polling": {"on_success": on_success}}})
    r = init_rig(plain(), over=over).init().start()
    ids = write_types(r)
    r.expect(SELECTED)
    waiting = sorted(map(str, LEFT_OUT))
    wait_until(lambda: sorted(r.left(where="processed_at IS NULL")) == waiting, 30, "the marks")
    assert trace(r, ids["OrderDraft"]) == ("filtered", "table")
    Verification(r.relay, EXIT_OK)
    assert r.relay.ready() and r.relay.stop() == EXIT_OK

    r.configure({"filter": {"exclude": []}}).start().expect([*SELECTED, "OrderDraft"])


def test_polling_refuses_a_type_that_sql_cannot_read(init_rig):
    r = init_rig(plain(), over=POLLING).init()
    r.configure({**FILTER, "outbox": {"columns": {"event_type": "payload->type"}}})
    r.write('{"type": "Other"}', '{"type": "Order"}')
    assert r.start(wait_ready=False).relay.wait() == EXIT_CONFIGURATION
    assert "cannot apply the filter" in r.relay.log_text()

    r.sql("DROP VIEW outbox_dead_letters")
    r.sql("ALTER TABLE outbox ALTER payload TYPE jsonb USING payload::jsonb")
    assert [record.value for record in r.start().records(1)] == [b'{"type": "Order"}']
    marked = "SELECT payload->>'type' FROM outbox WHERE processed_at IS NOT NULL"
    assert wait_until(lambda: r.sql(marked), 30, "the mark") == [("Order",)]
