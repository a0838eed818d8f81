"""Names near PostgreSQL's limit of 63 bytes: those that we derive, and those that a user gives."""

import contextlib
import re

import psycopg2
import pytest

from support.cleanup import wait_until
from support.paths import CHECKOUT
from support.rigs.migrated import POLLING, Team, ensure_role

CYRILLIC = "я" + "_" + "ж" * 27  # Its 57 bytes have no character that ends at the 50th.
TWINS = ["t" * 62 + "1", "t" * 62 + "2"]
BY_DAY = {"cleanup": {"method": "drop_partitions", "retention_ms": 86_400_000, "days_ahead": 9}}
RELATIONS = "SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1"
TODAY = "SELECT (now() AT TIME ZONE 'UTC')::date"
#: Each table's name is legal there, and leaves no room for a suffix.
ENCODINGS = {
    "UTF8": CYRILLIC,
    "WIN1251": "ж" * 60,
    "EUC_JP": "é" * 20,
    "SQL_ASCII": "t" * 41 + "ж" + "t" * 17,
}


def listing(*tables):
    return {"outbox": {"tables": list(tables)}}


def write(t, table, number):
    t.sql(
        f"INSERT INTO {table} (aggregate_type, aggregate_id, event_type, payload)"
        f" VALUES ('order', 'k', 'made', '{number}')"
    )


def names_ending(t, suffix):
    return [name for (name,) in t.sql(RELATIONS) if re.search(f"{suffix}$", name)]


def run_script(t, name, **variables):
    lines = "".join(f"\\set {key} {value}\n" for key, value in variables.items())
    text = (CHECKOUT / f"sql/{name}.sql").read_text()
    t.cluster.psql(f"\\encoding UTF8\n{lines}{text}", t.dbname)


class EncodedTeam(Team):
    def __init__(self, encoding, *arguments):
        self.encoding = encoding
        super().__init__(*arguments)
        self.connection.set_client_encoding("UTF8")

    def _create_database(self, *_unused):
        self.cluster.query(
            f"CREATE DATABASE {self.dbname} TEMPLATE template0 LOCALE 'C' ENCODING {self.encoding}"
        )


def test_the_scripts_have_one_rule_for_derived_names():
    texts = [path.read_text() for path in (CHECKOUT / "sql").glob("*.sql")]
    rules = [text.split("$derived_names$")[1] for text in texts if "$derived_names$" in text]
    assert len(rules) == 3 and len(set(rules)) == 1


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_long_polled_table_gets_its_objects_in_any_encoding(
    bare_postgres, victim_kafka, encoding
):
    table = ENCODINGS[encoding]
    over = {"source": {"mode": "polling", "polling": {"due_column": "due"}}, **listing(table)}
    with contextlib.closing(EncodedTeam(encoding, bare_postgres, victim_kafka, over)) as t:
        t.migrate(t.migration("--with", "outbox_table_partitioned"))
        assert all("role" in did for did in t.complete()) and t.complete() == []
        for suffix in ("_pending", "_refused", "_pending_due", "_dead_letters", "_default"):
            assert len(names_ending(t, "_[0-9a-f]{8}" + suffix)) == 1, suffix
        assert len(names_ending(t, r"_[0-9a-f]{8}_20\d{6}")) == 8
        write(t, table, 1)
        t.start().expect([1])


def test_tables_that_differ_only_at_the_end_have_objects_of_their_own(team):
    t = team({**POLLING, **listing(*TWINS, CYRILLIC)})
    t.complete()
    assert [len(names_ending(t, end)) for end in ("_pending", "_dead_letters")] == [3, 3]
    made = t.sql(RELATIONS)
    for table in (*TWINS, CYRILLIC):
        run_script(t, "outbox_table", table=table, polling="on")
    assert t.sql(RELATIONS) == made and t.failures() == []
    t.run("teardown", "--dsn", t.dsn(), "--tables", "--yes", "--set", f"outbox.tables={TWINS[:1]}")
    assert len(names_ending(t, "_dead_letters")) == 2


def test_the_clean_up_adds_partitions_to_long_tables_of_long_owners(team):
    t = team({**BY_DAY, **listing(*TWINS, CYRILLIC)})
    t.migrate(t.migration())
    for table, owner in zip(TWINS, ("o" * 62 + "1", "o" * 62 + "2"), strict=True):
        ensure_role(t.cluster, owner)
        t.sql(f"ALTER TABLE {table} OWNER TO {owner}")
    t.complete()
    assert t.sql("SELECT count(DISTINCT relowner) FROM pg_class WHERE relkind = 'p'") == [(3,)]
    t.start()
    wait_until(lambda: len(names_ending(t, r"_20\d{6}")) >= 30, 60, "ten days of each table")


def test_a_view_whose_suffix_the_server_had_cut_is_found_and_uninstalled(team):
    t = team({**POLLING, **listing(CYRILLIC)})
    run_script(t, "outbox_table", table=CYRILLIC, polling="on")
    (view,) = names_ending(t, "_dead_letters")
    t.sql(f"DROP VIEW {view}; CREATE VIEW {CYRILLIC}_dead_letters AS TABLE {CYRILLIC}")
    run_script(t, "outbox_table", table=CYRILLIC, polling="on")
    schema, relay_tables = (did for did in t.complete() if "role" not in did)
    assert schema == "schema outrider" and relay_tables.endswith("outrider.owners")
    assert names_ending(t, "_dead_letters") == []
    run_script(t, "uninstall", table=CYRILLIC, drop_table="on", role=t.role)
    assert t.sql(RELATIONS) == []


@pytest.mark.parametrize("mode", ["wal", "polling"])
@pytest.mark.parametrize("table", ["t" * 70, "s" * 70 + ".outbox"], ids=len)
def test_a_long_table_name_in_ascii_works_as_the_server_cuts_it(team, mode, table):
    source = {"mode": mode, "watch_interval_ms": 100, "polling": {"interval_ms": 100}}
    t = team({"source": source, "cleanup": {"retention_ms": 1000}, **listing(table)})
    t.migrate(t.migration())
    t.complete()
    assert t.complete() == [] and t.failures() == []
    write(t, table, 1)
    t.start().expect([1])
    wait_until(lambda: t.sql(f"TABLE {table}") == [], 60, "the clean-up")


@pytest.mark.parametrize("mode", ["wal", "polling"])
@pytest.mark.parametrize("table", ["ж" * 35, "ж" * 70 + ".outbox"], ids=len)
def test_a_table_name_whose_cut_depends_on_the_encoding_is_refused(team, mode, table):
    t = team({"source": {"mode": mode}, **listing(table)})
    t.sql(f"CREATE ROLE {t.role} SUPERUSER LOGIN")
    for command in (["check-config", "--connect"], ["init", "--apply", "--dsn", t.dsn()], ["run"]):
        assert "63 bytes" in t.run(*command, code=78).stderr, command
    # Without the database, nobody knows its encoding.
    assert "63 bytes" in t.run("check-config", code=0).stderr
    with pytest.raises((psycopg2.errors.NameTooLong, AssertionError), match="63 bytes"):
        t.migrate(t.migration())
    assert t.sql(RELATIONS) == []


@pytest.mark.parametrize("mode", ["wal", "polling"])
def test_other_long_names_work_as_the_server_cuts_them(team, mode):
    key, time, order = "k" * 70, "ж" * 35, "n" * 70
    source = (
        {"mode": mode, "polling": {"order_by": order}}
        if mode == "polling"
        else {"watch_interval_ms": 100}
    )
    over = {"source": source, "outbox": {"columns": {"aggregate_id": key}}}
    cleanup = {"time_column": time, "retention_ms": 1000}
    t = team({**over, "cleanup": cleanup}, role=mode + "r" * 70)
    t.relay.close()
    t.pipeline["source"]["publication"] = "p" * 70
    t.relay = t.another_relay()
    t.migrate(t.migration())
    t.complete()
    assert t.complete() == [] and t.failures() == []
    t.migrate(
        f"INSERT INTO outbox (aggregate_type, {key}, event_type, payload)"
        " VALUES ('order', 'k', 'made', '1')"
    )
    t.start().expect([1])
    wait_until(lambda: t.sql("TABLE outbox") == [], 60, "the clean-up")
