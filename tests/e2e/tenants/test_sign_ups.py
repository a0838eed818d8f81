"""Sign-ups that overlap, the publication of all tables, and restores under the event trigger."""

import contextlib
import functools
import json
import random
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.clients.inbox_letters import InboxLetters
from support.rigs.footprint import COLUMNS, Installed
from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.tenant_database import published
from support.rigs.tenants import Tenants

FAST = {"source": {"watch_interval_ms": 100}}
SEATS = "CREATE TABLE seats AS SELECT 0 AS taken"  # It has no replica identity.
INSERTS = "FOR ALL TABLES WITH (publish = 'insert', publish_via_partition_root = true)"


class Unwatched(Tenants):
    """A release without the offer gets its usual set-up, and so fails for what that does."""

    def init(self, *flags):
        offered = "--all-tables" in outrider("init", "--help").stdout
        self.told = super().init(*flags, *["--all-tables"] * offered)
        return self.told


@pytest.fixture
def make(make):
    return functools.partial(make, over=FAST)


def session(r):
    return contextlib.closing(r.cluster.connect(r.dbname))


def is_waiting(r, connection):
    return r.sql("SELECT pg_blocking_pids(%s) <> '{}'", (connection.get_backend_pid(),))[0][0]


def as_admin(r, command, *flags, code=0, user=None):
    dsn = r.cluster.dsn(r.dbname, user)
    done = outrider(command, "-c", r.relay.config_path, "--dsn", dsn, *flags, code=code)
    return done.stdout + done.stderr


def overlap(r, early, late, level="READ COMMITTED"):
    """One sign-up takes a seat after its DDL, and the other before. Neither may wait."""
    seat = "UPDATE seats SET taken = taken + 1"
    with ThreadPoolExecutor() as pool, session(r) as first, session(r) as second:
        first.cursor().execute(f"BEGIN; {early}")
        other = pool.submit(
            second.cursor().execute, f"BEGIN ISOLATION LEVEL {level}; {seat}; {late}; COMMIT"
        )
        wait_until(lambda: other.done() or is_waiting(r, second), 30, "the second sign-up")
        waited = not other.done()
        first.cursor().execute(f"{seat}; COMMIT")
        other.result()
    assert not waited and r.sql("TABLE seats") == [(2,)]


@pytest.mark.parametrize("level", ["READ COMMITTED", "SERIALIZABLE"])
def test_sign_ups_that_share_a_row_do_not_deadlock(make, level):
    r = make(Unwatched, SEATS).start()
    early, late = (f"{r.creation(name)}; {r.event(name, name)}" for name in "ab")
    overlap(r, early, late, level)
    r.expect("ba")
    r.wait_confirmed()
    assert r.complaints() == []


def test_sign_ups_in_one_schema_do_not_deadlock(make):
    r = make(
        Installed,
        f"{SEATS}; CREATE PUBLICATION everything {INSERTS}",
        ["public.outbox_*"],
        over={"source": {"publication": "everything"}},
    ).start()
    sign_up = (
        f"CREATE TABLE outbox_{{0}} {COLUMNS}; INSERT INTO outbox_{{0}} (payload) SELECT '{{0}}'"
    )
    overlap(r, sign_up.format("a"), sign_up.format("b"))
    r.expect("ba")
    assert r.sql(f"SET LOCAL ROLE {r.role}; SELECT count(*) FROM outbox_a, outbox_b") == [(1,)]


@pytest.mark.parametrize("trigger", [True, False], ids=["trigger", "bare"])
def test_a_publication_of_all_tables_from_init_to_teardown(make, trigger):
    r = make(Unwatched, SEATS, trigger=trigger, plugin="auto")
    told = " ".join(r.told.split())
    for price in ("superuser", "reach the relay", "suspends streaming"):
        assert price in told
    assert r.slot_state()["plugin"] == "pgoutput"
    assert "ALTER PUBLICATION" not in told
    again = as_admin(
        r, "init", "--apply", "--role", r.role, *["--no-event-trigger"] * (not trigger)
    )
    assert "init adds nothing" in again
    checks = json.loads(outrider("doctor", "--json", "-c", r.relay.config_path).stdout)["checks"]
    assert [check["verdict"] for check in checks if check["number"] == 41] == ["pass"]

    r.start().sql("INSERT INTO seats VALUES (1); UPDATE seats SET taken = 2; DELETE FROM seats")
    r.sql(
        f"CREATE SCHEMA tenant_a; CREATE TABLE tenant_a.outbox {COLUMNS} PARTITION BY LIST (part);"
        f"CREATE TABLE tenant_a.rest PARTITION OF tenant_a.outbox DEFAULT; {r.event('a', 1)}"
    )
    r.sql(
        f"CREATE SCHEMA tenant_b; CREATE TABLE tenant_b.outbox {COLUMNS};"
        "CREATE TABLE tenant_b.child () INHERITS (tenant_b.outbox);"
        "INSERT INTO tenant_b.child (payload) VALUES ('2')"
    )
    r.sql("CREATE SCHEMA tenant_c; CREATE TABLE tenant_c.outbox AS SELECT 1 AS id WHERE false")
    r.sql("INSERT INTO tenant_c.outbox VALUES (1)")
    letters = "SELECT count(*) FROM outrider.dead_letters"
    wait_until(lambda: r.sql(letters) == [(1,)], 30, "a dead letter, whose insert is published")
    r.sql(r.event("a", 3))
    r.expect([1, 2, 3])
    r.wait_confirmed()
    assert r.relay.stop() == 0 and r.sql(letters) == [(1,)]
    assert not [line for line in r.complaints() if "outrider.dead_letters" in line]
    as_admin(r, "teardown", "--yes")
    assert r.sql("SELECT 1 FROM pg_publication") == [] and r.slot_state() is None


def test_an_inboxs_dead_letters_are_never_taken_for_events(cluster, kafka):
    table = """CREATE TABLE outbox (event_id uuid PRIMARY KEY DEFAULT gen_random_uuid(), key text,
      event_type text DEFAULT 'made', payload text, created_at timestamptz DEFAULT now())"""
    over = {"outbox": {"columns": {"id": "event_id", "aggregate_id": "key"}}, **FAST}

    class Everything(Installed):
        def init(self):
            return super().init("--all-tables", "--with", "inbox")

    with contextlib.closing(Everything(cluster, kafka, table, ["*.*box*"], over=over)) as r:
        r.start()
        InboxLetters(cluster, r.dbname).store()
        r.sql("INSERT INTO outbox (key, payload) VALUES ('k', '1')")
        r.expect([1])
        assert not [line for line in r.complaints() if "inbox_dead_letters" in line]


def test_init_replaces_no_publication_and_its_advice_loses_no_event(make):
    r = make(Tenants)
    r.sql(f"{r.creation('a')}; {r.event('a', 1)}")
    flags = ["--all-tables", "--role", r.role]
    refusal = as_admin(r, "init", "--apply", *flags, code=EXIT_CONFIGURATION)
    other = as_admin(r, "init", "--apply", *flags, "--publication", "new", code=EXIT_CONFIGURATION)
    assert "backlog" in other
    script = outrider("init", "--table", "tenant_*.outbox", "--publication", r.slot, *flags).stdout
    with pytest.raises(subprocess.CalledProcessError) as failed:
        r.cluster.psql(script, r.dbname)
    assert "replace it in one transaction" in failed.value.stderr
    assert r.sql("SELECT puballtables FROM pg_publication") == [(False,)]

    with session(r) as writer:
        writer.cursor().execute(f"BEGIN; {r.event('a', 2)}")
        r.sql(re.search(r"BEGIN;.*COMMIT", refusal).group())
        writer.cursor().execute(f"{r.event('a', 3)}; COMMIT")
    assert "init adds nothing" in as_admin(r, "init", "--apply", *flags)
    r.sql(f"{r.creation('b')}; {r.event('b', 4)}")
    r.start().expect([1, 2, 3, 4])


def test_all_tables_is_refused_where_it_cannot_work(make):
    def refusal(r, *flags, **options):
        words = ["--apply", "--all-tables", "--role", "", *flags]
        return as_admin(r, "init", *words, code=EXIT_CONFIGURATION, **options)

    r = make(Tenants, plugin="wal2json")
    assert "wal2json reads no publication" in refusal(r)
    assert "table pattern" in refusal(r, "--table", "outbox")
    r.sql(f"GRANT CREATE ON DATABASE {r.dbname} TO {r.role}")
    anew = ["--slot", "new", "--publication", "new", "--set", "pipelines.0.source.plugin=auto"]
    assert "must be superuser" in refusal(r, *anew, user=r.role)


def test_a_parallel_restore_of_tenants_works_under_the_trigger(make, tmp_path):
    r = make(Tenants).start()
    r.sql(f"{r.creation('a')}; CREATE TABLE tenant_a.child () INHERITS (tenant_a.outbox)")
    r.sql(f'CREATE SCHEMA "tenant_B; ""x"; CREATE TABLE "tenant_B; ""x".outbox {COLUMNS}')
    before = published(r.cluster, r.dbname, r.slot)
    dump, dsn = tmp_path / "dump", r.cluster.dsn(r.dbname)
    subprocess.run([r.cluster._tool("pg_dump"), "-Fc", "-f", dump, dsn], check=True)
    r.sql('DROP TABLE tenant_a.outbox, "tenant_B; ""x".outbox CASCADE')
    tenants = ["-n", "tenant_a", "-n", 'tenant_B; "x']
    restore = [r.cluster._tool("pg_restore"), "-j2", *tenants, "-d", dsn, dump]
    done = subprocess.run(restore, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert published(r.cluster, r.dbname, r.slot) == before and len(before) == 3
    r.sql(r.event("a", 1))
    r.expect([1])
    r.wait_confirmed()
    assert r.complaints() == []


@pytest.mark.parametrize(
    "migration",
    [
        "SET search_path = tenant_a; alter publication {0} add table Outbox",
        "DO $$ BEGIN EXECUTE 'ALTER PUBLICATION {0} ADD TABLE ' || 'tenant_' || 'a.outbox'; END $$",
        "ALTER PUBLICATION {0} SET (publish = 'insert') -- PUBLICATION {0} ADD tenant_a.outbox",
    ],
    ids=["search_path", "execute", "comment"],
)
def test_a_later_session_may_name_a_table_that_the_trigger_has_published(make, migration):
    r = make(Tenants).start()
    r.sql(r.creation("a"))
    with ThreadPoolExecutor() as pool, session(r) as later, session(r) as busy:
        busy.cursor().execute("BEGIN; CREATE INDEX ON tenant_a.outbox (part)")
        done = pool.submit(later.cursor().execute, migration.format(r.slot))
        waited = "SELECT 1 FROM pg_locks WHERE waitstart < clock_timestamp() - '0.5s'::interval"
        wait_until(lambda: done.done() or r.sql(waited), 30, "a long wait for the table")
        busy.cursor().execute("COMMIT")
        done.result()
    r.sql(r.event("a", 1))
    r.expect([1])
    r.wait_confirmed()
    assert r.complaints() == []


def test_any_spelling_of_a_name_is_found_in_the_statement(make):
    r = make(Tenants)
    rng = random.Random(1)
    pieces = [*"aZ9_$é表\"';.,( \\\n", "--", "/*", " ADD "]
    blanks = ["", " ", "\n\t"]
    for number in range(40):
        name = f"tenant_{number}" + "".join(rng.choices(pieces, k=rng.randrange(6)))
        schema = '"' + name.replace('"', '""') + '"'
        if "." in name:  # A wildcard matches no dot.
            continue
        r.sql(f"CREATE SCHEMA {schema}; CREATE TABLE {schema}.outbox {COLUMNS}")
        ((plain,),) = r.sql("SELECT quote_ident(%s)", (name,))
        table = rng.choice([schema, plain]) + rng.choice(blanks) + "." + rng.choice(blanks)
        with session(r) as later:
            later.cursor().execute(f'ALTER PUBLICATION "{r.slot}"\nADD TABLE ONLY {table}OUTBOX')
        assert f"{name}.outbox" in published(r.cluster, r.dbname, r.slot)


def test_a_child_stays_published_when_two_sessions_alter_other_publications(make):
    r = make(Installed, f"CREATE TABLE outbox {COLUMNS}", ["outbox"])
    r.sql("CREATE TABLE child () INHERITS (outbox)")
    r.sql("CREATE PUBLICATION first; CREATE PUBLICATION second")
    alter = "ALTER PUBLICATION {} SET (publish = 'insert')"
    with ThreadPoolExecutor() as pool, session(r) as first, session(r) as second:
        first.cursor().execute(f"BEGIN; {alter.format('first')}")
        done = pool.submit(second.cursor().execute, alter.format("second"))
        wait_until(lambda: done.done() or is_waiting(r, second), 30, "the second session", 0.005)
        first.cursor().execute("COMMIT")
        done.result()
    r.sql("INSERT INTO child (payload) VALUES ('1')")
    assert "public.child" in published(r.cluster, r.dbname, r.slot)
    r.start().expect([1])
