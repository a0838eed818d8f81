"""Receipts for the runs of a benchmark, each of which has a slot of its own.

A user's receipts begin before the backlog is written. So `init` prepares the slot that holds a data
set, and each copy of that slot gets a copy of what `init` has stored.
"""

import subprocess

from support.rigs.relay import environment

_TABLES = ("outrider.receipt_pipelines", "outrider.receipt_tables", "outrider.receipts")


def init(outrider, dsn, slot, plugin, *flags):
    words = ["init", "--apply", "--dsn", dsn, "--slot", slot, "--set", f"source.plugin={plugin}"]
    words += ["--set", "source.snapshot=never"]
    done = subprocess.run(
        [outrider, *words, *flags], capture_output=True, text=True, env=environment(), check=False
    )
    if done.returncode != 0:
        raise RuntimeError(f"init failed: {done.stderr}")


def create_slot(cluster, outrider, slot, plugin="pgoutput"):
    """The event trigger is left out, because it would not serve the slot's copies."""
    init(outrider, cluster.dsn(), slot, plugin, "--role", "", "--no-event-trigger")


def copy(cluster, original, slot):
    for table in _TABLES:
        cluster.query(
            f"INSERT INTO {table} SELECT copied.* FROM {table} AS stored,"
            " jsonb_populate_record(stored, jsonb_build_object('slot', %s)) AS copied"
            " WHERE stored.slot = %s",
            (slot, original),
        )


def forget(cluster, slot):
    if cluster.scalar("SELECT to_regclass(%s)", (_TABLES[0],)):
        for table in _TABLES:
            cluster.query(f"DELETE FROM {table} WHERE slot = %s", (slot,))
