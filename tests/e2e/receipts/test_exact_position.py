"""A slot that is moved by one row is noticed, and nothing passes without its receipt."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.failovers import refused_start
from support.rigs.published import CLEANING
from support.rigs.receipts import PLAIN, payloads, rows_sql, status_of
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, check_config
from support.rigs.rig import merged

pytestmark = pytest.mark.usefixtures("reporting")

GONE_AT_ONCE = f"{rows_sql(1)}; DELETE FROM outbox"


@pytest.mark.parametrize("how", ["advanced", "remade"])
def test_a_slot_that_is_moved_by_one_row_after_a_kill_stops_every_start(receipts, how):
    r = receipts().start()
    r.write("seen")
    r.wait_confirmed()
    r.kill()
    r.sql(GONE_AT_ONCE)
    if how == "advanced":
        r.advance_slot()
    else:
        r.drop_slot()
        r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    for _start in range(2):
        assert "may be missing" in refused_start(r.relay)


def test_a_standby_does_not_take_a_slot_that_another_client_has_read(receipts):
    r = receipts().start()
    r.write("seen")
    r.wait_confirmed()
    with r.another_relay() as standby:
        standby.start().freeze()
        r.kill()
        r.sql(GONE_AT_ONCE)
        r.sql(
            "SELECT count(*) FROM pg_logical_slot_get_binary_changes(%s, NULL, NULL,"
            " 'proto_version', '1', 'publication_names', %s)",
            (r.slot, r.slot),
        )
        standby.thaw()
        r.write("later")
        wait_until(lambda: not standby.running() or "later" in r.arrived(), 60, "an outcome", 0.2)
        assert standby.exit_code() == EXIT_FATAL


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_receipts_that_cannot_be_written_hold_the_slot_and_come_after_a_kill(receipts, guarantee):
    r = receipts(over={"delivery": {"guarantee": guarantee}}).start()
    r.wait_confirmed()
    with contextlib.closing(r.cluster.connect(r.dbname)) as holder:
        holder.cursor().execute("BEGIN; LOCK outrider.receipts")
        r.sql(rows_sql(50, "seen"))
        ((after,),) = r.sql("SELECT pg_current_wal_lsn()::text")
        r.expect(payloads(50, "seen"))
        wait_until(lambda: status_of(r.relay)["checkpoint_trouble"], 30, "the reason")
        assert "locks outrider.receipts" in status_of(r.relay)["checkpoint_trouble"]
        passed = "SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots WHERE slot_name = %s"
        assert r.sql(passed, (after, r.slot)) == [(False,)]
        r.kill()
        r.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted")
    r.start().wait_confirmed(60)
    assert (r.receipted(), r.count_missing()) == (50, 0)
    assert len(r.arrived()) == (50 if guarantee == "exactly_once" else 100)


def test_reading_pauses_while_receipts_pile_up(receipts):
    r = receipts().start()
    r.sql(f"REVOKE INSERT ON outrider.receipts FROM {r.slot}")
    r.sql(rows_sql(80_000, "seen"))

    def is_held():
        status = status_of(r.relay)
        is_drained = r.relay.metric("outbox_events_pending") == 0
        return status["phase"] == "paused" and status["checkpoint_trouble"] and is_drained

    wait_until(is_held, 60, "backpressure", 0.2)
    assert "cannot write the receipts" in r.relay.get("/readyz")[1]
    assert len(r.arrived()) < 80_000
    r.init().wait_confirmed(60)
    assert len(r.arrived()) == r.receipted() == 80_000 and r.relay.ready()


@pytest.mark.parametrize(
    "damage",
    [
        "TRUNCATE outrider.receipts",
        "TRUNCATE outrider.receipts, outrider.receipt_tables, outrider.receipt_pipelines",
        "DROP TABLE outrider.receipts",
    ],
)
def test_lost_receipts_let_no_unsent_row_be_deleted(receipts, damage):
    over = {"filter": {"include": ["made"]}, "cleanup": {"other_slots": []}}
    r = receipts(over=merged(CLEANING, over)).start()
    r.wait_cleaned()
    r.write("unsent", event_type="'mistyped'")
    r.relay.freeze()
    r.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = %s", (r.slot,))
    r.sql(f"UPDATE outbox SET event_type = 'made'; {damage}")
    r.relay.thaw()
    wait_until(lambda: "not_known_published" in r.obstacles(), 60, "the row to be judged", 0.2)
    assert r.left() == ["unsent"] and r.arrived() == []


def test_an_explicit_interval_paces_the_receipts(receipts):
    source = {"confirm_interval_ms": 3_600_000, "status_interval_ms": 3_600_000}
    r = receipts(over={"source": source}).start()
    wait_until(lambda: r.sql("SELECT system_id FROM outrider.receipt_pipelines")[0][0], 30, "one")
    r.sql(rows_sql(500, "seen"))
    r.expect(payloads(500, "seen"))
    assert r.receipted() == 0
    r.relay.stop()
    assert r.receipted() == 500


def test_a_run_without_receipts_makes_no_row_missing(receipts):
    r = receipts().start()
    for mode in ("off", "auto"):
        r.write(mode)
        r.wait_confirmed()
        r.kill()
        r.configure({"delivery": {"receipts": mode}}).start()
        assert status_of(r.relay)["receipts"] == (mode == "auto")
    assert r.count_missing() == 0 and r.gaps() == []


def test_on_refuses_to_run_without_receipts(receipts):
    r = receipts(PLAIN, over={"delivery": {"receipts": "off"}})
    r.configure({"delivery": {"receipts": "on"}}).start(wait_ready=False)
    assert r.relay.wait() == EXIT_CONFIGURATION
    assert "outrider init --apply" in r.relay.log_text()
    refused = check_config(r.configure({"source": {"mode": "polling"}}).relay.config)
    assert refused.returncode == EXIT_CONFIGURATION and "source.mode: wal" in refused.stderr
