"""No event is lost or overtaken where a real broker has no state for the producer."""

import threading
import time

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.control import command, forget_position, socket_in
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, arrive, letters
from support.rigs.polled import PolledRig
from support.rigs.relay import EXIT_POISON
from support.rigs.rig import Rig, merged
from support.servers.kafka_broker import KafkaBroker

EXPIRY_S = 0.5
LARGE = 600_000  # Two such rows do not fit into one batch.
# librdkafka reports DUPLICATE_SEQUENCE_NUMBER as a delivery, without an offset.
NO_OFFSET = Action(refuse=46)


@pytest.fixture(scope="module")
def forgetful():
    settings = {
        "producer.id.expiration.ms": int(EXPIRY_S * 1000),
        "producer.id.expiration.check.interval.ms": 20,
    }
    with KafkaBroker(settings=settings) as broker:
        yield broker


@pytest.fixture
def proxied(victim_postgres, forgetful):
    """Make rigs whose relay reaches the broker through rig.proxy."""
    made = []
    with KafkaProxy(forgetful.bootstrap_servers) as proxy:

        def make(over=None, kind=Rig, **options):
            over = merged({"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}, over or {})
            made.append(kind(victim_postgres, forgetful, over=over, tell=True, **options))
            made[-1].proxy = proxy
            return made[-1]

        yield make
        for one in made:
            one.close()


def next_batch_gets(r, action, topic=None, idempotent=False):
    """Returns an event that is set when it has happened."""
    happened = threading.Event()

    def script(request):
        if request.topic != (topic or r.topic) or happened.is_set():
            return None
        if idempotent and request.producer_id < 0:
            return None
        happened.set()
        return action

    r.proxy.script = script
    return happened


def refuse_the_first_of_three(r, start, error=Error.NOT_LEADER_OR_FOLLOWER, delay=0):
    refused = next_batch_gets(r, Action(refuse=error, hold=0.5, delay=delay))
    r.numbers(3, start, filler=LARGE)
    assert refused.wait(30)


@GUARANTEES
@pytest.mark.parametrize("error", [Error.NOT_LEADER_OR_FOLLOWER, Error.NOT_ENOUGH_REPLICAS])
def test_a_new_producer(proxied, delivery, error):
    r = proxied(delivery).start()
    refuse_the_first_of_three(r, 1, error)
    arrive(r, [1, 2, 3])


@GUARANTEES
def test_a_producer_forgotten_after_a_quiet_spell(proxied, delivery):
    r = proxied(delivery).start()
    r.insert("1")
    arrive(r, [1])
    time.sleep(2 * EXPIRY_S)
    refuse_the_first_of_three(r, 2)
    arrive(r, [1, 2, 3, 4])


def test_a_producer_forgotten_while_its_batch_is_in_flight(proxied):
    r = proxied().start()
    r.insert("1")
    r.consumer.wait_for(r.topic, 1)
    refuse_the_first_of_three(r, 2, delay=2 * EXPIRY_S)
    arrive(r, [1, 2, 3, 4])


def test_a_recreated_topic(proxied):
    r = proxied().start()
    r.numbers(20, 100)
    r.wait_confirmed()
    r.kafka.delete_topics(r.topic)
    wait_until(lambda: r.topic not in r.kafka.topics(), 30, "the topic to go")
    r.kafka.create_topics(r.topic, partitions=1)
    refuse_the_first_of_three(r, 1, Error.NOT_ENOUGH_REPLICAS)
    arrive(r, [1, 2, 3])


def test_an_old_backlog_keeps_one_batch_in_flight_per_partition(proxied):
    r = proxied({"outbox": {"columns": {"timestamp": "at"}}}, partitions=3)
    r.sql("ALTER TABLE outbox ADD at timestamptz DEFAULT now() - interval '2 days'")
    batches, overlaps = [], []

    def script(request):
        if request.topic != r.topic:
            return None
        overlaps.extend(
            (earlier.partition, request.partition) for earlier in batches if not earlier.answered
        )
        batches.append(request)
        return Action(refuse=Error.NOT_ENOUGH_REPLICAS if len(batches) % 5 == 0 else 0, hold=0.03)

    r.proxy.script = script
    r.start()
    for number in range(100):
        r.insert(str(number), key=f"k{number % 10}")
        time.sleep(0.005)
    r.numbers(10_000, 100, keys=10, filler=500)
    r.wait_confirmed(60)
    by_key = {}
    for record in r.records():
        by_key.setdefault(record.key.decode(), []).append(int(record.value.split()[0]))
    assert by_key == {f"k{key}": list(range(key, 10_100, 10)) for key in range(10)}
    assert overlaps, "partitions do not wait for each other"
    assert all(earlier != later for earlier, later in overlaps)
    assert max(batch.record_count for batch in batches) > 100


def test_a_key_moves_to_an_added_partition_only_after_its_records_are_acknowledged(proxied):
    r = proxied({"kafka": {"properties": {"topic.metadata.refresh.interval.ms": "50"}}}).start()
    partitions = []

    def script(request):
        if request.topic != r.topic:
            return None
        partitions.append(request.partition)
        return Action(refuse=Error.NOT_ENOUGH_REPLICAS)

    def retried(times):
        wanted = len(partitions) + times
        wait_until(lambda: len(partitions) >= wanted, 30, "retries")

    r.proxy.script = script
    r.numbers(10, 0, keys=10)
    retried(1)
    r.kafka.admin.create_partitions(r.topic, 4)
    retried(8)
    r.numbers(10, 10, keys=10)
    retried(4)
    r.proxy.script = None
    assert set(partitions) == {0}
    assert sorted(map(int, r.values(20))) == list(range(20))
    assert len({record.partition for record in r.records()}) > 1


@pytest.mark.parametrize(
    ("kind", "over"),
    [(Rig, {}), (Rig, EXACTLY_ONCE), (PolledRig, {})],
    ids=["at_least_once", "exactly_once", "polling"],
)
def test_an_event_without_offset_is_sent_again(proxied, kind, over):
    r = proxied(over, kind).start()
    happened = next_batch_gets(r, NO_OFFSET)
    r.numbers(3)
    arrive(r, [1, 2, 3])
    assert happened.is_set()


@GUARANTEES
def test_a_snapshot_row_without_offset_is_sent_again(proxied, delivery):
    r = proxied({**delivery, "source": {"snapshot": "initial"}})
    r.insert("1")
    happened = next_batch_gets(r, NO_OFFSET)
    arrive(r.start(), [1])
    assert happened.is_set()


def test_a_republished_row_without_offset_is_sent_again(proxied):
    r = proxied()
    r.insert("1")
    socket_in(r.relay)
    r.start()
    happened = next_batch_gets(r, NO_OFFSET)
    code, _lines, errors = command(r.relay, "republish", "--where", "true")
    assert code == 0, errors
    arrive(r, [1])
    assert happened.is_set()


def test_a_dead_letter_without_offset_is_sent_again(proxied, topic):
    r = proxied({"dead_letters": {"topic": topic}, "outbox": {"columns": {"partition": "p"}}})
    r.sql("ALTER TABLE outbox ADD p int DEFAULT -1")
    happened = next_batch_gets(r, NO_OFFSET, topic)
    r.start().insert("1")
    r.wait_confirmed(30)
    assert happened.is_set()
    assert len(r.consumer.read(topic)) == 1


@GUARANTEES
def test_a_position_without_offset_is_written_again(proxied, delivery, topic):
    r = proxied(merged(delivery, {"delivery": {"position_topic": topic}}))
    happened = next_batch_gets(r, NO_OFFSET, topic, idempotent=True)  # Not the session marker.
    r.start().insert("1")
    r.wait_confirmed(30)
    r.relay.kill()
    assert happened.is_set()
    assert Consumer(r.kafka.bootstrap_servers, read_committed=True).read(topic)
    assert "without an offset" in r.relay.log_text()
    wait_until(lambda: not r.slot_state()["active"], 30, "the slot to be free")
    next_batch_gets(r, NO_OFFSET, topic)
    refused = forget_position(r.relay)
    assert refused.returncode != 0 and "run the command again" in refused.stderr


def beyond_the_last_partition(proxied, on_poison):
    over = {"outbox": {"columns": {"partition": "p"}}, "dead_letters": {"on_poison": on_poison}}
    r = proxied(over, partitions=3)
    r.sql("ALTER TABLE outbox ADD p int")
    # Both rows are at hand before the client knows the topic.
    r.proxy.script = lambda request: Action(hold=0.05) if request.api == "Metadata" else None
    r.start().sql("INSERT INTO outbox (payload, p) VALUES ('1', 3), ('2', 0)")
    return r


def test_nothing_passes_a_row_whose_missing_partition_stops_the_relay(proxied):
    r = beyond_the_last_partition(proxied, "stop")
    for _ in range(3):
        assert r.relay.wait() == EXIT_POISON
        assert r.values() == []
        r.start(wait_ready=False)
    assert "partition 3 of topic" in r.relay.log_text()


def test_nothing_passes_a_row_whose_missing_partition_parks_its_key(proxied):
    r = beyond_the_last_partition(proxied, "park_key")
    r.wait_confirmed()
    assert r.values() == []
    assert [letter[0] for letter in letters(r, 2)] == ["unroutable", "key_parked"]
