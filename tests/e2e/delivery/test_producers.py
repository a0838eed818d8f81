"""Several producers and a growing window keep the contract. A proxy makes the broker slow."""

import collections
import functools
import threading
import time

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import letters
from support.rigs.merging import stock_environment
from support.rigs.rig import merged

pytestmark = pytest.mark.idle_closing

PARTITIONS = 32
KEYS = 200
SLOW = Action(delay=0.004)


class Slow:
    """A rig behind a proxy that takes some milliseconds for each request of a connection.

    Only a stock librdkafka has a pool of producers. With `pool=False` the run chooses the library.
    """

    def __init__(self, rig, proxy, over, pool=True):
        over = merged({"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}, over)
        self.rig = rig(partitions=PARTITIONS, over=over, env=stock_environment() if pool else {})
        self.written = 0
        self.producers = []  # In the order of their first batch.
        self.overlaps = []
        self.fate = lambda _request: SLOW
        self.refuse_connections = False
        self._batch_at = 0
        self._last = {}
        proxy.script = self._script
        self.rig.start()

    def _script(self, request):
        # The first producer may connect again if the broker has closed its idle connection.
        flowing = time.monotonic() - self._batch_at < 1
        if self.refuse_connections and flowing and request.api == "ApiVersions":
            return Action(drop_request=True)
        if request.topic != self.rig.topic:
            return None
        if request.producer_id not in self.producers:
            self.producers.append(request.producer_id)
        before = self._last.get(request.partition)
        if before and not before.answered and before.producer_id != request.producer_id:
            self.overlaps.append(request.partition)
        self._last[request.partition] = request
        self._batch_at = time.monotonic()
        return self.fate(request)

    def write(self, count=KEYS, filler=0):
        self.rig.numbers(count, self.written + 1, KEYS, filler)
        self.written += count

    def write_until(self, condition, what):
        wait_until(lambda: self.write() or condition(), 90, what, 0.05)

    def spread(self):
        self.write_until(lambda: len(self.producers) >= 3, "batches from three producers")
        return self

    def metric(self, name):
        return next(
            value for key, value in self.rig.relay.metrics().items() if key.startswith(name)
        )

    def all_arrive_in_order(self, repeats=False, without=0):
        self.rig.wait_confirmed(120)
        by_key = collections.defaultdict(list)
        for record in self.rig.records(self.written - without):
            by_key[record.key].append(int(record.value.split(b" ")[0]))
        firsts = [list(dict.fromkeys(numbers)) for numbers in by_key.values()]
        assert all(numbers == sorted(numbers) for numbers in firsts)
        assert sum(map(len, firsts)) == self.written - without
        assert repeats or firsts == list(by_key.values())


@pytest.fixture
def slow(rig, victim_kafka):
    with KafkaProxy(victim_kafka.bootstrap_servers) as proxy:
        made = []
        yield lambda pool=True, **over: made.append(Slow(rig, proxy, over, pool)) or made[-1]
        for one in made:
            one.rig.relay.stop()


def test_a_partition_changes_its_producer_only_between_batches(slow):
    s = slow().spread()
    refused = []

    def refuse_some(request):
        if len(refused) < 20 and request.base_sequence % 3 == 0:
            refused.append(request)
            return Action(refuse=Error.NOT_ENOUGH_REPLICAS, hold=0.02)
        return SLOW

    s.fate = refuse_some
    s.write_until(lambda: len(refused) >= 20, "refused batches")
    s.all_arrive_in_order()
    assert not s.overlaps
    assert s.metric("outbox_producer_restarts_total") == 0


@pytest.fixture
def three(rig, kafka):
    """All three producers that are allowed, at a broker that leaves idle connections open."""
    with KafkaProxy(kafka.bootstrap_servers) as proxy:
        s = Slow(functools.partial(rig, kafka=kafka), proxy, {"kafka": {"producers_max": 3}})
        yield s.spread(), proxy
        s.rig.relay.stop()


def test_a_partition_keeps_to_one_producer(three):
    s, _proxy = three
    s.rig.wait_confirmed(60)
    further = collections.defaultdict(set)

    def note(request):
        if request.producer_id != s.producers[0]:  # The first stands in for one that is not ready.
            further[request.partition].add(request.producer_id)
        return SLOW

    s.fate = note
    for _ in range(10):
        s.write(KEYS // 3)
        s.write()
    s.all_arrive_in_order()
    assert {len(producers) for producers in further.values()} == {1}


@pytest.mark.full
def test_idle_producers_are_kept_also_when_their_connections_are_closed(three):
    s, proxy = three
    s.rig.wait_confirmed(60)
    time.sleep(35)  # Release 3226b44 ended them after at most 30 s.
    proxy.cut()
    time.sleep(2)
    again = set()
    s.fate = lambda request: again.add(request.producer_id) or SLOW
    s.write_until(lambda: len(again) >= 3, "batches from three producers")
    s.all_arrive_in_order()
    assert len(s.producers) == 3


@pytest.mark.parametrize(
    "over", [{"kafka": {"producers_max": 1}}, {"delivery": {"guarantee": "exactly_once"}}]
)
def test_one_producer_stays_one(slow, over):
    s = slow(**over)
    for _ in range(10):
        s.write()
    s.rig.wait_confirmed(60)
    assert len(s.producers) == 1
    assert s.metric("outbox_kafka_producers") == 1


def test_a_row_that_an_additional_producer_is_refused_becomes_a_dead_letter(slow):
    s = slow(kafka={"properties": {"compression.codec": "none"}}).spread()
    first, refused_at = s.producers[0], []

    def refuse_the_marked(request):
        if b"marked" not in request.frame or (not refused_at and request.producer_id == first):
            return SLOW
        refused_at.append(request.producer_id)
        return Action(refuse=Error.INVALID_RECORD)

    s.fate = refuse_the_marked
    while not refused_at:
        s.write()
        s.rig.insert(f"{s.written + 1} marked", key=f"marked{s.written}")
        s.written += 1
        s.rig.wait_confirmed(60)
    s.write()
    s.all_arrive_in_order(repeats=True, without=1)
    letters(s.rig, 1)


def test_stuck_partitions_do_not_hold_up_the_others(slow):
    s = slow(pool=False, kafka={"producers_max": 1})
    sound = PARTITIONS - 1
    s.fate = lambda request: (
        None if request.partition == sound else Action(refuse=Error.NOT_ENOUGH_REPLICAS)
    )
    for _ in range(3):
        before = s.rig.kafka.end_offsets(s.rig.topic)[sound]
        s.write()
        wait_until(lambda n=before: s.rig.kafka.end_offsets(s.rig.topic)[sound] > n, 30, "a record")
    s.fate = lambda _request: None
    s.all_arrive_in_order()


def test_a_producer_that_cannot_connect_again_is_given_up(slow):
    """As when the brokers limit the connections of one address."""
    s = slow().spread()
    first, dropped = s.producers[0], threading.Event()
    known = set()

    def drop_the_others(request):
        if not dropped.is_set():
            known.update(s.producers[1:])
        if request.producer_id == first or request.producer_id not in known:
            return SLOW
        dropped.set()
        return Action(drop_request=True)

    s.fate = drop_the_others
    s.write_until(dropped.is_set, "a dropped batch")
    s.all_arrive_in_order(repeats=True)
    assert "kafka.producers_max" in s.rig.relay.log_text()
    assert s.metric("outbox_kafka_producers") == 1


def test_producers_that_are_refused_are_named_and_the_first_goes_on(slow):
    s = slow()
    s.write_until(lambda: s.producers, "a batch")
    s.refuse_connections = True
    warning = "going on with fewer Kafka producers"
    s.write_until(lambda: warning in s.rig.relay.log_text(), "the warning")
    s.refuse_connections = False
    s.all_arrive_in_order()


@pytest.mark.parametrize("limit", ["auto", 6_000_000])
def test_only_an_automatic_window_grows(slow, limit):
    s = slow(pool=False, limits={"in_flight_bytes_max": limit}, kafka={"producers_max": 1})
    s.fate = lambda _request: Action(delay=0.02)
    s.write(3_000, filler=10_000)
    limits = set()
    wait_until(
        lambda: (
            limits.add(s.metric("outbox_in_flight_bytes_limit"))
            or s.rig.kafka.count(s.rig.topic) >= s.written
        ),
        120,
        "the records",
    )
    assert max(limits) > 5 * 2**20 if limit == "auto" else limits == {limit}
