"""Rigs for the tests of the position topic."""

import pytest

from support.proxies.kafka_proxy import KafkaProxy
from support.rigs.rig import merged


@pytest.fixture
def behind_proxy(rig, victim_kafka, topic):
    """Make rigs that reach Kafka through rig.proxy, with the test's own topic rig.positions."""
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        own = {
            "kafka": {"bootstrap_servers": proxy.bootstrap_servers},
            "delivery": {"position_topic": topic},
        }

        made = []

        def make(over=None, **options):
            made.append(rig(over=merged(own, over or {}), **options))
            made[-1].proxy, made[-1].positions = proxy, topic
            return made[-1]

        yield make
        for one in made:
            one.relay.kill()  # It could not stop cleanly without the proxy.
