"""Ordinary application code works with the table, functions, grants and file that init makes."""

import json
import re

import psycopg2.errors
import pytest

from support.rigs.starter import TRACEPARENT

UUID = "11111111-1111-4111-8111-111111111111"
INSERT = "INSERT INTO outbox (aggregate_type, aggregate_id, event_type) VALUES ('a', '17', 'e')"
OWN_TABLE = """CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  aggregate_id text, event_type text, payload jsonb, {})"""
# Each call has the key 7. PREPARE leaves parameters untyped, as many drivers do.
TEXT_CALLS = [
    "SELECT F('e', '7', '{}')",
    "SELECT F('e', '7', NULL, NULL, NULL)",
    *(
        f"SELECT F('e'::varchar, '7'::{kind}, '{{}}'::jsonb)"
        for kind in ("text", "varchar", "char(1)", "name", '"char"', "text_key")
    ),
    "SELECT F(payload => '{}', aggregate_id => '7', event_type => 'e', id => gen_random_uuid())",
    "PREPARE p AS SELECT F($1, $2, $3); EXECUTE p('e', '7', NULL)",
    "PREPARE p AS SELECT F($1, $2, $3, $4, $5, gen_random_uuid()); EXECUTE p('e',7,'1','{}','')",
]
INTEGER_CALLS = [
    f"SELECT F('e', 7::{kind}, '{{}}')" for kind in ("smallint", "integer", "bigint", "integer_key")
]


def insert_by_orm(url, **values):
    import sqlalchemy
    from sqlalchemy import orm

    engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.pool.NullPool)
    base = orm.declarative_base()

    class Event(base):
        __table__ = sqlalchemy.Table("outbox", base.metadata, autoload_with=engine)

    with orm.Session(engine) as session:
        event = Event(aggregate_type="order", aggregate_id="17", event_type="Placed", **values)
        session.add(event)
        session.commit()
        return str(event.id)


@pytest.mark.parametrize(
    "flags",
    [
        "--with emit",
        "--with emit --set pipelines.0.source.mode=polling",
        pytest.param("--with emit,outbox_table_partitioned", marks=pytest.mark.full),
    ],
)
def test_an_orm_and_emit_send_trace_context_without_any_set_up(starter, consumer, flags):
    starter.init(*flags.split())
    headers = {"traceparent": TRACEPARENT, "event_type": "it's \\ ü"}
    ids = [
        insert_by_orm(starter.app_url, headers=headers),
        starter.as_app("SELECT outrider.emit('e', 17, '{}', %s)::text", json.dumps(headers))[0][0],
        insert_by_orm(starter.app_url, headers=None),
        starter.as_app(f"{INSERT} RETURNING id::text")[0][0],
    ]
    starter.start()
    records = consumer.read_until(starter.name, 4, 120)
    types = ["Placed", "e", "Placed", "e"]
    assert [{name: value.decode() for name, value in each.headers} for each in records] == [
        {"id": event, "outrider.event_type": kind, **sent}
        for event, kind, sent in zip(ids, types, [headers, headers, {}, {}], strict=True)
    ]


def test_every_call_of_the_release_still_resolves_after_init_runs_again(starter, consumer, release):
    def call(statements):
        for function in ("outrider.emit(", "outrider.emit_message("):
            for statement in statements:
                starter.as_app(statement.replace("F(", function))
        return 2 * len(statements)

    helpers = ("--with", "emit,messages,uuidv7")
    starter.init(*helpers, program=release)
    starter.sql("CREATE DOMAIN text_key AS varchar; CREATE DOMAIN integer_key AS integer")
    starter.sql("CREATE VIEW depends_on_emit AS SELECT outrider.emit('e', '7', '{}')")
    text = starter.file.read_text()
    sevens = call(TEXT_CALLS)

    admin = ("--dsn", starter.cluster.dsn(starter.database))
    roles = ("--role", starter.name, "--app-role", starter.app)
    for _again in range(2):
        starter.command("init", "--apply", *admin, *roles, *helpers)
    assert starter.file.read_text() == text
    sevens += call(TEXT_CALLS + INTEGER_CALLS)
    call([f"SELECT F('e', '{UUID}'::uuid, '{{}}')", "SELECT F('e', '007', '{}')"])
    for key in ("NULL", "NULL::integer", "NULL::uuid"):
        with pytest.raises(psycopg2.errors.InvalidParameterValue, match="needs an aggregate_id"):
            starter.as_app(f"SELECT outrider.emit('e', {key}, NULL)")
    # With this cast, which some old databases have, the release took integers too.
    cast = "CREATE CAST (integer AS text) WITH INOUT AS IMPLICIT"
    starter.sql(f"BEGIN; {cast}; SELECT outrider.emit('e', 7, NULL); ROLLBACK")
    assert starter.as_app(
        "SELECT DISTINCT substr(id::text, 15, 1) FROM outbox WHERE aggregate_id = %s", UUID
    ) == [("7",)]

    starter.start()
    keys = sorted(each.key.decode() for each in consumer.read_until(starter.name, sevens + 4, 120))
    assert keys == ["007"] * 2 + [UUID] * 2 + ["7"] * sevens


@pytest.mark.parametrize(
    "column, flags, is_mapped",
    [
        ("headers jsonb", [], True),
        ("note text", [], False),
        ("headers text", [], False),
        ("headers jsonb", ["--set", "pipelines.0.outbox.headers=[headers->tenant]"], False),
        (None, ["--with", "outbox_table_simple"], False),
    ],
)
def test_emit_takes_a_header_only_if_the_file_sends_it(starter, column, flags, is_mapped):
    if column:
        starter.sql(OWN_TABLE.format(column))
    starter.init("--with", "emit", *flags)
    assert ("headers: headers" in starter.file.read_text().replace('"', "")) == is_mapped
    starter.command("check-config", "--connect")
    emit = """SELECT outrider.emit('e', 1, '{}', '{"traceparent": "x"}')"""
    if is_mapped:
        starter.as_app(emit)
    else:
        with pytest.raises(
            psycopg2.errors.InvalidParameterValue, match=r"outbox\.columns\.headers"
        ):
            starter.as_app(emit)


def test_emit_keeps_its_json_column_and_prefers_a_column_with_the_name_of_a_header(starter):
    starter.init("--with", "emit")
    starter.sql("ALTER TABLE outbox ADD tenant text")
    starter.run("init", "--dsn", starter.cluster.dsn(starter.database), "--only", "emit", "--apply")
    for given, stored in [
        ({"tenant": "a", "b": None}, ("a", {"b": None})),
        ({"headers": {"a": 1}}, (None, {"a": 1})),
        ({"headers": {"a": 1}, "b": 2}, (None, {"a": 1, "b": 2})),
        ({"headers": "a", "b": 2}, (None, {"headers": "a", "b": 2})),
    ]:
        starter.as_app("SELECT outrider.emit('e', 1, '{}', %s)", json.dumps(given))
        assert starter.sql("DELETE FROM outbox RETURNING tenant, headers") == [stored]


def test_doctor_names_a_header_column_that_is_not_sent(starter):
    starter.init()
    starter.sql("ALTER TABLE outbox DROP attempts")  # It is now a table of the user's own.
    starter.sql(f"{INSERT}; ANALYZE outbox")
    assert starter.doctor(45)["verdict"] == "pass"
    starter.sql("""UPDATE outbox SET headers = '{"a": 1}'; ANALYZE outbox""")
    assert "outbox.columns.headers" in starter.doctor(45)["fix"]["note"]
    starter.sql("ALTER TABLE outbox ADD attempts integer")
    starter.sql("ALTER TABLE outbox ADD traceparent text")
    check = starter.doctor(45)
    assert check["verdict"] == "warn" and "traceparent" in check["found"]
    mapped = ("--set", "pipelines.0.outbox.headers=[traceparent]")
    assert starter.doctor(45, *mapped)["verdict"] == "pass"


@pytest.mark.parametrize("minimal", [False, True])
def test_verify_and_republish_work_or_give_a_grant_to_paste(starter, consumer, minimal):
    starter.init(*(["--minimal-grants"] if minimal else []))
    starter.as_app(INSERT)
    starter.start()
    (record,) = consumer.read_until(starter.name, 1, 120)
    assert starter.doctor(48)["verdict"] == ("warn" if minimal else "pass")
    for words in (["verify"], ["republish", "--id", record.header("id").decode()]):
        if minimal:
            starter.sql(re.search(r"GRANT .*", starter.command(*words, code=78).stderr).group())
        starter.command(*words)
        if minimal:
            starter.sql(f"REVOKE SELECT ON outbox FROM {starter.name}")
    assert len(consumer.read_until(starter.name, 2, 120)) == 2
