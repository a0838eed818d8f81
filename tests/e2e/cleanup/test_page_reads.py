"""What the clean-up and `verify` read follows the events, not the size of the tables."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.page_reads import BY_AGE, COLUMNS, NOT_DUE, ROLE, CountedRig, counting_cluster
from support.rigs.verify import EXIT_INCOMPLETE, Verification
from support.servers.postgres_majors import ALL, each

ROWS = 60_000
#: The table is larger than the cache, and the other one small enough to be read into it.
SHARED_BUFFERS = "8MB"
NEIGHBOUR_PAGES = 200
PLAIN = "CREATE TABLE outbox " + COLUMNS.format(key="id")


def partitioned(method, key, bounds):
    return (
        f"CREATE TABLE outbox {COLUMNS.format(key='id, created_at')}"
        f" PARTITION BY {method} ({key});"
        + "".join(
            f"CREATE TABLE outbox_{number} PARTITION OF outbox {bound};"
            for number, bound in enumerate(bounds)
        )
    )


def by_hours(count):
    """Partitions up to the present hour, and a default one."""
    hour = "date_trunc('hour', now()) + interval '{} hours'"
    return partitioned(
        "RANGE",
        "created_at",
        ["DEFAULT"]
        + [
            f"FOR VALUES FROM ({hour.format(-ago)}) TO ({hour.format(1 - ago)})"
            for ago in range(count - 1)
        ],
    )


#: The SQL, and the tables among which the rows are shared.
LAYOUTS = {
    "range": (by_hours(30), ["outbox"]),
    "hash": (
        partitioned(
            "HASH",
            "id",
            [f"FOR VALUES WITH (MODULUS 8, REMAINDER {remainder})" for remainder in range(8)],
        ),
        ["outbox"],
    ),
    "children": (
        PLAIN
        + "".join(
            f"; CREATE TABLE outbox_{number} (PRIMARY KEY (id)) INHERITS (outbox)"
            for number in range(4)
        ),
        ["outbox", *(f"outbox_{number}" for number in range(4))],
    ),
    "1000 partitions": (by_hours(1_000), ["outbox"]),
}


@pytest.fixture(scope="module", params=each(ALL))
def cluster(request):
    with counting_cluster(SHARED_BUFFERS, request.param) as started:
        yield started


@pytest.fixture
def counted(cluster, kafka):
    made = []

    def make(**options):
        made.append(CountedRig(cluster, kafka, **options))
        return made[-1]

    yield make
    for rig in made:
        rig.close()


def test_rows_that_stay_are_read_once_and_not_through_the_cache(counted):
    r = counted()
    r.load(ROWS, age="1 hour")  # They have no receipt, so they are never removed.
    r.sql("VACUUM outbox")
    pages, cached = r.pages(), r.cache_neighbour(NEIGHBOUR_PAGES)
    r.reset()
    r.start().wait_first_round()
    first = r.touched()
    assert r.touched_a_round(lambda: r.load(5, age=NOT_DUE)) < pages / 100
    assert pages <= first <= 1.02 * pages
    assert r.cached() >= 0.9 * cached


def test_rows_in_reused_pages_are_found_without_reading_the_table(counted):
    r = counted(over=BY_AGE)
    r.load(ROWS, age="1 hour", kind="kept")
    r.sql("DELETE FROM outbox WHERE ctid >= '(300,0)' AND ctid < '(400,0)'")
    r.sql("VACUUM outbox")
    pages, staying = r.pages(), r.rows()
    r.start().wait_first_round()
    r.reset()
    removed = 0
    snapshots = "SELECT 1 FROM pg_stat_activity WHERE usename = %s AND backend_xmin IS NOT NULL"
    for _ in range(2):  # The second time into pages that the clean-up has emptied itself.
        r.load(3_000, age="1 minute")
        removed += 3_000
        assert r.pages() == pages
        wait_until(lambda: r.rows() == staying, 30, "the new rows to be removed", 0.2)
        # A query that began before the DELETE would keep VACUUM from freeing the pages.
        wait_until(lambda: not r.sql(snapshots, (ROLE,)), 30, "the relay's queries to end")
        r.sql("VACUUM outbox")
    assert r.touched() - 2 * removed < pages


def test_rows_are_removed_while_the_server_has_not_counted_them(counted):
    """The server counts the rows of a block that commits in a loop only when the block ends."""
    r = counted(over=BY_AGE)
    r.start().wait_first_round()
    with contextlib.closing(r.cluster.connect(r.dbname)) as writer:
        batches = """DO $$ BEGIN WHILE pg_try_advisory_xact_lock_shared(17) LOOP
            INSERT INTO outbox (payload, created_at) SELECT repeat('x', 110),
              now() - interval '1 hour' FROM generate_series(1, 300);
            COMMIT; PERFORM pg_sleep(0.1); COMMIT; END LOOP; END $$"""
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(writer.cursor().execute, batches)
            with contextlib.closing(r.cluster.connect(r.dbname)) as stopper:
                try:
                    wait_until(
                        lambda: r.relay.metric("outbox_cleanup_removed_rows_total") >= 3_000,
                        30,
                        "rows to be removed during the block",
                        0.2,
                    )
                finally:
                    stopper.cursor().execute("SELECT pg_advisory_lock(17)")
                    writing.result()


@pytest.mark.parametrize(
    "layout",
    [
        "range",
        "children",
        pytest.param("hash", marks=pytest.mark.full),
        pytest.param("1000 partitions", marks=pytest.mark.full),
    ],
)
def test_the_pages_of_one_member_are_not_read_for_another(counted, layout):
    create, members = LAYOUTS[layout]
    r = counted(create=create, over=BY_AGE)
    r.start().wait_first_round()
    rows, hours = (200_000, 1_100) if layout == "1000 partitions" else (10_000, 35)
    r.reset()
    # A round that overlaps a load finds rows newer than its mark, and has to come back for them.
    r.relay.freeze()
    for member in members:
        r.load(rows // len(members), age="1 hour", spread=f"{hours} hours", table=member)
    r.relay.thaw()
    pages = r.pages()
    wait_until(
        lambda: r.relay.metric("outbox_cleanup_removed_rows_total") == rows,
        300,
        "all rows to be removed",
        0.2,
    )
    # The server may count the rows only after a round has seen them, which causes one more look.
    r.wait_rounds(2)
    touched = r.touched() - 2 * rows
    if r.cluster.version >= 19:
        # A scan marks each new page all-visible there, and the DELETE undoes that. Each of the two
        # touches one of the table's maps.
        touched -= 2 * pages
    a_round = r.touched_a_round() if layout == "1000 partitions" else 0
    print(f"{pages} pages, {touched} scanned, then {a_round} and {r.touched_by_facts()} a round")
    assert touched <= 3 * pages + 10 * r.rows(table="pg_inherits")
    assert a_round < pages / 100
    assert r.rows() == 0


@pytest.mark.full
def test_idle_tables_cost_no_statement(counted):
    tables = [f"outbox_{number}" for number in range(200)]
    r = counted(
        tables=tables,
        over=BY_AGE,
        create="; ".join(f"CREATE TABLE {table} {COLUMNS.format(key='id')}" for table in tables),
    )
    r.write(
        "; ".join(
            f"INSERT INTO {table} (event_type, created_at) VALUES ('kept', now() - interval '1 h')"
            for table in tables
        )
    )
    r.start().wait_first_round()
    a_round = r.touched_a_round()
    print(f"{a_round} buffers of the tables and {r.touched_by_facts()} of the catalog a round")
    assert a_round <= 8
    r.load(1, age="1 minute", table=tables[77])
    wait_until(lambda: r.rows(table=tables[77]) == 1, 60, "the new row to be removed", 0.2)


def test_polling_reads_only_the_pages_of_due_rows(counted):
    r = counted(
        over={"source": {"mode": "polling"}},
        create=PLAIN
        + f""";
        ALTER TABLE outbox ADD attempts int NOT NULL DEFAULT 0, ADD processed_at timestamptz,
          ADD number bigint GENERATED ALWAYS AS IDENTITY, ADD retry_after timestamptz,
          ADD last_error text;
        CREATE INDEX ON outbox (number) WHERE processed_at IS NULL;
        GRANT UPDATE ON outbox TO {ROLE}""",
    )
    r.write(
        "INSERT INTO outbox (payload, processed_at) SELECT repeat('x', 110),"
        " now() + interval '1 day' FROM generate_series(1, %s)",
        (ROWS,),
    )
    r.configure("cleanup", retention_ms=1_000)
    r.start().wait_first_round()
    r.reset()
    r.insert("polled")
    r.expect(["polled"])
    wait_until(lambda: r.rows() == ROWS, 30, "the polled row to be removed", 0.2)
    assert r.touched() / r.rounds() < r.pages() / 100


@pytest.mark.parametrize("layout", ["plain", "range", "hash", "children"])
def test_verify_since_reads_at_most_twice_the_table(counted, layout):
    create, members = LAYOUTS.get(layout, (PLAIN, ["outbox"]))
    r = counted(create=create)
    for member in members:
        r.load(20_000 // len(members), spread="1 day", table=member)
    r.sql("VACUUM ANALYZE")
    ((since,),) = r.sql("SELECT extract(epoch FROM now() - interval '2 hours')::bigint")
    r.reset()
    summary = Verification(r.relay, EXIT_INCOMPLETE, "--since", f"@{since}").summary
    touched = r.touched(r"query ~ 'FROM public\.outbox\s'")
    assert summary["rows"] == r.rows(f"created_at >= to_timestamp({since})") > 1_000
    assert 0 < touched <= 2 * r.pages()
