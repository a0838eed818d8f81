"""The binary has the files of sql/: `init --with` and `--only` install, `sql` prints them."""

import json
import pathlib
import subprocess

import pytest

from support.rigs.relay import binary, pipeline
from support.rigs.shipped_sql import SQL, run_file

FILES = sorted(pathlib.Path(SQL).glob("*.sql"))
INSTALLABLE = [file.stem for file in FILES if file.stem not in ("queries", "uninstall")]
# Each piece ends something in SQL, psql or format().
ODD = "a'b\"c;\\gset :x %s $function$ $$--\n"


def identifier(name):
    return '"' + name.replace('"', '""') + '"'


def schema_of(postgres, database):
    dump = subprocess.run(
        [postgres._tool("pg_dump"), "--schema-only", postgres.dsn(database)],
        capture_output=True,
        text=True,
        check=True,
    ).stdout
    return [line for line in dump.splitlines() if "restrict " not in line]


def config_file(folder, **options):
    path = folder / "outrider.yaml"
    path.write_text(json.dumps({"version": 1, "pipelines": [options]}))
    return path


def test_the_binary_prints_every_file():
    listed = subprocess.check_output([binary(), "sql"], text=True).splitlines()
    for file in FILES:
        assert file.stem in listed
        assert subprocess.check_output([binary(), "sql", file.stem]) == file.read_bytes()
    unknown = subprocess.run([binary(), "sql", "nope"], capture_output=True, text=True, check=False)
    assert unknown.returncode == 78 and "uninstall" in unknown.stderr


@pytest.mark.parametrize("table", [name for name in INSTALLABLE if name.startswith("outbox_table")])
def test_init_installs_what_psql_does_and_can_be_repeated(postgres, make_database, run_init, table):
    first = ["least_privilege_role", table, "uuidv7"]
    rest = [name for name in INSTALLABLE if name not in first and "outbox_table" not in name]
    by_psql, applied, printed = (make_database(name) for name in ("files", "applied", "printed"))
    flags = ["--only", ",".join(first + rest), "--role", "helped"]
    for _attempt in range(2):
        for name in first:
            run_file(postgres, by_psql, f"{name}.sql", role="helped")
        for name in rest:
            run_file(postgres, by_psql, f"{name}.sql", role="helped")
        run_init("--dsn", postgres.dsn(applied), "--apply", *flags)
        postgres.psql(run_init(*flags).stdout, printed)
    # Each day's partition has its date in its name, and the test may pass midnight.
    schemas = [
        [line for line in schema_of(postgres, name) if "outbox_20" not in line]
        for name in (by_psql, applied, printed)
    ]
    assert "CREATE FUNCTION outrider.emit(" in "".join(schemas[0])
    assert set(schemas[1]) == set(schemas[0]) == set(schemas[2])
    slots = "SELECT FROM pg_replication_slots WHERE database IN ('applied', 'printed')"
    assert not postgres.query(slots)


@pytest.mark.parametrize("how", ["applied", "printed"])
def test_odd_names_and_configured_columns_reach_kafka(
    postgres, make_database, run_init, kafka, consumer, topic, unique, relay_factory, tmp_path, how
):
    database = make_database(f"odd_{unique}")
    # PostgreSQL 19 allows no line break in the name of a role.
    app = "app" + (ODD.rstrip() if postgres.version >= 19 else ODD)
    postgres.query(f"CREATE ROLE {identifier(app)} LOGIN")
    roles = ("id", "event_type", "aggregate_id", "aggregate_type", "payload")
    options = pipeline(
        postgres.dsn(database, user="odd_relay"),
        kafka.bootstrap_servers,
        slot=database,
        topic=topic,
        plugin="pgoutput",
        tables=[f"{identifier('S' + ODD)}.{identifier('T' + ODD)}"],
        outbox={"columns": {role: role + ODD for role in roles}, "headers": ["tenant"]},
    )
    flags = ["-c", config_file(tmp_path, **options), "--dsn", postgres.dsn(database)]
    flags += ["--role", "odd_relay", "--app-role", app]
    flags += ["--with", "emit,uuidv7,inbox,outbox-table-partitioned"]
    for _again in range(2):
        if how == "applied":
            run_init(*flags, "--apply")
        else:
            postgres.psql(run_init(*flags).stdout, database)

    relay = relay_factory(options).start(timeout_s=90)
    event = postgres.scalar(
        f"SET ROLE {identifier(app)};"
        " INSERT INTO outrider.processed_events VALUES ('1', 'emails');"
        """ SELECT outrider.emit('Placed', '17', '{"a": 1}', '{"tenant": "t"}')::text""",
        dbname=database,
    )
    (record,) = consumer.read_until(topic, 1)
    assert (record.key, record.value, record.header("tenant")) == (b"17", b'{"a": 1}', b"t")
    assert record.header("id").decode() == event and event[14] == "7"
    assert relay.stop() == 0


def test_a_polled_table_gets_its_helpers(
    postgres, make_database, run_init, kafka, consumer, topic, relay_factory, tmp_path
):
    database = make_database("polled")
    # Only the trigger can wake the relay within the test's time.
    source = {"dsn": postgres.dsn(database, user="poller"), "mode": "polling"}
    options = pipeline("", kafka.bootstrap_servers, slot="polled", topic=topic)
    options["source"] = {**source, "polling": {"interval_ms": 3_600_000}}
    run_init(
        *("-c", config_file(tmp_path, **options), "--dsn", postgres.dsn(database), "--apply"),
        *("--role", "poller", "--with", "emit,outbox_notify,polling_refusals"),
    )
    relay = relay_factory(options).start(timeout_s=90)
    for count in (1, 2):
        postgres.query("SELECT outrider.emit('Placed', '17', '{}')", dbname=database)
        assert len(consumer.read_until(topic, count)) == count
    assert relay.stop() == 0


def test_emit_fills_the_columns_of_a_debezium_router(postgres, make_database, run_init, tmp_path):
    database = make_database("router")
    properties = {
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.outbox.table.field.event.key": "partition_key",
        "transforms.outbox.route.by.field": "destination",
    }
    file = config_file(tmp_path, route={"router": "debezium"}, debezium={"properties": properties})
    run_init("-c", file, "--dsn", postgres.dsn(database), "--only", "outbox_table,emit", "--apply")
    assert postgres.query(
        "SELECT outrider.emit('Placed', '17', '{}', aggregate_type => 'orders');"
        " SELECT type, partition_key, destination FROM outbox",
        dbname=database,
    ) == [("Placed", "17", "orders")]


def test_emit_is_not_pointed_at_another_table(postgres, make_database, run_init):
    database = make_database("two_tables")
    flags = ["--dsn", postgres.dsn(database), "--only", "outbox_table,emit", "--apply"]
    run_init(*flags)
    refused = run_init(*flags, "--table", "other", code=78)
    assert "DROP FUNCTION outrider.emit" in refused.stderr and "rolled back" in refused.stdout
    assert postgres.query(
        "SELECT outrider.emit('Placed', '17', '{}');"
        " SELECT count(*), to_regclass('other') FROM outbox",
        dbname=database,
    ) == [(1, None)]


def test_an_unknown_application_role_changes_nothing(postgres, make_database, run_init):
    database = make_database("no_app")
    flags = ["--dsn", postgres.dsn(database), "--with", "inbox", "--app-role", "nobody_yet"]
    assert "--app-role names" in run_init(*flags, "--apply", code=78).stderr
    assert postgres.scalar("SELECT to_regclass('outbox')", dbname=database) is None


@pytest.mark.parametrize(
    "flags, told",
    [
        ("--with emitt", "use one of: checkpoints, dead_letters, emit,"),
        ("--with uninstall", "outrider sql uninstall"),
        ("--with outbox_table_simple,outbox_table_debezium", "several layouts"),
        ("--with emit --table a --table b", "writes to one table"),
        ("--with outbox_notify", "source.mode: polling"),
        (
            "--with outbox_table_simple --set pipelines.0.outbox.columns.payload=body",
            'no column "body"',
        ),
    ],
)
def test_a_helper_that_cannot_work_is_refused(run_init, flags, told):
    refused = run_init(*flags.split(), code=78)
    assert told in refused.stderr and refused.stdout == ""
