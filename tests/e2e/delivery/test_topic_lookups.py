"""What the sink asks about topics, and what it makes of the answers. A proxy plays the laggard."""

import dataclasses
import threading

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import EXACTLY_ONCE, letters
from support.rigs.rig import merged

OFTEN = {"kafka": {"properties": {"topic.metadata.refresh.interval.ms": "500"}}}
DEAD_LETTERS_FOR_MISSING_TOPICS = {
    "kafka": {"topics": {"create": False}},
    "dead_letters": {"on_topic_error": "dead_letter"},
}
# librdkafka reports DUPLICATE_SEQUENCE_NUMBER as a delivery without offset: the producer is lost.
NO_OFFSET = Action(refuse=46)
# Longer than the half second for which release 3226b44 waited for a lost producer's requests.
LATE_S = 2


@pytest.fixture
def proxied(rig, kafka):
    """Make rigs whose relay reaches the broker through rig.proxy."""
    with KafkaProxy(kafka.bootstrap_servers) as proxy:
        made = []

        def make(over=None, **options):
            over = merged({"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}, over or {})
            made.append(rig(kafka=kafka, over=over, **options))
            made[-1].proxy = proxy
            return made[-1]

        yield make
        for one in made:
            one.relay.stop()


def unknown(topic):
    """The action of a broker that has not heard of this topic yet."""

    def edit(body):
        for one in body.get("Topics", ()):
            if one["Name"] == topic:
                one.update(ErrorCode=Error.UNKNOWN_TOPIC_OR_PARTITION, Partitions=[])
        for one in body.get("Results", ()):
            if one["ResourceName"] == topic:
                one.update(ErrorCode=Error.UNKNOWN_TOPIC_OR_PARTITION, Configs=[])

    return Action(edit=edit)


def test_a_moment_in_which_a_topic_is_unknown_repeats_nothing(proxied):
    """Stale answers arrive while a batch is in flight, as from a broker that was paused."""
    r = proxied(OFTEN).start()
    r.insert("1")
    r.records(1)
    denials, batch_came = [], threading.Event()

    def script(request):
        if batch_came.is_set():
            return None
        if request.topic == r.topic:
            batch_came.set()
            return Action(hold=LATE_S)
        if request.api == "Metadata":
            denials.append(request)
            return dataclasses.replace(unknown(r.topic), hold=batch_came)
        return None

    r.proxy.script = script
    wait_until(lambda: len(denials) >= 2, 30, "the periodic requests of relay and client")
    r.insert("2")
    r.wait_confirmed(60)
    r.insert("3")
    r.wait_confirmed(60)
    assert r.values() == ["1", "2", "3"]


def test_a_new_producer_takes_no_single_answer_for_a_deletion(proxied):
    r = proxied(DEAD_LETTERS_FOR_MISSING_TOPICS).start()
    r.insert("1")
    r.records(1)
    fates = [NO_OFFSET]
    denials = {"DescribeConfigs": 1, "Metadata": 2}

    def script(request):
        if request.topic == r.topic:
            return fates.pop() if fates else None
        if not fates and denials.get(request.api) and r.topic.encode() in request.frame:
            denials[request.api] -= 1
            return unknown(r.topic)
        return None

    r.proxy.script = script
    r.insert("2")
    r.wait_confirmed(60)
    letters(r, 0)
    assert r.values() == ["1", "2"]
    assert denials["Metadata"] == 0


@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(Action(refuse=Error.UNKNOWN_SERVER_ERROR), id="unknown_error"),
        pytest.param(NO_OFFSET, id="no_offset", marks=pytest.mark.full),
        pytest.param(Action(refuse=Error.INVALID_RECORD), id="refusal", marks=pytest.mark.full),
    ],
)
def test_no_request_of_a_lost_producer_lands_after_its_repeat(proxied, fault):
    r = proxied({"outbox": {"columns": {"partition": "p"}}}, partitions=2)
    r.sql("ALTER TABLE outbox ADD p int DEFAULT 0")
    r.start().insert("1")
    r.records(1)
    batches, second_came = [], threading.Event()

    def script(request):
        if request.topic != r.topic or second_came.is_set():
            return None
        batches.append(request)
        if request.partition == 1:
            return dataclasses.replace(fault, hold=second_came)
        second_came.set()
        return Action(delay=LATE_S)

    r.proxy.script = script
    r.sql("INSERT INTO outbox (aggregate_id, payload, p) VALUES ('other', '0', 1)")
    wait_until(lambda: batches, 30, "the batch that loses the producer")
    r.insert("2")
    assert second_came.wait(30)
    r.insert("3")
    r.wait_confirmed(60)
    wait_until(lambda: batches[-1].answered, 30, "the late request")
    assert [record.value for record in r.records() if record.partition == 0] == [b"1", b"2", b"3"]


def test_no_batch_waits_in_the_client_for_expired_metadata(proxied):
    """Such a batch cannot be paused, and now and then leaves as two that are in flight at once."""
    r = proxied({"kafka": {"properties": {"metadata.max.age.ms": "3000"}}}).start()
    r.insert("1")
    r.records(1)
    refreshing, batch_came = threading.Event(), threading.Event()

    def script(request):
        if request.topic == r.topic:
            batch_came.set()
        elif request.api == "Metadata" and r.topic.encode() in request.frame:
            refreshing.set()
            return Action(hold=batch_came)
        return None

    r.proxy.script = script
    assert refreshing.wait(30)
    r.insert("2")
    assert batch_came.wait(30)
    r.expect([1, 2])


@pytest.mark.parametrize(
    "over",
    [
        pytest.param({}, id="created"),
        pytest.param({"kafka": {"topics": {"create": False}}}, id="waited_for"),
        pytest.param(DEAD_LETTERS_FOR_MISSING_TOPICS, id="dead_letter", marks=pytest.mark.full),
        pytest.param(EXACTLY_ONCE, id="exactly_once", marks=pytest.mark.full),
    ],
)
def test_a_misspelt_type_does_not_displace_an_existing_topic(rig, kafka, over):
    by_type = {"route": {"topic": "", "replacement": "${routedByValue}"}}
    r = rig(kafka=kafka, over=merged(by_type, over), create_topic=False)
    right, misspelt = f"{r.topic}-order.placed", f"{r.topic}-order_placed"
    kafka.create_topics(right, partitions=1)
    r.start()
    for number, event_type in enumerate([misspelt, right, right]):
        r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, %s)", (event_type, number))
    r.wait_confirmed(30)
    assert [record.value for record in r.consumer.read(right)] == [b"1", b"2"]
    ((reason, _code, message, _id, _attempts),) = letters(r, 1)
    assert reason == "unroutable"
    assert f'"{misspelt}" differs from topic "{right}"' in message
    r.relay.wait_ready()
