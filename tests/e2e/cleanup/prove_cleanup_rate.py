"""With only a retention set, the clean-up keeps up with 10,000 events a second.

The database and the grants are those of `init`. Keeping up means that the rows beyond the retention
do not pile up: in the last third of the run they are never more than a few rounds' worth.
"""

import contextlib
import time

import pytest

from support.cleanup import wait_until
from support.proofs import say
from support.rigs.published import InitRig
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

RETENTION_S = 10
BATCH = 100
#: A round each second, its wait for the relay, and the time that the deletes themselves take.
OVERDUE_S_MAX = 5
#: The manual promises a full scan within 200 rounds.
FULL_SCAN_S = 240
_INSERT = """INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)
SELECT 'order', n %% 1000, 'made', jsonb_build_object('note', repeat('x', 200))
FROM generate_series(1, %s) n"""


@pytest.mark.full
def prove(short):
    seconds, rate = (30, 1_000) if short else (120, 10_000)
    over = {"cleanup": {"retention_ms": 1_000 * RETENTION_S}}
    with (
        PostgresCluster() as cluster,
        shared_broker() as kafka,
        contextlib.closing(InitRig(cluster, kafka, "SELECT", over=over)) as r,
    ):
        r.init().start().wait_first_round()
        written, took, overdue = _write(r, seconds, rate)
        worst = max(overdue[-len(overdue) // 3 :])
        say(
            f"{written:,} events at {written / took:,.0f} a second; in the last third at most "
            f"{worst:,.0f} rows were overdue, which is {worst / rate:.1f} s of writing"
        )
        assert written / took >= 0.98 * rate, "this machine could not write that fast"
        assert worst <= OVERDUE_S_MAX * rate, "the clean-up falls behind"
        time.sleep(RETENTION_S + OVERDUE_S_MAX)
        ((late,),) = r.sql("SELECT count(*) FROM outbox")
        say(f"{late:,} rows in reused pages wait for the next full scan")
        assert late <= rate, "more than a second of writing is left"
        wait_until(lambda: not r.sql("SELECT FROM outbox LIMIT 1"), FULL_SCAN_S, "no row", 1)
        assert kafka.count(r.topic) == written


def _write(r, seconds, rate):
    """Returns the rows written, the seconds that it took, and each second's overdue rows."""
    began = time.monotonic()
    overdue = []
    written = 0
    while written < seconds * rate:
        time.sleep(max(0, began + written / rate - time.monotonic()))
        r.sql(_INSERT, (BATCH,))
        written += BATCH
        if written % rate == 0:
            removed = r.relay.metric("outbox_cleanup_removed_rows_total")
            overdue.append(written - RETENTION_S * rate - removed)
    return written, time.monotonic() - began, overdue
