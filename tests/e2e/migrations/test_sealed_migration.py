"""The printed migration means the same whatever a tool or its session does to it."""

import re
import textwrap

import psycopg2
import pytest

from support.rigs.migrated import OWNER, POLLING
from support.rigs.neighbours import outrider
from support.servers.newest_postgres import ODDEST_CONFORMING_STRINGS

ODD = "ящик :a ? 5% ${x} $1 @b #045 \\ | $sealed$\n  next line "
ODD_TABLES = {"outbox": {"tables": [f'"{ODD}"']}}
PATTERNS = {"outbox": {"tables": ["outbox", "ten?nt_*.outbox", r"/(?:a|b)\.box\d?/"]}}
BY_DAY = {"cleanup": {"method": "drop_partitions", "retention_ms": 86_400_000}}
HELPERS = ("--with", "emit,uuidv7,inbox,messages", "--set", "outbox.messages.prefixes=[]")
SETUPS = {
    "helpers": (ODD_TABLES, (*HELPERS, "--delete-at-once")),
    "polling": ({**POLLING, **ODD_TABLES}, ("--with", "emit,outbox_notify,polling_refusals")),
    "patterns": ({**PATTERNS, **BY_DAY}, ("--with", "checkpoints")),
}
PARAMETER = re.compile(r"[?%\\`]|(?<!:):\w|\$[{(\d]|#\{|@\w|[^\n -~]")
SETTINGS = {
    "search_path": "trap, pg_catalog",
    "standard_conforming_strings": ODDEST_CONFORMING_STRINGS,
    "backslash_quote": "off",
    "quote_all_identifiers": "on",
    "array_nulls": "off",
    "transform_null_equals": "on",
    "datestyle": "SQL, DMY",
    "intervalstyle": "sql_standard",
    "timezone": "Asia/Jakarta",
    "bytea_output": "escape",
    "client_encoding": "LATIN1",
    "plpgsql.extra_errors": "all",
}
TRAP = """
CREATE SCHEMA trap;
CREATE FUNCTION trap.quote_literal(text) RETURNS text LANGUAGE sql AS 'SELECT NULL';
CREATE FUNCTION trap.gen_random_uuid() RETURNS uuid LANGUAGE sql AS 'SELECT NULL::uuid'"""


def carried(sql):
    """As from a template on Windows: indented, with blanks and CRLF at the ends of its lines."""
    return textwrap.indent(sql, "\t  ").replace("\n", " \r\n")


@pytest.mark.parametrize("setup", SETUPS)
def test_indenting_and_the_sessions_settings_change_nothing(team, setup):
    over, flags = SETUPS[setup]
    plain = team(over)
    odd = team(over, role=plain.role)
    sql = plain.migration(*flags, "--app-role", OWNER)
    assert PARAMETER.findall(sql) == []
    for t in (plain, odd):
        t.migrate(TRAP)
    plain.migrate(sql)
    connection = odd.cluster.connect(odd.dbname, OWNER, autocommit=False)
    with connection, connection.cursor() as cursor:
        for name, value in SETTINGS.items():
            cursor.execute(f"SET {name} = {value if name == 'search_path' else repr(value)}")
        cursor.execute("DO 'BEGIN END'; SHOW ALL")
        before = cursor.fetchall()
        cursor.execute(carried(sql))
        cursor.execute(carried(sql) + "SHOW ALL")
        assert cursor.fetchall() == before
    connection.close()
    assert odd.schema() == plain.schema()
    if over["outbox"] is ODD_TABLES["outbox"]:
        assert odd.sql("SELECT FROM pg_tables WHERE tablename = %s", (ODD,)) == [()]


def test_emit_keeps_deleting_after_an_indented_migration(team):
    t = team()
    t.migrate(carried(t.migration("--with", "emit", "--delete-at-once")))
    t.complete("--with", "emit")
    t.migrate("SELECT outrider.emit('made', 'k', '1')")
    assert t.sql("TABLE outbox") == []


def test_a_failure_names_its_statement_and_does_not_quote_the_whole_file(team):
    t = team()
    t.sql("CREATE TABLE outbox (id uuid)")
    with pytest.raises(psycopg2.errors.InsufficientPrivilege) as raised:
        t.migrate(t.migration("--only", "publication"))
    assert "CREATE PUBLICATION" in raised.value.diag.message_detail
    assert len(str(raised.value)) < 1000


def test_no_helper_has_text_that_a_driver_takes_for_a_parameter():
    tables = ("outbox_table", "outbox_table_simple", "outbox_table_debezium")
    for table in (*tables, "outbox_table_partitioned"):
        helpers = f"{table},emit,uuidv7,inbox,messages,checkpoints,dead_letters,receipts,relays"
        sql = outrider("init", "--migration", "--only", helpers, "--app-role", "a:b?").stdout
        assert PARAMETER.findall(sql) == []
