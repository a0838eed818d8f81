"""The same tenants through the real Debezium and through `--debezium`: equal records.

Both run at the same time from the same file, each with a slot and topics of its own. Tenants are
created before and while they run, some with their first rows in the same transaction, and every row
is deleted in the transaction that wrote it. Topic, partition, key, value, headers and the order in
each partition are compared. Only the run id that each draws at its start is left out.
"""

import re

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.debezium.debezium_connect import DebeziumConnect, connector
from support.proofs import say, wait_caught_up
from support.rigs.relay import Relay
from support.rigs.tenant_database import outrider, tenant_sql
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.full

RUN_ID = re.compile(rb"(__debezium\.context\.runId=)[0-9a-f-]{36}")
KINDS = ("order", "customer")
EARLY, LATE, ROWS = 3, 20, 5


def prove(short):  # noqa: ARG001 (it has one size)
    with KafkaBroker(auto_create=True) as kafka, PostgresCluster() as cluster:
        cluster.psql("".join(map(tenant_sql, [*range(EARLY), "test"])))
        cluster.query("CREATE PUBLICATION outbox FOR ALL TABLES")
        for side in ("debezium", "outrider"):
            kafka.create_topics(*(f"{side}.{kind}" for kind in KINDS), partitions=3)
        servers = ["--bootstrap-servers", kafka.bootstrap_servers]
        with (
            DebeziumConnect(kafka.bootstrap_servers, _file(cluster, "debezium")) as debezium,
            Relay(connector=_file(cluster, "outrider"), arguments=servers) as relay,
        ):
            admin = ["--dsn", cluster.dsn(), "--apply"]
            outrider("init", "--debezium", relay.config_path, *admin)
            relay.config["database.user"] = "outrider_relay"
            relay.write_config()
            debezium.start(timeout_s=300)
            relay.start()
            count = _write(cluster)
            wait_caught_up(cluster, "outrider", 60, relay)
            ours = _records(kafka, "outrider")
            assert len(ours) == count, f"{len(ours)} of {count}\n{relay.log_text()[-3000:]}"
            wait_until(lambda: len(_records(kafka, "debezium")) >= count, 180, "Debezium", 1)
            theirs = _records(kafka, "debezium")
    assert ours == theirs
    say(f"{EARLY + LATE} tenants, {LATE} of them new; {count} records on each side, all equal")


def _file(cluster, side):
    return connector(
        cluster,
        slot=side,
        table=r"tenant_.*\.outbox",
        schema_exclude_list="tenant_test.*",
        router={
            "route.topic.replacement": side + ".${routedByValue}",
            "table.fields.additional.placement": "type:header:eventType",
        },
    )


def _rows(tenant):
    table = f"tenant_{tenant}.outbox"
    return (
        f"INSERT INTO {table} (aggregatetype, aggregateid, payload) SELECT"
        f" (ARRAY{list(KINDS)})[1 + n % 2], 'k' || n, '{tenant}:' || n"
        f" FROM generate_series(1, {ROWS}) n; DELETE FROM {table};"
    )


def _write(cluster):
    """Returns how many records are due."""
    for tenant in range(EARLY, EARLY + LATE):
        if tenant % 2:
            cluster.query(tenant_sql(tenant) + _rows(tenant))
        else:
            cluster.query(tenant_sql(tenant))
            cluster.query(_rows(tenant))
        cluster.query(_rows(tenant % EARLY) + _rows("test"))
    cluster.query(tenant_sql("test_2") + _rows("test_2"))
    cluster.query(
        'CREATE SCHEMA "TENANT_UP"; CREATE TABLE "TENANT_UP".outbox'
        " (LIKE tenant_0.outbox INCLUDING ALL)"
    )
    cluster.query(_rows("up").replace("tenant_up", '"TENANT_UP"'))
    return (2 * LATE + 1) * ROWS


def _records(kafka, side):
    """In the order of each partition."""
    consumer = Consumer(kafka.bootstrap_servers)
    found = [(kind, record) for kind in KINDS for record in consumer.read(f"{side}.{kind}")]
    found.sort(key=lambda each: (each[0], each[1].partition, each[1].offset))
    return [
        (kind, one.partition, one.key, one.value, RUN_ID.sub(rb"\1", one.headers_raw))
        for kind, one in found
    ]
