"""The replicas of the topics that the relay creates, where the file says nothing of them."""

import pytest

from support.proxies import kafka_wire
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.positions import doctor_checks
from support.servers.kafka_cluster import KafkaCluster

IN_SYNC = "min.insync.replicas"
DEFAULT_REPLICAS = "default.replication.factor"
BROKER_RESOURCE = 4


def bare(rig, kafka, servers, positions):
    over = {"kafka": {"bootstrap_servers": servers}, "delivery": {"position_topic": positions}}
    r = rig(kafka=kafka, over=over, create_topic=False)
    del r.pipeline["kafka"]["topics"]["replication_factor"]
    r.relay.write_config()
    return r


def record_wishes(proxy, defaults=None):
    """Returns the list of (topic, replicas, in sync) that the relay asks for from now on."""
    wishes = []

    def claim_defaults(body):
        for result in body["Results"]:
            for entry in result["Configs"] if result["ResourceType"] == BROKER_RESOURCE else []:
                entry["Value"] = defaults.get(entry["Name"], entry["Value"])

    def script(request):
        if request.api == "CreateTopics":
            (topic,) = request.body["Topics"]
            settings = {one["Name"]: one["Value"] for one in topic["Configs"]}
            wishes.append((topic["Name"], topic["ReplicationFactor"], settings.get(IN_SYNC)))
        is_edited = defaults and request.api == "DescribeConfigs"
        return Action(edit=claim_defaults) if is_edited else None

    proxy.script = script
    return wishes


@pytest.mark.parametrize(
    ("defaults", "wanted"),
    [
        pytest.param(None, [(3, "2"), (2, None), (-1, None)], id="one_broker"),
        pytest.param({DEFAULT_REPLICAS: "5", IN_SYNC: "3"}, [(-1, None)], id="higher_defaults"),
    ],
)
def test_what_is_asked_for(rig, victim_kafka, topic, defaults, wanted):
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        r = bare(rig, victim_kafka, proxy.bootstrap_servers, topic)
        assert doctor_checks(r.relay)[66]["verdict"] == "pass"
        wishes = record_wishes(proxy, defaults)
        r.start().insert("1")
        r.expect("1")
        assert wishes == [(name, *wish) for name in (topic, r.topic) for wish in wanted]
        assert doctor_checks(r.relay)[65]["verdict"] == "warn"
        assert r.relay.stop() == 0


@pytest.mark.full
def test_three_brokers_with_kafkas_own_defaults_keep_three_replicas(rig, topic):
    with KafkaCluster({DEFAULT_REPLICAS: "1", IN_SYNC: "1"}) as cluster:
        r = bare(rig, cluster.brokers[1], cluster.bootstrap_servers, topic)
        r.start().insert("1")
        r.expect("1")
        partitions = cluster.partitions([topic, r.topic]).values()
        assert {len(each["ReplicaNodes"]) for each in partitions} == {3}
        asked = [
            {"ResourceType": 2, "ResourceName": name, "ConfigurationKeys": [IN_SYNC]}
            for name in (topic, r.topic)
        ]
        answer = kafka_wire.call(r.kafka.port, "DescribeConfigs", 1, Resources=asked)
        assert [each["Configs"][0]["Value"] for each in answer["Results"]] == ["2", "2"]
        assert doctor_checks(r.relay)[65]["verdict"] == "pass"
        assert r.relay.stop() == 0
