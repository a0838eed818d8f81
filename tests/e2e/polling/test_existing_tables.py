"""Tables of public frameworks and applications are polled as they are.

Each has the names and types that its project gives the columns which matter here. Rows 1 to 20 were
sent by an earlier relay, and 21 to 24 wait.
"""

import dataclasses
import re
import shlex

import pytest
import yaml

from support.rigs.rig import merged

AT = "now() - interval '1 day' + n * interval '1 s'"
COLUMNS = "SELECT attname, atttypid FROM pg_attribute WHERE attrelid = 'outbox'::regclass"


@dataclasses.dataclass
class Shape:
    ddl: str
    row: str  # Of the number n, and whether it was `sent`.
    waits: str
    columns: dict
    marks: dict
    order_by: str = "number"
    proposed: dict | None = None  # If init cannot know all of `marks`.


def status(column, waiting, sent, **more):
    return {"status_column": column, "waiting_values": waiting, "sent_value": sent, **more}


SHAPES = {
    "spring-modulith": Shape(
        """CREATE TABLE outbox (id uuid PRIMARY KEY, listener_id text NOT NULL,
        event_type text NOT NULL, serialized_event text NOT NULL,
        publication_date timestamptz NOT NULL, completion_date timestamptz)""",
        f"gen_random_uuid(), 'kafka', 'made', n, {AT}, CASE WHEN sent THEN {AT} END",
        "completion_date IS NULL",
        {"aggregate_id": "listener_id", "payload": "serialized_event"},
        {"sent_column": "completion_date"},
        "publication_date",
    ),
    "eventuate-tram": Shape(
        """CREATE TABLE outbox (id varchar(1000) PRIMARY KEY, destination text NOT NULL,
        headers text NOT NULL, payload text NOT NULL, published smallint DEFAULT 0,
        creation_time bigint)""",
        "md5(n::text), 'made', '{}', n, sent::int, n",
        "published = 0",
        {"aggregate_id": "destination", "event_type": "destination"},
        {"sent_column": "published"},
        "creation_time",
    ),
    "brighter": Shape(
        """CREATE TABLE outbox (id bigserial PRIMARY KEY, messageid varchar(255) UNIQUE NOT NULL,
        topic varchar(255), timestamp timestamptz, partitionkey varchar(128),
        dispatched timestamptz, body text)""",
        f"n, md5(n::text), 'made', {AT}, 'k', CASE WHEN sent THEN {AT} END, n",
        "dispatched IS NULL",
        {"aggregate_id": "partitionkey", "event_type": "topic", "payload": "body"},
        {"sent_column": "dispatched"},
    ),
    "cap": Shape(
        """CREATE TABLE outbox ("Id" bigint PRIMARY KEY, "Name" varchar(200) NOT NULL,
        "Content" text, "Retries" int NOT NULL, "Added" timestamp NOT NULL,
        "StatusName" varchar(50) NOT NULL)""",
        f"n, 'made', n, 0, {AT}, CASE WHEN sent THEN 'Succeeded' ELSE 'Scheduled' END",
        "\"StatusName\" <> 'Succeeded'",
        {"aggregate_id": "Name", "event_type": "Name", "payload": "Content"},
        status("StatusName", ["Scheduled"], "Succeeded"),
        "Id",
    ),
    "dotnet-eshop": Shape(
        """CREATE TABLE outbox ("EventId" uuid PRIMARY KEY, "EventTypeName" text NOT NULL,
        "State" integer NOT NULL, "TimesSent" integer NOT NULL,
        "CreationTime" timestamptz NOT NULL, "Content" text NOT NULL)""",
        f"gen_random_uuid(), 'made', 2 * sent::int, 0, {AT}, n",
        '"State" <> 2',
        {
            "id": "EventId",
            "aggregate_id": "EventTypeName",
            "event_type": "EventTypeName",
            "payload": "Content",
        },
        status("State", [0, 3], 2),
        "CreationTime",
        proposed=status("State", [], None),
    ),
    "sonuudigital-microservices": Shape(
        """CREATE TYPE stage AS ENUM ('UNPUBLISHED', 'PUBLISHED', 'CANCELLED');
        CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_id uuid NOT NULL,
        event_name varchar(150) NOT NULL, payload jsonb NOT NULL,
        status stage NOT NULL DEFAULT 'UNPUBLISHED', created_at timestamptz NOT NULL,
        published_at timestamptz)""",
        "gen_random_uuid(), md5('k')::uuid, 'made', to_jsonb(n), CASE WHEN sent THEN 'PUBLISHED'"
        f" ELSE 'UNPUBLISHED' END::stage, {AT}, CASE WHEN sent THEN {AT} END",
        "status <> 'PUBLISHED' OR published_at IS NULL",
        {"event_type": "event_name"},
        status("status", ["UNPUBLISHED"], "PUBLISHED", sent_column="published_at"),
    ),
}


def filled(by_init, shape, **source):
    rows = f"SELECT {shape.row} FROM (SELECT n, n <= 20 AS sent FROM generate_series(1, 24) n) s"
    over = {
        "outbox": {"columns": shape.columns},
        "source": {"polling": {"order_by": shape.order_by}},
    }
    ddl = f"{shape.ddl}; INSERT INTO outbox {rows}"
    return by_init(ddl, init=None, over=merged(over, {"source": source}))


@pytest.mark.parametrize("name", SHAPES)
def test_exactly_the_waiting_rows_arrive(by_init, name):
    shape = SHAPES[name]
    r = filled(by_init, shape)
    before = sorted(r.sql(COLUMNS))
    refused = r.init()
    assert refused.returncode == 78
    proposed = re.findall(
        r"--set '?pipelines\.test\.source\.polling\.(\w+)=([^'\s]*)", refused.stderr
    )
    assert {option: yaml.safe_load(value) for option, value in proposed} == (
        shape.proposed or shape.marks
    ), refused.stderr
    r.pipeline["source"]["polling"] |= shape.marks
    r.relay.write_config()
    done = r.init()
    assert done.returncode == 0, done.stderr
    r.start().drained(waiting=shape.waits)
    r.expect(range(21, 25))
    assert "no index finds" not in r.relay.log_text()
    assert not re.search("plan|refuse", r.polling_check()["found"])
    assert sorted(r.sql(COLUMNS)) == before


def test_init_takes_the_flags_that_it_proposes(by_init):
    shape = SHAPES["cap"]
    r = filled(by_init, shape)
    flags = shlex.split(re.search(r"again with: (.*)", r.init().stderr)[1])
    done = r.init(*flags)
    assert done.returncode == 0 and "seems to mark" not in done.stderr, done.stderr


def test_init_warns_before_a_history_is_sent_and_deleted(by_init):
    done = filled(by_init, SHAPES["brighter"], polling={"on_success": "delete"}).init()
    assert done.returncode == 0 and "sent_column=dispatched" in done.stderr


@pytest.mark.parametrize("name", ["cap", "sonuudigital-microservices", "eventuate-tram"])
def test_the_advice_for_rows_older_than_a_slot_selects_the_waiting_ones(by_init, name):
    r = filled(by_init, SHAPES[name], mode="wal")
    asked = r.outrider("init", "--dsn", r.cluster.dsn(r.dbname))
    (condition,) = shlex.split(re.search(r"republish .* --where (.*)", asked.stderr)[1])
    assert r.sql(
        f"SELECT count(*), bool_and({SHAPES[name].waits}) FROM outbox WHERE {condition}"
    ) == [(4, True)]
