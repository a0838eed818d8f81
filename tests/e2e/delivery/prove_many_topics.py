"""2,000 topics, 20 ms away: at most 200 look-ups at the start, and 20 after a lost producer.

A proxy delays every answer and counts the Metadata and DescribeConfigs requests of all the relay's
clients, those for the position topic included. The broker's offsets show that the rows arrived.
"""

import collections
import re
import threading
import time

import pytest

from support.proofs import say, stop_cleanly, wait_caught_up
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.relay import Relay, library_versions, pipeline
from support.rigs.rig import OUTBOX
from support.servers.kafka_broker import KafkaBroker, shared_broker
from support.servers.postgres_cluster import PostgresCluster

ROUND_TRIP_S = 0.02
LOOKUPS_AT_START_MAX = 200
LOOKUPS_AFTER_LOSS_MAX = 20
DUPLICATE_SEQUENCE_NUMBER = 46  # Reported as a delivery without an offset: the producer is lost.
# In an order that the relay cannot foresee.
ROW_FOR_EACH_TOPIC = """
INSERT INTO outbox (event_type, payload)
SELECT 'Many' || i, 'x' FROM generate_series(1, %s) AS i ORDER BY md5(i::text)
"""


class Path:
    """The proxy's script."""

    def __init__(self):
        self.lookups = collections.Counter()
        self.lose_producer = False

    def __call__(self, request):
        if request.api in ("Metadata", "DescribeConfigs"):
            self.lookups[request.api] += 1
        refuse = 0
        if self.lose_producer and (request.topic or "").startswith("outbox.event."):
            self.lose_producer = False
            self.lookups.clear()
            refuse = DUPLICATE_SEQUENCE_NUMBER
        # Seconds would add up, since a connection's answers are held one after the other.
        travelled = threading.Event()
        threading.Timer(ROUND_TRIP_S, travelled.set).start()
        return Action(refuse=refuse, hold=travelled)


def prove(short):
    if _caches_no_listing():
        pytest.skip("librdkafka 2.3 to 2.9 send a request for each topic")
    count = 100 if short else 2_000
    topics = [f"outbox.event.Many{number}" for number in range(1, count + 1)]
    path = Path()
    with (
        PostgresCluster() as cluster,
        shared_broker() if short else KafkaBroker(heap="1g") as kafka,
        KafkaProxy(kafka.bootstrap_servers, path) as proxy,
    ):
        for first in range(0, count, 100):
            kafka.create_topics(*topics[first : first + 100], partitions=1)
        assert kafka.count(*topics) == 0  # Waits until each has its leader.
        cluster.query(OUTBOX.format(table="public.outbox", payload="text"))
        # Each further producer asks too, and 100 partitions would allow all sixteen.
        options = {"kafka": {"producers_max": 2}} if short else {}
        config = pipeline(
            cluster.dsn(), proxy.bootstrap_servers, route={"topics_max": count}, **options
        )
        with Relay(config) as relay:
            relay.start(timeout_s=120)
            at_start = _round(cluster, relay, path, count, "at the start")
            path.lose_producer = True
            after_loss = _round(cluster, relay, path, count, "after a lost producer")
            assert relay.metric("outbox_producer_restarts_total") == 1
            stop_cleanly(relay)
        assert set(kafka.admin.watermarks(topics)) == {(0, 2)}
    assert at_start <= LOOKUPS_AT_START_MAX, f"{at_start} look-ups at the start"
    assert after_loss <= LOOKUPS_AFTER_LOSS_MAX, f"{after_loss} look-ups after the loss"


def _round(cluster, relay, path, count, title):
    began = time.monotonic()
    cluster.query(ROW_FOR_EACH_TOPIC, (count,))
    wait_caught_up(cluster, "outrider", timeout_s=900, relay=relay)
    lookups = dict(path.lookups)
    seconds = time.monotonic() - began
    say(f"{count:,} topics {title}: {sum(lookups.values())} look-ups {lookups}, {seconds:.1f} s")
    return sum(lookups.values())


def _caches_no_listing():
    return re.search(r"librdkafka 2\.[3-9]\.", library_versions()) is not None
