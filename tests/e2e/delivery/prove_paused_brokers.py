"""200 new topics on three brokers that are paused at random: nothing is lost, nothing repeated.

A broker that was paused answers from old metadata, and denies topics that the others have. Each
pause lasts up to 1.5 s. The run is made with the system's librdkafka and with the one that the
packages carry. TEST_SEED chooses other pauses.
"""

import collections
import contextlib
import os
import random
import re
import threading
import time

import pytest

from audit.cluster_load import SteeredLoad
from support.audit import by_event_type, load_oracle
from support.downloads import shipped_librdkafka
from support.downloads.fetch import conda_installer
from support.proofs import Progress, audit_topics, say, stop_cleanly, wait_caught_up
from support.rigs.relay import Relay, pipeline
from support.rigs.rig import OUTBOX
from support.servers.kafka_cluster import NODES, KafkaCluster
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.full

SEED = int(os.environ.get("TEST_SEED", "1"))
PAUSE_MAX_S = 1.5
RATE = 100
EVENTS_PER_TOPIC = 40
TOPICS = {"create": True, "partitions": 2, "replication_factor": 3}


def prove(short):
    libraries = {"system": {"LD_LIBRARY_PATH": ""}}
    if conda_installer():
        libraries["shipped"] = {"LD_LIBRARY_PATH": shipped_librdkafka.fetch()}
    else:
        say("without micromamba or conda only the system's librdkafka is tried")
    for name, environment in libraries.items():
        say(f"the {name} librdkafka, seed {SEED}")
        _run(environment, 40 if short else 200)


def _run(environment, count):
    event_types = [f"Event{number}" for number in range(count)]
    with PostgresCluster() as cluster, KafkaCluster() as kafka:
        cluster.query(OUTBOX.format(table="public.outbox", payload="jsonb"))
        load = SteeredLoad(cluster, "postgres", RATE)
        config = pipeline(cluster.dsn(), kafka.bootstrap_servers, kafka={"topics": TOPICS})
        with Relay(config, env=environment) as relay:
            relay.start(timeout_s=120)
            with _pausing(kafka) as pauses:
                _write(load, event_types)
                wait_caught_up(cluster, "outrider", timeout_s=1_800, relay=relay)
            restarts = int(relay.metric("outbox_producer_restarts_total"))
            stop_cleanly(relay)
            _say_complaints(relay)
        say(f"{len(pauses)} pauses of {sum(pauses):.0f} s in all; producers replaced: {restarts}")
        oracle = load_oracle(cluster)
        assert {event.event_type for event in oracle.values()} == set(event_types)
        audit_topics(
            cluster,
            kafka.bootstrap_servers,
            [f"outbox.event.{name}" for name in event_types],
            title=f"{count} new topics",
            oracle=oracle,
            topic_of=by_event_type(),
        )


@contextlib.contextmanager
def _pausing(kafka):
    """Pauses one broker after the other; yields the list of the pauses' lengths."""
    chance, done, pauses = random.Random(SEED), threading.Event(), []

    def pause():
        while not done.wait(chance.uniform(0, PAUSE_MAX_S)):
            kafka.freeze(chance.choice(NODES))
            pauses.append(chance.uniform(0, PAUSE_MAX_S))
            done.wait(pauses[-1])
            kafka.thaw()

    thread = threading.Thread(target=pause)
    thread.start()
    try:
        yield pauses
    finally:
        done.set()
        thread.join()


def _write(load, event_types):
    """Events go to the three newest types, which are those that a broker may not know yet."""
    progress = Progress("event types", len(event_types))
    try:
        for count, name in enumerate(event_types, 1):
            load.set_event_types(event_types[max(0, count - 3) : count])
            if not load.running():
                load.start_load()
            until = load.committed() + EVENTS_PER_TOPIC
            written = "SELECT 1 FROM workload.oracle WHERE event_type = %s LIMIT 1"
            while load.committed() < until or not load.sql(written, (name,)):
                load.check()
                time.sleep(0.1)
            progress(count)
    finally:
        load.stop()


def _say_complaints(relay):
    """Only the log tells why a producer was replaced. Lines that differ by numbers are counted."""
    lines = [
        re.sub(r"\d+", "N", line.partition(" ")[2])
        for line in relay.log_text().splitlines()
        if " info " not in line
    ]
    for line, times in collections.Counter(lines).most_common(10):
        say(f"{times} x {line[:300]}")
