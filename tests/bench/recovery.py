"""./dev bench recovery: a lost slot's rows from the table, beside as many from the WAL.

All rows are recent, so each recovery has to compare the whole table with its receipts.
It fails if an event is missing. Its times and its memory are reported with their targets.
"""

import argparse
import time

from audit.report import machine, today
from bench.receipt_stage import ReceiptStage, insert_sql
from bench.sink_runs import all_hold, write_lines
from support.rigs.recovering import SENDING
from support.rigs.sending import COMPLETE
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

SMALL_GAP = 100


def _timed_start(stage, rows, recovers):
    """(seconds from the start of the process until these rows are delivered, its peak in MB)."""
    logged = len(stage.relay.log_text())
    began = time.monotonic()
    stage.start(timeout_s=600).wait_published(rows)
    if recovers:
        stage.relay.wait_for_log(COMPLETE, 600, logged)
    took, peak_kb = time.monotonic() - began, stage.relay.rss_kb()[1]
    stage.stop()
    return took, peak_kb / 1024


def measure(cluster, kafka, rows):
    """{line: whether it holds}"""
    with ReceiptStage(cluster, kafka) as warm_up:
        warm_up.sql(insert_sql(100_000))
        warm_up.start().wait_published(100_000)
    with ReceiptStage(cluster, kafka) as stage:
        stage.configure(SENDING).start().stop()
        figures = []
        for count, recovers in ((rows, False), (rows, True), (SMALL_GAP, True)):
            if recovers:
                stage.drop_slot()
            stage.write_backlog(count)
            stage.sql("VACUUM ANALYZE outbox")
            figures.append(_timed_start(stage, count, recovers))
        assert kafka.count(stage.topic) == stage.receipted() == 2 * rows + SMALL_GAP
    (drain_s, _), (recovery_s, peak_mb), (small_s, _) = figures
    return {
        f"a gap of {rows:,} rows among {2 * rows:,}: {rows / recovery_s:,.0f} a second,"
        f" {drain_s / recovery_s:.2f} × the WAL's (at least 0.5)": recovery_s <= 2 * drain_s,
        f"its peak memory: {peak_mb:.0f} MB (under 96)": peak_mb < 96,
        f"a gap of {SMALL_GAP} rows there: closed after {small_s:.1f} s (at most 10)": small_s
        <= 10,
    }


def main():
    parser = argparse.ArgumentParser(prog="./dev bench recovery", description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000, metavar="N")
    parser.add_argument("--write-docs", action="store_true", help="put the figures in the manual")
    asked = parser.parse_args()
    print(f"{today()}, {machine()}; everything on this machine", flush=True)
    with PostgresCluster(dead_letters=False) as cluster, KafkaBroker() as kafka:
        lines = measure(cluster, kafka, asked.rows)
    if asked.write_docs:
        write_lines("recovery", lines)
    all_hold(lines)


if __name__ == "__main__":
    main()
