"""The installation that is recorded of each release, and that the tests open again.

It has one database with three outboxes, each with a configuration of its own. Names depend only on
the release, because a checkpoint belongs to the names of its database and slot.
"""

import re

from support.paths import CHECKOUT
from support.rigs.control import socket_in
from support.rigs.relay import Relay, pipeline
from support.servers.elasticmq import SqsDestination

FIXTURES = CHECKOUT / "tests" / "compatibility"
#: So long that the names of its indexes and its view have to be shortened.
POLLED = "polled_" + "x" * 53


class Shop:
    """`streaming` and `polling` send to Kafka. `queueing` sends to SQS, with a checkpoint table."""

    def __init__(self, release, cluster, kafka, elasticmq):
        self.name = name = "shop_" + re.sub(r"\W", "_", release)
        self.folder = FIXTURES / release
        self.cluster = cluster
        self.position_topic = f"{name}.positions"
        self.queues = SqsDestination(elasticmq)
        dsn, brokers = cluster.dsn(name, name), kafka.bootstrap_servers
        uncompressed = {"properties": {"compression.codec": "none"}}
        streaming = pipeline(
            dsn, brokers, slot=name, plugin="pgoutput", topic=name, kafka=uncompressed
        )
        streaming["delivery"] = {"position_topic": self.position_topic}
        streaming["dead_letters"] = {"on_poison": "park_key", "automatic_retry": "off"}
        self.streaming = Relay(streaming)
        self.polling = Relay(
            pipeline(
                dsn,
                brokers,
                slot=f"{name}_polled",
                topic=f"{name}.polled",
                tables=[f"public.{POLLED}"],
                source={"mode": "polling"},
            )
        )
        self.queueing = Relay(
            pipeline(
                dsn,
                None,
                slot=f"{name}_queued",
                plugin="pgoutput",
                topic=name,
                tables=["public.queued"],
                sink=self.queues.section(name),
            ),
            env=self.queues.env,
        )
        for relay in self.relays():
            socket_in(relay)
        kafka.create_topics(name, f"{name}.polled", partitions=1)
        self.queues.declare(name)
        cluster.create_database(name)

    def relays(self):
        return self.streaming, self.polling, self.queueing

    def close(self):
        for relay in self.relays():
            relay.close()
        self.queues.delete(self.name)

    def as_admin(self, relay):
        """The flags of a command that needs a superuser."""
        return "-c", relay.config_path, "--dsn", self.cluster.dsn(self.name)

    def sql(self, text, parameters=None):
        return self.cluster.query(text, parameters, self.name)

    def write(self, table, key, payload):
        self.sql(
            f"INSERT INTO {table} (aggregate_type, aggregate_id, event_type, payload)"
            " VALUES ('order', %s, 'made', to_jsonb(%s::text))",
            (key, payload),
        )
