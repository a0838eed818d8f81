"""Each source gives equal rows different ids, and the same ones again after a crash."""

import math

import pytest

from support.cleanup import wait_until
from support.proxies.sqs_proxy import SqsProxy
from support.rigs.shipped_sql import run_file
from support.servers.elasticmq import SqsDestination

TIMEOUT_S = 90
ROW = "('272f01ff-1ee3-4c28-ac06-32776db98ea4', 'order', 'k', 'made', 'same')"
COLUMNS = "(id, aggregate_type, aggregate_id, event_type, payload)"


def twins(rig):
    """Three rows that are equal in every column."""
    rig.sql("CREATE TABLE child () INHERITS (outbox)")
    rig.sql(
        f"INSERT INTO outbox {COLUMNS} VALUES {ROW};"
        f" INSERT INTO child {COLUMNS} VALUES {ROW}, {ROW}"
    )


def transaction(rig):
    rig.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey")
    rig.start(timeout_s=TIMEOUT_S)
    rig.sql(f"INSERT INTO outbox {COLUMNS} VALUES {ROW}, {ROW}, {ROW}")


def snapshot(rig):
    twins(rig)
    rig.relay.start(wait_ready=False)


def polling(rig):
    run_file(rig.cluster, rig.dbname, "polling_refusals.sql")
    snapshot(rig)


def lone_messages(rig):
    rig.start(timeout_s=TIMEOUT_S)
    content = (
        '{"id": "1", "aggregate_type": "order", "aggregate_id": "k", "event_type": "made",'
        ' "payload": "same"}'
    )
    rig.sql(
        "SELECT pg_logical_emit_message(false, 'outrider', %s), pg_current_xact_id()"
        " FROM generate_series(1, 3)",
        (content,),
    )
    rig.sql("CREATE TABLE flushes_the_wal ()")


MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"], "non_transactional": True}}}


@pytest.mark.parametrize(
    ("write", "options"),
    [
        pytest.param(transaction, {"plugin": "wal2json"}, id="wal2json"),
        pytest.param(snapshot, {"over": {"source": {"snapshot": "initial"}}}, id="snapshot"),
        pytest.param(polling, {"over": {"source": {"mode": "polling"}}}, id="polling"),
        pytest.param(lone_messages, {"over": MESSAGES}, id="messages"),
    ],
)
def test_equal_rows_arrive_once_each_across_a_crash(sink_rig, elasticmq, write, options):
    with SqsProxy(elasticmq, record=True) as proxy:

        def ids():
            entries = [entry for request in list(proxy.requests) for entry in request.entries]
            return [entry["MessageDeduplicationId"] for entry in entries]

        rig = sink_rig(SqsDestination(elasticmq, endpoint=proxy.endpoint), **options)
        rig.sql("ALTER TABLE outbox ALTER number DROP IDENTITY")
        rig.sql("ALTER TABLE outbox ALTER number SET DEFAULT 1")
        proxy.fail_entries(math.inf)
        write(rig)
        wait_until(ids, TIMEOUT_S, "the first process to send a row")
        rig.relay.kill()
        proxy.heal()
        rig.start(timeout_s=TIMEOUT_S)
        wait_until(
            lambda: rig.relay.metric("outbox_events_published_total") == 3,
            TIMEOUT_S,
            "all rows to be sent by the second process",
        )
        assert len(ids()) > 3
        assert len(set(ids())) == len(rig.records(3)) == 3
