"""One topic's lasting error is that topic's: its events wait, and the other topics go on."""

import collections
import contextlib
import json
import re
import time

import pytest

from support.cleanup import TIME_SCALE, wait_until
from support.clients.consumer import Consumer
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import EXACTLY_ONCE, LETTERS, letters
from support.rigs.rig import first_appearances, merged
from support.servers.postgres_cluster import PostgresCluster

KEYS = 5
# What a broker can answer to a Produce request, by librdkafka's names, and a code of the future.
# A code that newer versions of the library have named comes with both of its names.
TOPIC_ERRORS = {
    -1: "UNKNOWN",
    2: "INVALID_MSG",
    3: "UNKNOWN_TOPIC_OR_PART",
    5: "LEADER_NOT_AVAILABLE",
    6: "NOT_LEADER_FOR_PARTITION",
    7: "REQUEST_TIMED_OUT",
    8: "BROKER_NOT_AVAILABLE",
    9: "REPLICA_NOT_AVAILABLE",
    13: "NETWORK_EXCEPTION",
    14: "COORDINATOR_LOAD_IN_PROGRESS",
    15: "COORDINATOR_NOT_AVAILABLE",
    16: "NOT_COORDINATOR",
    17: "TOPIC_EXCEPTION",
    19: "NOT_ENOUGH_REPLICAS",
    20: "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    21: "INVALID_REQUIRED_ACKS",
    29: "TOPIC_AUTHORIZATION_FAILED",
    31: "CLUSTER_AUTHORIZATION_FAILED",
    35: "UNSUPPORTED_VERSION",
    42: "INVALID_REQUEST",
    43: "UNSUPPORTED_FOR_MESSAGE_FORMAT",
    44: "POLICY_VIOLATION",
    45: "OUT_OF_ORDER_SEQUENCE_NUMBER",
    46: "DUPLICATE_SEQUENCE_NUMBER",
    47: "INVALID_PRODUCER_EPOCH",
    48: "INVALID_TXN_STATE",
    49: "INVALID_PRODUCER_ID_MAPPING",
    51: "CONCURRENT_TRANSACTIONS",
    53: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    56: "KAFKA_STORAGE_ERROR",
    59: "UNKNOWN_PRODUCER_ID",
    74: "FENCED_LEADER_EPOCH",
    76: "UNSUPPORTED_COMPRESSION_TYPE",
    89: "THROTTLING_QUOTA_EXCEEDED",
    90: "PRODUCER_FENCED",
    100: r"UNKNOWN_TOPIC_ID|ERR_100\?",
    120: r"TRANSACTION_ABORTABLE|ERR_120\?",
    999: r"ERR_999\?",
}
# MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE, INVALID_TIMESTAMP and INVALID_RECORD.
RECORD_ERRORS = (10, 18, 32, 87)
SOON_STALLED = {"limits": {"stall_timeout_ms": 2_000}}


class Shop:
    """A relay behind a proxy, which writes to the topic `good` and to those of `bad_types`."""

    def __init__(self, rig, proxy, over, bad_types=("bad",), **options):
        kafka = {"bootstrap_servers": proxy.bootstrap_servers, "topics": {"create": False}}
        self.r = r = rig(merged({"kafka": kafka}, over), create_topic=False, **options)
        r.pipeline["route"].update(topic="", replacement=r.topic + "-${routedByValue}")
        r.relay.write_config()
        self.proxy, self.types, self.written = proxy, [*bad_types, "good"], 0
        self.reader = Consumer(r.kafka.bootstrap_servers, read_committed=True)

    def topic(self, event_type):
        return f"{self.r.topic}-{event_type}"

    def start(self, missing=()):
        topics = [self.topic(each) for each in self.types if each not in missing]
        self.r.kafka.create_topics(*topics, partitions=2)
        self.r.start()
        return self

    def write(self):
        """One transaction with an event of each type."""
        self.r.sql(
            "INSERT INTO outbox (event_type, aggregate_id, payload)"
            " SELECT unnest(%s::text[]), %s, %s",
            (self.types, f"k{self.written % KEYS}", str(self.written)),
        )
        self.written += 1

    def refuse(self, action, only_partition=None):
        def script(request):
            is_hit = request.topic == self.topic("bad")
            return action if is_hit and only_partition in (None, request.partition) else None

        self.proxy.script = script

    def has_arrived(self, event_type):
        records = self.reader.read(self.topic(event_type))
        return len({record.value for record in records}) >= self.written

    def await_events(self, event_type):
        wait_until(lambda: self.has_arrived(event_type), 40, f"the events of {event_type}", 0.2)

    def assert_complete(self, event_type, may_repeat=False):
        self.await_events(event_type)
        by_key = collections.defaultdict(list)
        for record in self.reader.read(self.topic(event_type)):
            by_key[record.key.decode()].append(int(record.value))
        for key, numbers in by_key.items():
            wanted = list(range(int(key[1:]), self.written, KEYS))
            assert (first_appearances(numbers) if may_repeat else numbers) == wanted, event_type

    def status(self):
        return json.loads(self.r.relay.get("/status")[1])["pipelines"][0]["detail"]

    def await_status(self, error):
        """The status names the topic, the error and what a person can do."""
        pattern = rf'"{self.topic("bad")}".*?\(({error})\).*?; hint: (?!nothing)\w'
        try:
            wait_until(lambda: re.search(pattern, self.status()), 20, pattern, 0.2)
        finally:
            print(self.status())
        assert not self.r.relay.ready()

    def assert_recovered(self, may_repeat=False):
        self.proxy.script = None
        self.write()
        for event_type in self.types:
            self.assert_complete(event_type, may_repeat and event_type != "good")
        self.r.wait_confirmed()
        self.r.relay.wait_ready()
        assert self.r.sql(LETTERS) == []


@pytest.fixture
def shop(rig, victim_kafka):
    with contextlib.ExitStack() as proxies:

        def make(over=SOON_STALLED, **options):
            proxy = proxies.enter_context(KafkaProxy(victim_kafka.bootstrap_servers))
            return Shop(rig, proxy, over, **options)

        yield make


def keep_writing(shops, seconds, pause_s=0.2):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for each in shops:
            each.write()
        time.sleep(pause_s)


def others_go_on(shops, seconds):
    keep_writing(shops, seconds)
    for each in shops:
        each.await_events("good")
        assert not each.has_arrived("bad")


@pytest.mark.parametrize(
    "code", [-1, 29, 45, 46, 56], ids=["unknown", "forbidden", "fatal", "no_offset", "retried"]
)
def test_the_other_topics_go_on(shop, code):
    s = shop().start()
    s.refuse(Action(refuse=code))
    others_go_on([s], 2)
    s.await_status(TOPIC_ERRORS[code])

    def tells_of_the_others():
        s.write()
        return "while others arrived" in s.r.relay.get("/readyz")[1]

    wait_until(tells_of_the_others, 20, "the words for a stall of one topic", 0.2)
    assert s.r.relay.metric("outbox_producer_restarts_total") <= 1, "a probe costs no main producer"
    s.assert_recovered()


@pytest.mark.full
@pytest.mark.default_timers
@pytest.mark.parametrize("part", range(3))
def test_each_error_of_a_produce_response_for_half_a_minute(shop, part):
    settings = {"max_connections": 200}
    with PostgresCluster(settings=settings) as cluster:
        shops = {code: shop({}, cluster=cluster).start() for code in list(TOPIC_ERRORS)[part::3]}
        for code, each in shops.items():
            each.write()
            each.await_events("bad")
            each.refuse(Action(refuse=code))
        others_go_on(shops.values(), 30)
        for code, each in shops.items():
            each.await_status(TOPIC_ERRORS[code])
        for each in shops.values():
            each.proxy.script = None
        for each in shops.values():
            each.assert_recovered()
            each.r.relay.stop()


@pytest.mark.full
def test_all_numbers_at_once_each_in_a_topic_of_its_own(shop):
    codes = {f"e{code}": code for code in range(-1, 140) if code not in (0, *RECORD_ERRORS)}
    s = shop(bad_types=[*codes]).start()
    s.write()
    s.await_events("good")
    actions = {s.topic(name): Action(refuse=code) for name, code in codes.items()}
    s.proxy.script = lambda request: actions.get(request.topic)
    keep_writing([s], 30, pause_s=2)  # What waits has to fit the window.
    s.await_events("good")
    s.assert_recovered()


def test_an_unknown_outcome_repeats_only_the_probe_and_is_never_a_dead_letter(shop):
    s = shop({"dead_letters": {"on_topic_error": "dead_letter"}}).start()
    s.refuse(Action(fail=-1))
    others_go_on([s], 2)
    counts = collections.Counter(record.value for record in s.reader.read(s.topic("bad")))
    assert sum(count > 1 for count in counts.values()) == 1
    s.assert_recovered(may_repeat=True)


def test_the_probe_goes_to_the_partition_that_fails(shop):
    s = shop().start()
    s.refuse(Action(refuse=-1), only_partition=1)
    others_go_on([s], 3)
    s.await_status("UNKNOWN")
    assert s.r.relay.metric("outbox_producer_restarts_total") == 1
    s.assert_recovered()


def test_a_missing_topic_holds_up_neither_other_topics_nor_their_dead_letters(shop):
    s = shop(bad_types=["bad", "other"]).start(missing=["bad", "other"])
    s.write()
    large = "INSERT INTO outbox (event_type, aggregate_id, payload) VALUES ('good', 'large', %s)"
    s.r.sql(large, ("x" * 2_000_000,))
    assert letters(s.r, 1)[0][0] == "too_large"
    # The letter is tried again meanwhile, for which it needs a batch of its own.
    wait_until(lambda: s.r.sql(LETTERS)[0][4] > 1, 30, "a retry")
    keep_writing([s], 1)
    s.await_events("good")
    s.await_status("UNKNOWN_TOPIC_OR_PART")
    assert s.topic("other") in s.status()
    s.r.kafka.create_topics(s.topic("bad"), s.topic("other"), partitions=2)
    for event_type in s.types:
        s.assert_complete(event_type)
    s.r.wait_confirmed()
    assert len(s.r.sql(LETTERS)) == 1


def test_an_error_in_a_topics_metadata_is_that_topics_too(shop):
    s = shop().start()

    def spoil(body):
        for topic in body["Topics"]:
            if topic["Name"] == s.topic("bad"):
                topic.update(ErrorCode=-1, Partitions=[])

    s.proxy.script = lambda request: Action(edit=spoil) if request.api == "Metadata" else None
    others_go_on([s], 1)
    s.await_status("UNKNOWN")
    s.assert_recovered()


def test_a_waiting_record_that_is_at_fault_itself_becomes_a_dead_letter(shop):
    s = shop(merged(SOON_STALLED, {"dead_letters": {"automatic_retry": "off"}})).start()
    s.refuse(Action(refuse=-1))
    s.write()
    s.await_status("UNKNOWN")
    s.refuse(Action(refuse=87))
    assert [letter[:2] for letter in letters(s.r, 1)] == [("refused", "INVALID_RECORD")]
    s.r.wait_confirmed()
    s.assert_complete("good")


def test_the_window_bounds_what_waits(shop):
    s = shop({"limits": {"in_flight_records_max": 100}}).start()
    s.refuse(Action(refuse=-1))
    for _ in range(300):
        s.write()
    # A full window opens again only when half of it is free.
    wait_until(lambda: len(s.reader.read(s.topic("good"))) >= 45, 30, "the window to fill", 0.2)
    time.sleep(0.5 * TIME_SCALE)
    assert len(s.reader.read(s.topic("good"))) <= 100
    s.assert_recovered()


def test_under_exactly_once_all_topics_wait_and_nothing_repeats(shop):
    s = shop(merged(SOON_STALLED, EXACTLY_ONCE)).start()
    s.refuse(Action(fail=-1))
    keep_writing([s], 1)
    s.await_status("UNKNOWN")
    assert s.reader.read(s.topic("good")) == []
    s.assert_recovered()
