"""No command gives an event up without --accept-loss."""

import pytest

from support.rigs.control import obeyed
from support.rigs.neighbours import outrider
from support.rigs.published import plain
from support.rigs.receipts import PLAIN, payloads, rows_sql
from support.rigs.relay import EXIT_CONFIGURATION
from support.servers.successors import restored_dump

WITHOUT_TIME = plain().replace("created_at", "made_at")
WAITING = "INSERT INTO outbox (payload) SELECT 'waiting' || n FROM generate_series(1, 5) n"


def run(r, *words, code=0):
    return outrider(*words, "-c", r.relay.config_path, code=code)


def tear_down(r, *flags, code=0):
    return run(r, "teardown", "--yes", "--dsn", r.cluster.dsn(r.dbname), *flags, code=code).stderr


@pytest.mark.parametrize(
    ("plugin", "sql", "statement"),
    [
        ("pgoutput", PLAIN, WAITING),
        ("wal2json", WITHOUT_TIME, f"{WAITING}; DELETE FROM outbox"),
    ],
    ids=["kept", "deleted"],
)
def test_teardown_leaves_a_slot_with_waiting_events(bare, plugin, sql, statement):
    r = bare(sql=f"{sql}; CREATE TABLE other (n int)", plugin=plugin)
    r.stop()
    r.sql(statement)
    told = tear_down(r, code=EXIT_CONFIGURATION)
    assert "5 event(s) wait" in told
    assert f"outrider run -c '{r.relay.config_path}' --until-idle" in told
    run(r, "run", "--until-idle", "1")
    assert r.read() == payloads(5, "waiting")
    r.sql("INSERT INTO other VALUES (1)")
    assert "given up" not in tear_down(r) and r.slot_state() is None
    run(r, "forget-position")


def test_teardown_counts_messages_and_names_what_it_gives_up(bare):
    r = bare({"outbox": {"messages": {"prefixes": ["outrider"]}}})
    r.stop()
    r.sql("SELECT pg_logical_emit_message(true, p, '{}') FROM unnest('{outrider,x}'::text[]) p")
    assert "1 event(s) wait" in tear_down(r, code=EXIT_CONFIGURATION)
    assert "given up: 1 event(s)" in tear_down(r, "--accept-loss") and r.slot_state() is None


def test_teardown_leaves_a_polled_table_with_unsent_rows(init_rig):
    r = init_rig(PLAIN, over={"source": {"mode": "polling"}}).init()
    r.sql(rows_sql(5))
    assert "5 row(s)" in tear_down(r, "--tables", code=EXIT_CONFIGURATION)
    r.start().expect(payloads(5))


def test_a_lost_slot_without_receipts_is_not_forgotten(bare):
    r = bare(sql=WITHOUT_TIME)
    r.write("before")
    r.lose()
    assert "--accept-loss" in tear_down(r, code=EXIT_CONFIGURATION)
    run(r, "forget-position", code=None)
    r.init().start_past_gap()
    assert r.gaps()


def test_nor_without_their_tables(init_rig):
    r = init_rig(PLAIN, receipts=False).init().start()
    r.write("before")
    r.stop()
    r.drop_slot()
    r.write("missed")
    assert "--accept-loss" in run(r, "forget-position", code=EXIT_CONFIGURATION).stderr
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    assert "stay in an open gap" in run(r, "forget-position").stderr
    assert obeyed(r.start().relay, "status")["pipelines"][0]["gaps"]
    run(r, "repair", "--apply", code=3)
    r.expect(["before", "missed"])


def test_a_dead_letter_outlasts_a_dump_and_forget_position(bare):
    r = bare({"kafka": {"properties": {"compression.codec": "none"}}})
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 5_000})
    r.write("large " + "x" * 9_000)
    r.stop()
    r.sql("DELETE FROM outbox")
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    with restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        assert "1 dead letter(s)" in run(r, "forget-position", code=EXIT_CONFIGURATION).stderr
        run(r, "adopt", "--apply", "--force")
        run(r, "repair", "--apply", code=None)
        obeyed(r.start().relay, "dead-letters", "retry", "--all")
        assert r.values(1) == ["large"]
        assert r.relay.stop() == 0
