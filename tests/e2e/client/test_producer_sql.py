"""outrider.emit(), ids that grow with time, and the inbox as any language uses it."""

import threading

import psycopg2.errors
import pytest

from support.rigs.shipped_sql import TABLE_FILES, run_file

ODD = {"schema": "Sho.p", "table": 'Out,Box "q\''}


@pytest.fixture(autouse=True)
def _remove_role(postgres):
    yield
    postgres.query("DROP ROLE IF EXISTS shop_app")


@pytest.fixture
def run(postgres, database):
    """Run files of sql/ with variables."""
    postgres.query("CREATE ROLE shop_app LOGIN")
    yield lambda *files, **more: [run_file(postgres, database, file, **more) for file in files]
    postgres.query("DROP OWNED BY shop_app", dbname=database)


@pytest.fixture
def sql(postgres, database):
    return lambda text, *values: postgres.query(text, values or None, database)


# Events -------------------------------------------------------------------------------------------


@pytest.mark.parametrize("variables", [{}, ODD], ids=["plain", "odd names"])
@pytest.mark.parametrize("file", TABLE_FILES)
def test_an_application_emits_into_each_layout(postgres, database, run, sql, file, variables):
    run(file, **variables)
    run("emit.sql", "emit.sql", app="shop_app", **variables)
    sql(f'GRANT USAGE ON SCHEMA "{variables.get("schema", "public")}" TO shop_app')
    application = postgres.connect(database, user="shop_app")
    with application.cursor() as cursor:
        cursor.execute("SELECT outrider.emit('OrderPlaced', '17', '{\"a\": [1, \"x\"]}')")
        event = cursor.fetchone()[0]
        cursor.execute("SELECT outrider.emit('OrderPaid', '17', NULL, aggregate_type => 'order')")
    application.close()
    table = '"Sho.p"."Out,Box ""q\'"' if variables else "outbox"
    rows = sql(f"SELECT to_jsonb(o) - 'created_at' FROM {table} AS o ORDER BY payload")
    assert rows[0][0]["id"] == event and rows[0][0]["payload"] == {"a": [1, "x"]}
    assert rows[1][0]["payload"] is None
    for name in ("aggregate_id", "aggregateid"):
        assert str(rows[0][0].get(name, 17)) == "17"
    types = [next(row.get(name) for name in ("event_type", "type") if name in row)
             for (row,) in rows]
    assert types == ["OrderPlaced", "OrderPaid"]
    for name in {"aggregate_type", "aggregatetype"} & set(rows[0][0]):
        assert [row[name] for (row,) in rows] == ["", "order"]


def test_emit_takes_the_arguments_of_emit_message(run, sql):
    run("outbox_table.sql")
    sql("ALTER TABLE outbox ALTER id SET DEFAULT gen_random_uuid()")  # emit() copies the default.
    run("emit.sql", "messages.sql")
    (one,), (other,) = sql("SELECT array_agg(DISTINCT pg_get_function_arguments(oid)) FROM pg_proc"
                           " WHERE proname IN ('emit', 'emit_message') GROUP BY proname")
    assert one == other


@pytest.mark.parametrize("arguments, text", [
    ("NULL, '1', '{}'", "an event type is"),
    ("'', '1', '{}'", "an event type is"),
    ("'Order placed', '1', '{}'", "an event type is"),
    ("'Bestellung-ü', '1', '{}'", "an event type is"),
    ("E'placed\\n', '1', '{}'", "an event type is"),
    ("repeat('x', 237), '1', '{}'", "an event type is"),
    ("'placed', NULL, '{}'", "needs an aggregate_id"),
    ("'placed', '', '{}'", "needs an aggregate_id"),
    ("'placed', '1', '{}', id => NULL", "needs an id"),
    ("'placed', '1', '{}', '[1]'", "headers that are an object"),
    ("'placed', '1', '{}', '{\"id\": 1}'", "headers that are an object"),
    ("'placed', '1', '{}', '{\"tenant\": 1}'", "no column for header \"tenant\""),
    ("'placed', '1', '{}', '{\"attempts\": 1}'", "no column for header \"attempts\""),
])
def test_mistakes_are_refused_where_they_are_made(run, sql, arguments, text):
    run("outbox_table.sql")
    sql("ALTER TABLE outbox DROP headers")
    run("emit.sql")
    with pytest.raises(psycopg2.errors.InvalidParameterValue, match=text):
        sql(f"SELECT outrider.emit({arguments})")
    assert not sql("SELECT 1 FROM outbox")
    assert sql("SELECT outrider.emit(repeat('x', 236), '1', '{}', '{}')")


@pytest.mark.parametrize("variables", [{}, ODD], ids=["plain", "odd names"])
def test_headers_go_into_the_columns_of_their_names(run, sql, variables):
    run("outbox_table.sql", "emit.sql", **variables)
    table = '"Sho.p"."Out,Box ""q\'"' if variables else "outbox"
    sql(f"ALTER TABLE {table} ADD tenant text, ADD \"x-Trace id\" uuid, ADD note text DEFAULT 'none'")
    event = "11111111-1111-4111-8111-111111111111"
    sql("SELECT outrider.emit('placed', '1', '\"text\"', headers => %s::jsonb)",
        f'{{"x-Trace id": "{event}", "tenant": "a\'b"}}')
    assert sql(f'SELECT payload, tenant, "x-Trace id"::text, note FROM {table}') == [
        ("text", "a'b", event, "none")]


def test_a_trigger_may_emit(run, sql):
    run("outbox_table.sql", "emit.sql")
    sql("""CREATE TABLE orders (id bigint PRIMARY KEY, total int);
           CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             PERFORM outrider.emit('Order' || initcap(TG_OP), NEW.id::text, to_jsonb(NEW));
             RETURN NULL;
           END $$;
           CREATE TRIGGER tell AFTER INSERT OR UPDATE ON orders FOR EACH ROW
             EXECUTE FUNCTION tell();
           INSERT INTO orders VALUES (17, 4990); UPDATE orders SET total = 0""")
    assert sql("SELECT event_type, aggregate_id, payload FROM outbox ORDER BY payload->'total'") == [
        ("OrderUpdate", "17", {"id": 17, "total": 0}),
        ("OrderInsert", "17", {"id": 17, "total": 4990})]


def test_a_table_of_another_layout_is_refused(postgres, database, sql):
    sql("CREATE TABLE outbox (id uuid, body jsonb)")
    with pytest.raises(AssertionError, match="none of the three shipped layouts"):
        run_file(postgres, database, "emit.sql")


def test_ids_grow_with_time_and_are_what_emit_gives(run, sql):
    run("uuidv7.sql", "uuidv7.sql", "outbox_table.sql")
    sql("ALTER TABLE outbox ALTER COLUMN id SET DEFAULT outrider.uuidv7()")
    run("emit.sql")
    made = [sql("SELECT outrider.emit('placed', '1', '{}')::text, pg_sleep(0.002)")[0][0]
            for _ in range(5)]
    assert made == sorted(made)
    assert sql("SELECT count(DISTINCT outrider.uuidv7()) FROM generate_series(1, 10000)") == [
        (10_000,)]
    # What is kept may still need the function; so it stays, and is said to.
    run("uninstall.sql")
    sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type) VALUES ('a', 'b', 'c')")


# The inbox ----------------------------------------------------------------------------------------

KNOWN = "INSERT INTO outrider.processed_events (event_id, consumer) VALUES (%s, %s)" \
        " ON CONFLICT DO NOTHING"


def test_of_two_that_process_one_event_the_second_waits_and_skips_it(postgres, database, run):
    run("inbox.sql", "inbox.sql", app="shop_app")
    first, second = (postgres.connect(database, user="shop_app", autocommit=False)
                     for _ in range(2))
    inserted = []

    def late():
        with second.cursor() as cursor:
            cursor.execute(KNOWN, ("e1", "emails"))
            inserted.append(cursor.rowcount)

    with first.cursor() as cursor:
        cursor.execute(KNOWN, ("e1", "emails"))
        assert cursor.rowcount == 1
        waiting = threading.Thread(target=late)
        waiting.start()
        waiting.join(0.3)
        assert waiting.is_alive()
        cursor.execute(KNOWN, ("e1", "invoices"))
        assert cursor.rowcount == 1
    first.commit()
    waiting.join(10)
    assert inserted == [0]
    first.close()
    second.close()


def test_old_ids_are_pruned_in_batches(postgres, database, run, sql):
    run("inbox.sql", app="shop_app")
    sql("INSERT INTO outrider.processed_events SELECT i::text, 'emails', now() - i * interval"
        " '1 hour' FROM generate_series(0, 99) AS i")
    application = postgres.connect(database, user="shop_app")
    with application.cursor() as cursor:
        cursor.execute("CALL outrider.prune_processed_events('2 days', 7)")
        for wrong in ("NULL", "'-1 day'", "'1 day', 0"):
            with pytest.raises(psycopg2.errors.InvalidParameterValue):
                cursor.execute(f"CALL outrider.prune_processed_events({wrong})")
    application.close()
    assert sql("SELECT count(*), max(event_id::int) FROM outrider.processed_events") == [(48, 47)]


def test_uninstall_keeps_ids_that_consumers_need(postgres, database, run, sql):
    run("inbox.sql", "dead_letters.sql")
    sql(KNOWN, "e1", "emails")
    assert "kept: outrider.processed_events" in run_file(postgres, database, "uninstall.sql")
    assert sql("SELECT event_id FROM outrider.processed_events") == [("e1",)]
    run("uninstall.sql", drop_inbox="on")
    assert not sql("SELECT 1 FROM pg_namespace WHERE nspname = 'outrider'")


def test_the_script_grants_what_deleting_at_once_needs(run, sql):
    run("outbox_table.sql", "emit.sql", app="shop_app", delete_at_once="on")
    assert sql("SET LOCAL ROLE shop_app; SELECT outrider.emit('placed', '1', '{}')")
    assert not sql("SELECT 1 FROM outbox")
    with pytest.raises(AssertionError, match="deletes its rows at once"):
        run("emit.sql", needs_rows="on")
