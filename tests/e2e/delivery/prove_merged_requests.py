"""Requests with several partitions lose and reorder nothing, under both guarantees.

The relay has the librdkafka of the packages. It meets leader changes on three brokers, the longest
names, refused records, each version of Produce, the oldest Kafka that it supports, TLS with SASL,
and a tight quota. kcat's records are compared with what the database has committed. Each case also
requires merged requests, as a proxy or the broker's own log shows them.
"""

import contextlib
import itertools
import json
import re
import time

import pytest

from support.cleanup import wait_until
from support.proofs import say
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.proxies.slow_kafka import Quota
from support.rigs.merging import PATIENCE_S, Merges, MergingRig
from support.rigs.timers import SHORT_TIMERS
from support.servers.kafka_cluster import NODES, KafkaCluster
from support.servers.oldest_kafka import OldestKafka
from support.servers.postgres_cluster import PostgresCluster
from support.servers.secure_kafka import SecureKafka

pytestmark = pytest.mark.full

GUARANTEES = [{"delivery": {"guarantee": each}} for each in ("at_least_once", "exactly_once")]
REPLICATED = {"kafka": {"topics": {"replication_factor": 3}}}
COMPACTED = {"kafka": {"topics": {"config": {"cleanup.policy": "compact"}}}}
# The C library reads this as 127.0.0.1, and so asks no name server.
LONG_HOST = "127.0.0.".ljust(239, "0") + "1"
PRODUCE_KEY = 0
PRODUCE_VERSIONS = range(3, 11)
RELOGIN_MS = 2_000

QUOTA_BYTES_PER_S = 30_000
QUOTA_PARTITIONS = 100
REQUEST_TIMEOUT_S = 15  # The relay's default.
# (rows, bytes of each). One large row for each partition is over three timeouts' worth.
BACKLOGS = ((1_000, 1_000), (QUOTA_PARTITIONS, 15_000))


class LoggingKafka(SecureKafka):
    """Logs each request, since the proxy cannot look into TLS."""

    def merged_requests(self, r):
        """The log's entries for the requests with several partitions of this rig's topics."""
        lines = re.findall(r'Completed request:(\{.*"topicData".*\}) \(', self.log_text())
        return [entry for entry in map(json.loads, lines) if _partitions(entry, r.topics) > 1]

    def _write_files(self, *arguments):
        super()._write_files(*arguments)
        with open(self._path("log4j2.properties"), "a", encoding="utf-8") as out:
            out.write(
                "logger.requests.name = kafka.request.logger\nlogger.requests.level = debug\n"
            )


def _partitions(entry, topics):
    data = entry["request"]["topicData"]
    return sum(len(topic["partitionData"]) for topic in data if topic["name"] in topics)


def prove(short):
    """The timeouts are the default ones, so there is no shorter form."""
    del short
    with PostgresCluster() as postgres:
        with KafkaCluster() as kafka:
            leader_changes(postgres, kafka)
            for guarantee in GUARANTEES:
                keyless_record(postgres, kafka, guarantee)
                produce_versions(postgres, kafka, guarantee)
        with OldestKafka() as kafka:
            for guarantee in GUARANTEES:
                oldest_kafka(postgres, kafka, guarantee)
        with LoggingKafka(relogin_ms=RELOGIN_MS) as kafka:
            for guarantee in GUARANTEES:
                tls_with_sasl(postgres, kafka, guarantee)
            backlogs_under_a_quota(postgres, kafka)


@contextlib.contextmanager
def _proxied(postgres, kafka, *overs):
    """A running rig with `merges` and `proxy`. It has the longest topic name, and long hosts."""
    merges = Merges()
    with KafkaProxy(kafka.bootstrap_servers, merges, host=LONG_HOST) as proxy:
        through = {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}
        r = MergingRig(postgres, kafka, SHORT_TIMERS, through, *overs, long_name=True)
        with contextlib.closing(r):
            r.merges, r.proxy = merges, proxy
            yield r.start(timeout_s=PATIENCE_S)


def _judge(title, r, requests, **options):
    result = r.audit(**options)
    assert requests, f"{title}, {r.guarantee}: no request was merged"
    say(
        f"{title}, {r.guarantee}: {len(requests):,} merged requests; of {result.committed:,} events"
        f" {result.lost} lost, {result.inversions} out of order, {result.duplicates} repeated"
    )


def _redirections(r):
    """How often the long topic's share of a merged request was sent on to a new leader."""
    return sum(
        code == Error.NOT_LEADER_OR_FOLLOWER
        and any(node["Host"] == LONG_HOST for node in response.get("NodeEndpoints", ()))
        and any(
            topic["Name"] == r.topics[-1] and "CurrentLeader" in one
            for topic in response["Responses"]
            for one in topic["PartitionResponses"]
        )
        for code, response in r.merges.refusals
    )


def leader_changes(postgres, kafka):
    """Both relays go through the same elections, and through the death of a broker."""
    with contextlib.ExitStack() as stack:
        rigs = [stack.enter_context(_proxied(postgres, kafka, REPLICATED, g)) for g in GUARANTEES]
        topics = [topic for r in rigs for topic in r.topics]
        for r in rigs:
            r.write_until(lambda r=r: r.merges.requests, "a merged request")
            r.load.start(10**9, writers=1, rate=200, multi=0.5, multi_max=60)
        for turn in itertools.count(1):
            leaders = kafka.partitions(topics)
            kafka.elect({one: NODES[(one[1] + turn) % len(NODES)] for one in leaders})
            for r in rigs:
                r.wait_confirmed(PATIENCE_S)
            if turn >= 4 and all(map(_redirections, rigs)):
                break
            assert turn < 30, "no merged request has met a leader change"
        kafka.brokers[NODES[0]].kill()
        for r in rigs:
            r.load.bulk(300)
        for r in rigs:
            r.wait_confirmed(PATIENCE_S)
        kafka.start()
        kafka.elect(dict.fromkeys(leaders, NODES[0]))
        for r in rigs:
            r.load.bulk(300)
            r.load.stop()
        for r in rigs:
            title = f"{turn + 1} elections and a killed broker, with long names"
            _judge(title, r, r.merges.requests, may_repeat=True)


def keyless_record(postgres, kafka, guarantee):
    with _proxied(postgres, kafka, REPLICATED, COMPACTED, guarantee) as r:
        letters = r.refuse_keyless_rows(r.merges)
        _judge("a keyless record for a compacted topic", r, r.merges.requests, letters=letters)


def _refuse_a_part(r):
    """Writes until one partition has been refused within a merged request."""
    faults = [Action(refuse=Error.NOT_ENOUGH_REPLICAS)]
    r.merges.fate = lambda _part: faults.pop() if faults else None
    r.write_until(lambda: not faults, "a merged request")


def produce_versions(postgres, kafka, guarantee):
    """The proxy hides the newer versions, whose requests and responses have other layouts."""

    def hide_newer(response):
        for api in response["ApiKeys"]:
            if api["ApiKey"] == PRODUCE_KEY:
                api["MaxVersion"] = version

    with _proxied(postgres, kafka, REPLICATED, guarantee) as r:
        older = Action(edit=hide_newer)
        for version in PRODUCE_VERSIONS:
            r.proxy.script = lambda one: older if one.api == "ApiVersions" else r.merges(one)
            r.proxy.cut()
            _refuse_a_part(r)
            assert r.merges.requests[-1].version == version
        title = f"Produce versions {PRODUCE_VERSIONS[0]} to {PRODUCE_VERSIONS[-1]}"
        _judge(title, r, r.merges.requests)


def oldest_kafka(postgres, kafka, guarantee):
    with _proxied(postgres, kafka, guarantee) as r:
        _refuse_a_part(r)
        faults = [Action(drop_response=True)]
        r.merges.fate = lambda _part: faults.pop() if faults else None
        r.write_until(lambda: not faults, "a lost answer")
        _judge(f"Kafka {kafka.version}", r, r.merges.requests)


def tls_with_sasl(postgres, kafka, guarantee):
    """The load outlasts several logins."""
    login = {"kafka": kafka.login("SCRAM-SHA-512")}
    with contextlib.closing(MergingRig(postgres, kafka, SHORT_TIMERS, login, guarantee)) as r:
        r.start(timeout_s=PATIENCE_S)
        end = time.monotonic() + 3 * RELOGIN_MS / 1000
        while time.monotonic() < end:
            r.write_until(lambda: kafka.merged_requests(r), "a merged request")
        requests = kafka.merged_requests(r)
        assert {entry["securityProtocol"] for entry in requests} == {"SASL_SSL"}
        _judge("TLS with SCRAM", r, requests)


def _under_a_quota(postgres, kafka, guarantee, name, stack):
    """A running rig whose rows go to each partition in turn."""
    quota = stack.enter_context(Quota(kafka, name))
    # The load's payloads would shrink to almost nothing.
    plain = {"kafka": {"properties": {"compression.codec": "none"}}}
    overs = {"kafka": quota.client()}, plain, {"outbox": {"columns": {"partition": "p"}}}, guarantee
    r = MergingRig(postgres, kafka, *overs, partitions=QUOTA_PARTITIONS, keys=QUOTA_PARTITIONS)
    stack.callback(r.close)
    kafka.create_topics(*r.topics, partitions=QUOTA_PARTITIONS)
    assert kafka.count(*r.topics) == 0  # Waits until each partition has its leader.
    r.sql(
        "CREATE SEQUENCE turn;"
        f" ALTER TABLE outbox ADD p int DEFAULT nextval('turn') % {QUOTA_PARTITIONS}"
    )
    quota.limit(QUOTA_BYTES_PER_S)
    return r.start(timeout_s=PATIENCE_S)


def _await_statistics(relay, since):
    """The count of timeouts comes with the client's next statistics."""

    def are_newer():
        passed_s = time.monotonic() - since
        return relay.metric("outbox_kafka_statistics_age_seconds") < passed_s

    wait_until(are_newer, PATIENCE_S, "the client's statistics")


def backlogs_under_a_quota(postgres, kafka):
    """Each relay has a quota of its own, and they wait side by side."""
    with contextlib.ExitStack() as stack:
        cases = [
            (_under_a_quota(postgres, kafka, guarantee, f"quota-{number}", stack), *backlog)
            for number, (guarantee, backlog) in enumerate(itertools.product(GUARANTEES, BACKLOGS))
        ]
        for r, rows, size in cases:
            r.load.bulk(rows, bytes=size)
        for r, _rows, _size in cases:
            r.wait_confirmed(PATIENCE_S)
        confirmed_at = time.monotonic()
        late = []
        for r, rows, size in cases:
            _await_statistics(r.relay, confirmed_at)
            requests = kafka.merged_requests(r)
            timeouts = sum(
                value
                for name, value in r.relay.metrics().items()
                if name.startswith(("outbox_kafka_request_timeouts", "outbox_producer_restarts"))
            )
            longest_s = max((entry["throttleTimeMs"] for entry in requests), default=0) / 1000
            title = f"{rows:,} rows of {size:,} bytes, throttled for up to {longest_s:.1f} s"
            _judge(title, r, requests)
            assert 0 < longest_s < REQUEST_TIMEOUT_S, title
            if timeouts:
                late.append(f"{title}, {r.guarantee}")
        assert not late, f"requests have timed out: {late}"
