"""A batch that Kafka does not take in time, or not at all, is followed by a smaller one."""

import pytest

from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action
from support.proxies.slow_kafka import Backlog, SlowLink
from support.rigs.field_faults import EXACTLY_ONCE, LETTERS, arrive
from support.rigs.relay import check_config, pipeline
from support.rigs.rig import merged
from support.servers.kafka_broker import shared_broker

GUARANTEES = pytest.mark.parametrize(
    "delivery",
    [
        pytest.param({}, id="at_least_once"),
        pytest.param(EXACTLY_ONCE, id="exactly_once", marks=pytest.mark.full),
    ],
)


@pytest.fixture
def link(victim_kafka):
    """Ask for it before `rig`, so that the relay is stopped first."""
    with SlowLink(victim_kafka) as made:
        yield made


@pytest.fixture
def patient_link():
    """This broker leaves an idle connection open while the link carries a long request."""
    with shared_broker() as kafka, SlowLink(kafka) as made:
        yield kafka, made


def behind(link, rig, over, properties=None, **options):
    client = {**link.client(), "properties": properties or {}}
    return rig(over=merged({"kafka": client}, over), **options)


def batches_of(link, settings_readable=True):
    """The (topic, records) of the Produce requests from now on."""
    batches = []

    def script(request):
        if request.api == "Produce":
            batches.append((request.topic, request.record_count))
        if request.api == "DescribeConfigs" and not settings_readable:
            return Action(refuse=Error.TOPIC_AUTHORIZATION_FAILED)
        return None

    link.script = script
    return batches


@GUARANTEES
def test_a_backlog_gets_through_a_link_that_has_become_too_slow_for_its_batches(
    link, rig, delivery
):
    r = behind(link, rig, delivery, {"socket.timeout.ms": "1000"}).start()
    backlog = Backlog(r)
    backlog.write(2_000, per_transaction=1_000)
    r.wait_confirmed(60)
    link.limit(250_000)
    backlog.write(900, per_transaction=900)
    r.wait_confirmed(60)
    link.limit(None)
    batches = batches_of(link)
    backlog.write(4_000, per_transaction=4_000)
    r.wait_confirmed(60)
    records = backlog.audit()
    assert not delivery or len(records) == backlog.rows
    assert sum(topic == r.topic for topic, _records in batches) < 400, "batches grow again"


@pytest.mark.full
def test_a_transaction_that_times_out_is_split_by_the_users_limit(link, rig):
    limits = {"transaction_timeout_ms": 4_000, "transaction_max_ms": 1_000}
    r = behind(link, rig, merged(EXACTLY_ONCE, {"delivery": limits})).start()
    backlog = Backlog(r)
    link.limit(100_000)
    backlog.write(2_000, per_transaction=2_000)
    r.wait_confirmed(120)
    assert len(backlog.audit()) == backlog.rows


@pytest.mark.full
def test_a_record_that_outlasts_the_default_timeout_gets_a_longer_one(patient_link, rig):
    kafka, link = patient_link
    r = behind(link, rig, {}, kafka=kafka).start()
    link.limit(25_000)
    r.sql(
        "INSERT INTO outbox (payload) SELECT '1 ' || string_agg(md5(i::text), '')"
        " FROM generate_series(1, 14000) AS i"
    )
    r.wait_confirmed(240)
    assert set(r.values()) == {"1"}


@GUARANTEES
def test_batches_over_an_unreadable_limit_are_halved_and_not_sent_row_by_row(link, rig, delivery):
    r = behind(link, rig, delivery, create_topic=False)
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 100_000})
    batches = batches_of(link, settings_readable=False)
    r.start()
    backlog = Backlog(r)
    for _burst in range(2):
        backlog.write(750, per_transaction=750)
        r.wait_confirmed(60)
    assert len(backlog.audit()) == backlog.rows
    assert r.sql(LETTERS) == []
    assert sum(topic == r.topic for topic, _records in batches) < 150


def test_one_topics_small_limit_leaves_the_batches_of_others_alone(link, rig):
    r = behind(link, rig, {"route": {"topic": "", "by": "event_type"}})
    r.pipeline["route"]["replacement"] = "${routedByValue}"
    r.relay.write_config()
    small = r.topic + "-small"
    r.kafka.create_topics(small, partitions=1, config={"max.message.bytes": 2_000})
    r.sql(f"ALTER TABLE outbox ALTER event_type SET DEFAULT '{r.topic}'")
    batches = batches_of(link)
    r.start()
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, '0')", (small,))
    Backlog(r).write(500, per_transaction=500)
    arrive(r, range(1, 501))
    assert max(records for topic, records in batches if topic == r.topic) > 2


def test_a_full_batch_does_not_wait_for_linger_ms(rig):
    """At 16 rows for each wait, these would take half an hour."""
    r = rig(over={"kafka": {"properties": {"linger.ms": "30000", "batch.size": "16384"}}})
    r.start()
    Backlog(r).write(1_000, per_transaction=1_000)
    arrive(r, range(1, 1_001))


@pytest.mark.parametrize("name, value", [("topic.acks", "1"), ("topic.partitioner", "random")])
def test_the_prefix_of_topic_properties_passes_no_refusal(name, value):
    unsafe = pipeline("dbname=shop", "127.0.0.1:9092", kafka={"properties": {name: value}})
    checked = check_config({"version": 1, "pipelines": [unsafe]})
    assert checked.returncode == 78
    assert f'"{name}" cannot be set like that' in checked.stdout + checked.stderr
