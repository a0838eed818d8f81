"""A script or migration that has nothing to change takes no lock for which a writer would wait."""

import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.paths import CHECKOUT
from support.rigs.migrated import OWNER, POLLING
from support.rigs.polled_by_init import NUMBERED

# SHARE UPDATE EXCLUSIVE blocks no writer itself, but it waits for a VACUUM or an index build.
# Replacing a function locks it against DDL only: a call takes no lock on it.
STRONG_LOCKS = """
SELECT concat_ws(' ', 'LOCKED', mode, relation::regclass, classid::regclass)
FROM pg_locks
WHERE pid = pg_backend_pid() AND locktype IN ('relation', 'object')
  AND classid IS DISTINCT FROM 'pg_proc'::regclass
  AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock');
"""
EVERY_HELPER = "emit,uuidv7,inbox,messages,checkpoints"
BY_DAY = {"cleanup": {"method": "drop_partitions", "retention_ms": 86_400_000}}
PATTERN = {"outbox": {"tables": ["outbox", "tenant_*.outbox"]}}
DUE = {"source": {"mode": "polling", "polling": {"due_column": "due_at"}}}
TENANT = f"CREATE SCHEMA tenant_1; {NUMBERED.replace('outbox', 'tenant_1.outbox')}"
TAKEN_NAME = "CREATE TABLE old (n int); CREATE INDEX outbox_pending ON old (n)"
#: The configuration, the helpers, and what the team had before.
SETUPS = {
    "helpers": ({"outbox": {"messages": {"prefixes": ["outrider"]}}}, EVERY_HELPER, ""),
    "partitions": (BY_DAY, "emit", ""),
    "simple layout": ({}, "outbox_table_simple,emit", ""),
    "debezium's layout": ({}, "outbox_table_debezium,uuidv7", ""),
    "pattern": (PATTERN, "relays", TENANT),
    "polling": (DUE, "emit,inbox,outbox_notify,polling_refusals", TAKEN_NAME),
    "polled partitions": (POLLING, "outbox_table_partitioned,outbox_notify", ""),
    "polled table of the team": (POLLING, "emit,uuidv7", NUMBERED),
    "polled pattern": ({**POLLING, **PATTERN}, "outbox_notify", TENANT),
}
SCRIPTS = sorted(
    path.stem
    for path in (CHECKOUT / "sql").glob("*.sql")
    if path.stem not in ("queries", "uninstall")
)


def locks_of(t, script, user=None):
    """Runs the script in one transaction, and returns the strong locks that it holds at the end."""
    script = re.sub(r"(?m)^(BEGIN|COMMIT);$", "", script)
    told = t.cluster.psql(f"BEGIN;\n{script}\n{STRONG_LOCKS}COMMIT;", t.dbname, user)
    return re.findall(r"LOCKED (.*)", told)


@pytest.mark.parametrize("setup", SETUPS)
def test_what_init_prints_locks_nothing_the_second_time(team, setup):
    over, helpers, before = SETUPS[setup]
    t = team(over)
    if before:
        t.migrate(before)
    flags = ("--with", helpers, "--app-role", OWNER)
    migrations = {t.migration(*flags), t.migration(*flags, "--dsn", t.dsn())}
    script = t.run("init", "--role", t.role, "--dsn", t.dsn(), *flags).stdout
    assert locks_of(t, t.migration(*flags), OWNER) != []
    t.complete(*flags)
    for migration in migrations:
        t.migrate(migration)
        assert locks_of(t, migration, OWNER) == []
    t.cluster.psql(script, t.dbname)
    assert locks_of(t, script) == []


def test_the_migration_follows_a_teams_alter_table_beside_a_consumer_that_waits_for_it(team):
    t = team({"outbox": {"messages": {"prefixes": ["outrider"]}}})
    sql = t.migration("--with", EVERY_HELPER)
    t.migrate(sql + "CREATE TABLE mails (id text)")
    migrator, consumer = (t.cluster.connect(t.dbname, OWNER, autocommit=False) for _ in range(2))
    with ThreadPoolExecutor() as pool, contextlib.closing(consumer), contextlib.closing(migrator):
        consumer.cursor().execute(
            "INSERT INTO outrider.processed_events (event_id, consumer) VALUES ('1', 'mails')"
        )
        migrator.cursor().execute("ALTER TABLE mails ADD subject text")
        handling = pool.submit(consumer.cursor().execute, "INSERT INTO mails VALUES ('1')")
        wait_until(lambda: t.sql("SELECT FROM pg_locks WHERE NOT granted"), 30, "the consumer")
        migrator.cursor().execute(sql)
        migrator.commit()
        handling.result()


def test_no_shipped_script_locks_anything_the_second_time(team):
    t = team()
    runs = [("outbox_table", ""), ("outbox_table", "\\set table polled\n\\set polling on\n")]
    for name in SCRIPTS:
        table = f"\\set table {name}\n" if name.startswith("outbox_table") else ""
        runs.append((name, table + "\\set polled {public.polled}\n"))
    for name, variables in runs:
        text = (CHECKOUT / f"sql/{name}.sql").read_text()
        script = f"\\set role {t.role}\n\\set app {OWNER}\n{variables}{text}"
        t.cluster.psql(script, t.dbname)
        assert locks_of(t, script) == [], name
