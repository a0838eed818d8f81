"""A cluster whose brokers are all fenced reports none, and librdkafka 2.10+ then drops them all."""

import time

import pytest

from support.cleanup import wait_until
from support.downloads import shipped_librdkafka
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy

#: librdkafka repeats its first request for less than this.
LIBRARY_RETRIES_S = 1


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_rows_arrive_after_the_cluster_has_reported_no_brokers(rig, victim_kafka, guarantee):
    emptied = []

    def remove_brokers(metadata):
        metadata.update(Brokers=[], ControllerId=-1)
        for topic in metadata["Topics"]:
            for partition in topic["Partitions"]:
                partition.update(ErrorCode=Error.LEADER_NOT_AVAILABLE, LeaderId=-1)
            emptied.append(topic)

    fenced = {
        "Metadata": Action(edit=remove_brokers),
        "Produce": Action(refuse=Error.NOT_LEADER_OR_FOLLOWER),
    }
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        # The library's own recovery fails only in a race, so the test turns it off.
        properties = {"metadata.recovery.strategy": "none"}
        kafka = {"bootstrap_servers": proxy.bootstrap_servers, "properties": properties}
        over = {"kafka": kafka, "delivery": {"guarantee": guarantee}}
        r = rig(over=over, env=shipped_librdkafka.environment()).start()
        r.insert("1")
        r.wait_confirmed()
        proxy.script = lambda request: fenced.get(request.api)
        r.insert("2")
        wait_until(lambda: emptied, 15, "a response without brokers")
        proxy.script = None
        r.insert("3")
        r.expect([1, 2, 3])
        r.relay.stop()


@pytest.mark.parametrize("library", ["shipped", pytest.param("system", marks=pytest.mark.full)])
def test_a_start_outlasts_a_cluster_that_reports_no_brokers(rig, victim_kafka, library):
    emptied = []

    def remove_brokers(metadata):
        metadata.update(Brokers=[], ControllerId=-1)
        emptied.append(metadata)

    fenced = {"Metadata": Action(edit=remove_brokers)}
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        proxy.script = lambda request: fenced.get(request.api)
        env = shipped_librdkafka.environment() if library == "shipped" else {}
        r = rig(over={"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}, env=env)
        r.start(wait_ready=False)
        wait_until(lambda: emptied, 30, "a response without brokers")
        time.sleep(LIBRARY_RETRIES_S)
        proxy.script = None
        r.relay.wait_ready(30)
        r.insert("1")
        r.expect([1])
        r.relay.stop()
