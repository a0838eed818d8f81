"""./dev bench receipts: what receipts cost, beside `delivery.receipts: off` in the same run.

All parts take 40 minutes, most of it for two loads that outlast the floor's ten minutes.
Exit codes: 0 every line holds, 1 one does not.
"""

import argparse
import random
import statistics
import sys
import time

from audit.report import machine, today
from bench.receipt_stage import ReceiptStage, insert_sql
from bench.sink_runs import all_hold, write_lines
from support.cleanup import wait_until
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

OURS = ("outrider_receipts", "outrider_reconcile")
CLEANED = "outbox_cleanup_removed_rows_total"
BACKLOG = 300_000
BACKFILL = 1_000_000
FLOOR_TRAIL_S = 600
#: pg_stat_statements leaves out a transaction's commit record.
COMMIT_BYTES = 48


def _pairs(rounds, measure):
    """[(with receipts, without)]; the two take turns in going first."""
    pairs = []
    for number in range(rounds):
        order = ("auto", "off")[:: 1 if number % 2 else -1]
        found = {mode: measure(mode) for mode in order}
        pairs.append((found["auto"], found["off"]))
        print(f"  with, without: {pairs[-1]}", flush=True)
    return pairs


def drain(servers, rounds):
    def measure(mode, deletes):
        with ReceiptStage(*servers, mode) as stage:
            stage.write_backlog(BACKLOG, deletes)
            stage.sql("VACUUM ANALYZE outbox")
            stage.start()
            began, before = time.monotonic(), stage.published()
            stage.wait_published(BACKLOG)
            rate = (BACKLOG - before) / (time.monotonic() - began)
            stage.wait_confirmed(60)
            assert mode == "off" or stage.receipted() == BACKLOG
            return round(rate), round(stage.relay.rss_kb()[1] / 1024, 1)

    measure("off", False)  # The broker warms up.
    lines = {}
    for deletes, limit in ((False, 0.85), (True, 0.8)):
        pairs = _pairs(rounds, lambda mode, deletes=deletes: measure(mode, deletes))
        ratio = statistics.median(on[0] / off[0] for on, off in pairs)
        more = statistics.median(on[1] - off[1] for on, off in pairs)
        what = "drain of rows that " + ("are deleted at once" if deletes else "stay")
        lines[f"{what}: {ratio:.2f} × (at least {limit})"] = ratio >= limit
        lines[f"{what}: {more:.1f} MB more (at most 16)"] = more <= 16
    return lines


def latency(servers, rounds):
    def measure(mode):
        with ReceiptStage(*servers, mode) as stage, stage.start().load(1_000):
            return round(stage.median_latency_ms(6), 3)

    measure("off")
    ratio = statistics.median(on / off for on, off in _pairs(rounds, measure))
    return {f"median latency at 1,000 events a second: {ratio:.2f} × (at most 1.1)": ratio <= 1.1}


def _cpu_us_per_event(stage, applications, seconds):
    cpu, events = stage.server_cpu_us(*applications), stage.published()
    time.sleep(seconds)
    return (stage.server_cpu_us(*applications) - cpu) / (stage.published() - events)


def _wal_bytes(stage):
    """(of the relay, of the writers) since the statistics were reset."""
    ((ours, theirs),) = stage.sql(
        f"SELECT sum(bytes) FILTER (WHERE ours), sum(bytes) FILTER (WHERE NOT ours) FROM (SELECT"
        f" wal_bytes + {COMMIT_BYTES} * least(calls, wal_records) AS bytes,"
        " userid = to_regrole(%s) AS ours FROM pg_stat_statements) s",
        (stage.slot,),
    )
    return float(ours or 0), float(theirs)


def _sustained(servers, rate, rows):
    with ReceiptStage(*servers) as stage:
        stage.sql("CREATE EXTENSION pg_stat_statements")
        with stage.start().load(1_000):
            time.sleep(2)
            insert_us = _cpu_us_per_event(stage, ["pgbench"], 10)
        with stage.load(rate, rows):
            time.sleep(FLOOR_TRAIL_S)
            stage.sql("SELECT pg_stat_statements_reset()")
            before = stage.published()
            our_us = _cpu_us_per_event(stage, OURS, 150)
            ours, theirs = _wal_bytes(stage)
            events = stage.published() - before
            ((floor_age,),) = stage.sql(
                "SELECT date_part('epoch', now()) - max(floor_second) FROM outrider.receipt_tables"
            )
            assert stage.gaps() == []
            # A row with another time is one that was never sent.
            stage.sql(
                "UPDATE outbox SET created_at = now() - interval '5 minutes' WHERE id ="
                " (SELECT id FROM outbox ORDER BY created_at LIMIT 1)"
            )
            began = time.monotonic()
            stage.wait_missing(1, timeout_s=180)
            found_s = time.monotonic() - began
    what = f"{events / 150:,.0f} events a second in transactions of {rows}"
    return {
        f"{what}: a missed row is reported after {found_s:.0f} s"
        f" (at most 60; the floor trails by {floor_age:.0f} s)": found_s <= 60
        and floor_age <= FLOOR_TRAIL_S + 150
        and events >= 0.95 * 150 * rate,
        f"{what}: {ours / events:.1f} bytes of WAL an event, {ours / theirs:.1%} more"
        " (at most 5%)": ours <= 0.05 * theirs,
        f"{what}: {our_us:.1f} µs of the server an event, {our_us / insert_us:.0%} of a one-row"
        f" insert's {insert_us:.0f} µs (at most 30%)": our_us <= 0.3 * insert_us,
    }


def index(servers, _rounds):
    """Has no limit, since `init` adds the index only to a table that it creates."""
    with ReceiptStage(*servers, "off") as stage:

        def bytes_per_row():
            stage.sql("TRUNCATE outbox")
            before = stage.cluster.current_lsn()
            stage.write_backlog(20_000)
            return stage.sql("SELECT (pg_current_wal_lsn() - %s) / 20000", (before,))[0][0]

        indexes = (
            "SELECT indexname FROM pg_indexes WHERE tablename = 'outbox' AND indexdef ~ 'ed_at'"
        )
        for (name,) in stage.sql(indexes):
            stage.sql(f"DROP INDEX {name}")
        without = bytes_per_row()
        stage.sql("CREATE INDEX ON outbox (created_at)")
        more = bytes_per_row() - without
    line = f"the index on the time: {more:.0f} bytes of WAL an event, {more / without:.0%} more"
    return {line: True}


def retained(servers, _rounds):
    def measure(rows):
        with ReceiptStage(*servers) as stage:
            stage.start()
            for part in range(rows // 50_000):
                times = f"now() - interval '1 day' + ({part} * 50000 + n) * interval '1 ms'"
                stage.sql(insert_sql(50_000, times))
            # The floor passes the retained rows once, and only after two newer receipts.
            for _receipt in range(2):
                stage.sql(insert_sql())
                stage.wait_confirmed(600)
            assert stage.count_missing() == 0
            with stage.load(1_000):
                return _cpu_us_per_event(stage, OURS, 65)

    few, many = measure(200_000), measure(2_000_000)
    line = (
        f"200,000 and 2,000,000 retained rows: {few:.1f} and {many:.1f} µs of the server an event"
    )
    return {f"{line} (at most twice)": many <= 2 * few}


def backfill(servers, _rounds):
    def measure(times):
        with ReceiptStage(*servers) as stage:
            stage.start().sql(insert_sql(BACKFILL, times))
            stage.wait_confirmed(1_800)
            stage.stop()
            stage.sql("VACUUM ANALYZE outbox")
            stage.configure({"cleanup": {"retention_ms": 60_000, "rows_per_second": BACKFILL}})
            stage.init().start()
            wait_until(lambda: stage.relay.metric(CLEANED) >= BACKFILL, 1_800, "the clean-up", 0.5)
            cpu_us = stage.server_cpu_us("outrider_cleanup")
            assert stage.sql("SELECT count(*) FROM outbox") == [(0,)]
            return cpu_us / BACKFILL

    spread = measure("now() - interval '1 hour' + n * interval '1 ms'")
    same = measure("now() - interval '1 hour'")
    return {
        f"cleaning up {BACKFILL:,} rows with one time: {same:.1f} µs of the server a row,"
        f" {same / spread:.2f} × that of 1,000 rows a second (at most twice)": same <= 2 * spread
    }


def _repeats_per_kill(servers, kills, **source):
    chance = random.Random(1)
    with ReceiptStage(*servers, **source) as stage:
        with stage.start().load(1_000):
            for _kill in range(kills):
                time.sleep(1.5 + chance.random())
                stage.kill()
                stage.start()
        stage.wait_confirmed(60)
        ids = [record.header("id") for record in stage.records()]
        assert len(set(ids)) == stage.sql("SELECT count(*) FROM outbox")[0][0]
        assert stage.count_missing() == 0
    return (len(ids) - len(set(ids))) / kills


def stops(servers, _rounds):
    usual = _repeats_per_kill(servers, 15)
    prompt = _repeats_per_kill(servers, 15, confirm_interval_ms=5)
    with ReceiptStage(*servers) as stage, stage.start().load(1_000):
        time.sleep(2)
        began = time.monotonic()
        stage.cluster.stop("fast")
        took = time.monotonic() - began
        stage.cluster.start()
    return {
        f"a kill at 1,000 events a second repeats {usual:.0f} (at most 150)": usual <= 150,
        f"with confirm_interval_ms: 5 it repeats {prompt:.0f} (at most half)": prompt <= usual / 2,
        f"a fast shutdown of the server takes {took:.1f} s (at most 5)": took <= 5,
    }


PARTS = {
    "drain": drain,
    "latency": latency,
    "stops": stops,
    "index": index,
    "retained": retained,
    "backfill": backfill,
    "steady": lambda servers, _rounds: _sustained(servers, 1_000, 1),
    "heavy": lambda servers, _rounds: _sustained(servers, 10_000, 100),
}


def main():
    parser = argparse.ArgumentParser(prog="./dev bench receipts", description=__doc__)
    parts = parser.add_mutually_exclusive_group()
    parts.add_argument("--only", choices=PARTS, nargs="+", default=list(PARTS))
    parts.add_argument("--write-docs", action="store_true", help="put the figures in the manual")
    parser.add_argument("--rounds", type=int, default=5, metavar="N")
    asked = parser.parse_args()
    print(f"{today()}, {machine()}; everything on this machine", flush=True)
    # Page images would inflate the writers' WAL, and so flatter the receipts.
    settings = {"shared_preload_libraries": "pg_stat_statements", "full_page_writes": "off"}
    lines = {}
    with PostgresCluster(dead_letters=False, settings=settings) as cluster, KafkaBroker() as kafka:
        for name in asked.only:
            found = PARTS[name]((cluster, kafka), asked.rounds)
            all_hold(found)
            lines |= found
    if asked.write_docs:
        write_lines("receipts", lines)
    return 0 if all(lines.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
