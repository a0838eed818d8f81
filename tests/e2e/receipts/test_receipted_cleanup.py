"""The clean-up deletes every row that has its receipts, and no other."""

import contextlib
import re

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.failovers import failover_rig
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.matrix_site import KafkaDestination
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, plain
from support.rigs.receipts import PARTITIONED, PLAIN, payloads, rows_sql
from support.rigs.recovering import SENDING, drop_sql
from support.rigs.relay import Relay
from support.rigs.rig import merged

pytestmark = pytest.mark.usefixtures("reporting")

KEEPING = {"cleanup": {"retention_ms": 3_600_000}}


def test_rows_that_a_slot_skips_within_the_margin_stay(receipts):
    r = receipts(over=CLEANING).start()
    r.wait_cleaned()
    r.wait_confirmed()
    r.kill()
    r.sql(rows_sql(10))
    r.advance_slot()
    r.start_past_gap()
    r.wait_cleaned()
    assert r.left() == sorted(payloads(10))
    r.wait_missing(10)


def test_rows_that_were_written_unlogged_before_a_crash_stay(receipts):
    over = merged(CLEANING, {"outbox": {"tables": ["publ*.outbox"]}})
    r = receipts(PLAIN, "--all-tables", over=over).start()
    r.wait_cleaned()
    r.stop()
    for statement in ("SET UNLOGGED; " + rows_sql(3), "SET LOGGED"):
        r.sql(f"ALTER TABLE outbox {statement}")
    r.crash_server()
    r.start_past_gap()
    # The table stays quiet until there is a verdict, so its counters, which are reset, add up.
    verdict = "rows are missing|the catalogue changed, and no row was missed"
    wait_until(lambda: re.search(verdict, r.relay.log_text()), 60, "a verdict", 0.2)
    r.wait_cleaned()
    assert r.left() == payloads(3)
    r.wait_missing(3)


def test_a_filtered_row_whose_type_is_corrected_stays_until_it_is_sent(receipts):
    over = {"filter": {"include": ["made"]}, "cleanup": {"other_slots": [], "other_types": ["log"]}}
    r = receipts(over=merged(CLEANING, over)).start()
    r.wait_cleaned()
    r.write("mistyped", event_type="'mdae'")
    r.write("unwanted", event_type="'log'")
    r.wait_left(["mistyped"])
    r.sql("UPDATE outbox SET event_type = 'made'")
    r.wait_cleaned()
    assert r.left() == ["mistyped"]
    assert r.send_missing() == 1
    r.wait_left([])
    assert r.arrived() == ["mistyped"]


def test_a_partition_that_hid_rows_before_the_first_start_is_reported(receipts):
    r = receipts(PARTITIONED, trigger=False)
    r.sql("ALTER TABLE outbox DETACH PARTITION child")
    r.write(*payloads(2), table="child", number="0")
    r.sql("ALTER TABLE outbox ATTACH PARTITION child DEFAULT")
    r.start().relay.wait_for_log("rows are missing", 20)
    assert r.send_missing() == 2


def test_a_partitioned_table_that_was_swapped_in_and_out_before_a_crash_is_a_gap(receipts):
    r = receipts(PARTITIONED, "--all-tables", over={"outbox": {"tables": ["publ*.outbox"]}}).start()
    r.write("first")
    r.stop()
    r.sql("CREATE TABLE next (LIKE outbox INCLUDING ALL) PARTITION BY LIST (part)")
    r.sql("CREATE TABLE next_child PARTITION OF next DEFAULT")
    r.write("copy", table="next")
    r.sql("ALTER TABLE outbox RENAME TO old; ALTER TABLE next RENAME TO outbox")
    r.write("event")
    r.sql("ALTER TABLE outbox RENAME TO retired; ALTER TABLE old RENAME TO outbox")
    r.crash_server()
    r.start().relay.wait_for_log(GAP_POSSIBLE, 20)
    r.write("last")
    r.sql("SELECT pg_sleep(1)")  # Only then is a receipt evidence.
    assert r.count_missing() == r.count_missing() == 0
    assert set(r.arrived()) == {"first", "last"}
    assert [gap["kind"] for gap in r.gaps()] == ["possible"]


@pytest.mark.parametrize("fault", ["crash", "gap"])
def test_delivered_rows_go_after_a_fault(receipts, fault):
    r = receipts(over=KEEPING).start()
    r.wait_first_round()
    r.stop()
    r.start().sql(rows_sql(20, "seen"))
    for _ in range(3):  # The slot's restart_lsn passes the last checkpoint of the relay.
        r.sql("CHECKPOINT")
        r.wait_confirmed()
    r.kill()
    r.crash_server() if fault == "crash" else r.drop_slot()
    r.configure({**CLEANING, "source": {"create_slot": True}}).start_past_gap()
    r.wait_cleaned()
    assert r.left() == []


@pytest.mark.full
def test_delivered_rows_go_when_the_standby_relay_wins_a_switchover(kafka):
    with failover_rig(KafkaDestination(kafka), over=KEEPING, receipts=True) as r:
        r.start_and_clean()
        r.sync_slot()
        r.commit(20)
        r.wait_confirmed()
        with Relay(merged(r.pipeline, CLEANING)) as second:
            second.start()
            r.relay.freeze()
            r.standby.wait_replayed(60)
            r.fail_over()
            r.relay.kill()
            wait_until(lambda: not r.left(), 40, "the clean-up to empty the table", 0.3)


def test_the_rows_of_a_snapshot_go(receipts):
    over = merged(CLEANING, {"source": {"snapshot": "initial"}})
    r = receipts(f"{PLAIN}; {rows_sql(30, 'old')}", over=over).start()
    r.wait_left([])
    assert sorted(r.arrived()) == sorted(payloads(30, "old"))


def test_a_backfill_goes_in_few_statements_which_spare_its_unsent_row(receipts):
    r = receipts(over={"cleanup": {"retention_ms": 1_000, "rows_per_second": 1_000_000}})
    r.sql(
        "CREATE SEQUENCE deletes; CREATE FUNCTION counted() RETURNS trigger SECURITY DEFINER AS"
        " $$ BEGIN PERFORM nextval('deletes') FROM (SELECT FROM gone LIMIT 1) g; RETURN NULL;"
        " END $$ LANGUAGE plpgsql; CREATE TRIGGER counted AFTER DELETE ON outbox"
        " REFERENCING OLD TABLE AS gone EXECUTE FUNCTION counted();"
        " ALTER TABLE outbox SET (fillfactor = 15)"
    )
    r.configure({"cleanup": {"retention_ms": 0}}).start().sql(rows_sql(21_000, "row", "now()"))
    r.sql("UPDATE outbox SET id = gen_random_uuid() WHERE payload = 'row10000'")
    r.wait_missing(1)
    r.stop()
    r.configure(CLEANING).start()
    r.wait_left(["row10000"])
    assert "at least 1 rows" in r.wait_blocked("not_known_published")["not_known_published"]
    # Eight, or twice as many if the round was broken off. Of the usual size there would be 30.
    assert r.sql("SELECT last_value FROM deletes")[0][0] <= 18


def test_a_partition_is_dropped_only_against_receipts(receipts):
    days = (
        f"CREATE TABLE day{n} PARTITION OF outbox"
        f" FOR VALUES FROM ('2020-01-0{n}') TO ('2020-01-0{n + 1}')"
        for n in (1, 2)
    )
    table = plain().replace("(id, part)", "(id, created_at)") + " PARTITION BY RANGE (created_at)"
    dropping = merged(CLEANING, {"cleanup": {"method": "drop_partitions"}})
    r = receipts("; ".join([table, *days]), over=dropping)
    r.configure({"cleanup": {"retention_ms": 0}}).start()
    r.sql(rows_sql(2, "seen", "timestamptz '2019-12-31 12:00' + n * interval '1 day'"))
    r.configure(dropping).hide(rows_sql(1, created_at="'2020-01-02 13:00'"))
    r.wait_left(["hidden1", "seen2"])
    planned = outrider("cleanup", "--dry-run", "-c", r.relay.config_path).stdout
    assert "day2: stays, since 1 of its 2 rows" in planned
    assert r.send_missing() == 1
    r.wait_left([])
    assert r.sql("SELECT to_regclass('day1'), to_regclass('day2')") == [(None, None)]


@contextlib.contextmanager
def neighbour(r, types, **over):
    """A second pipeline on the same table, in a file of its own."""
    slot = f"{r.slot}_b"
    own = {
        "source": {"slot": slot, "publication": slot},
        "route": {"topic": f"{r.topic}-b"},
        "filter": {"include": types},
        "cleanup": {"retention_ms": 0, "other_slots": []},
        **over,
    }
    with Relay(merged(r.pipeline, own)) as relay:
        socket_in(relay)
        admin = ("--role", r.slot, "--dsn", r.cluster.dsn(r.dbname))
        outrider("init", "--apply", "-c", relay.config_path, *admin)
        yield relay


def test_a_row_waits_for_every_pipeline_that_selects_it(receipts):
    r = receipts(over=CLEANING)
    with neighbour(r, ["paid"]) as other:
        r.start().write("for both", event_type="'paid'")
        r.write("for one")
        r.wait_left(["for both"])
        assert f"{r.slot}_b" in r.wait_blocked("not_known_published")["not_known_published"]
        other.start()
        r.wait_left([])


def test_the_advice_after_a_widened_filter_loses_no_event(receipts):
    r = receipts(over=KEEPING)
    r.configure({"cleanup": {"other_slots": [f"{r.slot}_b"]}})
    with neighbour(r, ["paid"]) as other:
        other.start()
        r.start().write("wanted later")
        r.stop()
        r.write("paid", event_type="'paid'")
        r.consumer.wait_for(f"{r.topic}-b", 1, 30)
        other.stop()
        other.config["pipelines"][0]["filter"]["include"].append("made")
        other.write_config()
        other.start()
        r.configure(CLEANING).start()
        advice = r.wait_blocked("not_known_published")["not_known_published"]
        assert "delete them yourself" not in advice and f"{r.slot}_b" in advice
        r.wait_left(["wanted later"])
        obeyed(other, "republish", "--where", "true")
        r.wait_left([])
    assert [each.value for each in r.consumer.read(f"{r.topic}-b")] == [b"paid", b"wanted later"]


@pytest.mark.parametrize(
    "known_by",
    [
        "its start",
        pytest.param("the file", marks=pytest.mark.full),
        pytest.param("the list", marks=pytest.mark.full),
    ],
)
def test_a_new_tenant_waits_for_a_pipeline_that_is_down_without_its_slot(receipts, known_by):
    r = receipts(over=merged(CLEANING, {"outbox": {"tables": ["public.outbox*"]}}))
    slot = f"{r.slot}_b"
    forget_patterns = "DELETE FROM outrider.receipt_tables WHERE outbox = '' RETURNING slot"
    narrower = {"exclude_tables": ["public.outbox_own"]}
    with neighbour(r, ["made"], outbox=narrower, **SENDING) as other:
        recorded_by_init = r.sql(forget_patterns)
        other.start()
        if known_by == "the list":
            r.configure({"cleanup": {"other_slots": [slot]}})
        r.start().write("before")
        r.wait_left([])
        other.stop()
        r.sql(drop_sql(slot))
        if known_by == "the file":  # An earlier release ran it last, and it cannot connect now.
            r.sql(forget_patterns)
            r.stop()
            down = {"name": "b", "source": {"dsn": "host=127.0.0.1 port=1 dbname=down"}}
            r.relay.config["pipelines"].append(merged(other.config["pipelines"][0], down))
            r.relay.write_config()
            r.start(wait_ready=False)
        for table in ("outbox_new", "outbox_own"):
            r.sql(f"{plain(table=table)}; GRANT SELECT, DELETE ON {table} TO {r.slot}")
        r.sql(rows_sql(20, "new", table="outbox_new"))
        r.records(21)
        if known_by == "the list":
            r.wait_blocked("other_slot")
        else:
            r.wait_cleaned("outbox_own")
        assert r.left("outbox_new") == sorted(payloads(20, "new"))
        if known_by != "the list":
            assert slot in r.wait_blocked("not_known_published")["not_known_published"]
        other.start()
        r.wait_left([], "outbox_new")
    arrived = [each.value.decode() for each in r.consumer.read(f"{r.topic}-b")]
    assert arrived == ["before", *payloads(20, "new")]
    assert (f"{slot}/verified",) in recorded_by_init
