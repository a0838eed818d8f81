"""Of 50 pipelines one breaks, fails again at a restart, and is mended: 49 deliver without a pause.

Every table gets a row each 100 ms, and a consumer notes when each arrives. The broken pipeline
loses its slot while its link to Kafka is blackholed, with a transaction open, which is when its
Kafka client takes longest to close.
"""

import collections
import contextlib
import itertools
import threading
import time

import psycopg2
import pytest

from support.cleanup import wait_until
from support.clients.consumer import Tail
from support.proofs import say
from support.proxies.kafka_proxy import KafkaProxy
from support.proxies.outages import blackholed, wait_status
from support.rigs.control import command, obeyed, socket_in
from support.rigs.relay import Relay, pipeline
from support.rigs.rig import OUTBOX, merged
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.usefixtures("reporting")

TOPIC = "isolation"
BROKEN = "p0"
TICK_S = 0.1


def prove(short):
    count, steady_s, allowance_s = (4, 1, 5.0) if short else (50, 10, 1.0)
    names = [f"p{number}" for number in range(count)]
    room = {"max_replication_slots": 60, "max_wal_senders": 60, "max_connections": 250}
    with (
        PostgresCluster(settings=room) as cluster,
        shared_broker() as kafka,
        KafkaProxy(kafka.bootstrap_servers) as proxy,
    ):
        kafka.create_topics(TOPIC, partitions=3)
        with (
            _relay(cluster, kafka, proxy, names) as relay,
            Tail(kafka.bootstrap_servers, TOPIC) as tail,
        ):
            relay.start(timeout_s=180)
            with _writing(cluster, names) as written:
                wait_until(lambda: len(_by_pipeline(tail)) == count - 1, 60, "all to deliver")
                steady = time.monotonic()
                time.sleep(steady_s)
                broken = time.monotonic()
                _break_and_mend(cluster, proxy, relay)
                time.sleep(steady_s)
            arrivals = _complete(tail, names[1:], written[-1])
            before, after = _longest_gap(arrivals, steady, broken), _longest_gap(arrivals, broken)
            say(f"{count - 1} pipelines, {len(written):,} rows each: none missing or out of order")
            say(f"longest gap at the consumer: {before:.2f} s before, {after:.2f} s from the break")
            assert after <= before + allowance_s
            phases = [sample for sample in relay.metrics() if sample.startswith("outbox_phase{")]
            assert len(phases) == 7 * count and not any("other" in sample for sample in phases)
            assert relay.stop() == 0


def _relay(cluster, kafka, proxy, names):
    pipelines = []
    for name in names:
        cluster.query(OUTBOX.format(table=name, payload="text"))
        pipelines.append(
            pipeline(
                cluster.dsn(),
                kafka.bootstrap_servers,
                name=name,
                slot=name,
                plugin="pgoutput",
                topic=TOPIC,
                tables=[f"public.{name}"],
            )
        )
    broken = {
        "source": {"reconnect_first_ms": 1_000},
        # Its open transaction would hide the others' records from a read_committed consumer.
        "route": {"topic": TOPIC + ".broken"},
        "kafka": {"bootstrap_servers": proxy.bootstrap_servers},
        "delivery": {"guarantee": "exactly_once"},
        "limits": {"shutdown_timeout_ms": 1_000},
    }
    pipelines[0] = merged(pipelines[0], broken)
    relay = Relay(*pipelines, config={"on_pipeline_failure": "isolate"})
    socket_in(relay)
    return relay


@contextlib.contextmanager
def _writing(cluster, names):
    """Yields the numbers that are committed so far, each to every table."""
    written, done = [], threading.Event()
    insert = "; ".join(
        f"INSERT INTO {name} (aggregate_id, payload) VALUES ('{name}', %(n)s)" for name in names
    )

    def write():
        with contextlib.closing(cluster.connect()) as connection:
            while not done.wait(TICK_S):
                connection.cursor().execute(insert, {"n": len(written)})
                written.append(len(written))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield written
    finally:
        done.set()
        thread.join()


def _break_and_mend(cluster, proxy, relay):
    def published(now):
        return now["counters"]["events_published"] > 0

    wait_status(relay, published, "a first commit", BROKEN)
    with blackholed(proxy):
        wait_status(relay, lambda now: now["in_flight_records"], "records in flight", BROKEN)
        wait_until(lambda: _drop_slot(cluster), 30, "the slot to be dropped")
        found = wait_status(
            relay, lambda now: now["failed"] and not now["kafka"], "the failure", BROKEN
        )
        say(f"{BROKEN}: {found['reason'][:100]}…")
        assert relay.get("/readyz")[0] == 503 and relay.get("/readyz/any")[0] == 200
        assert relay.metric("outbox_pipeline_failed") == 1
    command(relay, "restart")
    again = wait_status(relay, lambda now: now["failed"] and now["restarts"], "again", BROKEN, 60)
    assert again["stop_error"]["code"] == "SLOT_MISSING", again["reason"]
    relay.config["pipelines"][0]["delivery"]["on_slot_lost"] = "recreate"
    relay.write_config()
    obeyed(relay, "restart")
    wait_status(relay, published, "the mended pipeline to deliver", BROKEN, 60)
    relay.wait_ready()
    say(f"{BROKEN}: failed again at the first restart, and delivers after the second")


def _drop_slot(cluster):
    slot = cluster.slot(BROKEN)
    if slot["active"]:
        cluster.query("SELECT pg_terminate_backend(%s)", (slot["active_pid"],))
    try:
        cluster.query("SELECT pg_drop_replication_slot(%s)", (BROKEN,))
    except psycopg2.errors.ObjectInUse:
        return False
    return True


def _by_pipeline(tail):
    """{pipeline: [(number, time of arrival)]}"""
    found = collections.defaultdict(list)
    for record, at in tail.arrivals():
        found[record.key.decode()].append((int(record.value), at))
    return found


def _complete(tail, names, last):
    def arrived():
        found = _by_pipeline(tail)
        return found if all(found[name][-1][0] == last for name in names) else None

    arrivals = wait_until(arrived, 60, "the last rows", 0.2)
    for name in names:
        numbers = [number for number, _at in arrivals[name]]
        assert numbers == list(range(numbers[0], last + 1)), f"{name} has a gap or a duplicate"
    return arrivals


def _longest_gap(arrivals, begin, end=float("inf")):
    """Between two records of one pipeline, of the gaps that end in this span."""
    return max(
        (
            later - earlier
            for records in arrivals.values()
            for (_, earlier), (_, later) in itertools.pairwise(records)
            if begin < later <= end
        ),
        default=0.0,
    )
