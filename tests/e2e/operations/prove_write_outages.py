"""Each kind of write outage is not ready within 30 s, with its cause, and ends unaided.

Two relays, one of each guarantee, run under load through each outage, with the default timeouts
on three brokers. Afterwards a consumer must find every row, in order. The short form has one
broker, two outages and a shorter limits.stall_timeout_ms.
"""

import contextlib
import dataclasses
import re
import threading
import time
from collections.abc import Callable

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proofs import say
from support.proxies.kafka_proxy import KafkaProxy
from support.proxies.outages import blackholed, status_of, wait_status
from support.rigs.log_messages import STALL_BEGAN, STALL_ENDED
from support.rigs.rig import Rig, first_appearances, merged
from support.servers.guarded_kafka import GuardedKafka
from support.servers.kafka_broker import shared_broker
from support.servers.kafka_cluster import KafkaCluster
from support.servers.postgres_cluster import PostgresCluster

GUARANTEES = ("at_least_once", "exactly_once")
LIMIT_S = 30
RECOVERY_S = 180
KEYS = 7
SOON = {"limits": {"stall_timeout_ms": 1_000}, "delivery": {"transaction_max_ms": 500}}


@dataclasses.dataclass
class Stage:
    kafka: object
    proxy: KafkaProxy
    rigs: list


@contextlib.contextmanager
def _down(stage, *nodes):
    for node in nodes:
        stage.kafka.brokers[node].kill()
    yield
    stage.kafka.start()


@contextlib.contextmanager
def _frozen_leader(stage):
    stage.kafka.freeze(stage.kafka.partitions()[stage.rigs[0].topic, 0]["LeaderId"])
    yield
    stage.kafka.thaw()
    stage.kafka.wait_in_sync()


@contextlib.contextmanager
def _acl_revoked(stage):
    for r in stage.rigs:
        stage.kafka.brokers[1].forbid(r.topic)
    yield
    for r in stage.rigs:
        stage.kafka.brokers[1].allow(r.topic)


def _poison(r):
    r.sql("INSERT INTO outbox (aggregate_id, payload) VALUES ('poison', repeat('x', 2000000))")


@contextlib.contextmanager
def _dead_letters_locked(stage):
    with contextlib.ExitStack() as stack:
        for r in stage.rigs:
            holder = r.cluster.connect(r.dbname, autocommit=False)
            stack.callback(holder.close)
            holder.cursor().execute("LOCK outrider.dead_letters IN SHARE MODE")
            _poison(r)
        yield


@contextlib.contextmanager
def _dead_letters_gone(stage):
    for r in stage.rigs:
        r.sql("ALTER TABLE outrider.dead_letters RENAME TO elsewhere")
        _poison(r)
    yield
    for r in stage.rigs:
        r.sql("ALTER TABLE outrider.elsewhere RENAME TO dead_letters")


@dataclasses.dataclass(frozen=True)
class Outage:
    name: str
    during: Callable
    cause: str  # A pattern that /readyz has to show.
    of_kafka: bool = True
    proxied: bool = False
    heals: bool = False  # Kafka may end it by itself before it has to show.
    short: bool = False
    min_isr: int = 2


# Under exactly once the silence may also begin in the middle of a commit.
SILENT = "sends no acknowledgement|no connection|no leader|NOT_ENOUGH_REPLICAS|complete the commit"
OUTAGES = (
    Outage("link blackholed", lambda s: blackholed(s.proxy), SILENT, proxied=True, short=True),
    Outage("dead letters locked", _dead_letters_locked, "dead letters", of_kafka=False, short=True),
    Outage("dead-letter table gone", _dead_letters_gone, "dead.letter", of_kafka=False),
    Outage("ACL revoked", _acl_revoked, "AUTHORIZATION_FAILED"),
    Outage("leader frozen", _frozen_leader, SILENT, heals=True),
    Outage("under min.insync.replicas", lambda s: _down(s, 3), "NOT_ENOUGH_REPLICAS", min_isr=3),
    Outage("two of three brokers down", lambda s: _down(s, 2, 3), SILENT),
    Outage("all brokers down", lambda s: _down(s, 1, 2, 3), SILENT),
)


def prove(short):
    with (
        PostgresCluster() as cluster,
        shared_broker() if short else KafkaCluster(broker_type=GuardedKafka) as kafka,
        KafkaProxy(kafka.bootstrap_servers) as proxy,
    ):
        for outage in OUTAGES:
            if short and not outage.short:
                continue
            over = merged(SOON if short else {}, _client(kafka, proxy, outage, short))
            with contextlib.ExitStack() as stack:
                rigs = [_rig(stack, cluster, kafka, over, guarantee) for guarantee in GUARANTEES]
                _go_through(Stage(kafka, proxy, rigs), outage)


def _client(kafka, proxy, outage, short):
    if outage.proxied:
        client = {"bootstrap_servers": proxy.bootstrap_servers}
    elif short:
        client = {}
    else:
        guarded = ",".join(broker.guarded for broker in kafka.brokers.values())
        client = {**kafka.brokers[1].client(), "bootstrap_servers": guarded}
    topics = {"partitions": 3, "replication_factor": 1 if short else 3}
    if not short:
        topics["config"] = {"min.insync.replicas": str(outage.min_isr)}
    return {"kafka": {**client, "topics": topics}}


def _rig(stack, cluster, kafka, over, guarantee):
    over = merged(over, {"name": guarantee, "delivery": {"guarantee": guarantee}})
    r = Rig(cluster, kafka, create_topic=False, over=over)
    stack.callback(r.close)
    return r.start(wait_ready=False)


@contextlib.contextmanager
def _writing(r):
    """Yields the numbers that are committed so far."""
    written, done = [], threading.Event()

    def write():
        with contextlib.closing(r.cluster.connect(r.dbname)) as connection:
            while not done.wait(0.05):
                connection.cursor().execute(
                    "INSERT INTO outbox (aggregate_id, payload) VALUES (%s, %s)",
                    (len(written) % KEYS, len(written)),
                )
                written.append(len(written))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield written
    finally:
        done.set()
        thread.join()


def _flows(found):
    return found["ready"] and found["counters"]["events_published"] > 2 * KEYS


def _go_through(stage, outage):
    for r in stage.rigs:
        r.relay.wait_ready(RECOVERY_S)
    with contextlib.ExitStack() as stack:
        written = [stack.enter_context(_writing(r)) for r in stage.rigs]
        for r in stage.rigs:
            wait_status(r.relay, _flows, "records to flow", timeout_s=RECOVERY_S)
        with outage.during(stage):
            _watch(stage.rigs, outage, written)
    for r, numbers in zip(stage.rigs, written, strict=True):
        r.wait_confirmed(RECOVERY_S)
        r.relay.wait_ready(RECOVERY_S)
        if STALL_BEGAN in r.relay.log_text():
            r.relay.wait_for_log(STALL_ENDED)
        _audit(r, numbers)


def _watch(rigs, outage, written):
    began = time.monotonic()
    # Rows that are written well into the outage.
    waiting = {r: len(numbers) + 4 * KEYS for r, numbers in zip(rigs, written, strict=True)}

    def all_told():
        for r, rows in list(waiting.items()):
            found = status_of(r.relay)
            what = f"{outage.name}, {found['name']}: after {time.monotonic() - began:.1f} s"
            if not found["ready"] and re.search(outage.cause, found["reason"]):
                say(f"{what} not ready: {found['reason'][:170]}")
                _check_reports(r.relay, outage)
                del waiting[r]
            elif outage.heals and found["counters"]["events_published"] > rows:
                say(f"{what} records flow again")
                del waiting[r]
        return not waiting

    try:
        wait_until(all_told, LIMIT_S, outage.name, 0.2)
    except TimeoutError:
        reasons = [r.relay.get("/readyz")[1] for r in waiting]
        raise AssertionError(f"{outage.name} does not show in {LIMIT_S} s: {reasons}") from None


def _check_reports(relay, outage):
    assert relay.get("/livez", timeout_s=20)[0] == 200
    if outage.heals:
        return
    assert relay.get("/readyz", timeout_s=20)[0] == 503
    assert relay.metric("outbox_pipeline_ready") == 0
    assert not outage.of_kafka or relay.metric("outbox_kafka_healthy") == 0
    logged = re.compile(f" (warn|error) .*({outage.cause}|stalled)")
    wait_until(lambda: logged.search(relay.log_text()), 5, f"{outage.name} in the log")


def _audit(r, numbers):
    consumer = Consumer(r.kafka.bootstrap_servers, read_committed=True)

    def complete():
        read = [int(record.value) for record in consumer.read(r.topic)]
        return read if set(read) == set(numbers) else None

    read = wait_until(complete, 60, "a consumer to read every row", 0.5)
    for key in range(KEYS):
        assert first_appearances(n for n in read if n % KEYS == key) == numbers[key::KEYS]
    assert r.pipeline["name"] != "exactly_once" or len(read) == len(numbers), "duplicates"
