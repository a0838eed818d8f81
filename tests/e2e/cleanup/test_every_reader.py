"""The clean-up waits for each pipeline that it can know of, although no file asks it to."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, InitRig, plain
from support.rigs.rig import merged
from support.rigs.shared_outbox import SharedOutbox

ROWS = 500
POLLS = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}
NO_RECEIPTS = {"delivery": {"receipts": "off"}}


class TwoReaders(SharedOutbox):
    """No pipeline has a filter, and none has cleanup.other_slots."""

    def __init__(self, cluster, kafka, over):
        self.others, self._apart = {}, []
        InitRig.__init__(self, cluster, kafka, plain(), over=merged(CLEANING, over))

    def add(self, name, over):
        self.others[name] = self.another(name, over)
        return self.configure({})

    def fill(self):
        self.sql("INSERT INTO outbox (payload) SELECT generate_series(1, %s)", (ROWS,))
        self.records(ROWS)

    def wait_kept_for(self, reader):
        """Until the clean-up has tried all rows."""
        tried = f"at least {ROWS} rows"
        wait_until(lambda: tried in self.kept() or not self.left(), 40, "a verdict", 0.2)
        assert len(self.left()) == ROWS, "the clean-up has deleted rows that a reader has not sent"
        assert reader in self.kept()

    def kept(self):
        return self.obstacles().get("not_known_published", "")


@pytest.fixture
def readers(victim_postgres, victim_kafka):
    with contextlib.ExitStack() as stack:
        yield lambda over: stack.enter_context(
            contextlib.closing(TwoReaders(victim_postgres, victim_kafka, over))
        )


@pytest.mark.parametrize(
    ("cleaner", "other"),
    [({}, POLLS), (POLLS, {"source": {"mode": "wal", "create_slot": True}})],
    ids=["the_other_polls", "the_cleaner_polls"],
)
def test_rows_stay_until_a_paused_pipeline_has_sent_them(readers, cleaner, other):
    r = readers(cleaner).add("other", other).init().start()
    obeyed(r.relay, "pause", "--pipeline", "other")
    r.fill()
    r.wait_kept_for("other")
    planned = outrider("cleanup", "--dry-run", "-c", r.relay.config_path, "--pipeline", "test")
    assert f" 0 rows would be deleted, {ROWS} as old stay" in planned.stdout

    obeyed(r.relay, "resume", "--pipeline", "other")
    assert sorted(map(int, r.sent_by("other", ROWS))) == list(range(1, ROWS + 1))
    r.wait_left()


def test_a_poller_that_a_reload_adds_counts_also_under_another_address(readers):
    r = readers({}).add("other", POLLS).init()
    r.others.clear()
    r.configure({}).start().wait_first_round()
    dsn = r.pipeline["source"]["dsn"].replace("127.0.0.1", "localhost")
    assert dsn != r.pipeline["source"]["dsn"]
    r.add("other", merged(POLLS, {"source": {"dsn": dsn}}))
    obeyed(r.relay, "reload")
    obeyed(r.relay, "pause", "--pipeline", "other")
    r.fill()
    r.wait_kept_for("other")


def test_rows_stay_for_a_stopped_poller_of_another_file(readers):
    r = readers({})
    r.sql("ALTER TABLE outbox DROP retry_after")  # As in the table that `init` creates.
    r.add("other", POLLS).init()
    poller = r.relay_apart(r.others.pop("other")).start()
    wait_until(lambda: r.sql("SELECT FROM outrider.owners WHERE kind = 'table'"), 40, "its record")
    poller.stop()
    r.configure({}).start().fill()
    r.wait_kept_for('polling pipeline "other" of another file')
    assert "start it" in r.kept()
    teardown = ("teardown", "--yes", "-c", poller.config_path, "--dsn", r.cluster.dsn(r.dbname))
    assert f"{ROWS} row(s) of public.outbox are unsent" in outrider(*teardown, code=None).stderr
    poller.start()
    assert sorted(map(int, r.sent_by("other", ROWS))) == list(range(1, ROWS + 1))
    r.wait_left()


def test_rows_stay_for_a_pipeline_that_keeps_no_receipts(readers):
    r = readers({}).add("other", NO_RECEIPTS).init().start()
    r.fill()
    r.wait_kept_for(f'slot "{r.slot_of("other")}" keeps no receipts')
