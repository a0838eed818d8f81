"""Rows that wait longer than their topic's message.timestamp.before.max.ms."""

import functools
import threading
import time

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.control import obeyed
from support.rigs.published import plain
from support.rigs.rig import merged
from support.servers.kafka_broker import KafkaBroker

BEFORE = "message.timestamp.before.max.ms"
ORIGINAL = "outrider.original_timestamp"
LIMIT_MS = 3_000
HOUR_MS = 3_600_000
BY_COLUMN = {"outbox": {"columns": {"timestamp": "created_at"}}}
WARN = {"delivery": {"on_expired": "warn"}}
ONCE = {"delivery": {"guarantee": "exactly_once"}}
full = pytest.mark.full


@pytest.fixture
def proxy(victim_kafka):
    with KafkaProxy(victim_kafka.bootstrap_servers) as started:
        yield started


@pytest.fixture
def limited(init_rig, proxy):
    def make(over=None, limit_ms=LIMIT_MS):
        through_proxy = {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}
        r = init_rig(plain(), over=merged(through_proxy, over or {})).init()
        r.consumer = Consumer(r.kafka.bootstrap_servers, read_committed=True)
        if limit_ms:
            r.kafka.admin.alter_topic(r.topic, {BEFORE: limit_ms})
        return r

    return make


def outlast_limit():
    end = time.monotonic() + LIMIT_MS / 1000 + 0.5
    wait_until(lambda: time.monotonic() > end, 60, "the rows to age")


def letters(r):
    return [reason for (reason,) in r.sql("SELECT reason FROM outrider.dead_letters")]


def assert_restamped(r, count):
    """Rows 1 to `count` arrive once and in order, each with its own time in the header."""

    def settled():
        assert r.relay.running(), r.relay.log_text()[-3000:]
        assert not letters(r)
        return len(r.records()) >= count

    wait_until(settled, 90, f"{count} records", 0.2)
    records = r.records()
    assert [int(record.value) for record in records] == list(range(1, count + 1))
    assert all(each.timestamp_ms - int(each.header(ORIGINAL)) > LIMIT_MS for each in records)


def edit_settings(proxy, topic, change):
    def edit(body):
        for result in body["Results"]:
            if result["ResourceName"] == topic:
                change(result)

    proxy.script = lambda request: Action(edit=edit) if request.api == "DescribeConfigs" else None


def deny(result):
    result.update(ErrorCode=Error.TOPIC_AUTHORIZATION_FAILED, Configs=[])


@pytest.mark.parametrize(
    "over",
    [
        pytest.param({}, id="defaults"),
        pytest.param(BY_COLUMN, id="column"),
        pytest.param(WARN, id="warn", marks=full),
        pytest.param({"delivery": {"on_expired": "stop"}}, id="stop", marks=full),
        pytest.param(ONCE, id="exactly_once", marks=full),
    ],
)
def test_a_backlog_is_delivered(limited, over):
    r = limited(over)
    r.numbers(300)
    outlast_limit()
    assert_restamped(r.start(), 300)


@pytest.mark.parametrize("over", [{}, ONCE], ids=["at_least_once", "exactly_once"])
def test_a_backlog_is_delivered_when_the_limit_cannot_be_read(limited, proxy, over):
    r = limited(over)
    edit_settings(proxy, r.topic, deny)
    r.numbers(300)
    outlast_limit()
    assert_restamped(r.start(), 300)


def test_an_event_near_its_topics_retention_gets_the_present_time(limited):
    r = limited(BY_COLUMN, limit_ms=None)
    r.kafka.admin.alter_topic(r.topic, {"retention.ms": HOUR_MS})
    for minutes in (90, 55, 10):
        r.write(str(minutes), created_at=f"now() - interval '{minutes} minutes'")
    expired, near, recent = r.start().records(3)
    for record in (expired, near):
        age_ms = record.timestamp_ms - int(record.header(ORIGINAL))
        assert age_ms >= int(record.value) * 60_000
    assert ORIGINAL not in dict(recent.headers)


def test_an_event_that_waits_out_an_outage_in_the_producer_gets_the_present_time(limited, proxy):
    r = limited(limit_ms=None)
    r.kafka.admin.alter_topic(r.topic, {"retention.ms": 8_000})
    r.start().write("before")
    r.records(1)
    proxy.script = lambda request: Action(drop_request=True) if request.api == "Produce" else None
    r.write("waited")
    time.sleep(9)  # The outage outlasts the retention.
    proxy.script = None
    proxy.cut()
    r.wait_confirmed(90)
    waited = r.records()[-1]
    assert waited.value == b"waited"
    assert waited.timestamp_ms - int(waited.header(ORIGINAL)) > 4_000


def test_the_limit_of_kafka_3_is_known_before_sending(limited, proxy):
    def rename(result):
        (entry,) = (each for each in result["Configs"] if each["Name"] == BEFORE)
        entry["Name"] = "message.timestamp.difference.max.ms"

    r = limited()
    edit_settings(proxy, r.topic, rename)
    r.numbers(3)
    outlast_limit()
    assert_restamped(r.start(), 3)
    assert r.relay.metric("outbox_producer_restarts_total") == 0


@pytest.mark.parametrize("limit_ms", [LIMIT_MS, None], ids=["known", "set_meanwhile"])
def test_records_that_age_on_their_way_are_delivered(limited, proxy, limit_ms):
    r = limited(limit_ms=limit_ms).start()
    sent, may_pass = threading.Event(), threading.Event()

    def script(request):
        if request.topic != r.topic:
            return None
        sent.set()
        return Action(delay=may_pass)

    proxy.script = script
    r.numbers(300)
    assert sent.wait(30)
    r.kafka.admin.alter_topic(r.topic, {BEFORE: LIMIT_MS})
    outlast_limit()
    may_pass.set()
    assert_restamped(r, 300)


@pytest.fixture(scope="module")
def strict_kafka():
    with KafkaBroker(settings={f"log.{BEFORE}": LIMIT_MS}) as broker:
        yield broker


@full
@pytest.mark.parametrize("over", [{}, ONCE], ids=["at_least_once", "exactly_once"])
def test_an_outage_that_outlasts_the_brokers_default_costs_no_row(strict_kafka, rig, over):
    r = rig(kafka=strict_kafka, over=over).start()
    r.consumer = Consumer(strict_kafka.bootstrap_servers, read_committed=True)
    strict_kafka.freeze()
    try:
        r.singles(300)
        outlast_limit()
    finally:
        strict_kafka.thaw()
    assert_restamped(r, 300)


def test_polled_rows_are_delivered(limited):
    r = limited(merged(BY_COLUMN, {"source": {"mode": "polling"}}), limit_ms=HOUR_MS)
    r.write("1", created_at="now() - interval '2 hours'")
    r.start()
    query = "SELECT last_error FROM outbox WHERE processed_at IS NOT NULL OR attempts > 0"
    assert wait_until(functools.partial(r.sql, query), 30, "the row's turn") == [(None,)]
    (record,) = r.records(1)
    assert record.timestamp_ms - int(record.header(ORIGINAL)) > HOUR_MS


@pytest.mark.usefixtures("overtaking")
def test_a_wrong_time_is_a_dead_letter_and_an_operator_can_send_an_old_one(limited):
    r = limited(merged(BY_COLUMN, WARN), limit_ms=HOUR_MS).start()
    r.write("old", created_at="now() - interval '2 hours'")
    r.write("ahead", created_at="now() + interval '2 hours'")
    r.write("sound", created_at="now() - interval '30 minutes'")
    r.wait_confirmed(60)
    assert letters(r) == ["bad_timestamp"] * 2
    (sound,) = r.records(1)
    assert ORIGINAL not in dict(sound.headers)
    ((first,),) = r.sql("SELECT min(number) FROM outrider.dead_letters")
    obeyed(r.relay, "dead-letters", "retry", str(first))
    obeyed(r.relay, "republish", "--where", "payload = 'old'")
    r.expect(["sound", "old", "old"])


@pytest.mark.usefixtures("overtaking")
def test_a_time_ahead_is_blamed_alone_when_the_limit_cannot_be_read(limited, proxy):
    r = limited(BY_COLUMN, limit_ms=None)
    edit_settings(proxy, r.topic, deny)
    r.sql(
        "INSERT INTO outbox (payload, created_at) SELECT i,"
        " now() + (i = 3)::int * interval '2 hours' FROM generate_series(1, 5) AS i"
    )
    r.start().wait_confirmed(60)
    assert letters(r) == ["bad_timestamp"]
    r.expect([1, 2, 4, 5])
    assert not any(ORIGINAL in dict(record.headers) for record in r.records())
