"""Clean-up and `verify` read a table of 2,000,000 rows about once, and leave the cache alone.

With nothing due, a round touches under 1 % of the pages, and another table keeps 90 % of its cached
pages from the first round on. With rows due, each page is read at most three times.
`verify --since` reads at most twice the table. pg_stat_statements and pg_buffercache count.
"""

import pytest

from support.cleanup import wait_until
from support.proofs import say, wait_caught_up
from support.rigs.page_reads import BY_AGE, NOT_DUE, CountedRig, counting_cluster
from support.rigs.relay import EXIT_OK
from support.rigs.verify import Verification
from support.servers.kafka_broker import shared_broker

#: PostgreSQL visits a row's page once to delete the row, and once more to return it.
VISITS_PER_DELETED_ROW = 2


@pytest.mark.full
def prove(short):
    rows, shared_buffers, neighbour = (60_000, "8MB", 200) if short else (2_000_000, "128MB", 4_000)
    with shared_broker() as kafka, counting_cluster(shared_buffers) as cluster:
        rig = CountedRig(cluster, kafka)
        try:
            rig.start().wait_first_round()
            wait_caught_up(cluster, rig.slot, relay=rig.relay)
            assert rig.relay.stop() == EXIT_OK
            rig.load(rows, age=NOT_DUE, spread="23 hours")
            rig.sql("VACUUM ANALYZE outbox")
            _nothing_due(rig, neighbour)
            _verify(rig, rows, neighbour)
            assert rig.relay.stop() == EXIT_OK
        finally:
            rig.close()
        rig = CountedRig(cluster, kafka, over=BY_AGE)
        try:
            _all_due(rig, rows)
        finally:
            rig.close()


def _nothing_due(rig, neighbour):
    pages, cached = rig.pages(), rig.cache_neighbour(neighbour)
    rig.reset()
    rig.start().wait_first_round(1_200)
    first, first_ms = rig.touched(), rig.total("max_exec_time", "query LIKE '%oldest_ms%'")
    idle = rig.touched_a_round()
    busy = rig.touched_a_round(lambda: rig.load(10, age=NOT_DUE))
    say(
        f"nothing due, {pages:,} pages: {first:,} buffers in the first round ({first_ms} ms), then "
        f"{idle:.0f} a round, {busy:.0f} beside inserts, {rig.touched_by_facts()} of the catalog"
    )
    say(f"the other table has {rig.cached():,} of {cached:,} pages in the cache")
    assert first <= 1.01 * pages and max(idle, busy) < pages / 100
    assert rig.cached() >= 0.9 * cached


def _verify(rig, rows, neighbour):
    ((since,),) = rig.sql("SELECT extract(epoch FROM now() + interval '23 hours')::bigint")
    pages, cached = rig.pages(), rig.cache_neighbour(neighbour)
    wanted = rig.rows(f"created_at >= to_timestamp({since})")
    rig.reset()
    summary = Verification(rig.relay, EXIT_OK, "--since", f"@{since}", timeout_s=1_200).summary
    of_verify = r"query ~ 'AS size\sFROM|AS rows\sFROM public'"
    touched, longest_ms = rig.touched(of_verify), rig.total("max_exec_time", of_verify)
    say(
        f"verify --since: {wanted:,} of {rows:,} rows, {touched:,} buffers, {touched / pages:.2f} "
        f"times the table, at most {longest_ms} ms in a transaction; the other table has "
        f"{rig.cached():,} of {cached:,} pages in the cache"
    )
    assert summary["delivered"] == wanted > 0
    assert pages <= touched <= 2 * pages and rig.cached() >= 0.9 * cached


def _all_due(rig, rows):
    rig.start().wait_first_round()
    rig.reset()
    rig.load(rows, age="1 hour")
    pages = rig.pages()
    deletes = "query LIKE 'WITH gone%'"
    wait_until(
        lambda: rig.relay.metric("outbox_cleanup_removed_rows_total") == rows,
        1_200,
        "all rows to be removed",
        0.5,
    )
    rig.wait_rounds(2)
    scanned = rig.touched() - VISITS_PER_DELETED_ROW * rows
    say(
        f"all due, {pages:,} pages: each scanned {scanned / pages:.2f} times, in "
        f"{rig.total('calls', deletes):,} deletes of "
        f"{rig.total('total_exec_time', deletes):,} ms in all"
    )
    assert pages <= scanned <= 3 * pages
    assert rig.rows() == 0
