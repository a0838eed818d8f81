"""The last release is replaced in the middle of an incident, or as a pair under load.

No test runs today's `init`, and each is judged by what a consumer reads.
"""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.field_faults import EXACTLY_ONCE, LETTERS, letters
from support.rigs.installation import NO_RECEIPTS
from support.rigs.log_messages import GAP_FOUND, GAP_POSSIBLE
from support.rigs.neighbours import outrider
from support.rigs.open_gaps import open_gaps, wait_gaps
from support.rigs.positions import pass_idle_wal
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import EXIT_FATAL, EXIT_OK
from support.rigs.rig import first_appearances, merged
from support.stored.incidents import LARGE, RECOVERING, ROWS, SNAPSHOTTING, KafkaSite, WebhookSite

#: Exactly once has always stored the exact position.
WITH_MARGIN = pytest.mark.parametrize("site", ["kafka", "checkpoint_table"], indirect=True)
NOT_HELD = [number for number in range(1, ROWS + 1) if number != ROWS // 2]


@pytest.fixture(params=["kafka", "exactly_once", "checkpoint_table"])
def site(request, victim_postgres, victim_kafka):
    with contextlib.ExitStack() as stack:

        def make(over=None, **options):
            if request.param == "checkpoint_table":
                made = WebhookSite(victim_postgres, over, **options)
            else:
                guarantee = EXACTLY_ONCE if request.param == "exactly_once" else {}
                over = merged(guarantee, over or {})
                made = KafkaSite(victim_postgres, victim_kafka, over, **options)
            return stack.enter_context(contextlib.closing(made))

        yield make


def assert_reads(r, numbers, after_crash=False):
    """The consumer has these in order. After a crash, only exactly once rules out repeats."""
    numbers = list(numbers)
    wait_until(lambda: numbers[-1] in r.read(), PATIENCE_S, "the last event", 0.2)
    r.wait_confirmed(PATIENCE_S)
    may_repeat = after_crash and r.pipeline.get("delivery", {}).get("guarantee") != "exactly_once"
    assert (first_appearances(r.read()) if may_repeat else r.read()) == numbers


def assert_no_alarm(relay):
    assert open_gaps(relay) == []
    assert [alarm for alarm in (GAP_FOUND, GAP_POSSIBLE) if alarm in relay.log_text()] == []


def test_rows_that_were_reported_as_missing_still_wait_for_a_person(site, release):
    r = site().prepare(release)
    r.start(program=release).insert("1")
    r.stop()
    r.singles(3, start=3)
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    r.configure({"delivery": {"on_slot_lost": "recreate"}}).start(program=release)
    wait_until(
        lambda: any(gap.get("rows") == 3 for gap in open_gaps(r.relay)), PATIENCE_S, "the gap"
    )
    numbers = [gap["number"] for gap in open_gaps(r.relay)]
    r.stop()

    del r.pipeline["delivery"]["on_slot_lost"]
    r.configure({}).start().insert("2")
    assert obeyed(r.relay, "republish", "--missing", "--dry-run")["matched"] == 3
    assert_reads(r, [1, 2])
    assert [gap["number"] for gap in open_gaps(r.relay)] == numbers
    obeyed(r.relay, "republish", "--missing")
    assert_reads(r, range(1, 6))
    wait_until(lambda: not open_gaps(r.relay), PATIENCE_S, "the gap to close", 0.2)


@pytest.mark.parametrize("loss", ["dropped", "advanced"])
def test_a_slot_that_was_lost_before_the_upgrade_still_waits_for_a_person(site, release, loss):
    """Nothing in that checkpoint tells production from a copy of it."""
    r = site().prepare(release)
    r.start(program=release).insert("1")
    assert_reads(r, [1])
    r.stop()
    r.singles(3, start=2)
    if loss == "dropped":
        r.sql("SELECT pg_drop_replication_slot(%s)", (r.slot,))
    else:
        r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    for _ in range(2):  # The second start reads what the first has converted.
        assert r.start(wait_ready=False).relay.wait(PATIENCE_S) == EXIT_FATAL
        assert "may be a copy" in r.relay.log_text()
        assert r.read() == [1]
    outrider("repair", "--apply", "-c", r.relay.config_path)
    r.start().insert("5")
    assert_reads(r, range(1, 6))


def test_a_gap_that_only_the_checkpoint_knows_stays_open(site, release):
    r = site({"delivery": {"receipts": "off"}}).prepare(release)
    r.start(program=release).insert("1")
    r.wait_confirmed(PATIENCE_S)
    wait_until(lambda: r.checkpoint().get("catalog"), PATIENCE_S, "a stored check")
    r.sql(
        f"ALTER PUBLICATION {r.slot} DROP TABLE outbox; INSERT INTO outbox (payload) VALUES ('0');"
        f" ALTER PUBLICATION {r.slot} ADD TABLE outbox"
    )
    (before,) = wait_gaps(r.relay)
    r.stop()

    for number in (2, 3):  # The second start reads what the first has converted.
        r.start().insert(str(number))
        assert_reads(r, range(1, number + 1))
        (gap,) = open_gaps(r.relay)
        facts = ("number", "kind", "table", "message")
        assert [gap[fact] for fact in facts] == [before[fact] for fact in facts]
        r.stop()


def test_a_parked_key_stays_parked_and_is_released_in_order(site, release):
    r = site({"dead_letters": {"on_poison": "park_key", "automatic_retry": "off"}})
    r.prepare(release).start(program=release)
    r.insert("3 " + "x" * LARGE, "4", key="parked")
    r.insert("1", key="free")
    stored = letters(r, 2)
    r.stop()
    r.accept_all()

    r.start().insert("5", key="parked")
    r.insert("2", key="free")
    assert_reads(r, [1, 2])
    assert letters(r, 3)[:2] == stored
    obeyed(r.relay, "dead-letters", "release", "parked")
    wait_until(lambda: not r.sql(LETTERS), PATIENCE_S, "the dead letters to be sent")
    r.insert("6", key="parked")
    assert_reads(r, range(1, 7))
    assert_no_alarm(r.relay)


def test_an_unfinished_snapshot_goes_on(site, release):
    r = site(SNAPSHOTTING)
    r.prepare(release).stop_in_snapshot(release)
    r.insert(str(ROWS + 1))
    r.start(wait_ready=False)
    assert_reads(r, [*NOT_HELD, ROWS + 1], after_crash=True)
    assert r.read().count(1) == 1, "the snapshot began anew"
    assert r.has_sent_held_row()
    assert_no_alarm(r.relay)


@pytest.mark.parametrize("site", ["exactly_once"], indirect=True)
def test_a_snapshot_that_was_begun_by_the_key_is_finished_so(site, release):
    """The column `number` runs against the key, so a change of order would skip and repeat rows."""
    r = site(SNAPSHOTTING)
    r.prepare(release).stop_in_snapshot(release, numbers_descend=True)
    r.start(wait_ready=False)
    assert_reads(r, NOT_HELD, after_crash=True)


def test_an_unfinished_recovery_goes_on(site, release):
    r = site(RECOVERING)
    r.prepare(release).stop_in_recovery(release)
    r.insert(str(ROWS + 1))
    r.start(wait_ready=False)
    assert_reads(r, [0, *NOT_HELD, ROWS + 1], after_crash=True)
    assert r.has_sent_held_row()
    wait_until(lambda: not open_gaps(r.relay), PATIENCE_S, "the gap to close", 0.2)


def killed_with_margin(site, release):
    """The slot has moved on behind the last checkpoint, and the rows 11 to 20 are unsent."""
    r = site({"delivery": {"receipts": "off"}}, setup=NO_RECEIPTS).prepare(release)
    r.start(program=release).singles(10)

    def slot_is_within_the_margin():
        pass_idle_wal(r)
        stored = r.checkpoint()
        ((is_within,),) = r.sql(
            "SELECT confirmed_flush_lsn > %s AND confirmed_flush_lsn < %s"
            " FROM pg_replication_slots WHERE slot_name = %s",
            (stored["flushed_lsn"], stored["lsn"], r.slot),
        )
        return is_within

    wait_until(slot_is_within_the_margin, PATIENCE_S, "a checkpoint with a margin")
    r.kill()
    r.singles(10, start=11)
    return r


@WITH_MARGIN
def test_a_checkpoint_with_its_margin_raises_no_gap(site, release):
    r = killed_with_margin(site, release)
    for last in (20, 30):  # The second start reads what the first has converted.
        r.start()
        assert_reads(r, range(1, last + 1), after_crash=True)
        assert_no_alarm(r.relay)
        r.kill()
        r.singles(10, start=last + 1)


@WITH_MARGIN
def test_the_margin_ends_with_the_first_start(site, release):
    r = killed_with_margin(site, release).start()
    assert_reads(r, range(1, 21), after_crash=True)
    r.kill()
    r.insert("21")
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    assert r.start(wait_ready=False).relay.wait(PATIENCE_S) == EXIT_FATAL


@contextlib.contextmanager
def load(r):
    """Writes the rows 1, 2 and so on; yields the list of those that are committed."""
    written, done = [], threading.Event()

    def write():
        with contextlib.closing(r.cluster.connect(r.dbname)) as connection:
            while not done.wait(0.02):
                number = len(written) + 1
                connection.cursor().execute("INSERT INTO outbox (payload) VALUES (%s)", (number,))
                written.append(number)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield written
        finally:
            done.set()
            writer.result()


@pytest.mark.parametrize("receipts", ["auto", "off"])
def test_a_pair_is_upgraded_by_the_steps_of_the_guide(site, release, receipts):
    r = site({"delivery": {"receipts": receipts}}).prepare(release)
    first, second = r.relay, r.another_relay()
    socket_in(second)

    def relay_more(active):
        r.relay, goal = active, len(written) + 30
        wait_until(lambda: len(written) >= goal, PATIENCE_S, "more rows")
        r.wait_confirmed(PATIENCE_S)
        assert active.role() == "active"

    with first, second:
        first.start(program=release)
        second.start(program=release)
        with load(r) as written:
            relay_more(first)
            assert second.stop() == EXIT_OK
            assert second.start().role() == "standby"
            relay_more(first)
            for leaving, staying in ((first, second), (second, first)):
                assert leaving.stop() == EXIT_OK
                relay_more(staying)
                assert leaving.start().role() == "standby"
        assert_reads(r, written)
        for relay in (second, first):
            assert_no_alarm(relay)
            assert relay.stop() == EXIT_OK
