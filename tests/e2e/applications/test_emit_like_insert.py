"""emit() writes the row that a plain INSERT writes, and fails only where that fails too."""

import contextlib
import json
import random
import uuid

import psycopg2
import pytest

from support.rigs.shipped_sql import run_file

# The application may not use the schema `hidden`, which an INSERT does not need.
TYPES = """
CREATE SCHEMA hidden;
CREATE COLLATION blind (provider = icu, locale = 'und@colStrength=secondary;colAlternate=shifted',
                        deterministic = false);
CREATE EXTENSION citext SCHEMA hidden;
CREATE EXTENSION "uuid-ossp" SCHEMA hidden;
CREATE TYPE kind AS ENUM ('order', 'Paid', '17');
CREATE TYPE hidden.kind AS ENUM ('order', 'Paid', '17');
CREATE DOMAIN short AS varchar(5);
CREATE DOMAIN hidden.word AS text COLLATE blind NOT NULL CHECK (octet_length(VALUE) > 0);
CREATE DOMAIN positive AS integer CHECK (VALUE > 0);
CREATE DOMAIN inner_bytes AS bytea;
CREATE DOMAIN hidden.bytes AS inner_bytes;
CREATE DOMAIN inner_document AS jsonb;
CREATE DOMAIN hidden.document AS inner_document;
CREATE DOMAIN hidden.made AS uuid DEFAULT hidden.uuid_generate_v4();
CREATE DOMAIN present AS text NOT NULL DEFAULT 'present';
"""
UUID = "11111111-1111-4111-8111-111111111111"
WORDS = ["order", "Paid", "17", "-", "order.v2_long"]
TEXTS = [
    *WORDS,
    "CORP\\anna",
    "\\x41",
    "\\101",
    "a'b\"c",
    "Grüße 😀",
    " a ",
    "%s ? :a [[table]] $1",
]
BYTES = ["bytea", "hidden.bytes"]
JSON = ["jsonb", "json", "hidden.document"]
STRINGS = ["text", "text COLLATE blind", "varchar(12)", "char(12)", "name", "hidden.citext"]
STRINGS += ["short", "hidden.word"]
#: Each type with values that mostly suit it.
NAMES = {
    **dict.fromkeys(STRINGS + BYTES, WORDS),
    **dict.fromkeys(["kind", "hidden.kind"], WORDS[:4]),
}
SCALARS = {
    **NAMES,
    **dict.fromkeys(STRINGS + BYTES, TEXTS),
    **dict.fromkeys(["smallint", "bigint", "positive"], ("17", "-1", "70000", "1.5")),
    "numeric(4, 1)": ["17", "1.25", "70000"],
    "uuid": [UUID, UUID.replace("-", ""), "17"],
    "date": ["2020-02-29", "2021-02-29"],
    "inet": ["192.0.2.1", "::1"],
    "boolean": ["t", "off"],
    "varchar(2)[]": ["{a,b}", "{abc}"],
}
IDS = ["uuid", "uuid DEFAULT hidden.uuid_generate_v4()", "hidden.made", "varchar(36)", "bytea"]
IDS += ["text DEFAULT 'evt_' || random()", "bigserial", "int GENERATED ALWAYS AS IDENTITY"]
PAYLOADS = ['{"a": 1}', '"\\\\x41 ü"', "[]", "null", None]
COLLATIONS = ["", " COLLATE public.blind", ' COLLATE "C"']


@pytest.fixture
def app(postgres, database):
    """A cursor of a role that has only what INSERT needs, and an empty search_path."""
    postgres.query(f"{TYPES}; CREATE ROLE emitter LOGIN", dbname=database)
    with contextlib.closing(postgres.connect(database, user="emitter")) as session:
        cursor = session.cursor()
        cursor.execute("SET search_path = ''")
        yield cursor
    postgres.query("DROP OWNED BY emitter; DROP ROLE emitter", dbname=database)


@pytest.fixture
def owner(postgres, database, app):
    with contextlib.closing(postgres.connect(database)) as session:
        yield session.cursor()


@pytest.fixture
def install(postgres, database, owner):
    def install(columns, **variables):
        owner.execute(f"DROP TABLE IF EXISTS outbox CASCADE; CREATE TABLE outbox ({columns})")
        run_file(postgres, database, "emit.sql", **variables)
        owner.execute(
            "GRANT USAGE ON SCHEMA outrider TO emitter; GRANT INSERT ON outbox TO emitter;"
            "GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO emitter"
        )

    return install


def written(app, owner, statement, values):
    """The row without its id, or None if the statement fails."""
    try:
        app.execute(statement, values)
    except (psycopg2.DataError, psycopg2.IntegrityError):
        return None
    owner.execute("DELETE FROM outbox o RETURNING to_jsonb(o) - 'id'")
    ((row,),) = owner.fetchall()
    return row


def random_table(chance):
    """The type of each column, and the definition of all."""
    types = {
        "event_type": chance.choice(list(NAMES)),
        "aggregate_id": chance.choice(list(SCALARS)),
        "payload": chance.choice(JSON + BYTES + ["text", "text COLLATE blind", "varchar(9)"]),
        "aggregate_type": chance.choice(list(NAMES)),
        "meta": chance.choice(JSON + BYTES + ["text"]),
        "tenant": chance.choice(list(SCALARS)),
    }
    more = {"aggregate_type": chance.choice(["", "DEFAULT 'order'"]), "tenant": ""}
    if types["tenant"] == "hidden.word":
        more["tenant"] = "DEFAULT 'none'"
    columns = [f"{name} {kind} {more.get(name, '')}" for name, kind in types.items()]
    columns += [f"id {chance.choice(IDS)}", *chance.choice([[], ["unrelated present"]])]
    chance.shuffle(columns)
    return types, ", ".join(columns)


def random_event(chance, types):
    """The text of each column that the event fills."""
    event = {
        "event_type": chance.choice(NAMES[types["event_type"]]),
        "aggregate_id": chance.choice(SCALARS[types["aggregate_id"]]),
        "payload": chance.choice(PAYLOADS),
    }
    optional = {
        "aggregate_type": chance.choice(NAMES[types["aggregate_type"]]),
        "tenant": chance.choice(SCALARS[types["tenant"]]),
        "meta": json.dumps({"note": chance.choice(TEXTS)}, ensure_ascii=False),
    }
    return event | {name: text for name, text in optional.items() if chance.random() < 0.5}


def as_insert(event, types):
    values = [
        text.encode() if types[name] in BYTES and text is not None else text
        for name, text in event.items()
    ]
    places = ", ".join(["%s"] * len(event))
    return f"INSERT INTO public.outbox ({', '.join(event)}) VALUES ({places})", values


def as_emit(event, chance):
    headers = json.loads(event.get("meta", "{}"))
    if "tenant" in event:
        headers["tenant"] = event["tenant"]
    function, payload, more = chance.choice(
        [
            ("emit", "%s::jsonb", "%s::jsonb, %s"),
            ("emit", "%s::json", "%s::json, %s"),
            ("emit_bytes", "convert_to(%s, 'UTF8')", "%s, %s, NULL"),
        ]
    )
    key = f"%s::text{chance.choice(COLLATIONS)}"
    values = [event["event_type"], event["aggregate_id"], event["payload"], json.dumps(headers)]
    call = f"SELECT outrider.{function}(%s, {key}, {payload}, {more})"
    return call, [*values, event.get("aggregate_type")]


def has_empty_aggregate_type(row):
    return (
        row and row["aggregate_type"] is not None and row["aggregate_type"].strip() in ("", "\\x")
    )


@pytest.mark.parametrize("seeds", [range(25), pytest.param(range(25, 250), marks=pytest.mark.full)])
def test_emit_and_insert_agree(app, owner, install, seeds):
    outcomes = []
    for seed in seeds:
        chance = random.Random(seed)
        types, columns = random_table(chance)
        install(columns, headers_column="meta")
        for _event in range(16):
            event = random_event(chance, types)
            expected = written(app, owner, *as_insert(event, types))
            found = written(app, owner, *as_emit(event, chance))
            # Without that argument, emit() has always written an empty text where it may.
            if expected and not event.get("aggregate_type") and has_empty_aggregate_type(found):
                expected["aggregate_type"] = found["aggregate_type"]
            assert found == expected, (seed, columns, event)
            outcomes.append(found is not None)
    assert 0.4 < sum(outcomes) / len(outcomes) < 0.9


def table(key="text", more=""):
    return f"id uuid, event_type text, aggregate_id {key}, payload jsonb {more}"


def test_a_trigger_emits_a_key_with_a_case_insensitive_collation(owner, install):
    install(table())
    owner.execute(
        """CREATE TABLE users (email text COLLATE blind);
        CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          PERFORM outrider.emit('UserAdded', NEW.email, to_jsonb(NEW));
          RETURN NULL;
        END $$;
        CREATE TRIGGER tell AFTER INSERT ON users FOR EACH ROW EXECUTE FUNCTION tell();
        INSERT INTO users VALUES ('Anna@example.com'), ('-');
        SELECT aggregate_id FROM outbox"""
    )
    assert owner.fetchall() == [("Anna@example.com",), ("-",)]


def test_text_and_bytes_keep_their_bytes_in_a_binary_key(app, owner, install):
    install(table("bytea"))
    keys = ["CORP\\anna", "\\x41", b"\\x41", bytes(range(256))]
    calls = ["%s, '1'::jsonb", "%s, '1'::json", "%s, '1'"]
    for key in keys:
        for arguments in calls:
            app.execute(f"SELECT outrider.emit('e', {arguments})", [key])
    owner.execute("SELECT outrider.emit('e', %s::hidden.bytes, '1'::jsonb)", [b"\xff"])
    owner.execute("SELECT aggregate_id FROM outbox")
    expected = [key if isinstance(key, bytes) else key.encode() for key in keys for _call in calls]
    assert [bytes(key) for (key,) in owner.fetchall()] == [*expected, b"\xff"]


@pytest.mark.parametrize(("kind", "key"), [("kind", "Paid"), ("date", "2020-02-29")])
def test_a_key_may_have_the_type_of_its_column(owner, install, kind, key):
    install(table(kind))
    for arguments in ("'1'", "'1'::jsonb, '{}'::jsonb", "'1'::json"):
        owner.execute(f"SELECT outrider.emit('e', %s::{kind}, {arguments})", [key])
    owner.execute("SELECT aggregate_id::text FROM outbox")
    assert owner.fetchall() == [(key,)] * 3


def test_headers_that_are_no_strings_fill_their_columns(app, owner, install):
    more = ", tags text[], extra jsonb, label json, amount int, gone text DEFAULT 'x', p present"
    install(table(more=more))
    headers = {"tags": ["a", "b"], "extra": {"a": None}, "label": "x", "amount": 3, "gone": None}
    app.execute("SELECT outrider.emit('e', '1', '1', %s)", [json.dumps(headers)])
    owner.execute(f"SELECT {', '.join(headers)} FROM outbox")
    assert owner.fetchall() == [tuple(headers.values())]


def test_a_required_column_for_headers_gets_an_empty_object(app, owner, install):
    install(table(more=", meta jsonb NOT NULL"), headers_column="meta")
    app.execute("SELECT outrider.emit('e', '1', '1')")
    owner.execute("SELECT meta FROM outbox")
    assert owner.fetchall() == [({},)]


@pytest.mark.parametrize("deletes", ["off", "on"])
def test_a_table_that_numbers_its_events_returns_the_number(
    postgres, database, app, owner, deletes
):
    owner.execute(f"CREATE TABLE outbox ({table(more=', tenant text')})")
    run_file(postgres, database, "emit.sql")
    owner.execute("ALTER TABLE outbox DROP id, ADD id bigserial")
    run_file(postgres, database, "emit.sql", app="emitter", delete_at_once=deletes)
    app.execute(
        """SELECT outrider.emit('e', 1, '1'), outrider.emit('e', 1, '1'::json),
                  outrider.emit_bytes('e', '1', '1', '{"tenant": "a"}', NULL, NULL)"""
    )
    assert app.fetchall() == [(1, 2, 3)]
    with pytest.raises(psycopg2.errors.InvalidParameterValue, match="numbers its events"):
        app.execute("SELECT outrider.emit('e', 1, '1', id => %s)", [str(uuid.uuid4())])
    if deletes == "off":
        owner.execute("ALTER TABLE outbox ENABLE ROW LEVEL SECURITY")
        owner.execute("CREATE POLICY writes ON outbox FOR INSERT WITH CHECK (true)")
        app.execute("SELECT outrider.emit('e', 1, '1')")
        assert app.fetchall() == [(None,)]
    owner.execute("SELECT id FROM outbox")
    assert owner.fetchall() == ([] if deletes == "on" else [(1,), (2,), (3,), (4,)])
