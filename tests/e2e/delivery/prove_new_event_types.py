"""The README's steps on three brokers, with 20 new event types under load: Kafka holds every event.

No fault is injected. A new topic is enough: its leader may refuse the first batch while it still
opens the partition. The configuration is the one that `init` writes.
"""

import subprocess
import time
from pathlib import Path

import pytest

from audit.cluster_load import SteeredLoad
from support.audit import by_event_type
from support.proofs import Progress, audit_topics, say, stop_cleanly, wait_caught_up
from support.rigs.relay import Relay, binary, environment
from support.servers.kafka_cluster import KafkaCluster
from support.servers.postgres_cluster import PostgresCluster

RATE = 300
SECRET = {"RELAY_PASSWORD": "only-for-this-proof"}


@pytest.mark.full
def prove(short):
    event_types = [f"Event{number}" for number in range(5 if short else 20)]
    with (
        PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster,
        KafkaCluster() as kafka,
        Relay(env=SECRET) as relay,
    ):
        starter = Path(relay.config_path).with_name("starter.yaml")
        _outrider(
            *("init", "--dsn", cluster.dsn(), "--with", "emit", "--apply"),
            *("--write-config", starter, "--bootstrap-servers", kafka.bootstrap_servers),
            *("--set", f"http.listen=127.0.0.1:{relay.http_port}"),
        )
        cluster.query("ALTER ROLE outrider_relay PASSWORD %(RELAY_PASSWORD)s", SECRET)
        starter.replace(relay.config_path)
        _outrider("doctor", "-c", relay.config_path)
        relay.start(timeout_s=120)
        _write(cluster, event_types, seconds_per_type=0.5 if short else 3)
        wait_caught_up(cluster, "outrider", relay=relay)
        stop_cleanly(relay)
        # Only the log tells whether a duplicate follows an unknown outcome.
        for line in relay.log_text().splitlines():
            if " info " not in line:
                say(line)

        topics = [f"outbox.event.{name}" for name in event_types]
        partitions = kafka.partitions(topics)
        assert {topic for topic, _index in partitions} == set(topics)
        assert all(len(one["ReplicaNodes"]) == 3 for one in partitions.values())
        say(f"the relay created {len(topics)} topics: {len(partitions)} partitions of 3 replicas")
        audit_topics(
            cluster,
            kafka.bootstrap_servers,
            topics,
            title=f"{len(topics)} new event types",
            topic_of=by_event_type(),
        )


def _outrider(*arguments):
    done = subprocess.run(
        [binary(), *arguments], env={**environment(), **SECRET}, capture_output=True, text=True
    )
    assert done.returncode == 0, f"outrider {arguments[0]}:\n{done.stdout}{done.stderr}"
    say(f"outrider {arguments[0]}: exit code 0")


def _write(cluster, event_types, seconds_per_type):
    """Half of the events go to the newest type, the others to all types so far."""
    load = SteeredLoad(cluster, "postgres", RATE)
    progress = Progress("event types", len(event_types))
    try:
        for count, name in enumerate(event_types, 1):
            load.set_event_types([one for old in event_types[:count] for one in (old, name)])
            if not load.running():
                load.start_load()
            until = load.committed() + RATE * seconds_per_type
            while load.committed() < until:
                load.check()
                time.sleep(0.1)
            progress(count)
    finally:
        load.stop()
