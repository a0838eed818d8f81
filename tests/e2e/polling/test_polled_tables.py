"""Tables of every shape are polled as they are, with the role and grants that init gives."""

import json
import re
import time

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed
from support.rigs.polled_by_init import (
    BOOKKEEPING,
    EVENT,
    NUMBERED,
    PATIENCE_S,
    ROLE,
    TOO_LARGE,
    UUID_EVENT,
)

BY_TIME = {"source": {"polling": {"order_by": "created_at"}}}
TEXTBOOK_MARKED = """
CREATE TABLE outbox_events (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text NOT NULL,
  aggregate_id text NOT NULL, event_type text NOT NULL, payload jsonb NOT NULL,
  attempts int NOT NULL DEFAULT 0, created_at timestamptz NOT NULL DEFAULT now(),
  processed_at timestamptz);
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS
  $$ BEGIN PERFORM pg_notify('outbox_event', NEW.id::text); RETURN NULL; END $$;
CREATE TRIGGER announce AFTER INSERT ON outbox_events FOR EACH ROW EXECUTE FUNCTION announce()
"""
TEXTBOOK_DELETED = """
CREATE TABLE outbox (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_id bigint NOT NULL, type text NOT NULL,
  payload jsonb NOT NULL, created_at timestamptz NOT NULL DEFAULT now())
"""


def refused(r):
    code, letters, errors = command(r.relay, "dead-letters", "list")
    assert code == 0, errors
    return letters


def wait_dead(r):
    wait_until(lambda: r.relay.metric("outbox_dead_letters_stored") == 1, PATIENCE_S, "a dead row")


def mend_topic_and_retry(r):
    """The retry comes before the restart, so that the row is refused no more."""
    obeyed(r.relay, "pause")
    obeyed(r.relay, "dead-letters", "retry", "--all")
    assert r.relay.stop() == 0
    r.limit_size(1_000_000)
    r.start()


# Order ------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "columns",
    [BOOKKEEPING, "created_at timestamptz DEFAULT now(), processed_at timestamptz"],
    ids=["own columns", "side table"],
)
def test_a_refused_row_stays_ahead_of_the_rest_of_its_transaction(by_init, columns):
    r = by_init(
        f"CREATE TABLE outbox ({UUID_EVENT}, {columns})",
        init=("--with", "polling_refusals"),
        over=BY_TIME,
    )
    r.limit_size()
    r.sql(
        f"INSERT INTO outbox (payload) VALUES ('1 ' || {TOO_LARGE}), ('2');"
        " INSERT INTO outbox (payload) VALUES ('3'); INSERT INTO outbox (payload) VALUES ('4')"
    )
    r.start()
    wait_dead(r)
    assert r.values() == []
    obeyed(r.relay, "pause")
    r.sql("UPDATE outbox SET event_type = 'mended' WHERE payload LIKE '1 %'")
    r.sql("VACUUM FULL outbox")
    mend_topic_and_retry(r)
    r.expect([1, 2, 3, 4])


def test_statements_keep_their_order_wherever_their_rows_lie(by_init):
    r = by_init(f"CREATE TABLE outbox ({UUID_EVENT}, {BOOKKEEPING})", over=BY_TIME)
    r.sql("; ".join(f"INSERT INTO outbox (payload) VALUES ('{n}')" for n in range(20)))
    r.sql("CLUSTER outbox USING outbox_pkey")
    r.start()
    r.expect(range(20))


@pytest.mark.parametrize("order_by", ["created_at", "version"])
def test_a_serial_column_orders_ties_whatever_is_updated(by_init, order_by):
    r = by_init(
        f"CREATE TABLE outbox (id serial PRIMARY KEY, {EVENT}, {BOOKKEEPING},"
        " version int DEFAULT 1)",
        over={"source": {"polling": {"order_by": order_by}}},
    )
    r.numbers(20)
    r.sql("UPDATE outbox SET event_type = 'changed' WHERE id % 3 = 1")
    r.sql("VACUUM FULL outbox")
    r.start()
    r.expect(range(1, 21))


# Partitions and children ------------------------------------------------------------------------


def publishes_each_row_once(r, tables):
    """More than a batch, and a refused row of a key of its own."""
    r.limit_size()
    for at, table in enumerate(tables):
        r.sql(
            f"INSERT INTO {table} (aggregate_type, aggregate_id, event_type, payload)"
            f" SELECT 'order', 'k', 'made', i::text::jsonb"
            f" FROM generate_series({250 * at + 1}, {250 * at + 250}) i"
        )
    r.sql(
        f"INSERT INTO {tables[-1]} (aggregate_type, aggregate_id, event_type, payload)"
        f" VALUES ('order', 'refused', 'made', to_jsonb({TOO_LARGE}))"
    )
    r.start()
    r.records(250 * len(tables))
    wait_until(
        lambda: (
            r.relay.metric("outbox_dead_letters_stored") == 1
            or len(r.records()) > 250 * len(tables)
        ),
        PATIENCE_S,
        "a dead row",
    )
    r.expect(range(1, 250 * len(tables) + 1))
    r.drained(waiting="processed_at IS NULL AND aggregate_id = 'k'")
    obeyed(r.relay, "dead-letters", "discard", "--all")
    r.drained()


def test_the_partitioned_table_of_init_is_marked(by_init):
    r = by_init(init=("--with", "outbox_table_partitioned"))
    publishes_each_row_once(r, ["outbox"])


@pytest.mark.parametrize("on_success", ["mark", "delete"])
@pytest.mark.parametrize("shape", ["hash", "inheritance"])
def test_members_in_a_closed_schema_are_reached_through_their_table(by_init, shape, on_success):
    columns = f"{UUID_EVENT.replace('payload text', 'payload jsonb')}, {BOOKKEEPING}"
    ddl = f"CREATE SCHEMA closed; CREATE TABLE outbox ({columns}, number bigserial)"
    if shape == "hash":
        ddl += " PARTITION BY HASH (id)" + "".join(
            f"; CREATE TABLE closed.p{n} PARTITION OF outbox FOR VALUES WITH"
            f" (MODULUS 3, REMAINDER {n})"
            for n in range(3)
        )
    else:
        ddl += "; CREATE TABLE closed.child () INHERITS (outbox)"
    r = by_init(ddl, over={"source": {"polling": {"on_success": on_success}}})
    publishes_each_row_once(r, ["outbox"] if shape == "hash" else ["outbox", "closed.child"])


def test_marks_that_the_role_may_not_make_end_the_relay_instead_of_a_flood(by_init):
    r = by_init(NUMBERED)
    r.start()
    r.insert("before")
    r.drained()
    r.sql(
        "CREATE TABLE audit (at timestamptz); CREATE FUNCTION audit() RETURNS trigger LANGUAGE"
        " plpgsql AS 'BEGIN INSERT INTO audit VALUES (now()); RETURN NEW; END';"
        " CREATE TRIGGER audit BEFORE UPDATE ON outbox FOR EACH ROW EXECUTE FUNCTION audit()"
    )
    r.insert("unmarked")
    wait_until(lambda: not r.relay.running() or len(r.records()) > 3, PATIENCE_S, "its end")
    assert r.values() == ["before", "unmarked", "unmarked"]
    assert r.relay.wait() == 78
    assert "cannot be marked: permission denied for table audit" in r.relay.log_text()


def test_nothing_is_published_while_the_grant_for_marks_is_revoked(by_init):
    r = by_init(NUMBERED)
    r.start()
    r.insert("before")
    r.drained()
    # The lock waits for a poll that has checked the grant and has yet to read its rows.
    r.sql(
        f"LOCK outbox; REVOKE UPDATE ON outbox FROM {ROLE};"
        f" GRANT UPDATE (attempts) ON outbox TO {ROLE}"
    )
    r.insert("after")
    wait_until(lambda: "may not mark" in r.relay.get("/readyz")[1], PATIENCE_S, "the reason")
    assert r.values() == ["before"]
    r.sql(f"GRANT UPDATE ON outbox TO {ROLE}")
    r.drained()
    r.expect(["before", "after"])


# The textbook tables ----------------------------------------------------------------------------


def test_the_textbook_table_with_processed_at_is_polled_as_it_is(by_init):
    r = by_init(TEXTBOOK_MARKED, over={"outbox": {"tables": ["outbox_events"]}, **BY_TIME})
    polling = r.pipeline["source"]["polling"]
    polling.update(channel="outbox_event", interval_ms=3_600_000)
    del polling["order_by"]
    r.relay.write_config()
    r.limit_size()
    assert r.doctor_failures() == []
    insert = "INSERT INTO outbox_events (aggregate_type, aggregate_id, event_type, payload) "
    r.sql(insert + "SELECT 'order', 'a', 'made', to_jsonb(i) FROM generate_series(1, 250) i")
    r.start()
    r.drained("outbox_events")
    wait_until(lambda: not r.holders(), PATIENCE_S, "the relay to rest")
    r.sql(
        insert + f"VALUES ('order', 'b', 'made', to_jsonb({TOO_LARGE})), ('order', 'b', 'x', '0')"
    )
    r.sql(insert + "VALUES ('order', 'a', 'made', '251')")
    r.expect(range(1, 252))
    r.until("SELECT attempts FROM outbox_events WHERE attempts > 0", [(2,)])
    assert [letter["attempts"] for letter in refused(r)] == [2]
    attempts = re.findall(r"row is refused.* attempt=(\d+)", r.relay.log_text())
    assert attempts == ["1", "2"]
    obeyed(r.relay, "dead-letters", "discard", "--all")
    r.sql("NOTIFY outbox_event")
    r.expect([*range(1, 252), 0])
    assert r.sql("SELECT * FROM outrider.polling_refusals") == []
    assert len(r.sql("SELECT * FROM outbox_events LIMIT 1")[0]) == 8


def test_the_textbook_table_whose_rows_are_deleted_is_polled_as_it_is(by_init):
    polling = {"order_by": "created_at", "on_success": "delete"}
    r = by_init(TEXTBOOK_DELETED, over={"source": {"polling": polling}})
    r.limit_size()
    assert r.doctor_failures() == []
    insert = "INSERT INTO outbox (aggregate_id, type, payload) "
    r.sql(insert + f"VALUES (7, 'made', to_jsonb({TOO_LARGE})), (7, 'paid', '0')")
    r.sql(insert + "SELECT 8, 'made', to_jsonb(i) FROM generate_series(1, 250) i")
    r.start()
    wait_dead(r)
    r.expect(range(1, 251))
    r.drained(waiting="aggregate_id = 8")
    assert " 1 not yet relayed" in r.outrider("verify").stdout
    assert "needs a column processed_at" in r.outrider("change-over", "--to", "wal").stderr
    mend_topic_and_retry(r)
    r.drained(waiting="true")
    assert [(record.key, len(record.value)) for record in r.records()[250:]] == [
        (b"7", 12_802),
        (b"7", 1),
    ]
    assert r.sql("SELECT * FROM outrider.polling_refusals") == []


@pytest.mark.parametrize(
    "ddl, over, words",
    [
        (TEXTBOOK_DELETED, {}, "source.polling.on_success: delete"),
        (
            f"CREATE TABLE outbox ({UUID_EVENT}, number serial, processed_at date NOT NULL)",
            {},
            "cannot tell new rows from published ones",
        ),
        (
            f"CREATE TABLE outbox ({UUID_EVENT}, number serial, processed_at boolean)",
            {"cleanup": {"retention_ms": 3_600_000}},
            "no time in a column processed_at",
        ),
    ],
    ids=["no mark", "never null", "no time for the clean-up"],
)
def test_init_names_what_a_table_lacks(by_init, ddl, over, words):
    done = by_init(ddl, init=None, over=over).init()
    assert done.returncode == 78 and words in done.stderr, done.stderr


# Bookkeeping columns ----------------------------------------------------------------------------

DOMAINS = """
CREATE DOMAIN moment AS timestamp; CREATE DOMAIN short AS varchar(12);
CREATE DOMAIN shorter AS short; CREATE DOMAIN once AS smallint CHECK (VALUE <= 1);
"""
#: Name: (columns, the condition of a row that waits, the attempts of the dead row).
BOOKS = {
    "short error, smallint at its limit": (
        "processed_at timestamp, attempts smallint DEFAULT 32767, retry_after timestamp,"
        " last_error varchar(20)",
        "processed_at IS NULL",
        32767,
    ),
    "boolean, NULL attempts": (
        "processed_at boolean DEFAULT false, attempts bigint,"
        " retry_after timestamptz NOT NULL DEFAULT now(), last_error jsonb",
        "NOT processed_at",
        2,
    ),
    "domains": (
        "processed_at moment, attempts once DEFAULT 0, retry_after moment, last_error shorter",
        "processed_at IS NULL",
        1,
    ),
    "other types": (
        "processed boolean NOT NULL DEFAULT false, attempts numeric(1) DEFAULT 9,"
        " retry_after interval, last_error char(3) CHECK (last_error = 'bad')",
        "NOT processed",
        2,
    ),
    "epoch": (
        "processed_at bigint, attempts numeric DEFAULT -1, retry_after timestamptz(0),"
        " last_error integer",
        "processed_at IS NULL",
        2,
    ),
}


@pytest.mark.parametrize("book", BOOKS)
def test_bookkeeping_columns_may_have_any_type_and_length(by_init, book):
    columns, waiting, attempts = BOOKS[book]
    r = by_init(f"{DOMAINS} CREATE TABLE outbox ({UUID_EVENT}, number bigserial, {columns})")
    r.sql(f"ALTER DATABASE {r.dbname} SET timezone = 'America/Los_Angeles'")
    r.limit_size()
    r.sql(f"INSERT INTO outbox (payload) VALUES ('1'), ('2 ' || {TOO_LARGE}), ('3')")
    r.insert("other", key="b")
    r.start()
    wait_dead(r)
    assert refused(r)[0]["attempts"] == attempts
    assert r.values() == ["1", "other"]
    if book.startswith("boolean"):
        assert " 1 not yet relayed" in r.outrider("verify").stdout
    mend_topic_and_retry(r)
    r.drained(waiting=waiting)
    r.expect([1, "other", 2, 3])


# Records ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "column",
    [
        "timestamp DEFAULT (now() AT TIME ZONE 'Etc/GMT-2')",
        "timestamptz DEFAULT now() + interval '1 year'",
        "timestamptz DEFAULT '1960-01-01'",
    ],
    ids=["east of UTC", "ahead", "long ago"],
)
def test_the_broker_accepts_the_timestamp_whatever_created_at_says(by_init, column):
    bookkeeping = BOOKKEEPING.replace("timestamptz NOT NULL DEFAULT now()", column)
    r = by_init(f"CREATE TABLE outbox ({UUID_EVENT}, {bookkeeping}, number bigserial)")
    r.kafka.admin.alter_topic(r.topic, {"message.timestamp.before.max.ms": 3_600_000})
    began = time.time()
    r.insert("row")
    r.start()
    r.until("SELECT processed_at IS NOT NULL OR attempts > 0 FROM outbox", [(True,)])
    assert r.sql("SELECT last_error FROM outbox") == [(None,)]
    (record,) = r.records(1)
    assert began - 61 <= record.timestamp_ms / 1000 <= time.time()


#: Type: value. Each is sent as a header.
TYPED = {
    "boolean": "true",
    "smallint": "-3",
    "bigint": "9007199254740993",
    "numeric(12,4)": "1.5",
    "real": "0.1",
    "double precision": "1e100",
    "money": "1234.5",
    "char(5)": "'ab'",
    "varchar(9)": "'grüß \"x\"'",
    "bytea": r"'\x00ff41'",
    "uuid": "gen_random_uuid()",
    "date": "'2026-03-04'",
    "time": "'01:02:03.5'",
    "timetz": "'01:02:03+05:30'",
    "timestamp": "'2026-03-04 05:06:07.089'",
    "timestamptz": "'2026-03-04 05:06:07.089+09'",
    "interval": "'1 year 2 days 03:04:05'",
    "json": """'{"b":  1, "a": [2]}'""",
    "jsonb": """'{"b":  1, "a": [2]}'""",
    "integer[]": "'{1,NULL,3}'",
    "timestamptz[]": "ARRAY[now()]",
    "tstzrange": "tstzrange(now(), NULL)",
    "inet": "'192.0.2.1'",
    "bit(3)": "'101'",
    "point": "'(1.5,2)'",
    "regclass": "'outbox'",
    "mood": "'glad'",
    "pair": "(1, now())",
    "flag": "true",
    "blob": r"'\x00ff41'",
    "amount": "2",
    "text": "NULL",
}
OWN_TYPES = """
CREATE TYPE mood AS ENUM ('glad'); CREATE TYPE pair AS (n int, at timestamptz);
CREATE DOMAIN flag AS boolean; CREATE DOMAIN blob AS bytea; CREATE DOMAIN amount AS numeric(5,2);
"""


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_polling_gives_the_records_that_streaming_gives(by_init, plugin):
    """Each record is made twice of one row, while its key and payload go through many types."""
    # The relay refuses to stream these through wal2json, which loses their NaN.
    left_out = ("numeric(12,4)", "real", "double precision", "amount") * (plugin == "wal2json")
    typed = {kind: value for kind, value in TYPED.items() if kind not in left_out}
    names = [f"c{at}" for at in range(len(typed))]
    columns = ", ".join(f"{name} {kind}" for name, kind in zip(names, typed, strict=True))
    outbox = {"headers": names}
    r = by_init(
        f"{OWN_TYPES} {NUMBERED[:-1]}, {columns}); ALTER TABLE outbox DROP created_at",
        plugin=plugin,
        over={"outbox": outbox},
    )
    for setting in (
        "timezone = 'Asia/Kathmandu'",
        "datestyle = 'German, DMY'",
        "intervalstyle = 'sql_standard'",
        "extra_float_digits = -3",
        "bytea_output = 'escape'",
    ):
        r.sql(f"ALTER DATABASE {r.dbname} SET {setting}")
    r.pipeline["route"] = {
        "by": "aggregate_type",
        "replacement": r.topic + "-polled-${routedByValue}",
    }
    streamed = json.loads(json.dumps(r.pipeline))
    streamed.update(name="streamed", dead_letters={"on_poison": "stop"})
    streamed["source"].update(mode="wal", dsn=r.cluster.dsn(r.dbname))
    streamed["route"]["replacement"] = r.topic + "-streamed-${routedByValue}"
    del streamed["source"]["polling"]
    r.pipeline["source"]["slot"] = "no_slot"
    r.relay.config["pipelines"].append(streamed)
    r.relay.write_config()
    topics = [f"{r.topic}-{way}-order" for way in ("polled", "streamed")]
    r.kafka.create_topics(*topics, partitions=1)
    r.sql("DROP VIEW outbox_dead_letters")
    r.start()
    kinds = ["text", "bytea", "jsonb", "timestamptz", "bigint", "boolean", "char(5)", "blob"]
    for kind in kinds:
        r.sql(
            f"DELETE FROM outbox; ALTER TABLE outbox ALTER aggregate_id DROP DEFAULT,"
            f" ALTER aggregate_id TYPE {kind} USING NULL, ALTER payload TYPE {kind} USING NULL"
        )
        r.sql(
            f"INSERT INTO outbox (aggregate_id, payload, {', '.join(names)})"
            f" VALUES ({TYPED[kind]}, {TYPED[kind]}, {', '.join(typed.values())})"
        )
        r.drained()
    polled, from_wal = (
        [(one.key, one.value, one.headers) for one in r.consumer.read_until(topic, len(kinds))]
        for topic in topics
    )
    assert len(polled[0][2]) >= len(typed) - 1
    assert polled == from_wal
