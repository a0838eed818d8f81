"""sql/emit.sql installs the same functions through any tool, and under any session settings."""

import json
import re
import subprocess
import textwrap

from support.paths import CHECKOUT
from support.rigs.shipped_sql import SQL, run_file
from support.servers.newest_postgres import ODDEST_CONFORMING_STRINGS

TABLE = """
CREATE TYPE kind AS ENUM ('e');
CREATE FUNCTION make_id(text) RETURNS uuid LANGUAGE sql AS 'SELECT gen_random_uuid()';
CREATE TABLE outbox (id uuid DEFAULT make_id(E'a\\\\b'), event_type kind, aggregate_id bytea,
                     payload jsonb, headers jsonb)"""
FUNCTIONS = """SELECT pg_get_functiondef(oid) FROM pg_proc
WHERE pronamespace = 'outrider'::regnamespace ORDER BY 1"""
PARAMETER = re.compile(r"[?%]|\$\{|(?<!:):\w")


def test_nothing_looks_like_a_parameter(postgres, database):
    postgres.query(TABLE, dbname=database)
    run_file(postgres, database, "emit.sql", headers_column="headers", delete_at_once="on")
    with open(f"{SQL}/emit.sql", encoding="utf-8") as file:
        block = file.read().split("$install$")[1]
    assert "\\" not in block
    for (text,) in [(block,), *postgres.query(FUNCTIONS, dbname=database)]:
        assert PARAMETER.findall(text) == []


def test_session_settings_change_no_function(postgres, database, monkeypatch):
    postgres.query(TABLE, dbname=database)
    postgres.query(
        "CREATE FUNCTION quote_ident(text) RETURNS text LANGUAGE sql AS 'SELECT NULL'",
        dbname=database,
    )
    run_file(
        postgres, database, "emit.sql", headers_column="headers", reserved_columns='{"a\\\\b"}'
    )
    usual = postgres.query(FUNCTIONS, dbname=database)
    for options in (
        "-c search_path=",
        "-c search_path=public,pg_catalog",
        f"-c standard_conforming_strings={ODDEST_CONFORMING_STRINGS} -c backslash_quote=off",
        "-c quote_all_identifiers=on -c transform_null_equals=on -c array_nulls=off",
        "-c plpgsql.extra_errors=all -c plpgsql.variable_conflict=use_column",
    ):
        with monkeypatch.context() as patch:
            patch.setenv("PGOPTIONS", options)
            run_file(postgres, database, "emit.sql", redirect="off")
        assert postgres.query(FUNCTIONS, dbname=database) == usual, options


def migration(starter, *flags, program=None):
    """As a tool on Windows might keep it in a file of its own."""
    printed = starter.run("init", "--migration", *flags, program=program).stdout
    return textwrap.indent(printed, "\t  ").replace("\n", "\r\n")


def test_an_indented_migration_remembers_to_delete_at_once(starter):
    starter.init()
    starter.sql(migration(starter, "--with", "emit", "--delete-at-once"))
    polled = ("--set", "pipelines.0.source.mode=polling")
    assert "deletes at once" in str(starter.doctor(45, *polled))
    settings = "SELECT current_setting('search_path'), current_setting('quote_all_identifiers')"
    before = "SET LOCAL search_path = mine; SET LOCAL quote_all_identifiers = on;"
    assert starter.sql(before + migration(starter, "--only", "emit") + settings) == [("mine", "on")]
    starter.sql("SELECT outrider.emit('e', 1, '1')")
    assert starter.sql("SELECT FROM outbox") == []


def test_a_new_installation_keeps_every_setting_that_0_5_0_stored(starter):
    starter.sql(
        """CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_id text, event_type text,
          payload text, meta jsonb, state text, due timestamptz, number bigserial,
          created_at timestamptz DEFAULT now())"""
    )
    settings = r"""\set headers_column meta
        \set base64 on
        \set reserved_columns {state,due}
        \set waiting_marks '{"state": ["new"]}'
        """
    show = ["git", "show", "e99f0e9d:sql/emit.sql"]
    script = subprocess.check_output(show, cwd=CHECKOUT, text=True)
    starter.cluster.psql(settings + script, starter.database)

    def emitted():
        for state in ("new", "sent"):
            headers = json.dumps({"state": state, "due": "2999-01-01"})
            starter.sql("SELECT outrider.emit('e', 1, '1', %s)", headers)
        return starter.sql("DELETE FROM outbox RETURNING payload, state, due, meta")

    # Without a file, the function is the only source of these settings.
    before = emitted()
    assert '"version": 2' not in str(starter.sql(FUNCTIONS))
    starter.run("init", "--apply", "--dsn", starter.cluster.dsn(starter.database), "--only", "emit")
    assert '"version": 2' in str(starter.sql(FUNCTIONS))
    assert emitted() == before
    assert before == [
        ("MQ==", "new", None, {"due": "2999-01-01"}),
        ("MQ==", None, None, {"due": "2999-01-01", "state": "sent"}),
    ]
