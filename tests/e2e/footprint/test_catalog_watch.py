"""The relay's queries follow events and DDL on outboxes, not tables or other people's commits."""

import contextlib
import time

import pytest

from support.rigs.footprint import (
    CATALOG_QUERY,
    COLUMNS,
    STATE_QUERY,
    Installed,
    counting_cluster,
    idle_buffers,
    many_partitions,
    many_tables,
    many_tenants,
)


@pytest.fixture(scope="module")
def cluster():
    with counting_cluster() as made:
        yield made


def idle_cost(cluster, kafka, setup, per=STATE_QUERY, **options):
    over = {"source": {"watch_interval_ms": 100}}
    with contextlib.closing(Installed(cluster, kafka, *setup, over=over, **options)) as r:
        r.start(timeout_s=120).insert("1")
        r.expect([1], 120)
        return idle_buffers(r, per)


@pytest.mark.parametrize("plugin", ["wal2json", pytest.param("pgoutput", marks=pytest.mark.full)])
def test_with_the_trigger_an_idle_relay_costs_the_same_for_many_tables(cluster, kafka, plugin):
    one, tables, partitions = (
        idle_cost(cluster, kafka, setup, plugin=plugin)
        for setup in (many_tables(1), many_tables(200), many_partitions(1_000))
    )
    print(f"buffers a turn: {one:.1f}, 200 tables {tables:.1f}, 1,000 partitions {partitions:.1f}")
    assert max(tables, partitions) <= 3 * one


@pytest.mark.full
def test_without_the_trigger_the_cost_is_linear_in_the_tables(cluster, kafka):
    """Counts per check, since a check that outlasts three turns is due at every turn."""
    few, many = (
        idle_cost(cluster, kafka, many_tables(n), CATALOG_QUERY, trigger=False) for n in (50, 200)
    )
    print(f"buffers a check: 50 tables {few:.1f}, 200 tables {many:.1f}")
    assert many <= 1.5 * 4 * few


@pytest.mark.full
def test_500_idle_tenants_with_receipts_cost_as_much_as_one(cluster, kafka):
    def cost(count):
        over = {"source": {"watch_interval_ms": 100}}
        with contextlib.closing(Installed(cluster, kafka, *many_tenants(count), over=over)) as r:
            r.start(timeout_s=120).sql("INSERT INTO t_0.outbox (payload) VALUES ('1')")
            r.expect([1], 120)
            buffers = idle_buffers(r)
            assert r.sql("SELECT count(first_second) FROM outrider.receipt_tables") == [(count,)]
            return buffers

    one, many = cost(1), cost(500)
    print(f"buffers a turn: {one:.1f}, 500 tenants {many:.1f}")
    assert many <= 3 * one


def test_the_log_of_one_tenant_is_found_without_reading_the_others(cluster, kafka):
    with contextlib.closing(Installed(cluster, kafka, *many_tenants(50))) as r:
        read = (
            "SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid)) FROM pg_index"
            " WHERE indrelid = 'outrider_ddl.watched'::regclass"
        )
        ((before,),) = r.sql(f"BEGIN; {read}")
        logs = r.sql(
            "SELECT count(recorded_since) FROM pg_tables,"
            " outrider_ddl.history(%s, schemaname, tablename, %s, '') WHERE tablename = 'outbox'",
            (r.slot, r.slot),
        )
        assert logs == [(50,)] and r.sql(read)[0][0] - before <= 2 * 50


def statements_a_second(r, statement):
    """That the relay sends, while another session runs `statement` a thousand times a second.

    It takes five seconds, because that is the period of the reconciliation.
    """
    r.reset_counts()
    began = time.monotonic()
    for number in range(5_000):
        r.sql(statement)
        time.sleep(max(0, began + number / 1_000 - time.monotonic()))
    sent = "SELECT sum(calls) FROM pg_stat_statements WHERE toplevel AND userid = to_regrole(%s)"
    return int(r.sql(sent, (r.role,))[0][0]) / (time.monotonic() - began)


@pytest.mark.parametrize(
    "plugin, other",
    [
        pytest.param("wal2json", "(payload text)", id="wal2json"),
        pytest.param("pgoutput", "(payload text)", id="pgoutput", marks=pytest.mark.full),
        pytest.param("pgoutput", COLUMNS, id="lookalike"),
    ],
)
def test_other_peoples_commits_cause_no_queries(cluster, kafka, plugin, other):
    layout = f"CREATE TABLE outbox {COLUMNS}; CREATE TABLE other {other}"
    with contextlib.closing(Installed(cluster, kafka, layout, ["outbox"], plugin=plugin)) as r:
        r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE other")
        r.start().sql("INSERT INTO other (payload) VALUES ('x')")
        r.insert("1")
        r.expect([1])
        statements_a_second(r, "SELECT")  # The checks of the start do not count.
        quiet = statements_a_second(r, "SELECT")
        busy = statements_a_second(r, "INSERT INTO other (payload) VALUES ('x')")
        print(f"statements a second: {quiet:.1f} without and {busy:.1f} with other commits")
        assert busy - quiet <= 5
        r.wait_confirmed()


@pytest.mark.parametrize("plugin, trigger", [("wal2json", False), ("pgoutput", True)])
def test_a_commit_that_seemed_empty_is_checked_before_the_next_event(
    cluster, kafka, plugin, trigger
):
    layout = f"CREATE TABLE outbox {COLUMNS}; CREATE TABLE other {COLUMNS}"
    options = {
        "plugin": plugin,
        "trigger": trigger,
        "over": {"source": {"watch_interval_ms": 60_000}},
    }
    with contextlib.closing(Installed(cluster, kafka, layout, ["outbox"], **options)) as r:
        r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE other")
        r.start().sql("INSERT INTO other (payload) VALUES ('no event')")
        r.insert("1")
        r.expect([1])
        r.sql("TRUNCATE other; ALTER TABLE other INHERIT outbox")
        r.sql("INSERT INTO other (payload) VALUES ('2')")
        r.insert("3")
        r.expect([1, 2, 3])
