"""The SQL helpers install what those of the last release did, in each way of running them.

A deliberate change of a helper has to be excepted here until it has been released. So is the inbox,
whose upgrade client/test_inbox_upgrade.py tests.
"""

import json
import subprocess

import pytest

from support.rigs.relay import binary, environment

OWN_TABLE = """CREATE TABLE outbox (
  id bigserial, aggregate_id text, event_type text, payload jsonb, processed_at timestamptz,
  attempts integer NOT NULL DEFAULT 0, retry_after timestamptz, last_error text,
  PRIMARY KEY (id))"""
PARTS = """ PARTITION BY HASH (id);
CREATE TABLE even PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE odd PARTITION OF outbox FOR VALUES WITH (MODULUS 2, REMAINDER 1)"""
ROWS = "; INSERT INTO outbox (aggregate_id) SELECT 'k' FROM generate_series(1, 9)"
POLLED = {"source": {"mode": "polling"}}
#: The release's defaults, on which the body of emit() depends.
NO_HEADERS = {"columns": {"headers": ""}}
POLLED_AS_BEFORE = {
    "source": {"mode": "polling", "polling": {"zero_waits": False}},
    "outbox": NO_HEADERS,
}
LONG = '"Shop %s"."' + "é" * 30 + '"'
#: The tables of sql/relays.sql, which has grown and which a polled pipeline now gets too.
CHANGED = "--exclude-table=outrider.(owners|pauses|discards|active_relays|requests)"

#: What is there before, the pipeline's settings, and the helpers.
SETUPS = {
    "default": (
        "",
        {"outbox": {**NO_HEADERS, "messages": {"prefixes": []}}},
        "emit,uuidv7,messages",
    ),
    "simple": ("", {}, "outbox_table_simple,emit"),
    "debezium": ("", {"route": {"router": "debezium"}}, "outbox_table_debezium,emit"),
    "partitioned": (
        "",
        {"outbox": {**NO_HEADERS, "tables": [LONG]}},
        "outbox_table_partitioned,emit",
    ),
    "polled": ("", POLLED_AS_BEFORE, "emit,outbox_notify,polling_refusals"),
    "polled-rows": (OWN_TABLE + ROWS, POLLED, "outbox_notify,polling_refusals"),
    "polled-partitions": (OWN_TABLE + PARTS + ROWS, POLLED, "emit,polling_refusals"),
}
SCRIPTS = {
    "outbox_table": "polling on",
    "outbox_table_simple": "table simple",
    "outbox_table_debezium": "table debezium",
    "outbox_table_partitioned": "days_ahead 2",
    "outbox_notify": "table outbox",
    "polling_refusals": "polled {public.outbox}",
    "uuidv7": "role dumped_relay",
    "emit": "headers_column headers",
}


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, env=environment(), check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def dumps(postgres, make_database, release):
    """dumps(install): the schemas that install(program, database) leaves with the two programs."""
    postgres.query("CREATE ROLE dumped_app; CREATE ROLE dumped_relay")

    def dump(install, program, database):
        install(program, make_database(database))
        text = run(postgres._tool("pg_dump"), "--schema-only", CHANGED, postgres.dsn(database))
        return [line for line in text.splitlines() if "restrict " not in line]

    return lambda install: (
        dump(install, release, "dumped_before"),
        dump(install, binary(), "dumped_after"),
    )


@pytest.mark.parametrize("how", ["--apply", "--migration", "printed"])
@pytest.mark.parametrize("setup", SETUPS)
def test_init_installs_the_same(postgres, dumps, tmp_path, setup, how):
    before, settings, helpers = SETUPS[setup]

    def install(program, database):
        if before:
            postgres.query(before, dbname=database)
        source = {"dsn": postgres.dsn(database), **settings.get("source", {})}
        options = {"name": "dumped", "kafka": {"bootstrap_servers": "127.0.0.1:1"}, **settings}
        path = tmp_path / "outrider.yaml"
        path.write_text(json.dumps({"version": 1, "pipelines": [{**options, "source": source}]}))
        flags = [
            "-c",
            path,
            "--with",
            helpers,
            "--role",
            "dumped_relay",
            "--app-role",
            "dumped_app",
        ]
        flags += ["--dsn", postgres.dsn(database), *([] if how == "printed" else [how])]
        printed = run(program, "init", *flags)
        if how != "--apply":
            postgres.psql(printed, database)
        postgres.query(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
            " WHERE database = %s",
            (database,),
        )

    old, new = dumps(install)
    assert new == old and any(line.startswith("CREATE TABLE ") for line in new)


def test_the_scripts_install_the_same(postgres, dumps):
    def install(program, database):
        for name, variable in SCRIPTS.items():
            table = "\\set table days\n" if name == "outbox_table_partitioned" else ""
            script = f"{table}\\set {variable}\n" + run(program, "sql", name)
            for _again in range(2):
                postgres.psql(script, database)

    old, new = dumps(install)
    assert new == old and any("days_default" in line for line in new)
