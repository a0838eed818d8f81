"""A huge row is resident at most about twice, and is then freed (docs/reference/performance.md).

Each test prints its figures: run it with -rP to see them, and with HUGE_ROW_MB for another size.
"""

import contextlib
import hashlib
import json
import os
import pathlib
import re

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.control import command, socket_in
from support.rigs.polled import PolledRig
from support.rigs.relay import ROOT
from support.rigs.rig import merged

MB = 1_000_000
ROW = int(os.environ.get("HUGE_ROW_MB", "40")) * MB
# Partial pages, socket buffers and what a first large record makes librdkafka allocate.
SLACK = 12 * MB
LARGEST = 2 * ROW
TO_KAFKA = {"kafka": {"properties": {"message.max.bytes": str(LARGEST)}}}
# Repeats further apart than LZ4 looks, so the compressed batch is as large as the row.
BLOCK = "".join(hashlib.sha256(str(n).encode()).hexdigest() for n in range(3125))
TEXT = BLOCK * (ROW // len(BLOCK))
REPEATED = f"repeat('{BLOCK}', {ROW // len(BLOCK)})"
STRING = "org.apache.kafka.connect.storage.StringConverter"
JSON = "org.apache.kafka.connect.json.JsonConverter"
FULL = pytest.mark.full
PLUGINS = pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])


def debezium(r, converter):
    del r.pipeline["route"]["topic"]
    r.pipeline["route"]["router"] = "debezium"
    r.pipeline["debezium"] = {
        "properties": {
            "topic.prefix": "shop",
            "key.converter": STRING,
            "value.converter": converter,
            "value.converter.schemas.enable": "false",
            "transforms": "outbox",
            "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
            "transforms.outbox.route.by.field": "aggregate_type",
            "transforms.outbox.table.field.event.key": "aggregate_id",
            "transforms.outbox.route.topic.replacement": r.topic,
        }
    }


def prepare(r):
    """Starts the relay and publishes a small row, so that only the huge one is measured."""
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": LARGEST})
    r.consumer = Consumer(
        r.kafka.bootstrap_servers, properties={"receive.message.max.bytes": str(2 * LARGEST)}
    )
    r.sql("ALTER TABLE outbox ALTER payload SET STORAGE EXTERNAL")
    socket_in(r.relay)
    r.start()
    r.insert("small")
    r.consumer.wait_for(r.topic, 1)
    return r


def insert_huge(r, value=REPEATED):
    r.sql(f"INSERT INTO outbox (aggregate_id, payload) VALUES ('k', {value})")


@contextlib.contextmanager
def resident_at_most(r, copies):
    def above(index):
        return r.relay.rss_kb()[index] * 1024 - idle

    r.relay.reset_peak()
    idle = r.relay.rss_kb()[0] * 1024
    yield
    with contextlib.suppress(TimeoutError):
        wait_until(lambda: above(0) < SLACK, 5, "the memory to be given back")
    kept, peak = max(above(0), 0), above(1)
    print(f"idle {idle / MB:.0f} MB, peak +{peak / MB:.0f} MB, afterwards +{kept / MB:.0f} MB")
    assert peak < copies * ROW + SLACK
    assert kept < SLACK


def digest(value):
    return hashlib.sha256(value.encode() if isinstance(value, str) else value).hexdigest()


def published(r, count=2):
    return digest(r.records(count, 120)[count - 1].value)


def dead_letter(r):
    query = "SELECT encode(sha256(payload), 'hex') FROM outrider.dead_letters"
    ((found,),) = wait_until(lambda: r.sql(query), 120, "the dead letter")
    return found


@pytest.mark.parametrize(
    ("plugin", "converter", "outcome"),
    [
        pytest.param("pgoutput", None, published, id="pgoutput"),
        pytest.param("pgoutput", None, dead_letter, id="pgoutput-dead-letter"),
        pytest.param("wal2json", None, published, id="wal2json"),
        pytest.param("wal2json", None, dead_letter, id="wal2json-dead-letter", marks=FULL),
        pytest.param("pgoutput", JSON, published, id="debezium-json"),
        pytest.param("pgoutput", JSON, dead_letter, id="debezium-json-dead-letter", marks=FULL),
        pytest.param("pgoutput", STRING, published, id="debezium-string", marks=FULL),
        pytest.param("pgoutput", STRING, dead_letter, id="debezium-string-dead-letter", marks=FULL),
    ],
)
def test_a_huge_row_is_held_twice_and_given_back(rig, plugin, converter, outcome):
    r = rig(plugin=plugin, create_topic=False, over=TO_KAFKA if outcome is published else {})
    if converter:
        debezium(r, converter)
    prepare(r)
    with resident_at_most(r, 2):
        insert_huge(r)
        assert outcome(r) == digest(f'"{TEXT}"' if converter == JSON else TEXT)


@pytest.mark.parametrize("guarantee", ["at_least_once", pytest.param("exactly_once", marks=FULL)])
def test_huge_rows_in_one_transaction_do_not_add_up(rig, guarantee):
    over = merged(TO_KAFKA, {"delivery": {"guarantee": guarantee}})
    r = prepare(rig(plugin="pgoutput", create_topic=False, over=over))
    with resident_at_most(r, 2):
        r.sql(
            f"INSERT INTO outbox (payload) SELECT n || CASE n % 2 WHEN 1 THEN {REPEATED} ELSE ''"
            " END FROM generate_series(1, 4) AS n"
        )
        values = [digest(record.value) for record in r.records(5, 120)[1:]]
    assert values == [digest(each) for each in ("1" + TEXT, "2", "3" + TEXT, "4")]


@FULL
@PLUGINS
def test_an_envelope_is_moved_to_the_producer(rig, plugin):
    over = merged(TO_KAFKA, {"outbox": {"envelope": ["event_type"]}})
    r = prepare(rig(plugin=plugin, create_topic=False, over=over))
    with resident_at_most(r, 2):
        insert_huge(r)
        assert published(r) == digest(f'{{"payload":"{TEXT}","event_type":"made"}}')


def test_a_moved_value_that_the_producer_refuses_is_whole_in_its_dead_letter(rig):
    """The value alone is within message.max.bytes, so only librdkafka can refuse the record."""
    value = f'{{"payload":"{TEXT}","event_type":"made"}}'
    over = {
        "kafka": {"properties": {"message.max.bytes": str(len(value) + 1)}},
        "outbox": {"envelope": ["event_type"]},
    }
    r = prepare(rig(plugin="pgoutput", create_topic=False, over=over))
    with resident_at_most(r, 2):
        insert_huge(r)
        assert dead_letter(r) == digest(value)


@FULL
@PLUGINS
def test_bytea_counts_as_its_hexadecimal_text(rig, plugin):
    r = prepare(rig(plugin=plugin, payload="bytea", create_topic=False, over=TO_KAFKA))
    with resident_at_most(r, 2):
        insert_huge(r, f"decode({REPEATED}, 'hex')")
        assert published(r) == digest(bytes.fromhex(TEXT))


@FULL
@PLUGINS
@pytest.mark.parametrize("nested", [False, True])
def test_a_huge_message(rig, plugin, nested):
    over = merged(TO_KAFKA, {"outbox": {"messages": {"prefixes": ["outrider"]}}})
    r = prepare(rig(plugin=plugin, create_topic=False, over=over))
    before, after = ('["', '"]') if nested else ('"', '"')
    with resident_at_most(r, 2):
        r.sql(
            f"SELECT pg_logical_emit_message(true, 'outrider', %s || {REPEATED} || %s)",
            ('{"id": "a", "aggregate_id": "k", "payload": ' + before, after + "}"),
        )
        assert published(r) == digest(json.dumps([TEXT]) if nested else TEXT)


@FULL
def test_a_row_that_cannot_be_routed_is_held_three_times(rig):
    r = rig(plugin="pgoutput", create_topic=False)
    r.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ALTER id DROP NOT NULL")
    prepare(r)
    with resident_at_most(r, 3):
        r.sql(f"INSERT INTO outbox (id, payload) VALUES (NULL, {REPEATED})")
        query = "SELECT position(%s IN raw_row) > 0 FROM outrider.dead_letters"
        assert wait_until(lambda: r.sql(query, (TEXT.encode(),)), 120, "the letter") == [(True,)]


@FULL
def test_a_retry_keeps_its_row_until_it_is_acknowledged(rig):
    r = prepare(rig(plugin="pgoutput", create_topic=False))
    insert_huge(r)
    dead_letter(r)
    r.relay.stop()
    r.pipeline["kafka"].update(TO_KAFKA["kafka"])
    r.relay.write_config()
    r.start()
    with resident_at_most(r, 3):
        assert command(r.relay, "dead-letters", "retry", "--all")[0] == 0
        assert published(r) == digest(TEXT)


def test_polling_keeps_its_row_until_it_is_acknowledged(victim_postgres, victim_kafka):
    r = PolledRig(victim_postgres, victim_kafka, create_topic=False, over=TO_KAFKA, tell=True)
    with contextlib.closing(r), resident_at_most(prepare(r), 3):
        insert_huge(r)
        assert published(r) == digest(TEXT)


def test_the_shipped_memory_limits_agree_with_the_docs():
    patterns = {
        "deploy/kubernetes/base/deployment.yaml": r"limits: \{memory: (\d+)Mi",
        "packaging/systemd/outrider@.service": r"MemoryMax=(\d+)M",
        "docker/compose.yaml": r"mem_limit: (\d+)m",
        "docs/manual/running.md": r"systemd unit allows\s(\d+) MiB",
    }
    limits = {
        name: set(re.findall(pattern, pathlib.Path(ROOT, name).read_text(encoding="utf-8")))
        for name, pattern in patterns.items()
    }
    assert limits == dict.fromkeys(patterns, {"512"})
