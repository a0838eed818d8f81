"""Verify finds exactly 5 events withheld from 1,000,000 in under 128 MB; the same at 10,000,000.

The relay publishes all other rows. After the repair verify finds nothing, and kcat reads each
withheld event once. The long form needs about 10 GB of disk.
"""

import os
import random
import time

import pytest

from support.proofs import megabytes, say, wait_caught_up
from support.rigs.relay import EXIT_OK
from support.rigs.rig import Rig
from support.rigs.verify import EXIT_FAILED, Verification, run, withhold
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.usefixtures("reporting")

WITHHELD = 5
PEAK_KB_MAX = 128_000_000 // 1024
# Under 2 bytes for each further row; how full the consumer's queue gets varies by some megabytes.
GROWTH_KB_MAX = 16 * 1024
TRANSACTION_ROWS = 50_000

# Ascending ids, like UUIDv7, keep the load cheap.
INSERT = """
INSERT INTO outbox (id, aggregate_id, payload)
SELECT lpad(to_hex(i), 32, '0')::uuid, 'order-' || i % 1000, '{{"token": "' || md5(i::text) || '"}}'
FROM {numbers} AS i
"""


def prove(short):
    sizes = [50_000] if short else [1_000_000, 10_000_000]
    with shared_broker() as kafka, PostgresCluster(settings={"autovacuum": "off"}) as cluster:
        rig = Rig(cluster, kafka, partitions=6).start()
        try:
            peaks = []
            for before, rows in zip([0, *sizes], sizes, strict=False):
                withheld = _fill(rig, before, rows)
                peaks.append(_find(rig, rows, withheld))
                if before == 0:
                    _repair(rig, rows, withheld)
        finally:
            rig.close()
    assert peaks[-1] - peaks[0] <= GROWTH_KB_MAX, f"memory grows with the rows: {peaks} kB"


def _fill(rig, first, end):
    """Writes these rows; returns the ids of those that never reach Kafka."""
    chosen = f"ARRAY{random.Random(end).sample(range(first, end), WITHHELD)}"
    withheld = withhold(rig, INSERT.format(numbers=f"unnest({chosen})") + "RETURNING id::text")
    for start in range(first, end, TRANSACTION_ROWS):
        numbers = f"generate_series({start}, {min(start + TRANSACTION_ROWS, end) - 1})"
        rig.sql(INSERT.format(numbers=numbers) + f"WHERE i <> ALL ({chosen})")
    rig.sql("ANALYZE outbox")
    wait_caught_up(rig.cluster, rig.slot, 1800, rig.relay)
    assert rig.kafka.count(rig.topic) == end - WITHHELD
    return sorted(event_id for (event_id,) in withheld)


def _measure(rig, what, code, *flags):
    path = os.path.join(rig.relay.directory, "usage")
    began = time.monotonic()
    wrapper = ["time", "--quiet", "--format=%M %U %S", f"--output={path}"]
    result = Verification(rig.relay, code, *flags, wrapper=wrapper, timeout_s=3600)
    with open(path, encoding="ascii") as usage:
        peak_kb, user_s, system_s = map(float, usage.read().split())
    summary = result.summary
    say(
        f"{what}: {summary['rows']:,} rows, {summary['missing']} missing, "
        f"peak RSS {megabytes(peak_kb)}, {megabytes(summary['spilled_bytes'] / 1024)} spilled, "
        f"{time.monotonic() - began:.1f} s, {user_s + system_s:.1f} s of CPU"
    )
    assert summary["spilled_bytes"] > 0, "too few rows to use the disk"
    assert peak_kb < PEAK_KB_MAX, f"the peak is {megabytes(peak_kb)}"
    return result, peak_kb


def _find(rig, rows, withheld):
    result, peak_kb = _measure(rig, "check", EXIT_FAILED)
    found = sorted((event["id"], event["status"]) for event in result.events)
    assert found == [(event_id, "missing") for event_id in withheld], found[:20]
    assert (result.summary["rows"], result.summary["delivered"]) == (rows, rows - WITHHELD)
    return peak_kb


def _repair(rig, rows, withheld):
    _measure(rig, "repair", EXIT_OK, "--republish-missing")
    assert rig.kafka.count(rig.topic) == rows
    kcat = ["kcat", "-Ceq", "-b", rig.kafka.bootstrap_servers, "-t", rig.topic, "-f", "%h\n"]
    newest = run([*kcat, "-o", f"-{WITHHELD}"]).stdout.replace(",", " ").split()
    assert [newest.count(f"id={event_id}") for event_id in withheld] == [1] * WITHHELD
    result, _peak_kb = _measure(rig, "check after the repair", EXIT_OK)
    assert (result.events, result.summary["delivered"]) == ([], rows)
