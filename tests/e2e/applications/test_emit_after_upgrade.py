"""Calls of emit() that worked with the functions of 0.4.0 give the same records."""

import pytest

from support.rigs.shipped_sql import run_file

TABLE = (
    "CREATE TABLE outbox (id uuid PRIMARY KEY {}, aggregate_id text, event_type text, payload {})"
)


def install_for_polling(starter, column, *marks):
    more = f"headers jsonb, number bigserial, created_at timestamptz DEFAULT now(), {column}"
    starter.sql(TABLE.format("", f"jsonb, {more}"))
    pairs = ["source.mode=polling", "outbox.columns.headers=headers"]
    pairs += [f"source.polling.{mark}" for mark in marks]
    starter.init("--with", "emit", *(w for pair in pairs for w in ("--set", f"pipelines.0.{pair}")))


@pytest.mark.parametrize("status", ["text", "text DEFAULT 'draft'", "text NOT NULL"])
def test_a_header_that_makes_its_row_wait_is_heeded(starter, consumer, status):
    marks = ("status_column=status", "waiting_values=[pending,retry]", "sent_value=done")
    install_for_polling(starter, f"status {status}", *marks)
    starter.sql("""SELECT outrider.emit('e', '1', '1', '{"status": "pending"}')""")
    starter.sql(
        "INSERT INTO outbox (id, aggregate_id, event_type, payload, status)"
        " VALUES (gen_random_uuid(), '1', 'e', '2', 'pending')"
    )
    starter.start()
    first = consumer.read_until(starter.name, 1, 20)[0]
    assert first.value == b"1", (starter.sql("SELECT status FROM outbox"), starter.doctor(45))
    for values, differs in (("retry,pending", False), ("pending,retry,new", True), ("retry", True)):
        setting = f"pipelines.0.source.polling.waiting_values=[{values}]"
        assert ("waiting_values" in str(starter.doctor(45, "--set", setting))) == differs, values


@pytest.mark.parametrize(
    ("column", "header"), [("bool NOT NULL", "false"), ("int NOT NULL", "0"), ("int", "0")]
)
def test_an_event_whose_header_says_unsent_is_sent(starter, consumer, column, header):
    install_for_polling(starter, f"sent {column}", "sent_column=sent")
    starter.sql(f"SELECT outrider.emit('e', '1', '1', jsonb_build_object('sent', {header}))")
    starter.start()
    assert consumer.read_until(starter.name, 1, 20)[0].value == b"1"


def test_the_ids_default_needs_no_lookup_by_the_caller(starter):
    starter.sql('CREATE SCHEMA extensions; CREATE EXTENSION "uuid-ossp" SCHEMA extensions')
    starter.sql(TABLE.format("DEFAULT extensions.uuid_generate_v4()", "jsonb"))
    starter.init("--with", "emit")
    for builder in ("jsonb_build_object", "json_build_object"):
        starter.as_app(f"SET search_path = ''; SELECT outrider.emit('e', '1', {builder}('a', 1))")
    assert starter.sql("SELECT count(*) FROM outbox") == [(2,)]


def test_the_shipped_file_binds_the_ids_default(postgres, database):
    table = TABLE.format("DEFAULT uuid_generate_v4()", "jsonb")
    postgres.query(f'CREATE EXTENSION "uuid-ossp"; {table}', dbname=database)
    run_file(postgres, database, "emit.sql")
    call = "SET search_path = ''; SELECT outrider.emit('e', '1', json_build_object('a', 1))"
    assert postgres.query(call, dbname=database)
