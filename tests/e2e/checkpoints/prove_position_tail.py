"""A start with a recent checkpoint in a 1 GB position topic takes at most twice an empty one's.

Starts on the two topics take turns, and their medians are compared. The short form has a small
topic and checks only the bytes that a start fetches.
"""

import statistics
import time
from pathlib import Path

from support.proofs import say, stop_cleanly
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import arrive, relayed
from support.rigs.positions import fill_positions, wait_slot_free
from support.rigs.rig import Rig
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

RATIO_MAX = 2
FETCHED_BYTES_MAX = 256 * 1024
STARTS = 9
# One segment, which is never compacted.
TOPIC = {"cleanup.policy": "compact", "segment.bytes": 2_000_000_000}


def prove(short):
    size = 10_000_000 if short else 1 << 30
    with shared_broker() as kafka, PostgresCluster() as cluster:
        kafka.create_topics("empty", "full", partitions=1, config=TOPIC)
        while (missing := size - _bytes_on_disk(kafka, "full")) > 0:
            fill_positions(kafka, "full", missing // 350 + 1_000)
        say(f"the full topic holds {_bytes_on_disk(kafka, 'full'):,} bytes")
        for guarantee in ("at_least_once", "exactly_once"):
            rigs = [
                Rig(
                    cluster,
                    kafka,
                    over={"delivery": {"guarantee": guarantee, "position_topic": topic}},
                )
                for topic in ("empty", "full")
            ]
            try:
                _compare(guarantee, *rigs, short)
            finally:
                for rig in rigs:
                    rig.close()


def _bytes_on_disk(kafka, topic):
    return sum(one.stat().st_size for one in Path(kafka.directory).glob(f"data/{topic}-0/*.log"))


def _compare(guarantee, empty, full, short):
    say(f"{guarantee}: a new slot, which reads the whole topic, starts in {_start(full):.2f} s")
    for rig in (empty, full):
        relayed(rig)
    if not short:
        turns = [(_start(empty), _start(full)) for _ in range(STARTS)]
        on_empty, on_full = map(statistics.median, zip(*turns, strict=True))
        ratio = on_full / on_empty
        say(f"{guarantee}: {on_empty * 1e3:.0f} ms empty, {on_full * 1e3:.0f} ms full: {ratio:.2f}")
        assert ratio <= RATIO_MAX
    fetched = _fetched_bytes(full)
    say(f"{guarantee}: a start fetches {fetched:,} bytes")
    assert 0 < fetched <= FETCHED_BYTES_MAX
    arrive(full, [1, 2])
    assert full.relay.log_text().count("adopted") == 1, "the checkpoint was not found"


def _start(rig):
    """Seconds from the process's start until it is ready."""
    began = time.monotonic()
    rig.start(timeout_s=900)
    took = time.monotonic() - began
    rig.wait_confirmed(60)
    stop_cleanly(rig.relay)
    wait_slot_free(rig)
    return took


def _fetched_bytes(rig):
    sizes = []

    def count(body):
        for topic in body["Responses"]:
            sizes.extend(len(partition["Records"] or b"") for partition in topic["Partitions"])

    def script(request):
        return Action(edit=count) if request.api == "Fetch" else None

    with KafkaProxy(rig.kafka.bootstrap_servers, script) as proxy:
        rig.pipeline["kafka"]["bootstrap_servers"] = proxy.bootstrap_servers
        rig.relay.write_config()
        rig.insert("2")
        _start(rig)
    return sum(sizes)
