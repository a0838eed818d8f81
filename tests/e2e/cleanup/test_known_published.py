"""Without receipts the clean-up removes only what it knows to be published, whatever changes."""

import contextlib
import functools
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, MARKER, InitRig, partitioned, pass_transactions, plain
from support.servers.postgres_cluster import PostgresCluster

FULL = pytest.mark.full
FILTER = "ALTER PUBLICATION {slot} SET TABLE {table} WHERE (aggregate_id <> 'hidden')"
NO_FILTER = "ALTER PUBLICATION {slot} SET TABLE {table}"
WEST = "SET TIME ZONE 'America/Los_Angeles'"
ZONELESS = "timestamp DEFAULT (clock_timestamp() AT TIME ZONE 'UTC')"
OLD = "now() - interval '2 days'"


@pytest.fixture
def init_rig(init_rig):
    return functools.partial(init_rig, receipts=False)


@pytest.mark.parametrize(
    ("trigger", "pattern", "moment"),
    [
        (True, False, "between_runs"),
        pytest.param(True, False, "within_a_run", marks=FULL),
        pytest.param(True, False, "while_down", marks=FULL),
        pytest.param(False, False, "between_runs", marks=FULL),
        pytest.param(False, False, "while_down", marks=FULL),
        pytest.param(True, True, "between_runs", marks=FULL),
        pytest.param(False, True, "between_runs", marks=FULL),
        pytest.param(True, True, "within_a_run", marks=FULL),
    ],
)
def test_rows_that_an_earlier_row_filter_hid_stay(init_rig, trigger, pattern, moment):
    over = {**CLEANING, "outbox": {"tables": ["public.out*" if pattern else "public.outbox"]}}
    r = init_rig(plain(), over=over, trigger=trigger).init().start()
    names = {"slot": r.slot, "table": "outbox"}
    r.wait_cleaned()
    r.stop()
    r.configure({"cleanup": {"retention_ms": 0}, "source": {"allow_row_filter": True}})
    if moment == "within_a_run":
        r.start()
    r.sql(FILTER.format(**names))
    if moment == "between_runs":
        r.start()
    r.write("hidden", aggregate_id="'hidden'")
    r.write("shown")
    if moment != "between_runs":
        r.sql(NO_FILTER.format(**names))
    if moment == "while_down":
        r.start()
    r.stop()
    if moment == "between_runs":
        r.sql(NO_FILTER.format(**names))

    r.configure({**CLEANING, "source": {"allow_row_filter": False}}).start()
    r.wait_cleaned()
    assert r.arrived() == ["shown"]
    assert "hidden" in r.left()


@pytest.mark.parametrize(
    ("layout", "change", "down"),
    [
        (plain(ZONELESS), f"{WEST}; ALTER TABLE outbox ALTER created_at TYPE timestamptz", False),
        (
            plain(),
            "ALTER TABLE outbox ALTER created_at TYPE timestamptz"
            " USING created_at + interval '1 hour'",
            True,
        ),
        pytest.param(
            partitioned(ZONELESS),
            f"{WEST}; ALTER TABLE outbox ALTER created_at TYPE timestamptz",
            False,
            marks=FULL,
        ),
        pytest.param(
            plain(),
            "ALTER TABLE outbox RENAME created_at TO was;"
            " ALTER TABLE outbox ADD created_at timestamptz DEFAULT now()",
            False,
            marks=FULL,
        ),
    ],
    ids=["zone", "using", "partitioned", "another_column"],
)
def test_rows_from_before_the_slot_stay_when_their_time_changes(init_rig, layout, change, down):
    r = init_rig(layout, over=CLEANING)
    r.write("pre-slot", created_at=OLD)
    r.init().start().wait_first_round()
    if down:
        r.stop()
    r.sql(change)
    if down:
        r.start()
    r.wait_cleaned(created_at="clock_timestamp()")
    assert (r.left(), r.arrived()) == (["pre-slot"], [])


@FULL
def test_rows_stay_when_the_time_column_is_another_one(init_rig):
    r = init_rig(f"{plain()}; ALTER TABLE outbox ADD at timestamptz DEFAULT now()", over=CLEANING)
    r.write("pre-slot", created_at=OLD)
    r.init().start().wait_first_round()
    r.stop()
    r.configure({"cleanup": {"time_column": "at"}}).start().wait_cleaned()
    assert r.left() == ["pre-slot"]


@FULL
@pytest.mark.parametrize("kind", ["bool NOT NULL DEFAULT false", "timestamptz DEFAULT now()"])
def test_a_processed_at_that_is_never_null_marks_no_row(init_rig, kind):
    flag = plain().replace("processed_at timestamptz", f"processed_at {kind}")
    r = init_rig(flag, over=CLEANING)
    r.write("pre-slot", created_at=OLD)
    r.init().start().wait_cleaned()
    assert r.left() == ["pre-slot"]


@pytest.mark.parametrize("converted", [False, True], ids=["unchanged", "converted"])
def test_an_upgrade_goes_on_with_what_a_release_has_noted(init_rig, release, converted):
    r = init_rig(plain(ZONELESS), over=CLEANING, trigger=False)
    r.write("pre-slot", created_at=OLD)
    r.init().start(program=release).wait_first_round()
    r.wait_cleaned()
    r.stop()
    r.write("at-the-upgrade")
    if converted:
        r.sql(f"{WEST}; ALTER TABLE outbox ALTER created_at TYPE timestamptz")
    r.start().wait_cleaned(created_at="clock_timestamp()")
    assert r.left() == ["at-the-upgrade"] * converted + ["pre-slot"]


def test_a_row_that_is_written_during_the_first_survey_is_not_dated_ahead(init_rig):
    """All rows between the first and the last that are dated ahead would be kept."""
    r = init_rig(plain(), over=CLEANING)
    r.write("ahead", created_at="now() + interval '8 hours'")
    r.init().sql("SET synchronous_commit = off")
    with ThreadPoolExecutor() as pool:
        r.start(wait_ready=False)
        surveyed = pool.submit(r.wait_first_round)
        while not surveyed.done():
            r.write(MARKER)
        surveyed.result()
    r.wait_cleaned()
    assert r.left() == ["ahead"]


def test_rows_of_a_snapshot_stay_and_are_reported(init_rig):
    r = init_rig(plain(), over={**CLEANING, "source": {"snapshot": "initial", "create_slot": True}})
    r.write("pre-slot", created_at=OLD)
    r.init().start().wait_blocked("snapshot")
    assert (r.left(), r.arrived()) == (["pre-slot"], ["pre-slot"])


# Old transaction ids -----------------------------------------------------------------------------


@pytest.fixture
def aged(victim_kafka):
    """Makes a rig on a server of its own."""
    with contextlib.ExitStack() as stack:

        def make(sql, **options):
            cluster = stack.enter_context(PostgresCluster(settings={"autovacuum": "off"}))
            rig = InitRig(cluster, victim_kafka, sql, receipts=False, **options)
            return stack.enter_context(contextlib.closing(rig))

        yield make


@pytest.mark.parametrize(
    "age",
    [
        2**31 + 2**20,
        pytest.param(2**32 - 2**20, marks=FULL),
        pytest.param(2**32 + 2**20, marks=FULL),
    ],
)
def test_a_partition_that_was_attached_long_ago_is_cleaned_up(aged, age):
    r = aged(partitioned(), over=CLEANING)
    r.write("pre-slot")
    pass_transactions(r.cluster, age)
    r.reconnect()
    r.init().start().wait_cleaned()
    assert (r.left(), r.arrived()) == (["pre-slot"], [])


# Why rows stay -----------------------------------------------------------------------------------


def test_rows_with_odd_times_are_reported_and_hold_up_no_others(init_rig):
    r = init_rig(plain(), over=CLEANING)
    before = {"far ahead": "'2200-01-01'", "minus infinity": "'-infinity'", "past": OLD}
    for payload, time in before.items():
        r.write(payload, created_at=time)
    r.init().start().wait_first_round()
    after = {"infinity": "'infinity'", "null": "NULL", "tomorrow": "now() + interval '1 day'"}
    for payload, time in after.items():
        r.write(payload, created_at=time)
    r.wait_cleaned()
    assert r.left() == sorted([*before, *after])

    told = r.wait_blocked("not_known_published", "no_time", "future_time")
    assert "at least 3 rows of public.outbox stay" in told["not_known_published"]
    assert "outrider verify --republish-missing" in told["not_known_published"]
    assert "2 rows of public.outbox stay" in told["no_time"]
    assert r.relay.metric("outbox_cleanup_kept_rows") == 5
    assert r.relay.ready() and r.relay.metric("outbox_table_problems") == 0
    assert "dated in the future" in outrider("status", "-c", r.relay.config_path).stdout
    dry_run = outrider("cleanup", "--dry-run", "-c", r.relay.config_path).stdout
    assert "2 as old stay" in dry_run and "2 stay, since their time is NULL" in dry_run

    r.sql("DELETE FROM outbox")
    r.wait_blocked()


#: What keeps a row, what ends that, and what the status has to say.
CAUSES = [
    (
        "CREATE TABLE refers (id uuid, part int, FOREIGN KEY (id, part) REFERENCES outbox);"
        " INSERT INTO refers SELECT id, part FROM outbox",
        "DROP TABLE refers",
        "error",
        "ON DELETE CASCADE",
    ),
    (
        "ALTER TABLE outbox ENABLE ROW LEVEL SECURITY",
        "ALTER TABLE outbox DISABLE ROW LEVEL SECURITY",
        "error",
        "BYPASSRLS",
    ),
    (
        "CREATE RULE keep AS ON DELETE TO outbox DO INSTEAD NOTHING",
        "DROP RULE keep ON outbox",
        "error",
        "a rule or trigger",
    ),
    (
        "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
        " CREATE TRIGGER keep BEFORE DELETE ON outbox FOR EACH ROW EXECUTE FUNCTION keep()",
        "DROP TRIGGER keep ON outbox",
        "trigger",
        "a trigger cancels their DELETE",
    ),
    (
        "ALTER TABLE outbox ALTER created_at TYPE date;"
        " UPDATE outbox SET created_at = '2020-01-01'",
        "ALTER TABLE outbox ALTER created_at TYPE timestamptz",
        "error",
        "type timestamptz or timestamp",
    ),
]


def test_what_refuses_the_delete_is_reported_until_it_is_gone(init_rig):
    r = init_rig(plain(), over=CLEANING).init().start()
    for cause, remedy, reason, words in CAUSES:
        r.sql(f"INSERT INTO outbox (payload, created_at) VALUES ('kept', {OLD}); {cause}")
        assert words in r.wait_blocked(reason)[reason]
        assert r.left() == ["kept"]
        r.sql(remedy)
        wait_until(lambda: r.left() == [], 30, "the row to be removed")
        r.wait_blocked()


def test_a_lock_and_an_open_transaction_are_reported(init_rig):
    r = init_rig(plain(), over=CLEANING).init().start()
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as other:
        other.cursor().execute("SELECT pg_current_xact_id()")
        r.write("kept", created_at=OLD)
        assert "pg_stat_activity" in r.wait_blocked("open_transaction")["open_transaction"]
        with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as locker:
            locker.cursor().execute("SELECT FROM outbox FOR UPDATE")
            other.rollback()
            r.wait_blocked("lock")
            assert r.left() == ["kept"]
    r.wait_blocked()
    assert r.left() == []


@FULL
def test_a_relay_that_is_behind_is_reported(init_rig):
    r = init_rig(plain(), over=CLEANING).init().start()
    outrider("pause", "-c", r.relay.config_path)
    r.write("waits", created_at=OLD)
    r.wait_blocked("relay_behind")
    outrider("resume", "-c", r.relay.config_path)
    r.wait_blocked()


def test_a_partition_that_must_stay_is_reported_and_the_default_one_is_cleaned_up(init_rig):
    days = plain().replace("PRIMARY KEY (id, part)", "UNIQUE (id, created_at)")
    r = init_rig(
        f"""{days} PARTITION BY RANGE (created_at);
        CREATE TABLE long_ago PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2020-01-02');
        CREATE TABLE other_days PARTITION OF outbox DEFAULT""",
        over={"cleanup": {"retention_ms": 1_000, "method": "drop_partitions"}},
    )
    r.write("pre-slot", created_at="'2020-01-01 12:00'")
    r.init().sql(f"GRANT {r.cluster.superuser} TO {r.slot}")  # The table's owner.
    r.start().wait_cleaned(created_at=OLD)
    told = r.wait_blocked("not_known_published")
    assert "partition public.long_ago of public.outbox stays" in told["not_known_published"]
    assert r.left() == ["pre-slot"]
