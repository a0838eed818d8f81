"""A question about recent rows reads recent records, and a long one shows its progress."""

import contextlib
import json
import re
import socket

import pytest

from bench.command_stage import DAYS, CommandStage
from support.cleanup import wait_until
from support.clients.keyboard import Keyboard
from support.rigs.relay import binary, environment
from support.rigs.verify import EXIT_FAILED, Verification
from support.servers.kafka_broker import KafkaBroker

ROWS = 20_000
HUNDREDTH = ("--since", f"{15 * 60 + DAYS * 864}s")
DRY_RUN = ("cleanup", "--dry-run", "--set", "cleanup.retention_ms=60000")


@pytest.fixture(scope="module")
def stage(postgres):
    """The broker is its own, so that all that it sends is for the command."""
    with KafkaBroker() as kafka, CommandStage(postgres, kafka) as made:
        # A fetch gets whole batches, and those of a backlog would each hold a day of these rows.
        small = {"compression.codec": "none", "batch.num.messages": 20}
        made.configure({"kafka": {"properties": small}}).start()
        made.write_days(ROWS)
        made.wait_published(ROWS)
        made.stop()  # The next relay remembers no event.
        yield made.start()


def newest(stage):
    return stage.sql("SELECT id::text FROM outbox ORDER BY created_at DESC LIMIT 1")[0][0]


def test_verify_and_trace_of_recent_rows_read_a_twentieth_at_most(stage):
    whole = stage.command("verify")
    recent = stage.command("verify", *HUNDREDTH)
    traced = stage.command("trace", newest(stage), "--json")
    assert re.search(r"\b(19\d|20\d) rows checked", recent.output), recent.output
    assert json.loads(traced.output)["source"] == "kafka"
    assert whole.broker_bytes > 200 * ROWS
    assert max(recent.broker_bytes, traced.broker_bytes) <= whole.broker_bytes / 20


def test_a_record_that_is_older_than_its_row_says_is_found_all_the_same(stage):
    ((early, time),) = stage.sql("SELECT id::text, created_at FROM outbox ORDER BY 2 LIMIT 1")
    stage.stop()  # With another time the row has no receipt, and a relay would send it again.
    stage.sql("UPDATE outbox SET created_at = now() WHERE id = %s", (early,))
    try:
        assert Verification(stage.relay, 0, *HUNDREDTH).verdicts == {}
        assert json.loads(stage.command("trace", early, "--json").output)["source"] == "kafka"
    finally:
        stage.sql("UPDATE outbox SET created_at = %s WHERE id = %s", (time, early))
        stage.start()


def test_a_changed_recent_row_is_named_and_no_record_counts_twice(stage):
    changed = newest(stage)
    ((payload,),) = stage.sql("SELECT payload::text FROM outbox WHERE id = %s", (changed,))
    stage.sql("UPDATE outbox SET payload = '1' WHERE id = %s", (changed,))
    try:
        found = Verification(stage.relay, EXIT_FAILED, *HUNDREDTH)
        assert found.verdicts == {changed: "differing/value"}
    finally:
        stage.sql("UPDATE outbox SET payload = %s WHERE id = %s", (payload, changed))


def test_rows_that_the_slot_has_passed_are_judged_without_waiting_for_the_relay(stage):
    def slot_has_passed_them():
        stage.sql("CHECKPOINT")
        newer = "SELECT count(*) FROM outbox WHERE age(xmin) <= age(catalog_xmin)"
        return stage.sql(f"SELECT ({newer}) FROM pg_replication_slots {own}") == [(0,)]

    own = f"WHERE slot_name = '{stage.slot}'"
    wait_until(slot_has_passed_them, 120, "the slot to pass the rows", 0.5)
    stage.relay.freeze()
    try:
        stage.sql("CREATE TEMP TABLE moves_the_wal ()")
        assert Verification(stage.relay, 0, *HUNDREDTH, "--wait", "1h").verdicts == {}
    finally:
        stage.relay.thaw()


def test_a_dry_run_counts_each_row_once_across_its_slices(stage):
    # With two rows on a page, the table has several slices.
    stage.sql("ALTER TABLE outbox SET (fillfactor = 10)")
    stage.sql("VACUUM FULL outbox")
    assert stage.sql("SELECT pg_relation_size('outbox') / 8192")[0][0] > 2 * 4096
    assert f"public.outbox: {ROWS} rows would be deleted\n" in stage.command(*DRY_RUN).output


@pytest.mark.parametrize("command", ["cleanup", "doctor", "init", "teardown", "status"])
def test_a_command_that_waits_says_so_on_a_terminal(stage, command):
    """The server does not answer: PostgreSQL is a socket that nobody reads, the relay is frozen."""
    words = {"cleanup": DRY_RUN, "init": ("init", "--apply")}.get(command, (command,))
    with socket.create_server(("127.0.0.1", 0)) as silent, contextlib.ExitStack() as stack:
        dsn = f"host=127.0.0.1 port={silent.getsockname()[1]} connect_timeout=60"
        if command == "status":
            stage.relay.freeze()
            stack.callback(stage.relay.thaw)
        words = [binary(), *words, "-c", stage.relay.config_path, "--set", f"source.dsn={dsn}"]
        with Keyboard(words, env=environment()) as user:
            awaited = "the relay" if command == "status" else "PostgreSQL"
            user.expect(rf"waiting for {awaited} \(\d+ s\)", 20)
