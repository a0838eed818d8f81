"""A possible gap of one table closes only by the checks that a gap of the slot has to pass."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.receipts import PLAIN, rows_sql

pytestmark = pytest.mark.usefixtures("reporting")

# Beyond the newest 100,000 rows, the receipts know earlier rows only by their time.
LARGE = f"{PLAIN}; " + rows_sql(101_000, "earlier", "now() - n * interval '1 second'")
BACKDATED = rows_sql(20, created_at="now() - interval '3 days'")
UNSENT = "older than its receipts"
CLOSED = "a possible gap is closed"


def unpublished(r, statement):
    leave, join = (f"ALTER PUBLICATION {r.slot} {verb} TABLE outbox" for verb in ("DROP", "ADD"))
    return f"{leave}; {statement}; {join}"


def begin(receipts, **options):
    r = receipts(LARGE, **options).start()
    r.write("before")
    return r.wait_verified()


def assert_stays_open(r):
    def is_judged():
        return CLOSED in r.relay.log_text() or any(UNSENT in gap["cause"] for gap in r.gaps())

    wait_until(is_judged, 60, "a verdict on the gap", 0.2)
    assert r.wait_verified().arrived() == ["before"]
    assert [gap["table"] for gap in r.gaps() if UNSENT in gap["cause"]] == ["public.outbox"]


@pytest.mark.parametrize("relay", ["running", pytest.param("stopped", marks=pytest.mark.full)])
def test_backdated_rows_of_a_migration_keep_its_gap_open(receipts, relay):
    r = begin(receipts)
    if relay == "stopped":
        r.stop()
    r.sql(unpublished(r, BACKDATED))
    if relay == "stopped":
        r.start()
    assert_stays_open(r)
    assert UNSENT in outrider("repair", "--apply", "-c", r.relay.config_path, code=3).stdout


def test_so_do_those_of_a_writer_that_commits_after_the_gap_was_found(receipts):
    r = begin(receipts)
    r.stop()
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as writer:
        r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
        writer.cursor().execute(BACKDATED)
        r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox")
        assert r.start().wait_verified().gaps()
        writer.commit()
    assert_stays_open(r)


@pytest.mark.full
def test_a_gap_whose_rows_were_sent_still_closes(receipts):
    r = begin(receipts)
    r.sql(unpublished(r, rows_sql(20)))
    r.wait_missing(20)
    assert r.send_missing() == 20
    r.wait_no_gap()
