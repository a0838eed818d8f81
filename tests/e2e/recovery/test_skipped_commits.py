"""A slot that was copied without its snapshot makes the server skip commits, which is a gap."""

import re
import subprocess

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.paths import CHECKOUT
from support.rigs.copied_slots import SKIPPED, CopyingPair, open_transaction
from support.rigs.failovers import lsn_number, refused_start
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.matrix_site import KafkaDestination
from support.rigs.recovering import PATIENCE_S, EveryRequest
from support.rigs.relay import EXIT_FATAL
from support.servers import postgres_majors
from support.servers.postgres_majors import INSTALLED
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")

REPORTING = {"delivery": {"on_missed_rows": "report"}}


@pytest.fixture
def pair():
    with CopyingPair(INSTALLED) as made:
        yield made


@pytest.fixture
def webhook():
    with WebhookReceiver() as receiver:
        yield EveryRequest(receiver)


def stop_and_copy(pair, bank, missed=30):
    """Leaves the standby a slot without its snapshot, and returns the events that wait in it."""
    pair.restart_within_a_transaction(bank.start())
    pair.copy_slot(bank.stop())
    before = bank.booked()
    for _ in range(missed // 10):
        bank.sql(bank.burst(10))
    return bank.booked() - before


def documented_query(page, slot):
    """The manual's statement about the snapshot file."""
    text = (CHECKOUT / "docs" / page).read_text()
    (query,) = re.findall(r"SELECT regexp_replace\(restart_lsn.*?;", text, re.DOTALL)
    return query.replace("'outrider'", f"'{slot}'")


@pytest.mark.parametrize("guarantee", [{}, EXACTLY_ONCE], ids=["at_least", "exactly"])
def test_kept_rows_are_recovered_ahead_of_newer_ones(pair, kafka, guarantee):
    bank = pair.bank(KafkaDestination(kafka), guarantee)
    stop_and_copy(pair, bank)
    pair.switch_over()
    bank.start_writers().start().wait_booked(20)
    assert bank.audit() == 0
    assert bank.recoveries() > 0


@pytest.mark.parametrize("major", postgres_majors.each(postgres_majors.ALL))
def test_deleted_rows_stop_every_start_until_a_repair(webhook, major):
    with CopyingPair(major) as pair:
        bank = pair.bank(webhook, deletes=True)
        missed = stop_and_copy(pair, bank)
        pair.switch_over()
        position = bank.slot("confirmed_flush_lsn")
        for relay in bank.relays:
            assert SKIPPED in refused_start(relay)
        assert bank.slot("confirmed_flush_lsn") == position
        assert "skips commits" in bank.check(69)["found"]
        status = bank.status()
        assert re.search('can bring deleted rows back.*otherwise .* "outrider repair', status)
        plan = bank.run("repair", code=2).stdout
        assert "skips commits" in plan and "can bring deleted rows back" in plan
        assert bank.give_up_gap() == missed


def test_the_former_primarys_snapshot_brings_deleted_rows_back(pair, webhook):
    bank = pair.bank(webhook, deletes=True)
    stop_and_copy(pair, bank)
    pair.switch_over()
    assert SKIPPED in refused_start(bank.relays[0])
    ((name,),) = bank.sql(documented_query("reference/recovery.md", bank.name))
    pair.copy(f"pg_logical/snapshots/{name}")
    bank.start().catch_up().assert_in_order()
    assert not bank.lost()


def test_the_manuals_check_by_hand_tells_whether_a_copy_has_its_snapshot(pair, webhook):
    bank = pair.bank(webhook)
    stop_and_copy(pair, bank)
    check = documented_query("guides/upgrading.md", bank.name)
    assert pair.standby.scalar(check) is False
    pair.copy_snapshots(since=0)
    assert pair.standby.scalar(check) is True


def test_a_repair_sends_kept_rows_in_order(pair, kafka):
    bank = pair.bank(KafkaDestination(kafka), REPORTING)
    stop_and_copy(pair, bank)
    pair.switch_over()
    assert SKIPPED in refused_start(bank.relays[0])
    bank.sql(bank.burst(10))
    bank.run("repair", "--apply")
    assert bank.start().audit() == 0


@pytest.mark.parametrize("deletes", [False, True], ids=["kept", "deleted"])
def test_the_first_stream_of_a_slot_is_judged_too(pair, webhook, deletes):
    bank = pair.bank(webhook, deletes=deletes)
    with open_transaction(pair.primary.connect()):
        for _ in range(2):
            pair.primary.query("CHECKPOINT")
            bank.sql(f"SELECT pg_replication_slot_advance('{bank.name}', pg_current_wal_lsn())")
        bank.run("init", "--apply", "--role", bank.name, "--dsn", bank.dsn())
        pair.copy_slot(bank)
    bank.sql(bank.burst(10))
    missed = bank.booked()
    pair.switch_over()
    if deletes:
        assert SKIPPED in refused_start(bank.relays[0])
        assert bank.give_up_gap() == missed
    else:
        assert bank.start().audit() == 0


@pytest.mark.parametrize("deletes", [False, True], ids=["kept", "deleted"])
def test_a_relay_that_streams_through_does_not_call_the_server_restored(pair, kafka, deletes):
    bank = pair.bank(KafkaDestination(kafka), deletes=deletes, linger_s=0.02)
    pair.restart_within_a_transaction(bank.start())
    pair.copy_slot(bank)
    bank.start_writers().wait_booked(20)
    pair.switch_over()
    bank.wait_booked(20)
    if deletes:
        assert bank.stops() and bank.exit_codes() == [EXIT_FATAL] * 2
        assert SKIPPED in refused_start(bank.relays[0])
        bank.give_up_gap()
    else:
        bank.audit()
    assert "SERVER_RESTORED" not in bank.log()


def test_skipped_commits_that_were_delivered_are_no_gap(pair, kafka):
    bank = pair.bank(KafkaDestination(kafka), deletes=True)
    pair.restart_within_a_transaction(bank.start())
    pair.copy_slot(bank)
    bank.sql(bank.burst(10))
    pair.primary.query("CHECKPOINT")  # The copy becomes consistent here.
    bank.sql(bank.burst(10))
    assert not bank.catch_up().lost()
    pair.switch_over()
    assert not bank.stops()
    assert not bank.lost() and "may be missing" not in bank.log()


@pytest.mark.parametrize("deletes", [False, True], ids=["kept", "deleted"])
def test_a_transaction_that_spans_another_slots_snapshot_is_not_lost_silently(pair, kafka, deletes):
    """The consistent point lies before the slot's position, and the transaction commits after."""
    bank = pair.bank(KafkaDestination(kafka), deletes=deletes)
    pair.restart_within_a_transaction(bank.start())
    with (
        open_transaction(pair.primary.connect()),
        open_transaction(pair.primary.connect(bank.name), "SELECT 1") as spanning,
    ):
        pair.restart_within_a_transaction(bank)
        spanning.cursor().execute("SELECT book(1000000, 0)")
        written = lsn_number(pair.primary.scalar("SELECT pg_current_wal_insert_lsn()::text"))
        pair.primary.query("CHECKPOINT")
        bank.sql("SELECT book(1000001, 1)")
        bank.catch_up().stop()
        pair.copy_slot(bank)
        pair.copy_snapshots(since=written)
    bank.sql("SELECT book(1000002, 0)")
    pair.switch_over()
    if deletes:
        assert "a transaction that was open at" in refused_start(bank.relays[0])
        assert "skips commits" in bank.run("repair", code=2).stdout
        bank.run("repair", "--apply", code=3)
        assert bank.start().lost() == {1000000}
        assert not bank.exit_codes()
    else:
        assert bank.start().audit() == 0


def test_the_transaction_that_prolongs_the_skipping_is_named(pair, webhook):
    bank = pair.bank(webhook, {"source": {"lock_timeout_ms": 4_000}})
    stop_and_copy(pair, bank)
    # The slot's own server shows the same once its snapshots are gone, and no promotion ends a
    # transaction there.
    with open_transaction(pair.primary.connect()) as blocker:
        pair.primary.query("CHECKPOINT")
        subprocess.run(f"rm {pair.primary.data_dir}/pg_logical/snapshots/*", shell=True, check=True)
        relay = bank.relays[0]
        relay.start(wait_ready=False)
        named = f"until the open transaction of process {blocker.get_backend_pid()} ends"
        wait_until(lambda: named in relay.get("/readyz")[1], PATIENCE_S, "the status")
        relay.wait_for_log("until a long transaction ends")
        bank.sql(bank.burst(10))
    assert bank.start().audit() == 0


@pytest.mark.parametrize(("plugin", "language"), [("pgoutput", "ja_JP"), ("wal2json", "ru_RU")])
def test_the_servers_language_does_not_matter(webhook, monkeypatch, plugin, language):
    locales = cleanup.temporary_directory("outrider-locales-")
    name = f"{language}.UTF-8"
    subprocess.run(["localedef", "-i", language, "-f", "UTF-8", f"{locales}/{name}"], check=True)
    subprocess.run(["chmod", "-R", "a+rX", locales], check=True)
    monkeypatch.setenv("LOCPATH", locales)
    with CopyingPair(INSTALLED, settings={"lc_messages": name}) as pair:
        bank = pair.bank(webhook, {"source": {"plugin": plugin}}, deletes=True)
        missed = stop_and_copy(pair, bank)
        pair.switch_over()
        assert SKIPPED in refused_start(bank.relays[0])
        assert bank.slot("plugin") == plugin and bank.give_up_gap() == missed
        log = pair.standby.log_text()
        assert "consistent point" not in log and re.search(
            "一貫性ポイント|точку согласованности", log
        )
