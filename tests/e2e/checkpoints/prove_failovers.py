"""Seeded failovers: each row of the new primary arrives, or is reported and stays in its table.

The slot is synced, lost or remade; the standby is level or behind; the relay runs, is frozen, is
killed or is stopped; the broker may hold back its acknowledgements; the clean-up is on. The long
form has 100 failovers, in which every combination occurs for each of Kafka's guarantees and for
RabbitMQ. A gap has to stop every start until it is accepted. TEST_SEED chooses other failovers.
The relay keeps no receipts; prove_receipt_failovers.py has the same failovers with them.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import random

import pytest

from support.proofs import say
from support.rigs.failovers import PATIENCE_S, failover_rig, refused_start, reported_gaps
from support.rigs.matrix_site import KafkaDestination
from support.rigs.pair import EXIT_FENCED
from support.rigs.relay import EXIT_FATAL, EXIT_OK
from support.servers.kafka_broker import KafkaBroker, shared_broker
from support.servers.rabbitmq import RabbitNode

pytestmark = pytest.mark.usefixtures("reporting")

Case = collections.namedtuple("Case", "seed sink slot standby relay")
_SINKS = ("at_least_once", "exactly_once", "rabbitmq")
_FAULTS = list(
    itertools.product(
        ("synced", "lost", "remade"), ("level", "behind"), ("runs", "frozen", "killed", "stopped")
    )
)


def prove(short):
    run(short, False, lambda _rig: contextlib.nullcontext({}))


def run(short, receipts, beside):
    """`beside` makes a context around each failover, which yields further counts."""
    seed = int(os.environ.get("TEST_SEED", "1"))
    cases = _draw(random.Random(seed), 100)
    if short:
        cases = [
            Case(seed, "at_least_once", "synced", "level", "runs"),
            Case(seed, "exactly_once", "remade", "behind", "frozen"),
            Case(seed, "rabbitmq", "lost", "behind", "killed"),
        ]
    # A failover may freeze its broker, so each sink has its own and runs one failover at a time.
    with contextlib.ExitStack() as stack:
        kafka = stack.enter_context(shared_broker())
        second = kafka if short else stack.enter_context(KafkaBroker())
        brokers = dict(zip(_SINKS, (kafka, second, stack.enter_context(RabbitNode())), strict=True))
        lanes = [([case for case in cases if case.sink == sink], brokers[sink]) for sink in _SINKS]
        with concurrent.futures.ThreadPoolExecutor(1 if short else len(lanes)) as pool:
            totals = sum(
                pool.map(lambda lane: _run_lane(*lane, receipts, beside), lanes),
                collections.Counter(),
            )
    say(", ".join(f"{count:,} {what}" for what, count in totals.items()))
    assert totals["failovers"] == len(cases), f"{totals['failed']} failovers failed"


def _draw(chance, count):
    every = list(itertools.product(_SINKS, _FAULTS))
    chosen = every + chance.sample(every, count - len(every))
    return [Case(chance.randrange(10**6), sink, *faults) for sink, faults in chosen]


def _run_lane(cases, broker, receipts, beside):
    totals = collections.Counter()
    for case in cases:
        try:
            counts = _fail_over(case, broker, receipts, beside)
        except (AssertionError, RuntimeError, TimeoutError) as error:
            counts = {"failed": 1}
            say(f"FAILED: {error}")
        finally:
            broker.thaw()
        say(f"{' '.join(map(str, case))}: {counts}")
        totals.update(counts)
    return totals


def _fail_over(case, broker, receipts, beside):
    chance = random.Random(case.seed)
    is_kafka = case.sink != "rabbitmq"
    with (
        failover_rig(
            KafkaDestination(broker) if is_kafka else broker,
            major=chance.choice((17, 18) if case.slot == "synced" else (15, 17, 18)),
            over={"delivery": {"guarantee": case.sink}} if is_kafka else {},
            receipts=receipts,
        ) as rig,
        beside(rig.start_and_clean()) as more,
    ):
        _lose_the_primary(rig, case, broker, chance)
        rig.commit(chance.randint(1, 40))
        if case.slot == "remade":
            rig.remake_slot()
        rig.commit(chance.randint(0, 20))
        broker.thaw()
        if case.relay == "frozen":
            _thaw(rig)
        elif case.relay != "runs":
            rig.relay.start(wait_ready=False)
        gaps = _answer_a_stop(rig) if rig.stops() else []
        assert gaps or case.slot == "synced", "the lost slot was not reported"
        told = gaps + reported_gaps(rig.relay.log_text())
        assert case.slot != "synced" or not told, "a false gap"
        rig.commit(5)
        committed, missing = rig.audit(gaps)
        received = rig.received()
        duplicates = len(received) - len(set(received))
        assert case.sink != "exactly_once" or duplicates == 0, f"{duplicates} duplicates"
        assert case.slot != "synced" or not missing, f"rows {missing} are missing"
    return {
        "failovers": 1,
        "rows": len(committed),
        "gaps reported": int(bool(gaps)),
        "of them with a synced slot": int(bool(gaps) and case.slot == "synced"),
        "rows in gaps, all kept": len(missing),
        "phantoms": len(set(received) - committed),
        "duplicates": duplicates,
        **more,
    }


def _lose_the_primary(rig, case, broker, chance):
    if case.slot == "synced":
        rig.sync_slot()
    rig.commit(chance.randint(0, 40))
    if case.relay != "stopped" and chance.random() < 0.4:
        broker.freeze()
    rig.commit(chance.randint(0, 10))
    if case.standby == "behind":
        rig.cut_off_standby()
        rig.commit(chance.randint(1, 40))
    if case.relay == "stopped":
        assert rig.relay.stop() == EXIT_OK
    elif case.relay != "runs":
        rig.relay.freeze() if case.relay == "frozen" else rig.relay.kill()
    rig.commit(chance.randint(0, 10))
    if case.standby == "level":
        rig.standby.wait_replayed(PATIENCE_S)
    rig.fail_over()


def _thaw(rig):
    """Another relay may have fenced the frozen one, which a supervisor then starts again."""
    rig.relay.thaw()
    if rig.other_relays and rig.stops() and rig.relay.exit_code() == EXIT_FENCED:
        say("the frozen relay was fenced")
        rig.relay.start(wait_ready=False)


def _answer_a_stop(rig):
    """A supervisor starts the relay again, and then an operator accepts the gap."""
    assert rig.relay.exit_code() == EXIT_FATAL, rig.relay.log_text()[-2000:]
    for other in rig.other_relays:
        assert other.wait(PATIENCE_S) == EXIT_FATAL, other.log_text()[-2000:]
    assert reported_gaps(refused_start(rig.relay))
    return rig.accept_gap()
