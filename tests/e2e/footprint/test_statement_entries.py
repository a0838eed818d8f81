"""The relay's entries in pg_stat_statements do not grow with the sizes or values of its batches.

Entries are few on a server, and each new one can push out one of the application's.
"""

import collections
import contextlib
import random

import pytest

from support.cleanup import wait_until
from support.rigs.footprint import counting_cluster
from support.rigs.polled_by_init import BOOKKEEPING, EVENT, NUMBERED, TOO_LARGE, InitRig
from support.rigs.published import InitRig as StreamedRig
from support.rigs.published import plain

#: A statement may have a few forms, such as for one row and for several.
FORMS_MAX = 4
ROUNDS = 12


@pytest.fixture(scope="module")
def cluster():
    with counting_cluster() as made:
        made.query("CREATE EXTENSION pg_stat_statements")
        yield made


def assert_few_entries(rig, *expected):
    """Each of `expected` is a piece of a statement that must have run."""
    entries = rig.cluster.query(
        "SELECT query FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid"
        " WHERE datname = %s AND userid <> to_regrole('postgres')",
        (rig.dbname,),
    )
    queries = [query for (query,) in entries]
    for piece in expected:
        assert 0 < sum(piece in query for query in queries) <= FORMS_MAX, piece
    beginning, count = collections.Counter(query[:120] for query in queries).most_common(1)[0]
    assert count <= 2 * FORMS_MAX, beginning  # Different statements may begin alike.


def test_grown_batches_over_partitions(cluster, victim_kafka):
    ddl = f"""CREATE TABLE outbox (id uuid DEFAULT gen_random_uuid(), {EVENT}, {BOOKKEEPING},
      number bigserial, part integer, PRIMARY KEY (id, part)) PARTITION BY LIST (part);"""
    for part in range(ROUNDS):
        ddl += f"CREATE TABLE part_{part} PARTITION OF outbox FOR VALUES IN ({part});"
    over = {"source": {"polling": {"hold_max_ms": 60_000}}}
    with contextlib.closing(InitRig(cluster, victim_kafka, ddl, over=over)) as rig:
        # The keys of rows that another session has locked are left out of each batch.
        rig.sql("INSERT INTO outbox (part, aggregate_id) VALUES (0, 'held'), (1, 'held too')")
        holder = cluster.connect(rig.dbname, autocommit=False)
        holder.cursor().execute("SELECT FROM outbox FOR UPDATE")
        rig.start()
        for parts in range(1, ROUNDS + 1):
            rig.sql(
                "INSERT INTO outbox (part) SELECT i %% %s FROM generate_series(1, %s) i",
                (parts, 450 + 7 * parts),
            )
            rig.drained(waiting="processed_at IS NULL AND aggregate_id = 'k'")
        holder.close()
        rig.drained()
        total = rig.sql("SELECT count(*) FROM outbox")[0][0]
        assert len(rig.records(total)) == total
        assert_few_entries(rig, "DECLARE outrider_batch", "ALL ((SELECT", "WITH marked")


def test_refusals_under_a_check_constraint(cluster, victim_kafka):
    ddl = f"{NUMBERED}; ALTER TABLE outbox ADD CHECK (last_error NOT LIKE '%large%')"
    with contextlib.closing(InitRig(cluster, victim_kafka, ddl)) as rig:
        rig.limit_size()
        rig.sql(
            "INSERT INTO outbox (aggregate_id, payload)"
            f" SELECT i, {TOO_LARGE} FROM generate_series(1, {ROUNDS}) i"
        )
        rig.start().drained(waiting="retry_after IS DISTINCT FROM 'infinity'")
        assert_few_entries(rig, "check_violation")


def test_tables_that_are_quiet_in_turns(cluster, victim_kafka):
    tables = [f"public.outbox_{number}" for number in range(6)]
    ddl = "; ".join(NUMBERED.replace("outbox", table) for table in tables)
    over = {"outbox": {"tables": tables}, "source": {"polling": {"interval_ms": 20}}}
    with contextlib.closing(InitRig(cluster, victim_kafka, ddl, over=over)) as rig:
        rig.start()
        choose = random.Random(5)
        for _ in range(2 * ROUNDS):
            busy = choose.sample(tables, choose.randint(1, 5))
            rig.sql("; ".join(f"INSERT INTO {table} (payload) VALUES ('1')" for table in busy))
            for table in busy:
                rig.drained(table)
        ((surveys,),) = cluster.query(
            "SELECT count(*) FROM pg_stat_statements WHERE query LIKE '%AS pending%'"
        )
        assert surveys == 1


def test_dead_letters_in_batches_of_any_size(cluster, victim_kafka):
    ddl = f"{plain()}; ALTER TABLE outbox ADD headers jsonb"
    over = {
        "outbox": {"columns": {"headers": "headers"}},
        "dead_letters": {"on_poison": "dead_letter", "burst": 1_000},
        "cleanup": {"retention_ms": 1_000},
    }
    with contextlib.closing(StreamedRig(cluster, victim_kafka, ddl, over=over)) as rig:
        rig.init()
        rig.kafka.admin.alter_topic(rig.topic, {"max.message.bytes": 5_000})
        rig.configure({"kafka": {"properties": {"message.max.bytes": "5000"}}}).start()
        for size in range(1, ROUNDS + 1):
            rig.sql(
                f"""INSERT INTO outbox (aggregate_id, payload, headers)
                SELECT i, {TOO_LARGE}, (SELECT jsonb_object_agg('h' || h, i::text)
                                        FROM generate_series(1, i % 3) h)
                FROM generate_series(1, {size}) i"""
            )
            rig.wait_confirmed()
        count = "SELECT count(*) FROM outrider.dead_letters"
        wait_until(lambda: rig.sql(count) == [(sum(range(ROUNDS + 1)),)], 30, "all letters")
        letters = rig.sql(
            "SELECT key, header_names, header_values FROM outrider.dead_letters ORDER BY number"
        )
        keys = [key for size in range(1, ROUNDS + 1) for key in range(1, size + 1)]
        for key, (stored_key, names, values) in zip(keys, letters, strict=True):
            headers = dict(zip(map(bytes, names), map(bytes, values), strict=True))
            own = {name: value for name, value in headers.items() if name in (b"h1", b"h2")}
            assert bytes(stored_key) == b"%d" % key
            assert own == {b"h%d" % h: b"%d" % key for h in range(1, key % 3 + 1)}
        wait_until(lambda: rig.left() == [], 60, "the clean-up")
        assert_few_entries(rig, "INSERT INTO outrider.dead_letters", "INTO outrider.receipts ")
