"""What only a cluster of NATS does: elections, lame-duck mode, and ids that it has not stored."""

import pytest

from support.downloads.nats_tools import CLUSTER_GENERATIONS
from support.rigs.nats_rig import assert_each_once_in_order, outrider, start, until, wait_status
from support.servers.nats import NatsCluster, Streams

# Any fault that is taken for a missing stream then loses its place.
TO_LETTERS = {"dead_letters": {"on_topic_error": "dead_letter"}}
SUPPORTED = [pytest.param(name, marks=pytest.mark.full) for name in CLUSTER_GENERATIONS]


@pytest.fixture(params=[CLUSTER_GENERATIONS[0], *SUPPORTED[1:]])
def generation(request):
    """Never the installed server, which may be 2.9."""
    return request.param


@pytest.mark.parametrize("end", [pytest.param("kill", marks=pytest.mark.full), "lame_duck"])
def test_the_relay_finds_another_node_when_the_leader_goes(sink_rig, generation, end):
    with NatsCluster(generation) as cluster:
        r = sink_rig(cluster, over=TO_LETTERS)
        leader = cluster.leader(r.topic, whole=True)
        r.pipeline["nats"] = {"servers": f"127.0.0.1:{leader.port}", "timeout_ms": 2000}
        r.relay.write_config()
        start(r).numbers(1500, keys=3)
        until(lambda: cluster.count(r.topic), "the first events")
        getattr(leader, end)()
        r.numbers(100, start=1501, keys=3)
        r.wait_confirmed()
        cluster.addresses.remove(f"127.0.0.1:{leader.port}")
        cluster.disconnect()
        assert_each_once_in_order(r, 1600, 3)


@pytest.mark.parametrize("restart", [False, pytest.param(True, marks=pytest.mark.full)])
def test_the_relay_leaves_a_node_that_is_cut_off(sink_rig, generation, restart):
    with NatsCluster(generation, divisible=True) as cluster:
        cluster.options["timeout_ms"] = 1000
        r = sink_rig(cluster, over=TO_LETTERS)
        start(r).numbers(30, keys=3)
        r.wait_confirmed()
        cluster.leader(r.topic, whole=True)
        first = cluster.nodes[0]
        with cluster.cut_off(first), Streams([first.port]) as alone:
            # Until it misses its leader the node is silent, which any timeout would mend.
            until(lambda: "error" in alone.ask("STREAM.NAMES"), "the node to notice")
            if restart:
                r.relay.stop()
                start(r)
            r.numbers(30, start=31, keys=3)
            assert_each_once_in_order(r, 60, 3)


@pytest.mark.full
def test_a_duplicate_with_sequence_0_is_stored_in_the_end(sink_rig):
    with NatsCluster("2.10") as cluster:
        r = sink_rig(cluster, over=TO_LETTERS)
        cluster.change(r.topic, max_msgs=2, duplicate_window=20 * 10**9)
        start(r).numbers(5)
        wait_status(r, "DUPLICATE_NOT_STORED")
        cluster.change(r.topic, max_msgs=-1)
        assert cluster.count(r.topic) == 2
        wait_status(r, "duplicate_window")
        assert_each_once_in_order(r, 5, 1)


@pytest.mark.parametrize("generation", ["2.9", *SUPPORTED])
def test_doctor_warns_of_a_cluster_that_is_known_to_lose_events(sink_rig, generation):
    with NatsCluster(generation) as cluster:
        r = sink_rig(cluster)
        cluster.leader(r.topic, whole=True)
        told = " ".join(outrider(r, "doctor", "--all", code=None).split())
        version = cluster.client().connected_server_version
        assert "is replicated on disk" in told
        assert ("may lose acknowledged" in told) == ((version.major, version.minor) == (2, 9))
