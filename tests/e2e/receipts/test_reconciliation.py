"""A row without a receipt is found and reported, and no other row is."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed
from support.rigs.published import CLEANING, plain
from support.rigs.receipts import (
    ACCEPTING,
    PARTITIONED,
    PLAIN,
    missing_rows,
    payloads,
    rows_sql,
)
from support.rigs.relay import EXIT_OK
from support.rigs.snapshot_gates import SNAPSHOT, Gates, uuid_at

pytestmark = pytest.mark.usefixtures("reporting")

full = pytest.mark.full
EXACTLY_ONCE = {"delivery": {"guarantee": "exactly_once"}}
ROUND_SQL = "pg_snapshot_xmin(s) AS oldest"
CENSUS_SQL = "AS has_survivors"


@pytest.mark.parametrize(
    ("plugin", "layout", "over"),
    [("pgoutput", PLAIN, {}), ("wal2json", PARTITIONED, EXACTLY_ONCE), ("pgoutput", plain(), {})],
    ids=["plain", "partitioned", "no index"],
)
def test_missed_rows_are_reported_kept_and_sent(receipts, plugin, layout, over):
    r = receipts(layout, plugin=plugin, over={**CLEANING, **over}).start()
    r.write("before")
    r.hide(rows_sql(7))
    r.write("after")
    r.wait_missing(7)
    r.wait_left(payloads(7))
    assert "repair --apply" in r.wait_blocked("not_known_published")["not_known_published"]

    assert r.send_missing() == 7
    r.wait_no_gap()
    r.wait_left([])
    assert sorted(r.arrived()) == sorted(["before", "after", *payloads(7)])


def test_a_missed_row_is_found_whatever_its_time(receipts):
    times = "(ARRAY[NULL, 'infinity', '-infinity', '1960-01-01', '0044-03-15 BC', '2999-01-01',"
    times += " '9999-12-31 23:59:59.999999', now() - interval '5 minutes']::timestamptz[])[n]"
    r = receipts(f"{PLAIN}; {rows_sql(8, 'earlier', times)}").start()
    r.sql(rows_sql(8, "seen", times))
    r.wait_confirmed()
    assert r.count_missing() == 0
    r.hide(rows_sql(8, "hidden", times))
    r.wait_missing(8)
    assert r.send_missing() == 8
    wait_until(lambda: not missing_rows(r.relay), 30, "the gap to be filled")
    assert sorted(r.arrived()) == payloads(8) + payloads(8, "seen")


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_every_kind_of_key_has_the_same_hash_in_the_stream_and_the_table(receipts, plugin):
    keys = {
        "char(8)": "'ab'",
        "boolean": "true",
        "bytea": r"'\x00ff'",
        "blob": r"'\x5c'",
        "numeric": "1.50",
        "float8": "1e-7",
        "text": """'a"\\''ä '""",
        "mood": "'ok'",
        "date": "'2026-02-01'",
        "timestamptz": "'2026-02-01 10:00+02'",
        "interval": "'1 day'",
        "int[]": "'{1,2}'",
        "inet": "'::1'",
    }
    columns = [f'"K {n}" {kind} DEFAULT {value}' for n, (kind, value) in enumerate(keys.items())]
    key = ", ".join(f'"K {n}"' for n in range(len(keys)))
    layout = f"""CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN blob AS bytea; CREATE SCHEMA "a'B";
      CREATE TABLE "a'B".o (id bigserial, aggregate_type text, aggregate_id text DEFAULT 'k',
        event_type text DEFAULT 'made', payload text, "At" timestamp(3) DEFAULT now(),
        {", ".join(columns)}, PRIMARY KEY ({key}, "At", id))"""
    table = '"a\'B".o'
    over = {"outbox": {"tables": [table]}, "cleanup": {"time_column": "At"}}
    r = receipts(layout, plugin=plugin, over=over)
    r.sql(f"ALTER ROLE {r.slot} SET timezone = 'Asia/Tokyo'")
    r.sql(f"ALTER ROLE {r.slot} SET datestyle = 'German'")
    r.start().write("1", "2", table=table)
    r.hide(f"INSERT INTO {table} (payload) VALUES ('3')")
    assert r.send_missing() == 1
    assert (r.receipted(), r.count_missing(), r.arrived()) == (3, 0, ["1", "2", "3"])


def test_rows_in_flight_are_not_missing(receipts, victim_kafka):
    r = receipts().start()
    r.write("first")
    r.wait_confirmed()
    victim_kafka.freeze()
    r.sql(rows_sql(12_000, "late", "now() - interval '1 minute'"))
    code, _lines, _errors = command(r.relay, "republish", "--missing", "--timeout", "2")
    assert code != EXIT_OK and r.gaps() == []
    victim_kafka.thaw()
    assert r.send_missing() == 0 and r.gaps() == []
    assert len(r.arrived()) == r.receipted() == 12_001


def held_snapshot(r):
    """Starts a snapshot that waits at its last row. Returns its gates."""
    gates = Gates(r)
    gates.put(uuid_at(0.5))
    r.start(wait_ready=False)
    gates.reached()
    return gates


@pytest.mark.parametrize("has_writers", [False, True])
def test_a_table_is_compared_after_its_snapshot_and_not_beside_it(receipts, has_writers):
    r = receipts(f"{PLAIN}; {rows_sql(3_000, 'old')}", over=SNAPSHOT)
    r.sql(f"ALTER ROLE {r.slot} SET log_statement = 'all'")
    earlier_log = len(r.cluster.log_text())

    def logged(statement):
        return r.cluster.log_text()[earlier_log:].count(statement)

    gates = held_snapshot(r)
    if has_writers:
        r.write("new")
    r.sql("UPDATE outbox SET id = gen_random_uuid() WHERE payload = 'old1'")
    rounds = logged(ROUND_SQL)
    wait_until(lambda: logged(ROUND_SQL) >= rounds + 3, 30, "three more rounds", 0.2)
    assert logged(CENSUS_SQL) == 0

    gates.open()
    r.wait_missing(1)
    assert logged(CENSUS_SQL) > 0


def test_a_search_for_missing_rows_gives_no_early_answer_during_a_snapshot(receipts):
    r = receipts(f"{PLAIN}; {rows_sql(3_000, 'old')}", over=SNAPSHOT)
    gates = held_snapshot(r)
    r.sql("UPDATE outbox SET id = gen_random_uuid() WHERE payload = 'old1'")
    code, _lines, errors = command(r.relay, "republish", "--missing", "--dry-run", "--timeout", "2")
    assert code != EXIT_OK and "being compared with their receipts" in errors
    gates.open()
    r.wait_missing(1)


def test_a_snapshot_puts_off_no_census_that_judges_a_gap(receipts):
    r = receipts(over={**SNAPSHOT, **ACCEPTING}).start()
    r.sql(rows_sql(3_000, "sent"))
    r.wait_verified().stop()
    r.sql("SELECT pg_drop_replication_slot(%s)", (r.slot,))
    r.sql("DELETE FROM outbox WHERE payload = 'sent1'")
    held_snapshot(r)
    wait_until(lambda: "somebody deletes rows" in str(r.gaps()), 30, "the gap's verdict", 0.2)


@pytest.mark.usefixtures("overtaking")
def test_withheld_and_dead_lettered_rows_are_not_missing(receipts):
    r = receipts(over={"filter": {"exclude": ["audit"]}}).start()
    r.write("withheld", event_type="'audit'")
    r.write("x" * 2_000_000, "sent")
    assert r.count_missing() == 0
    assert r.sql("SELECT count(*) FROM outrider.dead_letters") == [(1,)]
    r.stop()
    r.configure({"filter": {"exclude": []}}).start()
    assert r.count_missing() == 0 and r.arrived() == ["sent"]


def test_a_row_that_republish_cannot_send_stays_missing(receipts):
    r = receipts().start()
    r.hide("INSERT INTO outbox (payload) VALUES (repeat('x', 2000000)), ('small')")
    r.wait_missing(2)
    command(r.relay, "republish", "--missing")
    r.wait_missing(1)
    assert r.arrived() == ["small"]


def test_missing_rows_that_are_deleted_stay_a_gap(receipts):
    r = receipts().start()
    r.write("seen")
    r.hide(rows_sql(3))
    r.wait_missing(3)
    r.sql("DELETE FROM outbox WHERE payload = 'hidden1'")
    assert r.send_missing() == 2
    r.relay.wait_for_log("missing rows were deleted")
    r.stop()
    assert r.start().count_missing() == 0
    assert missing_rows(r.relay) == {"public.outbox": 1}
    obeyed(r.relay, "gaps", "accept", "--all")
    assert r.gaps() == []


@pytest.mark.parametrize("count", [5, pytest.param(130_000, marks=full)])
def test_accepted_rows_are_cleaned_up_and_never_sent(receipts, count):
    r = receipts(over=CLEANING).start()
    r.hide(rows_sql(count))
    r.wait_missing(count)
    obeyed(r.relay, "gaps", "accept", "--all")
    assert r.gaps() == [] and r.send_missing() == 0
    if count < 100:
        r.wait_left([])
    assert r.arrived() == []


def test_an_old_number_accepts_no_row_that_was_found_later(receipts):
    r = receipts(over=CLEANING).start()
    r.hide(rows_sql(2))
    r.wait_missing(2)
    (seen,) = [gap["number"] for gap in r.gaps() if gap["kind"] == "missing"]
    r.hide(rows_sql(2, "later"))
    r.wait_missing(4)
    assert command(r.relay, "gaps", "accept", "--number", str(seen))[0] != EXIT_OK
    assert r.send_missing() == 4


@pytest.mark.parametrize("history", ["kept", "deleted", "none"])
def test_only_receipts_whose_rows_are_there_disprove_a_gap(receipts, history):
    r = receipts().start()
    if history != "none":
        r.write("seen")
    if history == "deleted":
        r.sql("DELETE FROM outbox")
    r.hide("SELECT pg_logical_emit_message(true, 'noise', ''), pg_sleep(1)")
    if history != "deleted":  # The index of a table that was never written is proof too.
        r.relay.wait_for_log("a possible gap is closed")
    assert r.count_missing() == r.count_missing() == 0
    assert {gap["kind"] for gap in r.gaps()} == ({"possible"} if history == "deleted" else set())


def test_rows_that_are_deleted_at_once_raise_no_alarm_and_leave_few_receipts(receipts):
    r = receipts().start()
    r.sql(rows_sql(1, "stays", "now() - interval '2 hours'"))
    minutes = "now() - (n - 1) * interval '1 minute'"
    r.sql(f"{rows_sql(100, 'gone', minutes)}; DELETE FROM outbox WHERE payload ~ 'gone'")
    r.wait_confirmed()
    assert r.receipted() == 101
    r.sql("UPDATE outrider.receipts SET written_at = written_at - interval '1 minute'")
    assert r.count_missing() == 0 and r.gaps() == []
    assert r.receipted() == 1 + 11


MIGRATIONS = {
    "key renamed": "ALTER TABLE outbox RENAME part TO shard",
    "key replaced": "ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ADD PRIMARY KEY (number)",
    "key narrowed": "ALTER TABLE outbox ALTER number TYPE int",
    "time rounded": "ALTER TABLE outbox ALTER created_at TYPE timestamptz(0)",
    "time shifted": "ALTER TABLE outbox ALTER created_at TYPE timestamp"
    " USING created_at AT TIME ZONE 'America/Lima'",
    "payloads updated": "UPDATE outbox SET payload = payload || '.'",
}


@pytest.mark.parametrize("in_backlog", [False, True])
def test_a_migration_makes_no_sent_row_missing(receipts, in_backlog):
    r = receipts().start()
    for name, migration in MIGRATIONS.items():
        if in_backlog:
            r.stop()
        r.write("before")
        r.sql(migration)
        r.write("after")
        if in_backlog:
            r.start()
        r.wait_confirmed()
        assert r.count_missing() == 0, name
    assert "rows are missing" not in r.relay.log_text()


@pytest.mark.parametrize("plugin", ["pgoutput", pytest.param("wal2json", marks=full)])
def test_a_renamed_tenant_keeps_its_receipts(receipts, plugin):
    layout = f"CREATE SCHEMA t_a; {plain(table='t_a.outbox')}"
    r = receipts(layout, plugin=plugin, over={"outbox": {"tables": ["t_*.outbox"]}}).start()
    r.write("1", table="t_a.outbox")
    r.stop()
    r.write("2", table="t_a.outbox")
    r.sql("ALTER SCHEMA t_a RENAME TO t_b")
    r.write("3", table="t_b.outbox")
    r.configure(CLEANING).init().start()
    r.wait_left([], "t_b.outbox")
    assert r.arrived() == ["1", "2", "3"] and "rows are missing" not in r.relay.log_text()


@pytest.mark.parametrize("layout", [PLAIN, PARTITIONED], ids=["plain", "partitioned"])
def test_a_tenant_that_is_renamed_under_a_running_relay_gets_further_receipts(receipts, layout):
    layout = f"CREATE SCHEMA t_a; SET LOCAL search_path = t_a; {layout}"
    r = receipts(layout, over={"outbox": {"tables": ["t_*.outbox"]}}).start()
    r.write("1", table="t_a.outbox")
    r.sql("ALTER SCHEMA t_a RENAME TO t_b")
    r.wait_verified().write("2", table="t_b.outbox")
    r.expect([1, 2])
    assert r.wait_verified().count_missing() == 0


def test_a_locked_table_holds_up_no_other(receipts):
    # Without an index the reconciliation rests a hundred times as long as its queries took.
    layout = f"{PLAIN}; {plain(table='another')}; CREATE INDEX ON another (created_at)"
    over = {"outbox": {"tables": ["public.outbox", "public.another"]}, **ACCEPTING}
    r = receipts(layout, over=over).start()
    r.write("corrected")
    r.wait_confirmed()
    with contextlib.closing(r.cluster.connect(r.dbname)) as migration:
        migration.cursor().execute("BEGIN; LOCK another")
        r.sql("UPDATE outbox SET id = gen_random_uuid()")
        r.wait_missing(1)
        r.relay.wait_for_log("table public.another cannot be compared")
        code, _lines, _errors = command(r.relay, "republish", "--missing", "--table", "outbox")
        assert code != EXIT_OK


@full
def test_of_a_large_table_only_the_newest_rows_are_recorded_as_earlier(receipts):
    history = rows_sql(250_000, "earlier", "now() - n * interval '10 ms'")
    r = receipts(f"{PLAIN}; {history}").start()
    r.sql(rows_sql(120_000, "seen", "now() - n * interval '2 ms'"))
    r.hide(rows_sql(3, created_at="now() - n * interval '1 minute'"))
    r.wait_missing(3)
    counted = "SELECT sum(cardinality(hashes)) FROM outrider.receipts WHERE kind = 'e'"
    assert 100_000 <= r.sql(counted)[0][0] <= 100_101
    assert r.send_missing() == 3
