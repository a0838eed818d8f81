"""All SQL installs on PostgreSQL 12 to 19 and leaves no trace; the queries for sqlc run as written.

Each file runs twice, for each form of the outbox table; then sql/uninstall.sql. A trace is any object
in any catalogue of the server that was not there before.
"""

import os
import time

import pytest

from support.servers import postgres_majors
from support.servers.postgres_majors import MajorCluster
from support.proofs import say
from support.rigs.shipped_sql import SQL, TABLE_FILES, queries, run_file, traces

SHORT = (12, 18)
#: After the table, in the order in which a user needs them.
FILES = {"least_privilege_role.sql": {}, "uuidv7.sql": {}, "emit.sql": {"app": "outrider_relay"},
         "messages.sql": {"app": "outrider_relay"}, "inbox.sql": {"app": "outrider_relay"},
         "dead_letters.sql": {}, "checkpoints.sql": {}, "receipts.sql": {}, "relays.sql": {},
         "publication.sql": {}, "outbox_notify.sql": {},
         "polling_refusals.sql": {}, "event_trigger.sql": {}}
ALL_OF_IT = {"drop_table": "on", "drop_inbox": "on", "drop_dead_letters": "on"}


@pytest.mark.full
def prove(short):
    assert {*FILES, *TABLE_FILES, "queries.sql", "uninstall.sql"} == set(os.listdir(SQL))
    for major in SHORT if short else postgres_majors.WITH_SQL:
        began = time.monotonic()
        with MajorCluster(major, dead_letters=False) as cluster:
            forms = [("outbox_table.sql", {"polling": "on"}), *((file, {}) for file in TABLE_FILES)]
            forms = forms[::4] if short else forms
            for file, variables in forms:
                made = _install_and_remove(cluster, file, variables)
            version = cluster.scalar("SHOW server_version")
        say(f"PostgreSQL {version}: {len(FILES) + len(TABLE_FILES)} files, {len(forms)} forms of the "
            f"table, {made} objects made, 0 left; {len(queries())} queries run "
            f"({time.monotonic() - began:.1f} s)")


def _install_and_remove(cluster, table_file, variables):
    before = traces(cluster, "postgres")
    for _ in range(2):
        run_file(cluster, "postgres", table_file, **variables)
        for file, more in FILES.items():
            if file == "event_trigger.sql" and cluster.major < 14:
                continue  # It serves the replication stream, which needs 14.
            # There PostgreSQL publishes no partitioned table, and a relay polls it.
            if (cluster.major, table_file, file) != (12, "outbox_table_partitioned.sql",
                                                     "publication.sql"):
                run_file(cluster, "postgres", file, **more)
    cluster.query("ALTER TABLE outbox ALTER COLUMN id SET DEFAULT outrider.uuidv7()")
    run_file(cluster, "postgres", "emit.sql")
    event = cluster.scalar("SELECT outrider.emit('OrderPlaced', '17', '{\"total\": 4990}')::text")
    assert cluster.query("SELECT id::text, payload FROM outbox") == [(event, {"total": 4990})]
    assert event[14] == "7" and event[19] in "89ab", event
    cluster.query("INSERT INTO outrider.processed_events VALUES (%s, 'emails')", (event,))
    if variables:
        run_queries(cluster)
    cluster.query("SELECT pg_create_logical_replication_slot('outrider', 'pgoutput')")
    made = sum(len(objects) for objects in traces(cluster, "postgres").values())
    for _ in range(2):
        run_file(cluster, "postgres", "uninstall.sql", **ALL_OF_IT)
    left = traces(cluster, "postgres")
    assert left == before, {name: left[name] for name in left if left[name] != before[name]}
    return made - sum(len(objects) for objects in before.values())


def run_queries(cluster):
    """Each prepared as it stands, then executed; the table holds one event before."""
    found = queries()
    assert list(found) == ["InsertOutboxEvent", "FetchOutboxBatch", "MarkOutboxProcessed",
                           "IncrementOutboxAttempts", "OutboxPendingCount"], found
    with cluster.connect() as connection, connection.cursor() as cursor:
        def execute(name, *values):
            cursor.execute(f"EXECUTE {name}" + (f" ({', '.join(['%s'] * len(values))})"
                                                if values else ""), values)
            rows = cursor.fetchall() if cursor.description else None
            assert (rows is None) == (found[name][0] == "exec"), name
            return rows

        for name, (_kind, text) in found.items():
            cursor.execute(f"PREPARE {name} AS {text}")
        ((second,),) = execute("InsertOutboxEvent", "order", "18", "OrderPaid", "{}")
        first, last = execute("FetchOutboxBatch", 10)
        assert last[0] == second and last[1:5] == ("order", "18", "OrderPaid", {}), last
        assert execute("FetchOutboxBatch", 1) == [first]
        execute("MarkOutboxProcessed", first[0])
        for attempts in range(5):
            assert execute("FetchOutboxBatch", 10)[0][6] == attempts
            execute("IncrementOutboxAttempts", second)
        assert execute("FetchOutboxBatch", 10) == []
        assert execute("OutboxPendingCount") == [(1,)]
