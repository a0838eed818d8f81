"""A team's own migrations of a polled table, under our view and indexes."""

import psycopg2
import pytest

from support.rigs.migrated import POLLING, guide_block
from support.rigs.polled_by_init import NUMBERED
from support.rigs.rig import merged

DEAD = "INSERT INTO outbox (aggregate_id, attempts, retry_after) VALUES ('dead', 1, 'infinity')"


def test_columns_change_under_the_view_and_a_running_relay(team):
    t = team(POLLING)
    t.migrate(NUMBERED + "; ALTER TABLE outbox ALTER event_type TYPE varchar(5)")
    t.migrate(r"""ALTER TABLE outbox ADD o json DEFAULT '"\u0000"', ADD tags int[] DEFAULT '{1}'""")
    t.complete("--with", "outbox_notify")
    t.migrate(DEAD)
    assert t.migrate("TABLE outbox_dead_letters") == t.migrate("TABLE outbox")
    t.start()
    t.migrate(guide_block("Changing a polled table", "sql"))
    t.migrate("ALTER TABLE outbox DROP tags, ALTER processed_at TYPE timestamp")
    t.migrate("UPDATE outbox SET event_type = 'much_longer', payload = '1'")
    assert t.migrate("SELECT event_type, tags FROM outbox_dead_letters") == [("much_longer", None)]
    plan = t.migrate("SET enable_seqscan = off; EXPLAIN TABLE outbox_dead_letters")
    assert "Index" in str(plan)
    t.migrate("UPDATE outbox_dead_letters SET attempts = 0, retry_after = NULL")
    t.expect([1])
    t.relay.stop()
    t.run("teardown", "--dsn", t.dsn(), "--tables", "--yes")
    assert "outbox_dead_letters" not in t.schema()


def test_the_view_survives_a_dump(team):
    source, copy = team(POLLING), team(POLLING)
    source.migrate(f"{NUMBERED}; {DEAD}")
    source.complete()
    copy.cluster.psql(source.tool("pg_dump", source.dsn()), copy.dbname)
    copy.migrate(guide_block("Changing a polled table", "sql"))
    assert copy.migrate("TABLE outbox_dead_letters") == source.migrate("TABLE outbox")


@pytest.mark.parametrize("kind", ["TABLE", "VIEW"])
def test_a_relation_of_the_team_with_the_views_name_stays(team, kind):
    t = team(POLLING)
    t.migrate(f"{NUMBERED}; {DEAD}; CREATE {kind} outbox_dead_letters AS SELECT 7 FROM outbox")
    t.complete()
    assert t.migrate("TABLE outbox_dead_letters") == [(7,)]


def test_the_guide_remakes_a_status_enum(team):
    marks = {"status_column": "status", "waiting_values": ["NEW"], "sent_value": "SENT"}
    t = team(merged(POLLING, {"source": {"polling": marks}}))
    t.migrate(
        f"{NUMBERED}; CREATE TYPE outbox_status AS ENUM ('NEW', 'SENT');"
        f" ALTER TABLE outbox ADD status outbox_status NOT NULL DEFAULT 'NEW'; {DEAD}"
    )
    t.complete()
    t.write(1)
    t.start().expect([1])
    recipe = guide_block("Remaking a status enum", "sql")
    with pytest.raises(psycopg2.errors.UndefinedFunction):
        t.migrate(recipe.split("\n", 1)[1])
    t.migrate(recipe)
    t.write(2)
    t.expect([1, 2])
    assert t.migrate("SELECT status FROM outbox_dead_letters") == [("NEW",)]
    assert t.complete() == [] and t.failures() == []
