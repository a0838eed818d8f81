"""Rows that the catalogue keeps from the stream, named after what users of other relays saw."""

import os
import re
import threading
import time

import pytest

from support.cleanup import TIME_SCALE, wait_until
from support.rigs.installation import NO_RECEIPTS
from support.rigs.log_messages import CATALOGUE_CHANGED, GAP_POSSIBLE
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL

pytestmark = pytest.mark.usefixtures("reporting")

PLUGINS = pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
#: Looks at the catalogue every 150 ms.
FAST = {"source": {"watch_interval_ms": 50}}
#: A piece of the statement that a look at the catalogue is.
LOOK = b"AS oldest_xid"
SWAP = """ALTER TABLE outbox RENAME TO outbox_old;
          CREATE TABLE outbox (LIKE outbox_old INCLUDING ALL);"""
LOST = "INSERT INTO outbox (payload) VALUES ('lost');"


@pytest.fixture
def rig(rig, victim_postgres):
    """Rigs on a server that logs its statements, so that the looks can be counted."""
    victim_postgres.set("log_statement", "all")
    return rig


def stopped_for(relay, *words):
    assert relay.wait(timeout_s=15) == EXIT_FATAL, relay.log_text()[-3000:]
    stop = relay.log_text().splitlines()
    stop = [line for line in stop if "may have hidden outbox rows" in line][-1]
    for word in words:
        assert word in stop, stop
    return stop


def possible_gaps(relay):
    """The receipts add a gap of the other kind once they have found a hidden row."""
    return sum(value for sample, value in relay.metrics().items()
               if sample.startswith("outbox_gaps{") and 'kind="possible"' in sample)


def doubted(relay, *words):
    """The relay goes on with an open gap. Returns its warning."""
    relay.wait_for_log(GAP_POSSIBLE)
    warning = [line for line in relay.log_text().splitlines() if GAP_POSSIBLE in line][-1]
    for word in words:
        assert word in warning, warning
    assert possible_gaps(relay) == 1
    return warning


def looked(r):
    """At least one look at the catalogue has been taken since."""
    with open(r.cluster.log_path, "rb") as log:
        start = log.seek(0, os.SEEK_END)

        def second_began():
            """One statement at a time, so the first one has been answered and judged."""
            assert r.relay.running(), r.relay.log_text()[-3000:]
            log.seek(start)
            return log.read().count(LOOK) >= 2

        wait_until(second_began, 30, "two looks at the catalogue")
    assert r.relay.running(), r.relay.log_text()[-3000:]


# What stops -----------------------------------------------------------------------------------


def test_table_taken_out_of_the_publication_and_added_again_is_not_passed_over(rig):
    """Both bounds are named, and the next start still has the gap."""
    r = rig(over=FAST).start()
    r.insert("1")
    r.expect([1])
    looked(r)
    # Keeps the server from moving the slot past the change on its own, as it does every 15 s.
    older = r.cluster.connect(r.dbname, autocommit=False)
    older.cursor().execute("SELECT pg_current_xact_id()")
    # One transaction, or a look in between would report a change that lasts.
    r.sql(f"BEGIN; ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    r.insert("lost")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox; COMMIT")
    stop = doubted(r.relay, "taken out of publication", "and before", "repair --apply",
                   "age(xmin)")
    lower, upper = re.search(r"after (\S+) and before (\S+) may", stop).groups()
    assert r.sql("SELECT %s::pg_lsn < %s::pg_lsn", (lower, upper)) == [(True,)]
    assert r.relay.stop() == 0
    r.relay.start()
    assert possible_gaps(r.relay) == 1
    older.close()
    r.insert("2")
    r.expect([1, 2])


def test_dropped_membership_stops_and_the_next_start_is_refused_until_it_is_back(rig):
    r = rig(over=FAST).start()
    looked(r)
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    stopped_for(r.relay, "is not in publication", "still in force",
                f"ALTER PUBLICATION {r.slot} ADD TABLE public.outbox")
    r.relay.start(wait_ready=False)
    assert r.relay.wait() == EXIT_CONFIGURATION
    assert "never arrive" in r.relay.log_text().splitlines()[-1] + r.relay.log_text()


@pytest.mark.parametrize("statement, words", [
    ("ALTER PUBLICATION {slot} SET TABLE outbox WHERE (aggregate_id <> 'k')", "row filter"),
    ("ALTER PUBLICATION {slot} SET TABLE outbox"
     " (id, aggregate_type, aggregate_id, event_type, payload)", "column list in publication"),
    ("ALTER PUBLICATION {slot} SET (publish = 'update')", "does not publish inserts"),
    (SWAP, "is not in publication"),
    ("ALTER TABLE outbox RENAME TO events", "(public.outbox -> public.events)"),
    ("DROP TABLE outbox", "does not exist any more"),
], ids=["filter", "columns", "publish", "swap", "rename", "drop"])
def test_catalogue_drift_under_pgoutput_is_loud(rig, statement, words):
    r = rig(over=FAST).start()
    looked(r)
    r.sql("BEGIN; " + statement.format(slot=r.slot) + "; COMMIT")
    stopped_for(r.relay, words, "may never arrive")


def test_a_dropped_publication_is_loud_on_an_idle_server(rig):
    """Before PostgreSQL 18 the next write to any table, also a receipt, ends the stream first."""
    r = rig(over=FAST, setup=NO_RECEIPTS).start()
    looked(r)
    r.sql(f"DROP PUBLICATION {r.slot}")
    stopped_for(r.relay, "does not exist any more", "may never arrive")


def test_a_dropped_publication_is_loud_whether_the_stream_or_the_watch_meets_it_first(rig):
    r = rig(over=FAST).start()
    looked(r)
    r.sql(f"DROP PUBLICATION {r.slot}; UPDATE outrider.receipt_pipelines SET format = format")
    assert r.relay.wait(timeout_s=15) == EXIT_FATAL
    told = "does not exist any more|was missing when rows were written"
    assert re.search(f'publication \\\\?"{r.slot}.*({told})', r.relay.log_text())


@pytest.mark.parametrize("statement, words", [
    ("ALTER TABLE outbox RENAME TO events", "(public.outbox -> public.events)"),
    ("CREATE SCHEMA attic; ALTER TABLE outbox SET SCHEMA attic", "-> attic.outbox"),
    ("ALTER TABLE outbox SET UNLOGGED", "became unlogged"),
], ids=["rename", "schema", "unlogged"])
def test_outbox_table_renamed_or_unlogged_under_wal2json_is_loud(rig, statement, words):
    """The plugin goes by the name, and an unlogged table is not in the WAL."""
    r = rig(plugin="wal2json", over=FAST).start()
    looked(r)
    r.sql("BEGIN; " + statement + "; COMMIT")
    stopped_for(r.relay, words)


@pytest.mark.parametrize("plugin, statement, words", [
    ("pgoutput", SWAP + LOST + "COMMIT; BEGIN; ALTER PUBLICATION {slot} ADD TABLE outbox",
     "replaced by another table"),
    ("wal2json", "ALTER TABLE outbox RENAME TO events; INSERT INTO events (payload) VALUES ('lost');"
                 "ALTER TABLE events RENAME TO outbox", "had another name"),
], ids=["late", "back"])
def test_a_change_that_hid_rows_and_is_over_opens_a_gap(rig, plugin, statement, words):
    r = rig(plugin=plugin, over=FAST).start()
    looked(r)
    r.relay.freeze()
    # A check in flight could run between two commits, and find the change still in force.
    busy = ("SELECT 1 FROM pg_stat_activity WHERE datname = current_database()"
            " AND state = 'active' AND backend_type = 'client backend' AND pid <> pg_backend_pid()")
    wait_until(lambda: not r.sql(busy), 30, "the relay's last check to end")
    r.sql("BEGIN; " + statement.format(slot=r.slot) + "; COMMIT")
    r.relay.thaw()
    doubted(r.relay, words, "may never arrive")


def test_a_table_that_stood_in_under_pgoutput_is_not_ruled_out(rig):
    r = rig(over=FAST).start()
    looked(r)
    r.sql(SWAP + LOST + "DROP TABLE outbox; ALTER TABLE outbox_old RENAME TO outbox")
    r.relay.wait_for_log(GAP_POSSIBLE)
    assert "had another name" in r.relay.log_text()


def test_partitions_under_their_own_names_are_loud(rig):
    r = rig(over=FAST, table=None)
    r.sql("CREATE TABLE outbox (id uuid DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'o',"
          " aggregate_id text, event_type text DEFAULT 'made', payload text, day int DEFAULT 1)"
          " PARTITION BY LIST (day);"
          "CREATE TABLE outbox_1 PARTITION OF outbox FOR VALUES IN (1)")
    r.start()
    r.insert("1")
    r.expect([1])
    r.sql("CREATE TABLE outbox_2 PARTITION OF outbox FOR VALUES IN (2)")
    r.relay.wait_for_log(CATALOGUE_CHANGED)
    assert r.relay.running()
    r.sql(f"ALTER PUBLICATION {r.slot} SET (publish_via_partition_root = false)")
    stopped_for(r.relay, "under their own names", "publish_via_partition_root = true")


def test_row_of_a_renamed_table_asks_for_a_look_at_once(rig):
    """The next regular look is a minute away; the row itself gives the rename away."""
    r = rig(over={"source": {"watch_interval_ms": 20_000}}).start()
    r.insert("1")
    r.expect([1])
    time.sleep(0.5)
    r.sql("ALTER TABLE outbox RENAME TO events")
    r.sql("INSERT INTO events (aggregate_id, payload) VALUES ('k', '2')")
    began = time.monotonic()
    stopped_for(r.relay, "-> public.events")
    assert time.monotonic() - began < 10 * TIME_SCALE


# The links ------------------------------------------------------------------------------------


def test_lost_control_connection_neither_disturbs_the_stream_nor_hides_drift(rig):
    r = rig(over=FAST).start()
    looked(r)
    for _ in range(3):
        r.cluster.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                        " WHERE application_name = 'outrider_control'")
        looked(r)  # Ended again before it has answered, it would pass for a server's shutdown.
    r.insert("1")
    r.expect([1])
    assert r.relay.metric("outbox_source_losses_total") == 0
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox;"
          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
          " WHERE application_name = 'outrider_control'")
    stopped_for(r.relay, "is not in publication")


def test_drift_while_the_stream_was_away_is_found_at_the_reconnect(rig):
    r = rig(over={"source": {"watch_interval_ms": 50, "reconnect_first_ms": 1_000,
                             "reconnect_max_ms": 1_000}}).start()
    looked(r)
    r.relay.freeze()  # Otherwise it could look or reconnect while the change is in force.
    r.sql("SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity"
          " WHERE datname = current_database() AND application_name LIKE 'outrider%'")
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    r.insert("lost")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox")
    r.relay.thaw()
    doubted(r.relay, "taken out of publication")


def test_refusal_at_a_reconnect_names_the_last_good_position(rig):
    r = rig(over={"source": {"watch_interval_ms": 50, "reconnect_first_ms": 1_000,
                             "reconnect_max_ms": 1_000}}).start()
    looked(r)
    r.cluster.query("SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    assert r.relay.wait() in (EXIT_CONFIGURATION, EXIT_FATAL)
    assert "to be correct at" in r.relay.log_text() or "hidden outbox" in r.relay.log_text()


def test_look_waits_for_no_lock(rig):
    """A migration holds the table for a while: the stream goes on and the looks do too."""
    r = rig(over=FAST).start()
    holder = r.cluster.connect(r.dbname, autocommit=False)
    with holder, holder.cursor() as cursor:
        cursor.execute("LOCK TABLE outbox IN ACCESS EXCLUSIVE MODE")
        looked(r)
        asked = r.cluster.query("SELECT wait_event_type, state FROM pg_stat_activity"
                                " WHERE application_name = 'outrider_control'"
                                " AND wait_event_type = 'Lock'")
        assert asked == []
    holder.close()
    r.insert("1")
    r.expect([1])


# The start ------------------------------------------------------------------------------------


@PLUGINS
def test_no_false_alarm_over_restarts_or_ordinary_changes(rig, plugin):
    r = rig(plugin=plugin, over=FAST).start()
    for turn in range(2):
        r.insert(str(2 * turn))
        r.sql(f"ALTER TABLE outbox ADD COLUMN more_{turn} text;"
              f"CREATE INDEX ON outbox (more_{turn}); GRANT SELECT ON outbox TO PUBLIC;"
              "ANALYZE outbox")
        r.insert(str(2 * turn + 1))
        r.sql("TRUNCATE outbox")
        looked(r)
        r.wait_confirmed()
        assert r.relay.stop() == 0
        r.relay.start()
    r.expect(range(4))
    looked(r)
    assert GAP_POSSIBLE not in r.relay.log_text()


def test_no_false_alarm_because_another_slot_lags(rig):
    """A new slot begins with the oldest catalog_xmin of all slots: that of a relay to be replaced,
    for one. What made the outbox table and the publication is younger then."""
    r = rig(over=FAST)
    r.sql("SELECT pg_create_logical_replication_slot('laggard', 'pgoutput')")
    try:
        r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox WITH (publish = 'insert')")
        r.sql(f"SELECT pg_create_logical_replication_slot('{r.slot}', 'pgoutput')")
        for turn in range(3):
            r.relay.start()
            r.insert(str(turn))
            r.expect(range(turn + 1))
            looked(r)
            r.wait_confirmed()
            assert r.relay.stop() == 0
        assert GAP_POSSIBLE not in r.relay.log_text()
    finally:
        r.sql("SELECT pg_drop_replication_slot('laggard')")


def test_membership_made_anew_while_stopped_is_reported_at_the_start(rig):
    r = rig(over=FAST).start()
    r.insert("1")
    r.wait_confirmed()
    assert r.relay.stop() == 0
    r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
    r.insert("lost")
    r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox")
    place = r.sql("SELECT pg_current_wal_flush_lsn()::text")[0][0]
    r.relay.start()
    r.relay.wait_for_log(GAP_POSSIBLE)
    text = r.relay.log_text()
    assert "was added to publication" in text
    lower, upper = re.search(r"after (\S+) and before (\S+) may", text).groups()
    assert r.sql("SELECT %s::pg_lsn < %s::pg_lsn AND %s::pg_lsn <= %s::pg_lsn",
                 (lower, place, place, upper)) == [(True,)]
    # Sent again by the printed condition.
    rows = re.search(r"they have (age\(xmin\).*::xid\))", text).group(1)
    r.sql(f"WITH gone AS (DELETE FROM outbox WHERE {rows} RETURNING *)"
          " INSERT INTO outbox OVERRIDING SYSTEM VALUE SELECT * FROM gone")
    wait_until(lambda: "lost" in r.values(), 15, "the lost row")


@pytest.mark.parametrize("plugin, statements", [
    ("pgoutput",
     "ALTER PUBLICATION {slot} SET (publish = 'update'); INSERT INTO outbox (payload) VALUES ('');"
     "ALTER PUBLICATION {slot} SET (publish = 'insert, update')"),
    ("wal2json",
     "ALTER TABLE outbox RENAME TO events; INSERT INTO events (payload) VALUES ('');"
     "ALTER TABLE events RENAME TO outbox; ALTER TABLE outbox OWNER TO pg_monitor"),
], ids=["publish", "owner"])
def test_a_harmless_change_does_not_cover_one_that_hid_rows(rig, plugin, statements):
    r = rig(plugin=plugin, over=FAST).start()
    looked(r)
    r.sql(statements.format(slot=r.slot))
    r.relay.wait_for_log(GAP_POSSIBLE)


@pytest.mark.parametrize("members, statements", [
    ("ALL TABLES", "ALTER TABLE outbox SET UNLOGGED;" + LOST + "ALTER TABLE outbox SET LOGGED"),
    ("TABLES IN SCHEMA public", "ALTER PUBLICATION {slot} DROP TABLES IN SCHEMA public;" + LOST +
                                "ALTER PUBLICATION {slot} ADD TABLES IN SCHEMA public"),
], ids=["unlogged", "schema"])
def test_a_change_while_stopped_is_reported_under_a_wide_publication_too(rig, members, statements):
    r = rig(over=FAST)
    r.sql(f"CREATE PUBLICATION {r.slot} FOR {members} WITH (publish = 'insert')")
    r.start()
    r.insert("1")
    r.wait_confirmed()
    assert r.relay.stop() == 0 and GAP_POSSIBLE not in r.relay.log_text()
    r.sql(statements.format(slot=r.slot))
    r.relay.start()
    r.relay.wait_for_log(GAP_POSSIBLE)


# How to do it right (docs/guides/schema-changes.md, "Safe migrations") ------------------------


@PLUGINS
def test_swap_in_one_transaction_loses_nothing_and_stops_nothing(rig, plugin):
    r = rig(plugin=plugin, over=FAST).start()
    r.numbers(50)
    looked(r)
    add = f"ALTER PUBLICATION {r.slot} ADD TABLE outbox;" if plugin == "pgoutput" else ""
    r.sql("BEGIN; SET LOCAL lock_timeout = '2s'; LOCK TABLE outbox IN ACCESS EXCLUSIVE MODE;"
          + SWAP + add + "COMMIT")
    r.numbers(50, start=51)
    looked(r)
    r.numbers(50, start=101)
    r.expect(range(1, 151))
    r.relay.wait_for_log(CATALOGUE_CHANGED)
    assert r.relay.stop() == 0
    r.relay.start()
    looked(r)
    if plugin == "pgoutput":
        assert GAP_POSSIBLE not in r.relay.log_text()


def test_membership_changed_in_one_transaction_while_stopped_loses_nothing(rig):
    r = rig(over=FAST).start()
    r.numbers(10)
    assert r.relay.stop() == 0
    r.numbers(10, start=11)
    r.sql(f"BEGIN; ALTER PUBLICATION {r.slot} DROP TABLE outbox;"
          f"ALTER PUBLICATION {r.slot} ADD TABLE outbox; COMMIT")
    r.numbers(10, start=21)
    r.relay.start()
    r.expect(range(1, 31))
    looked(r)


@PLUGINS
def test_rename_that_waits_for_the_slot_loses_nothing(rig, plugin):
    r = rig(plugin=plugin, over=FAST).start()
    r.numbers(1_000)
    migration = r.cluster.connect(r.dbname, autocommit=False)
    with migration.cursor() as cursor:
        cursor.execute("ALTER TABLE outbox RENAME TO events")
        looked(r)
        r.wait_confirmed()
        assert r.relay.stop() == 0
    migration.commit()
    migration.close()
    r.sql("INSERT INTO events (aggregate_id, payload) VALUES ('k', '1001')")
    r.relay.config["pipelines"][0]["outbox"]["tables"] = ["public.events"]
    r.relay.write_config()
    r.relay.start()
    r.expect(range(1, 1_002))
    looked(r)


def test_lower_bound_holds_while_the_change_waits_for_a_standby(rig):
    """The commit is in the WAL and rows miss the publication, but no look can see it yet."""
    r = rig(over=FAST).start()
    looked(r)
    r.cluster.set("synchronous_standby_names", "nobody")
    wait_until(lambda: r.cluster.scalar("SHOW synchronous_standby_names", dbname=r.dbname), 30,
               "the reload")
    r.sql("CHECKPOINT")  # Commits wait only once the checkpointer has read the setting.
    r.sql("SET synchronous_commit = local")
    drop = threading.Thread(target=r.cluster.query, daemon=True, args=(
        f"ALTER PUBLICATION {r.slot} DROP TABLE outbox",), kwargs={"dbname": r.dbname})
    drop.start()
    waiting = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    wait_until(lambda: r.cluster.query(waiting), 10, "the commit to wait")
    place = r.sql("SELECT pg_current_wal_insert_lsn()::text")[0][0]
    r.insert("lost")
    looked(r)
    looked(r)
    r.cluster.query(f"SELECT pg_cancel_backend(pid) FROM ({waiting}) w")
    drop.join(10)
    stop = stopped_for(r.relay, "is not in publication")
    lower = re.search(r"after (\S+) may", stop).group(1)
    assert r.sql("SELECT %s::pg_lsn <= %s::pg_lsn", (lower, place)) == [(True,)]
    assert r.values() == []
