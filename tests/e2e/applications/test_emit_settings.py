"""emit() keeps a payload's bytes, leaves polling's marks alone, and deletes its rows on request."""

import json
import subprocess
import time
import uuid

import pytest

from support.clients.inbox import service_driver
from support.servers.newest_postgres import available
from support.servers.pgbouncer import PgBouncer

TABLE = "CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_id text, event_type text, {})"
DOCUMENT = '{"total":1e3,"id":17}'
DELETING = ("--with", "emit", "--delete-at-once")


def settings(*pairs):
    return [word for pair in pairs for word in ("--set", f"pipelines.0.{pair}")]


def init_again(starter, *flags, code=0):
    admin = starter.cluster.dsn(starter.database)
    words = ("init", "--apply", "--dsn", admin, "--role", starter.name, *flags)
    return starter.command(*words, code=code)


def reinstall_without_configuration(starter):
    starter.run("init", "--dsn", starter.cluster.dsn(starter.database), "--only", "emit", "--apply")


@pytest.mark.parametrize(
    "marks",
    [["sent_column=sent"], ["status_column=sent", "waiting_values=[new]", "sent_value=done"]],
    ids=["time", "status"],
)
def test_a_header_named_like_the_mark_does_not_hide_its_event(starter, consumer, marks):
    marks = [f"source.polling.{each}" for each in marks]
    starter.init("--with", "emit", *settings("source.mode=polling", *marks))
    reinstall_without_configuration(starter)
    starter.as_app("""SELECT outrider.emit('e', 1, '1', '{"sent": "2020-01-01"}')""")
    starter.as_app("SELECT outrider.emit('e', 1, '2')")
    assert starter.doctor(45)["verdict"] == "pass"
    starter.start()
    first = consumer.read_until(starter.name, 1, 120)[0]
    assert first.value == b"1" and first.header("sent") == b"2020-01-01"


def test_headers_fill_the_teams_own_columns_for_order_and_time(starter, consumer):
    own = "version bigint NOT NULL, occurred_at timestamptz NOT NULL"
    starter.sql(TABLE.format(f"payload jsonb, processed_at timestamptz, {own}"))
    named = ("source.polling.order_by=version", "cleanup.time_column=occurred_at")
    starter.init("--with", "emit", *settings("source.mode=polling", *named))
    for version in ("2", "1"):
        headers = json.dumps({"version": version, "occurred_at": "2020-01-01"})
        starter.as_app("SELECT outrider.emit('e', 1, %s, %s)", version, headers)
    starter.start()
    assert [each.value for each in consumer.read_until(starter.name, 2, 120)] == [b"1", b"2"]


def test_a_function_that_does_not_know_the_mark_is_reported(starter):
    starter.init(*settings("source.mode=polling", "source.polling.sent_column=sent"))
    reinstall_without_configuration(starter)
    assert starter.doctor(45)["verdict"] == "fail"
    assert "is never sent" in init_again(starter).stderr
    init_again(starter, "--with", "emit")
    assert starter.doctor(45)["verdict"] == "pass"


@pytest.mark.parametrize(
    "flags",
    [
        *(["--payload-type", name] for name in ("json", "text", "bytea")),
        settings("outbox.payload_encoding=base64"),
    ],
    ids=["json", "text", "bytea", "base64"],
)
def test_a_payload_keeps_its_bytes(starter, consumer, flags):
    starter.init("--with", "emit", *flags)
    long = json.dumps("ü" * 100, ensure_ascii=False).encode()
    starter.as_app("SELECT outrider.emit('e', 1, %s::json)", DOCUMENT)
    starter.as_app("""SELECT outrider.emit_bytes('e', '1', %s, '{"a": "b"}')""", long)
    starter.as_app("SELECT outrider.emit('e', 1, jsonb_build_object('a', 1))")
    starter.as_app("SELECT outrider.emit('e', 1, %s)", DOCUMENT)  # Untyped, it counts as jsonb.
    starter.start()
    values = [each.value for each in consumer.read_until(starter.name, 4, 120)]
    assert values == [DOCUMENT.encode(), long, b'{"a": 1}', b'{"id": 17, "total": 1000}']


@pytest.mark.parametrize(
    "columns",
    [
        "payload integer",
        "payload jsonb, created_at timestamptz NOT NULL",
        "payload jsonb, aggregate_type text GENERATED ALWAYS AS ('order') STORED",
    ],
)
def test_a_function_that_could_not_work_is_not_installed(starter, columns):
    starter.sql(TABLE.format(columns))
    admin = starter.cluster.dsn(starter.database)
    told = starter.run("init", "--dsn", admin, "--only", "emit", "--apply", code=78).stderr
    assert "cannot write to public.outbox" in told
    assert starter.sql("SELECT FROM pg_proc WHERE proname ~ '^emit'") == []


PLUGIN = available("wal2json", "pgoutput")[0]


@pytest.mark.parametrize(
    "library, flags, rows",
    [
        ("libpq", ["--minimal-grants"], 6),
        ("libpqxx", ["--delete-at-once", *settings(f"source.plugin={PLUGIN}")], 0),
    ],
)
def test_cpp_emits_bytes_and_headers_through_a_pooler(starter, consumer, library, flags, rows):
    starter.kafka.create_topics(starter.name, partitions=1)
    starter.init("--with", "emit", "--payload-type", "bytea", *flags)
    with PgBouncer(starter.cluster, roles=[starter.app]) as pooler:
        dsn = f"host=127.0.0.1 port={pooler.port} dbname={starter.database} user={starter.app}"
        ids = subprocess.check_output([service_driver(), "emit", library, dsn]).split()
    assert starter.sql("SELECT count(*) FROM outbox") == [(rows,)]
    starter.start()
    records = consumer.read_until(starter.name, 6, 120)
    assert [each.header("id") for each in records] == ids
    sent = [(b"{\"\\,'}", bytes(range(256))), (b"NULL", b""), (b"17", None)]
    assert [(each.key, each.value) for each in records] == sent * 2
    assert records[0].header('a"') == records[3].header('a"') == "\\\tü".encode()


def test_rows_are_deleted_at_once_until_that_is_undone(starter, consumer):
    starter.init(*DELETING, "--with", "outbox_table_partitioned", *settings("outbox.headers=[t]"))
    reinstall_without_configuration(starter)
    # This row has the same place in its partition as the first emitted one.
    starter.as_app(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, created_at)"
        " VALUES ('a', 'kept', 'e', now() + '2 days')"
    )
    for headers in (None, '{"a": "b"}', '{"t": "c"}'):
        starter.as_app("SELECT outrider.emit('e', 1, '{}', %s)", headers)
    assert starter.doctor(45)["verdict"] == "pass"
    for unsafe in ("source.mode=polling", "delivery.on_missed_rows=send"):
        assert starter.doctor(45, *settings(unsafe))["verdict"] == "fail"
        assert "--keep-rows" in init_again(starter, *settings(unsafe), code=78).stderr
    init_again(starter, "--with", "emit", "--keep-rows")
    starter.as_app("SELECT outrider.emit('e', 'kept', '{}')")
    assert starter.sql("SELECT aggregate_id FROM outbox") == [("kept",)] * 2
    starter.start()
    assert len(consumer.read_until(starter.name, 5, 120)) == 5


def test_deleting_is_refused_where_it_loses_events(starter):
    for unsafe in ("source.mode=polling", "delivery.on_missed_rows=send"):
        assert "deletes at once" in starter.init(*DELETING, *settings(unsafe), code=78).stderr
    assert "--with emit" in starter.init("--delete-at-once", code=78).stderr
    assert starter.sql("SELECT to_regclass('outbox')") == [(None,)]
    starter.init(*settings("source.mode=polling"))
    admin = starter.cluster.dsn(starter.database)
    forgetful = ("init", "--apply", "--dsn", admin, "--slot", starter.name, *DELETING)
    assert "set up for polling" in starter.run(*forgetful, code=78).stderr


def test_a_column_that_only_a_header_can_fill_is_warned_of(starter):
    starter.sql(TABLE.format("payload jsonb NOT NULL, tenant text NOT NULL, n serial"))
    admin = starter.cluster.dsn(starter.database)
    told = starter.run("init", "--dsn", admin, "--only", "emit", "--apply").stderr
    assert 'column "tenant"' in told and told.count("unless a header fills it") == 1
    starter.sql("""SELECT outrider.emit('e', 1, '{}', '{"tenant": "acme"}')""")
    assert starter.sql("SELECT tenant FROM outbox") == [("acme",)]


@pytest.mark.parametrize("layout", ["outbox_table", "outbox_table_partitioned"])
def test_a_new_table_makes_uuidv7_ids_for_a_role_that_may_only_insert(starter, layout):
    starter.sql("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
    starter.init("--with", layout, "--minimal-grants")
    began = time.time()
    starter.as_app(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type)"
        " SELECT 'a', 'k', 'e' FROM generate_series(1, 2000)"
    )
    reinstall_without_configuration(starter)
    starter.sql("SELECT outrider.emit('e', 1, '1'), outrider.emit_bytes('e', '1', '1')")
    ids = {uuid.UUID(text) for (text,) in starter.sql("SELECT id::text FROM outbox")}
    assert len(ids) == 2002 and {each.version for each in ids} == {7}
    assert all(began - 1 < (each.int >> 80) / 1000 < time.time() + 1 for each in ids)


def test_an_existing_table_gets_uuidv7_ids_only_on_request(starter):
    starter.sql(TABLE.format("payload jsonb").replace("KEY", "KEY DEFAULT gen_random_uuid()"))
    admin = starter.cluster.dsn(starter.database)
    for helpers, version in (("outbox_table,emit", 4), ("emit,uuidv7", 7)):
        starter.run("init", "--dsn", admin, "--only", helpers, "--apply")
        ((event,),) = starter.sql("SELECT outrider.emit('e', 1, '1')::text")
        assert uuid.UUID(event).version == version


def test_a_payload_type_that_the_table_does_not_have_is_warned_of(starter):
    starter.sql(TABLE.format("payload jsonb"))
    init = ("init", "--dsn", starter.cluster.dsn(starter.database), "--only", "emit")
    assert "its payload is jsonb" in starter.run(*init, "--payload-type", "bytea").stderr
    assert "has no effect" not in starter.run(*init, "--payload-type", "jsonb").stderr
