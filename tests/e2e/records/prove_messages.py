"""Table-less outbox: messages mixed with rows, kill -9 five times: none lost, commit order kept.

More than half of the events are logical messages, the rest rows, often in one transaction. Numbers
of a key are taken under a row lock, so they rise in commit order and show any message out of its
place.
"""

import random
import time

from support.cleanup import wait_until
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import PLUGINS, Progress, audit_topics, say, stop_cleanly, wait_caught_up
from support.rigs.relay import Relay, pipeline
from support.clients.workload import Workload

IN_FLIGHT = 5_000
GUARANTEES = ("at_least_once", "exactly_once")


def prove(short):
    events, kills = (6_000, 2) if short else (200_000, 5)
    with shared_broker() as kafka:
        for plugin, guarantee in zip(PLUGINS, GUARANTEES):
            _prove(kafka, plugin, guarantee, events, kills)


def _prove(kafka, plugin, guarantee, events, kills):
    topic = f"{plugin}.{guarantee}"
    dice = random.Random(47)
    with PostgresCluster() as cluster:
        cluster.install_message_functions()
        load = Workload(cluster, messages=0.55)
        settings = pipeline(cluster.dsn(), kafka.bootstrap_servers, plugin=plugin, topic=topic,
                            outbox={"messages": {"prefixes": ["outrider"]}},
                            limits={"in_flight_records_max": IN_FLIGHT})
        settings["delivery"]["guarantee"] = guarantee
        with Relay(settings) as relay:
            relay.start()
            began = time.monotonic()
            load.start(events, writers=4)
            progress = Progress("events committed", events)
            for number in range(1, kills + 1):
                # Anywhere between two kills, so that most fall into the middle of a stretch.
                due = events * (number - dice.uniform(0.2, 0.8)) / kills
                wait_until(lambda: load.committed() >= due, 600, f"{due:,.0f} events", 0.05)
                progress(load.committed())
                relay.kill()
                relay.start(timeout_s=60)
            load.join()
            rows = cluster.scalar("SELECT count(*) FROM outbox o JOIN workload.oracle USING (id)")
            deleted = cluster.scalar("SELECT count(*) FROM workload.oracle WHERE kind = 'deleted'")
            committed = load.events()
            say(f"{plugin}, {guarantee}: {committed:,} events committed, of them "
                f"{committed - rows - deleted:,} or more as messages, {kills} kills")
            assert committed - rows - deleted >= 0.5 * events
            wait_caught_up(cluster, "outrider", relay=relay)
            say(f"all relayed {time.monotonic() - began:.1f} s after the first")
            exact = guarantee == "exactly_once"
            audit_topics(cluster, kafka.bootstrap_servers, [topic], title=topic,
                         duplicates_max=0 if exact else kills * IN_FLIGHT, read_committed=exact)
            stop_cleanly(relay)
