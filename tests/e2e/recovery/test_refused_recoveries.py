"""The relay sends from the table only what it knows to be unsent, and otherwise stays loud."""

import pytest

from support.rigs.control import command
from support.rigs.neighbours import outrider
from support.rigs.published import COLUMNS, NOW
from support.rigs.receipts import ACCEPTING, PARTITIONED, PLAIN, rows_sql
from support.rigs.recovering import PATIENCE_S, SENDING
from support.rigs.relay import EXIT_CONFIGURATION, check_config, pipeline
from support.rigs.rig import merged
from support.rigs.sending import REPORTING

NOTHING = "nothing is sent from the table"
DELETES = "somebody deletes rows of public.outbox"
OLD = "now() - interval '1 hour'"


def test_a_delete_in_the_gap_stops_until_the_gap_is_accepted(sending):
    r = sending()
    r.write("gone1")
    r.lose().sql("DELETE FROM outbox WHERE payload = 'gone1'")
    r.assert_stops(NOTHING, DELETES, "outrider repair --apply")
    r.configure(ACCEPTING).start().wait_missing(1)
    r.relay.wait_for_log("missing rows are not sent from the table", PATIENCE_S)
    assert r.read_all() == ["before", "gone1"]
    assert [gap["rows_may_be_gone"] for gap in r.gaps() if gap["kind"] == "possible"] == [True]


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("DELETE FROM outbox WHERE number <= 3", DELETES),
        ("UPDATE outbox SET created_at = created_at + interval '1 ms'", DELETES),
        ("TRUNCATE outrider.receipts", "no receipts from before the gap"),
        ("ALTER TABLE outbox ALTER created_at TYPE timestamptz(0)", "no receipts from before"),
        ("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey", "has no primary key"),
        ("DROP TABLE outrider.receipts", "has no receipts on this server"),
    ],
    ids=["purge", "times", "lost_receipts", "time_column", "no_key", "no_receipts"],
)
def test_a_gap_that_the_receipts_cannot_settle_stops_every_start(sending, statement, words):
    sending().lose(f"{rows_sql(5)}; {statement}").assert_stops(NOTHING, words)


def test_logical_messages_stop_at_a_gap(sending):
    r = sending({"outbox": {"messages": {"prefixes": ["outrider"]}}}).lose()
    r.assert_stops(NOTHING, "logical messages")
    assert r.slot_state() is None


def test_the_advice_for_a_gap_from_before_the_receipts_fills_it(sending):
    messages = {"outbox": {"messages": {"prefixes": ["outrider"]}}}
    r = sending(messages, REPORTING).lose()
    r.sql("ALTER TABLE outbox ALTER created_at TYPE timestamptz(0)")
    r.configure(ACCEPTING).start().wait_confirmed(PATIENCE_S)
    _code, lines, warning = command(r.relay, "republish", "--missing")
    assert lines[-1]["delivered"] == 0
    (gap,) = [each for each in r.gaps() if each["rows_may_be_gone"]]
    assert "outrider repair --apply" in gap["hint"]
    outrider("repair", "--apply", "-c", r.relay.config_path, code=3)
    assert r.read_all() == ["before", "missed"]
    assert "leaves out rows from before the receipts" in warning


def test_a_purge_of_rows_below_the_floor_stops_nothing(sending):
    r = sending()
    r.write("old", created_at=OLD)
    r.lose().sql("DELETE FROM outbox WHERE payload = 'old'")
    assert r.start().read_all() == ["before", "old", "missed"]


def test_an_attached_archive_is_reported_and_a_rewritten_table_sends_nothing(sending):
    r = sending(sql=PARTITIONED).lose()
    r.sql(
        "CREATE TABLE archive (LIKE outbox INCLUDING DEFAULTS); INSERT INTO archive (part, number,"
        f" created_at) SELECT 1, n, {OLD} FROM generate_series(1, 50) n;"
        " ALTER TABLE outbox ATTACH PARTITION archive FOR VALUES IN (1);"
        " ALTER TABLE outbox ALTER attempts TYPE bigint; UPDATE outbox SET attempts = 1"
    )
    r.start().wait_missing(50)
    assert r.count_missing() == 50
    assert r.read_all() == ["before", "missed"]


def test_receipts_that_are_lost_under_the_relay_send_no_history(sending):
    r = sending()
    r.count_missing()
    r.sql("TRUNCATE outrider.receipts")
    r.wait_missing(1)
    r.relay.wait_for_log("a recovery begins", PATIENCE_S)
    r.stop()
    assert r.start().count_missing() == 1
    assert r.read_all() == ["before"]


def test_rows_that_waited_in_the_slot_when_the_receipts_began_keep_a_gap_loud(sending):
    r = sending()
    r.stop()
    r.write("waiting")
    r.sql("DROP TABLE outrider.receipts, outrider.receipt_tables, outrider.receipt_pipelines")
    r.init().drop_slot()
    r.assert_stops(NOTHING, "began while the slot still held rows")


def test_a_gap_after_a_run_without_receipts_stays_loud(sending):
    r = sending()
    r.stop()
    own = r.pipeline.pop("delivery")
    r.configure({"delivery": {"receipts": "off"}}).start().write("without a receipt")
    r.pipeline.pop("delivery", None)
    r.lose().configure({"delivery": own}).assert_stops(NOTHING)


def test_a_tenant_that_comes_in_the_gap_is_sent_and_one_that_goes_is_reported(sending):
    def tenant(name):
        return f"CREATE TABLE outbox_{name} {COLUMNS.format(time=NOW)}"

    r = sending({"outbox": {"tables": ["public.outbox*"]}}, sql=f"{PLAIN}; {tenant('gone')}")
    r.lose(f"DROP TABLE outbox_gone; {tenant('new')}").write("new", table="outbox_new")
    assert r.start().read_all() == ["before", "new"]
    assert "public.outbox_gone" in [gap["table"] for gap in r.gaps()]


@pytest.mark.parametrize(
    "over",
    [
        {"delivery": {"on_slot_lost": "stop"}},
        {"delivery": {"receipts": "off"}},
        {"delivery": {"witness": False}},
        {"source": {"allow_row_filter": True}},
        {"source": {"snapshot": "only"}},
    ],
)
def test_a_setting_that_contradicts_it_is_refused(over):
    sends = merged(pipeline("host=127.0.0.1 dbname=shop", "127.0.0.1:9092"), SENDING)
    done = check_config({"version": 1, "pipelines": [merged(sends, over)]})
    assert done.returncode == EXIT_CONFIGURATION
    assert "contradicts delivery.on_missed_rows: send" in done.stderr
