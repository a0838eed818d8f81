"""`init --migration` through a plain driver, the second step, upgrades and schema dumps."""

import re
import shlex

import psycopg2
import pytest

from support.rigs.migrated import OWNER, POLLING, ensure_role, guide_block
from support.rigs.neighbours import outrider
from support.rigs.polled_by_init import NUMBERED, UUID_EVENT
from support.rigs.recovering import SENDING
from support.servers import postgres_majors

ODD_TABLE = {"outbox": {"tables": ['"Sa les"."it\'s :a $sql$ 5%"']}}
BY_DAY = {"cleanup": {"method": "drop_partitions", "retention_ms": 86_400_000}}
MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"]}}}
SETUPS = {
    "helpers": (MESSAGES, "emit,uuidv7,inbox,messages,checkpoints"),
    "odd names": ({**POLLING, **ODD_TABLE}, "emit,outbox_notify,polling_refusals"),
    "partitions": (BY_DAY, "emit"),
    "polled partitions": (POLLING, "outbox_table_partitioned"),
    "pattern": ({"outbox": {"tables": ["tenant_*.outbox", "sales.outbox"]}}, "relays"),
    "fixed layout": ({}, "outbox_table_debezium,emit"),
}


def test_an_owners_migration_and_the_second_step_deliver_and_recover(team):
    t = team(SENDING)
    sql = t.migration()
    settings = "SELECT current_setting('search_path'), current_setting('jit')"
    assert t.migrate(sql + sql + settings) == t.migrate(settings)
    assert all(re.match("(the )?role|receipts for|event trigger|slot", did) for did in t.complete())
    assert t.migration("--dsn", t.dsn(), "--slot", "another") == sql
    t.migrate(sql)
    assert t.notices == "" and t.complete() == []
    t.assert_recovers_a_lost_slot()
    t.relay.stop()
    t.run("teardown", "--dsn", t.dsn(), "--tables", "--yes")
    assert "CREATE" not in t.schema()


@pytest.mark.parametrize("setup", SETUPS)
def test_both_steps_give_the_schema_of_plain_init(team, setup):
    over, helpers = SETUPS[setup]
    t = team(over)
    plain = team(over, role=t.role)
    app = f"app_{t.dbname}"
    flags = ("--with", helpers, "--app-role", app, "--no-event-trigger")
    sql = t.migration(*flags)
    assert "${" not in sql
    t.migrate(sql)
    first = t.schema()
    ensure_role(t.cluster, app)
    t.complete(*flags)
    t.migrate(sql)
    plain.complete(*flags)
    wanted = plain.schema().replace("outrider_for_postgres", f"outrider_for_{OWNER}")
    assert t.schema() == wanted

    def objects(dump):
        return [line for line in dump.splitlines() if line and not line.startswith("GRANT")]

    assert objects(first) == objects(wanted)


@pytest.mark.full
@pytest.mark.parametrize("major", [17, 18])
def test_the_same_text_suits_other_versions_of_the_server(major):
    with postgres_majors.MajorCluster(major, dead_letters=False) as cluster:
        ensure_role(cluster, OWNER)
        for mode in ("wal", "polling"):
            cluster.query(f"CREATE DATABASE {mode} OWNER {OWNER}")
            flags = (
                "--set",
                f"pipelines.0.source.mode={mode}",
                "--with",
                "emit,outbox_table_partitioned",
            )
            cluster.psql(outrider("init", "--migration", *flags).stdout * 2, mode, OWNER)
            cluster.psql("DROP INDEX IF EXISTS outbox_pending", mode)
            outrider("init", "--apply", "--dsn", cluster.dsn(mode), *flags)
            cluster.psql("SELECT outrider.emit('made', 'k', '1')", mode, OWNER)
            assert cluster.query("SELECT payload FROM outbox", dbname=mode) == [(1,)]


def test_printing_needs_no_secret_and_is_for_one_database():
    def pipelines(*databases):
        for n, name in enumerate(databases):
            dsn = f"source.dsn=host=127.0.0.1 port=1 dbname={name} password=${{env:UNSET}}"
            for each in (f"name=p{n}", dsn, f"source.slot=s{n}", f"outbox.tables=[t{n}]"):
                yield from ("--set", f"pipelines.{n}.{each}")

    assert "public.t0" in outrider("init", "--migration", *pipelines("a")).stdout
    both = outrider("init", "--migration", *pipelines("a", "a")).stdout
    assert "public.t1" in both and both.count("EXISTS outrider.dead_letters (") == 1
    assert "--pipeline" in outrider("init", "--migration", *pipelines("a", "b"), code=78).stderr
    assert outrider("init", "--migration", "--only", "event_trigger", code=78).stdout == ""


def test_the_second_step_asks_about_events_that_came_before_it(team):
    t = team({"source": {"create_slot": False}})
    t.migrate(t.migration())
    t.write(1)
    told = t.run("init", "--apply", "--dsn", t.dsn(), code=78).stderr
    assert "from before the slot" in told and "snapshot: initial" in told


def test_a_migration_indexes_a_teams_table_only_while_it_is_empty(team):
    empty = team(POLLING)
    used = team(POLLING, role=empty.role)
    for t in (empty, used):
        t.migrate(f"CREATE TABLE outbox ({UUID_EVENT}, n serial, processed_at boolean)")
        t.migrate(t.migration())
    used.write(1)
    sql = empty.migration("--dsn", empty.dsn())
    assert used.migration("--dsn", used.dsn()) == sql
    for t in (empty, used):
        t.migrate(sql + sql)
        assert ("CREATE INDEX CONCURRENTLY" in t.notices) == (t is used)
        assert any(did.startswith("index") for did in t.complete()) == (t is used)
    assert used.schema() == empty.schema()
    used.start().expect([1])


@pytest.mark.parametrize("by_superuser", [True, False])
def test_a_migration_upgrades_a_release(team, release, by_superuser):
    t = team()
    if not by_superuser:
        helpers = "outbox_table,dead_letters,publication,emit"
        t.tool(release, "init", "--apply", "--dsn", t.dsn(OWNER), "--role", "", "--only", helpers)
    t.complete("--with", "emit", "--app-role", OWNER, program=release)
    t.migrate(t.migration("--with", "emit"))
    left = [line for line in t.notices.splitlines() if "left for outrider init --apply" in line]
    # In both cases the administrator made the table of discards, which has gained columns.
    assert any("outrider.discards" in line for line in left)
    assert any("emit" in line for line in left) == by_superuser, left
    t.complete("--with", "emit")
    t.assert_delivers_with_receipts()


def test_a_migration_fails_if_it_may_not_publish_its_table(team):
    t = team()
    t.complete()
    t.migrate(t.migration())
    with pytest.raises(psycopg2.errors.InsufficientPrivilege):
        t.migrate(t.migration("--table", "second"))


def test_the_owner_can_replace_emit_after_an_administrator_has_upgraded_it(team, release):
    t = team()
    t.migrate(NUMBERED)
    as_owner = ("init", "--only", "emit", "--apply", "--dsn", t.dsn(OWNER))
    t.tool(release, *as_owner)
    t.complete("--with", "emit")
    t.run(*as_owner)
    owners = "SELECT DISTINCT proowner::regrole::text FROM pg_proc WHERE proname ~ '^emit'"
    assert t.sql(owners) == [(OWNER,)]


@pytest.mark.parametrize("loader", ["postgres", OWNER])
def test_plain_init_completes_a_schema_dump(team, tmp_path, loader):
    source = team()
    source.complete("--app-role", OWNER)
    recipe = guide_block("Schema dumps", "sh")
    if loader != OWNER:
        recipe = 'pg_dump --schema-only "$SOURCE" > schema.sql'
    source.tool("sh", "-ec", recipe, cwd=tmp_path, SOURCE=source.dsn())
    t = team()
    t.cluster.psql((tmp_path / "schema.sql").read_text(), t.dbname, loader)
    t.complete()
    assert t.complete() == []
    t.assert_delivers_with_receipts()


def test_the_divided_second_step_runs_none_of_the_owners_code_as_a_superuser(team):
    t = team()
    t.migrate(t.migration())
    t.migrate(
        "CREATE TABLE callers (name text); GRANT INSERT ON callers TO PUBLIC;"
        " CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS"
        " 'BEGIN INSERT INTO public.callers VALUES (current_user); RETURN NULL; END'"
    )
    for (table,) in t.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'outrider'"):
        t.migrate(
            f"CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON outrider.{table}"
            " EXECUTE FUNCTION note()"
        )
    logins = {"$ADMIN": t.dsn(), "$OWNER": t.dsn(OWNER)}
    for line in guide_block("Who runs the second step", "sh").splitlines():
        flags = [logins.get(word, word) for word in shlex.split(line, comments=True)[4:]]
        t.run("init", "--role", t.role, *flags, code=78 if "78" in line else 0)
    t.migrate("CREATE TABLE child () INHERITS (outbox); DROP TABLE child")
    assert t.sql("SELECT count(*) FROM pg_event_trigger") == [(3,)]
    assert t.migrate("SELECT has_schema_privilege('outrider_ddl', 'CREATE')") == [(False,)]
    t.assert_delivers_with_receipts()
    assert set(t.sql("TABLE callers")) == {(OWNER,), (t.role,)}


def test_no_event_trigger_is_put_into_a_schema_of_the_owner(team):
    t = team()
    t.migrate(t.migration() + "CREATE SCHEMA outrider_ddl")
    t.complete()
    assert t.sql("TABLE pg_event_trigger") == []
