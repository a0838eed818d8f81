"""Relay and consumers killed 20 times each, 100,000 events: each has its effect exactly once.

Two processes of outrider/client/inbox.h share a topic that a relay fills; kill -9 hits one or the
other, or the relay, at any moment. The effect of an event is a row without any unique column.
"""

import random
import time

from support.cleanup import wait_until
from support.clients.inbox import EFFECTS, InboxConsumer
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import Progress, say, stop_cleanly, wait_caught_up
from support.rigs.relay import Relay, pipeline
from support.rigs.shipped_sql import run_file
from support.clients.workload import Workload

TOPIC = "orders"
_COUNTED = """
SELECT count(*) AS effects, count(*) FILTER (WHERE times = 1) AS once,
       count(*) FILTER (WHERE times IS NULL) AS lost, count(*) FILTER (WHERE times > 1) AS twice,
       count(*) FILTER (WHERE o.id IS NULL) AS unknown
FROM workload.oracle o
FULL JOIN (SELECT event_id::uuid AS id, count(*) AS times FROM effects GROUP BY 1) e USING (id)
"""
_INVERSIONS = """
SELECT count(*) FROM (
  SELECT (payload::jsonb->>'number')::bigint AS now,
         lag((payload::jsonb->>'number')::bigint) OVER (PARTITION BY key ORDER BY number) AS before
  FROM effects) AS seen WHERE now <= before
"""


def prove(short):
    events, kills = (3_000, 2) if short else (100_000, 20)
    dice = random.Random(20_26)
    with shared_broker() as kafka, PostgresCluster() as cluster:
        load = Workload(cluster, large=0)
        run_file(cluster, "postgres", "inbox.sql")
        cluster.query(EFFECTS)
        kafka.create_topics(TOPIC, partitions=6)
        relay = Relay(pipeline(cluster.dsn(), kafka.bootstrap_servers, topic=TOPIC))
        consumers = [InboxConsumer(cluster.dsn(), kafka.bootstrap_servers, TOPIC, instance=name,
                                   consumer="proof")
                     for name in ("one", "two")]
        with relay, consumers[0], consumers[1]:
            relay.start()
            began = time.monotonic()
            load.start(events, rate=events / (4 if short else 60))
            _kill(kills, relay, consumers, dice, cluster)
            load.join()
            wait_caught_up(cluster, "outrider", relay=relay)
            progress = Progress("effects", load.events())

            def done():
                assert all(consumer.running() for consumer in consumers), consumers[0].log_text()
                count = cluster.scalar("SELECT count(*) FROM effects")
                progress(count)
                return count >= load.events()

            wait_until(done, 300, "all effects", 0.5)
            seconds = time.monotonic() - began
            for consumer in consumers:
                assert consumer.stop() == 0
            stop_cleanly(relay)
        _report(cluster, kafka, kills, seconds)


def _kill(kills, relay, consumers, dice, cluster):
    for number in range(1, kills + 1):
        for victim in (relay, dice.choice(consumers)):
            time.sleep(dice.uniform(0.2, 1.5))
            assert victim.running(), victim.log_text()[-3000:]
            victim.kill()
            victim.start()
        if number % 5 == 0:
            say(f"… {number} kills each of {kills}, "
                f"{cluster.scalar('SELECT count(*) FROM effects'):,} effects")


def _report(cluster, kafka, kills, seconds):
    ((events, once, lost, twice, unknown),) = cluster.query(_COUNTED)
    inversions = cluster.scalar(_INVERSIONS)
    records = kafka.count(TOPIC)
    say(f"{kills} kills of the relay, {kills} of a consumer; {events:,} events, {records:,} records, "
        f"{seconds:.0f} s")
    say(f"effects: {once:,} exactly once, {lost} lost, {twice} twice, {unknown} of no event, "
        f"{inversions} out of the order of their key")
    assert once == events and not (lost or twice or unknown or inversions)
