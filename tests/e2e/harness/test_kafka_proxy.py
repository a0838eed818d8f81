"""The protocol proxy does to a real client and a real broker what its script says."""

import subprocess
import threading

import pytest

from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy


def kcat(proxy, *arguments, text=""):
    command = ["kcat", "-b", proxy.bootstrap_servers, *arguments]
    return subprocess.run(command, input=text, capture_output=True, text=True, timeout=90)


def once(api, action):
    """A script that applies the action to the first request of this API."""
    left = [action]
    return lambda request: left.pop() if left and request.api == api else None


@pytest.fixture
def proxy(kafka, topic):
    kafka.create_topics(topic, partitions=1)
    kafka.end_offsets(topic)  # Waits for the leader.
    with KafkaProxy(kafka.bootstrap_servers) as made:
        yield made


@pytest.mark.parametrize(
    ("action", "copies"),
    [
        (Action(refuse=Error.NOT_ENOUGH_REPLICAS), 1),
        (Action(fail=Error.NOT_ENOUGH_REPLICAS_AFTER_APPEND), 2),
        (Action(drop_request=True), 1),
        (Action(drop_response=True), 2),
    ],
)
def test_a_plain_producer_retries_and_duplicates_only_what_was_appended(
    proxy, consumer, topic, action, copies
):
    faults = []
    proxy.script = once("Produce", action)
    proxy.on_fault = lambda request, _action: faults.append(request)
    kcat(proxy, "-P", "-E", "-t", topic, text="a\n")
    assert [record.value for record in consumer.read(topic)] == [b"a"] * copies
    assert [(one.topic, one.partition, one.record_count) for one in faults] == [(topic, 0, 1)]


def test_requests_go_on_while_a_response_is_held(proxy, topic):
    seen, release = [], threading.Event()

    def script(request):
        if request.api != "Produce":
            return None
        seen.append(request)
        if len(seen) == 3:
            assert not seen[0].answered
            release.set()
        return Action(hold=release)

    proxy.script = script
    settings = ("-X", "enable.idempotence=true", "-X", "batch.num.messages=1")
    assert kcat(proxy, "-P", "-t", topic, *settings, text="a\nb\nc\n").returncode == 0
    assert [request.base_sequence for request in seen] == [0, 1, 2]


def test_the_client_understands_the_refusals_of_a_transaction_and_of_a_read(proxy, topic):
    left = {
        "Metadata": Error.LEADER_NOT_AVAILABLE,
        "FindCoordinator": Error.COORDINATOR_NOT_AVAILABLE,
        "InitProducerId": Error.COORDINATOR_LOAD_IN_PROGRESS,
        "AddPartitionsToTxn": Error.CONCURRENT_TRANSACTIONS,
        "EndTxn": Error.NOT_COORDINATOR,
        "ListOffsets": Error.NOT_LEADER_OR_FOLLOWER,
        "Fetch": Error.NOT_LEADER_OR_FOLLOWER,
    }
    proxy.script = lambda request: Action(refuse=left.pop(request.api, 0))
    wrote = kcat(proxy, "-P", "-m", "60", "-t", topic, f"-Xtransactional.id={topic}", text="a\n")
    read = kcat(proxy, "-C", "-c", "1", "-t", topic)
    assert (wrote.returncode, read.stdout, left) == (0, "a\n", {}), wrote.stderr + read.stderr
    assert "PROTO" not in wrote.stderr + read.stderr
