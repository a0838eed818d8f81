"""Avro: the bytes and schemas of Confluent's AvroConverter, and a stock consumer reads them.

The cases of avro_cases.py go through the real Debezium with the real converter, and then
through the relay, with one real registry: keys and values must be equal, schema ids included.
confluent-kafka then reads the relay's records. Last, the relay meets that registry's own answers to
a look-up, an incompatible schema and framing. WRITE_RESULTS=1 records the converter's results anew;
AVRO_CASES names some cases.
"""

import os

import pytest

from support.cleanup import wait_until
from support.debezium import avro_cases as cases
from support.debezium.debezium_connect import DebeziumConnect
from support.proofs import Progress, say
from support.rigs.rig import Rig
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.servers.real_registry import RealRegistry, converter_class_path, stock_consume

pytestmark = pytest.mark.full

# What the rows hold, in Python's words.
READ = {
    ("jsonb", 0, "value"): "'{\"a\": 1}'",
    ("text", 1, "value"): "'grüß 😀'",
    ("key_bigint", 0, "key"): "-9223372036854775808",
    ("numbers", 0, "value"): "{'payload': '{}', 'a': -32768, 'b': 2147483647, "
    "'c': 9223372036854775807, 'd': 1.5, 'e': -2.25e+100, 'f': True}",
    ("json_evolves", 1, "value"): "{'a': 2, 'b': 'x'}",
}


class AvroConnect(DebeziumConnect):
    """A worker that has the converter, and no connector yet."""

    def __init__(self, bootstrap_servers):
        super().__init__(bootstrap_servers, {})
        plain = self._prepare

        def with_converter():
            command = plain()
            command[command.index("-cp") + 1] += ":" + converter_class_path()
            return [command[0], "-XX:TieredStopAtLevel=1", *command[1:]]

        self._prepare = with_converter


def run_debezium(cluster, kafka, registry, wanted):
    """{name: records}, and {name: cause} of the tasks that ended.

    One case at a time: this registry's database locks up under concurrent requests.
    """
    causes, progress = {}, Progress("cases through Debezium", len(wanted))
    with AvroConnect(kafka.bootstrap_servers) as worker:
        worker.start(wait_ready=False)
        wait_until(lambda: worker.rest("/connectors") is not None, 120, "Kafka Connect", 0.2)
        for number, case in enumerate(wanted):
            progress(number)
            mark = len(worker.log_text())
            file = cases.connector_of(case, cluster, registry.url, f"dbz_{case.name}")
            refusal = worker.create(case.name, file)
            assert refusal is None, refusal
            worker.wait_streaming(log_mark=mark)
            cases.create_slots(cluster, [case])
            cases.insert_rows(cluster, [case])
            wait_until(
                lambda c=case: kafka.count(c.topic) >= len(c.rows) or worker.failure(),
                120,
                f"Debezium's records of {case.name}",
                0.1,
            )
            if trace := worker.failure():
                causes[case.name] = trace.rpartition("Caused by: ")[2].partition("\n")[0]
            worker.rest(f"/connectors/{case.name}", "DELETE", timeout_s=60)
    return cases.read_records(kafka, wanted, {}), causes


def check_results(wanted, theirs, causes, versions):
    results = {case.name: cases.result_of(case, theirs[case.name], versions) for case in wanted}
    for name, cause in causes.items():
        say(f"the real task ends at {name}: {cause[:160]}")
    if os.environ.get("WRITE_RESULTS"):
        cases.record(results)
    assert set(causes) == {case.name for case in wanted if case.fails}
    recorded = cases.recorded()
    assert results == {name: recorded.get(name) for name in results}, "the recording is outdated"


def check_consumer(kafka, registry, ours):
    places = {
        (name, number, part): [record.topic, record.offset, part]
        for name, records in ours.items()
        for number, record in enumerate(records)
        for part in ("key", "value")
        if cases.is_framed(getattr(record, part))
    }
    read = stock_consume(kafka.bootstrap_servers, registry.url, list(places.values()))
    read = dict(zip(places, read, strict=True))
    failed = {place: text for place, text in read.items() if text.startswith("FAILED")}
    say(f"confluent-kafka read {len(read) - len(failed)} of {len(read)} keys and values")
    assert not failed, failed
    assert all(read[place] == READ[place] for place in READ if place[0] in ours), read


def check_framing(cluster, kafka, registry):
    schemas = {
        "avro": '"string"',
        "json": '{"$schema": "http://json-schema.org/draft-07/schema#", "type": "object"}',
        "protobuf": 'syntax = "proto3"; message Order { string id = 1; }',
    }
    payloads = {"avro": b"\x04hi", "json": b"{}", "protobuf": b"\x0a\x02hi"}
    for framing, schema in schemas.items():
        over = {"schema_registry": {"url": registry.url, "framing": framing}}
        rig = Rig(cluster, kafka, payload="bytea", over=over)
        try:
            rig.start().insert(payloads[framing])
            rig.relay.wait_for_log("SCHEMA_NOT_REGISTERED")
            body = {"schema": schema, "schemaType": framing.upper()}
            number = registry.call(f"/subjects/{rig.topic}-value/versions", body)["id"]
            head = b"\0" + number.to_bytes(4, "big") + (b"\0" if framing == "protobuf" else b"")
            assert [record.value for record in rig.records(1)] == [head + payloads[framing]]
            if framing == "avro":
                place = [rig.topic, 0, "value"]
                assert stock_consume(kafka.bootstrap_servers, registry.url, [place]) == ["'hi'"]
        finally:
            rig.close()
    say("framing: Avro, JSON and Protobuf wait for their subject and then carry its id")


def check_look_up_and_refusal(cluster, kafka, registry):
    """With schemas that the real converter has registered."""
    known, evolving = (c for c in cases.CASES if c.name in ("decimals", "json_evolves"))
    registry.call(f"/config/{evolving.topic}-value", {"compatibility": "BACKWARD"}, "PUT")
    look_up = {"value.converter.auto.register.schemas": "false"}
    again = [
        cases.Case(known.name, known.rows, more=known.more, options=look_up),
        cases.Case(
            evolving.name,
            ["'k', '{\"a\": true}'"],
            options=evolving.options,
            fails="SCHEMA_INCOMPATIBLE",
        ),
    ]
    names = [case.name for case in again]
    cases.drop_slots(cluster, again)
    cases.create_slots(cluster, again)
    cases.insert_rows(cluster, again)
    ours = cases.run_relay(cluster, kafka, registry.url, again)
    assert [len(ours[name]) for name in names] == [len(known.rows), 0]
    say("a look-up finds the real converter's schema; an incompatible one is SCHEMA_INCOMPATIBLE")


def prove(short):
    if short:
        say("needs 1 GB of downloads: only in the long form (each test run replays its results)")
        return
    only = os.environ.get("AVRO_CASES", "").split()
    wanted = [case for case in cases.CASES if not only or case.name in only]
    with (
        RealRegistry() as registry,
        KafkaBroker() as kafka,
        PostgresCluster(settings=cases.CLUSTER_SETTINGS) as cluster,
    ):
        kafka.create_topics(*(case.topic for case in wanted), partitions=1)
        cases.create_tables(cluster, wanted)
        theirs, causes = run_debezium(cluster, kafka, registry, wanted)
        versions = registry.versions()
        check_results(wanted, theirs, causes, versions)
        ours = {}
        for case in wanted:
            ours |= cases.run_relay(cluster, kafka, registry.url, [case])
        differing = [
            name
            for name in theirs
            if [(r.key, r.value) for r in ours[name]] != [(r.key, r.value) for r in theirs[name]]
        ]
        say(
            f"{len(theirs)} cases: {len(theirs) - len(causes) - len(differing)} with equal bytes "
            f"and schema ids, {len(causes)} refused by both, {len(differing)} differ"
        )
        assert not differing, differing
        assert registry.versions() == versions, "the relay registered other schemas"
        check_consumer(kafka, registry, ours)
        if {"decimals", "json_evolves"} <= set(ours):
            check_look_up_and_refusal(cluster, kafka, registry)
        check_framing(cluster, kafka, registry)
