"""Rules of hosted Kafka services, imitated by a proxy before a real broker."""

import pytest

from support.cleanup import wait_until
from support.proxies import kafka_wire
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, arrive, letters, relayed
from support.rigs.positions import doctor_checks
from support.rigs.relay import EXIT_CONFIGURATION
from support.servers.secure_kafka import SecureKafka

REASON = "the rules of this service forbid it"


def topic_rules(code, allows):
    """A script that refuses topics whose {setting: value} it does not allow."""

    def explain(body):
        body["Topics"][0]["ErrorMessage"] = REASON

    def script(request):
        if request.api != "CreateTopics":
            return None
        settings = {one["Name"]: one["Value"] for one in request.body["Topics"][0]["Configs"]}
        return None if allows(settings) else Action(refuse=code, edit=explain)

    return script


def cleanup_policy(r):
    resources = [
        {"ResourceType": 2, "ResourceName": r.positions, "ConfigurationKeys": ["cleanup.policy"]}
    ]
    answer = kafka_wire.call(r.kafka.port, "DescribeConfigs", 1, Resources=resources)
    return answer["Results"][0]["Configs"][0]["Value"]


def like_confluent_cloud(settings):
    large = int(settings.get("segment.bytes", 100 << 20)) >= 50 << 20
    return large and "min.cleanable.dirty.ratio" not in settings


def like_msk_serverless(settings):
    return not any(name.startswith(("segment.", "min.cleanable")) for name in settings)


@pytest.mark.parametrize(
    ("code", "allows"),
    [
        (Error.POLICY_VIOLATION, like_confluent_cloud),
        (Error.INVALID_CONFIG, like_msk_serverless),
        pytest.param(Error.POLICY_VIOLATION, lambda settings: len(settings) == 1, id="policy_only"),
    ],
)
def test_the_position_topic_is_made_with_fewer_settings(behind_proxy, code, allows):
    r = behind_proxy()
    r.proxy.script = topic_rules(code, allows)
    assert doctor_checks(r.relay)[66]["verdict"] == "pass"
    relayed(r)
    assert cleanup_policy(r) == "compact"


def test_a_refusal_of_every_setting_keeps_the_brokers_reason(behind_proxy):
    r = behind_proxy()
    r.proxy.script = topic_rules(Error.POLICY_VIOLATION, lambda _settings: False)
    check = doctor_checks(r.relay)[66]
    assert check["verdict"] == "fail" and REASON in check["found"]
    assert check["fix"]["text"].endswith("--replication-factor 1 --config cleanup.policy=compact")
    assert r.start(wait_ready=False).relay.wait() == EXIT_CONFIGURATION
    assert REASON in r.relay.log_text() and "grant" not in r.relay.log_text()


def throttle(r, refusals, topic=None):
    """Refuses so many writes as Azure Event Hubs does; returns the list of their requests."""
    refused = []

    def script(request):
        if request.api != "Produce" or topic not in (None, request.topic):
            return None
        if len(refused) == refusals:
            return None
        refused.append(request)
        return Action(refuse=Error.POLICY_VIOLATION)

    r.proxy.script = script
    return refused


@GUARANTEES
def test_a_start_outlasts_throttling(behind_proxy, delivery):
    r = behind_proxy(delivery)
    refused = throttle(r, 6)
    r.start(wait_ready=False).relay.wait_for_log("streaming")
    r.singles(20)
    r.wait_confirmed(60)
    arrive(r, range(1, 21))
    assert len(refused) == 6


@GUARANTEES
def test_throttling_makes_no_dead_letter(behind_proxy, delivery):
    r = behind_proxy({**delivery, "dead_letters": {"on_topic_error": "dead_letter"}}).start()
    refused = throttle(r, 6, r.topic)
    r.singles(50)
    r.wait_confirmed(60)
    assert letters(r, 0) == [] and len(refused) == 6
    arrive(r, range(1, 51))


def test_compaction_that_cannot_be_read_is_called_unknown(behind_proxy):
    r = behind_proxy(EXACTLY_ONCE)
    r.kafka.create_topics(r.positions, partitions=1, config={"cleanup.policy": "delete"})
    denied = Action(refuse=Error.TOPIC_AUTHORIZATION_FAILED)
    r.proxy.script = lambda request: denied if request.api == "DescribeConfigs" else None
    check = doctor_checks(r.relay)[66]
    assert check["verdict"] == "warn" and "unknown" in check["found"]
    assert "--operation DescribeConfigs" in check["fix"]["text"]
    r.start().relay.wait_for_log("DESCRIBE_CONFIGS")


@pytest.mark.parametrize("refused", ["record", "checkpoint"])
def test_a_broker_that_takes_no_compressed_batch_is_answered_with_the_codec(behind_proxy, refused):
    r = behind_proxy()

    def script(request):
        if request.api != "Produce":
            return None
        records = request.body["TopicData"][0]["PartitionData"][0]["Records"]
        # A checkpoint is compressed only if that happens to make it smaller.
        compressed = records[22] & 7 or (refused == "checkpoint" and b"flushed" in records)
        return Action(refuse=Error.UNSUPPORTED_FOR_MESSAGE_FORMAT) if compressed else None

    r.proxy.script = script
    r.start(wait_ready=False).relay.wait_for_log("streaming")
    r.numbers(1, filler=1_000)
    r.relay.wait_for_log("compression.codec is lz4")
    r.relay.wait_for_log("compression.codec: none")


def test_doctor_does_not_vouch_for_write_grants_on_redpanda(behind_proxy):
    r = behind_proxy()
    r.kafka.create_topics(r.positions, partitions=1, config={"cleanup.policy": "compact"})
    renamed = Action(edit=lambda body: body.update(ClusterId="redpanda.test"))
    r.proxy.script = lambda request: renamed if request.api == "Metadata" else None
    checks = doctor_checks(r.relay)
    for number in (63, 67):
        assert checks[number]["verdict"] != "pass" and "unknown" in checks[number]["found"]


@pytest.mark.usefixtures("overtaking")
def test_a_record_that_is_too_large_is_told_with_size_and_limit(rig):
    r = rig(create_topic=False, over={"dead_letters": {"automatic_retry": "off"}})
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    noise = "SELECT string_agg(md5(i::text), '') FROM generate_series(1, 1000) i"
    r.start().sql(f"INSERT INTO outbox (payload) VALUES (({noise})), (repeat('x', 2000000))")
    by_broker, by_client = sorted(letter[2] for letter in letters(r, 2))
    assert "take 32001 bytes" in by_broker and "is 5000" in by_broker
    assert "takes 2000" in by_client and "is 1048576" in by_client


class Balancer(TcpProxy):
    """While closes() holds, it closes a connection when the client says its first words."""

    def __init__(self, target_port, closes):
        self.closes = closes
        self._closed = {}
        super().__init__(target_port)

    def _pass(self, link, data, from_server):
        if link not in self._closed:
            self._closed[link] = self.closes(len(self._closed))
        return (b"", True) if self._closed[link] else (data, False)


@pytest.mark.parametrize("outage_s", [0, pytest.param(11, marks=pytest.mark.full)])
def test_a_balancer_that_closes_tls_handshakes(rig, outage_s):
    """First all of them, then every other one. A refused login ends the relay after 10 s."""
    with SecureKafka() as kafka, Balancer(kafka.ports["TLS"], lambda _number: True) as balancer:
        reach = {**kafka.reach("TLS"), "bootstrap_servers": f"127.0.0.1:{balancer.port}"}
        r = rig(kafka=kafka, over={"kafka": reach}).start(wait_ready=False)
        wait_until(lambda: "handshake" in r.relay.get("/readyz")[1], 30, "the cause")
        with pytest.raises(TimeoutError):
            r.relay.wait(outage_s)
        balancer.closes = lambda number: number % 2 == 1
        r.relay.wait_ready(60)
        r.insert("1")
        arrive(r, [1])
        r.relay.close()
