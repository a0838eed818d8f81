"""A backlog drains at 25 KB/s, by link or by quota, and full speed returns when the limit goes.

Each case has a relay of its own, and they wait side by side. The limit is there from the start, or
comes when the relay has learned that the path is fast. The rate is that of the payload, from the
first row of the backlog to the slot's confirmation of the last, with every timeout on the way. It
must be half of the limit or better.
"""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import time

import pytest

from support.proofs import PROGRESS_INTERVAL_S, Progress, say, stop_cleanly
from support.proxies.slow_kafka import ROW_BYTES, Backlog, Quota, SlowLink
from support.rigs.rig import Rig
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.full

RATE = 25_000
BACKLOG_ROWS = 4_000
FAST_ROWS = 30_000
TRANSACTION_ROWS = 100


@dataclasses.dataclass
class Case:
    by: str
    guarantee: str
    from_start: bool
    partitions: int
    transaction_rows: int = TRANSACTION_ROWS
    rig: Rig = None
    path: SlowLink | Quota = None
    backlog: Backlog = None
    fast_rate: float = 0
    lowest_limit: float = float("inf")

    def __str__(self):
        return (
            f"{self.by}, {self.guarantee}, {'from the start' if self.from_start else 'later'},"
            f" {self.partitions} partition(s), transactions of {self.transaction_rows} rows"
        )


def _cases():
    cases = [
        Case(by, guarantee, from_start, partitions=6 if from_start == (by == "link") else 1)
        for by, guarantee, from_start in itertools.product(
            ("link", "quota"), ("at_least_once", "exactly_once"), (True, False)
        )
    ]
    return [*cases, Case("link", "exactly_once", True, 1, transaction_rows=BACKLOG_ROWS)]


def prove(short):
    """The timeouts are the default ones, so there is no shorter form."""
    del short
    cases = _cases()
    with (
        PostgresCluster() as cluster,
        shared_broker() as kafka,
        contextlib.ExitStack() as stack,
    ):
        for number, case in enumerate(cases):
            _set_up(case, f"slow-{number}", cluster, kafka, stack)
        for case in cases:
            if not case.from_start:
                case.fast_rate = _drain(case, FAST_ROWS, TRANSACTION_ROWS)
        rates = _drain_slowly(cases)
        for case, rate in zip(cases, rates, strict=True):
            say(f"{case}: {rate / 1000:.1f} KB/s, lowest limit {case.lowest_limit / 1000:.0f} KB")
        assert min(rates) >= RATE / 2
        for case in cases:
            _recover(case, cases)


def _set_up(case, name, cluster, kafka, stack):
    case.path = stack.enter_context(SlowLink(kafka) if case.by == "link" else Quota(kafka, name))
    delivery = {"guarantee": case.guarantee, "position_topic": f"{name}.positions"}
    over = {"kafka": case.path.client(), "delivery": delivery}
    case.rig = Rig(cluster, kafka, partitions=case.partitions, over=over, tell=True)
    stack.callback(case.rig.close)
    case.backlog = Backlog(case.rig, keys=60)
    case.rig.start()


def _drain(case, rows, transaction_rows):
    """The bytes of payload a second."""
    began = time.monotonic()
    case.backlog.write(rows, transaction_rows)
    ((target,),) = case.rig.sql("SELECT pg_current_wal_insert_lsn()::text")
    case.rig.sql("SELECT pg_current_xact_id()")
    reached = "SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots WHERE slot_name = %s"
    limit_s = 3 * BACKLOG_ROWS * ROW_BYTES / RATE
    while not case.rig.sql(reached, (target, case.rig.slot))[0][0]:
        assert case.rig.relay.exit_code() is None, f"{case}: the relay has ended"
        assert time.monotonic() - began < limit_s, f"{case}: not drained in {limit_s:.0f} s"
        if limit := case.rig.relay.metric("outbox_in_flight_bytes_limit"):
            case.lowest_limit = min(case.lowest_limit, limit)
        time.sleep(0.05 if rows == FAST_ROWS else 0.5)
    return rows * ROW_BYTES / (time.monotonic() - began)


def _drain_slowly(cases):
    for case in cases:
        case.path.limit(RATE)
    progress = Progress("cases that have drained", len(cases))
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        drains = [pool.submit(_drain, case, BACKLOG_ROWS, case.transaction_rows) for case in cases]
        while waiting := concurrent.futures.wait(drains, PROGRESS_INTERVAL_S).not_done:
            progress(len(drains) - len(waiting))
    return [drain.result() for drain in drains]


def _recover(case, cases):
    case.path.limit(None)
    # A broker keeps a throttled connection muted for the time that it has announced.
    _drain(case, TRANSACTION_ROWS, TRANSACTION_ROWS)
    rate = _drain(case, FAST_ROWS, TRANSACTION_ROWS)
    before = next(
        other.fast_rate
        for other in cases
        if other.fast_rate and (other.by, other.guarantee) == (case.by, case.guarantee)
    )
    stop_cleanly(case.rig.relay)
    records = case.backlog.audit()
    repeated = len(records) - case.backlog.rows
    say(
        f"{case}: {rate / 1e6:.1f} MB/s without the limit, {before / 1e6:.1f} MB/s before it;"
        f" 0 of {case.backlog.rows:,} rows lost, {repeated} repeated"
    )
    assert rate >= before / 3, f"{case}: full speed has not returned"
    if case.guarantee == "exactly_once":
        assert repeated == 0
        if case.partitions == 1 and case.transaction_rows == TRANSACTION_ROWS:
            splits = case.backlog.splits(records)
            assert not splits, f"{case}: transactions were split after rows {sorted(splits)}"
