"""A poller that is ready delivers, and says what waits. It has the role and grants of init."""

import copy
from pathlib import Path

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.rigs.control import command, obeyed
from support.rigs.polled_by_init import (
    BOOKKEEPING,
    NUMBERED,
    PATIENCE_S,
    ROLE,
    TOO_LARGE,
    UUID_EVENT,
    InitRig,
    InitSinkRig,
)
from support.rigs.relay import Relay, check_config, pipeline
from support.servers.postgres_cluster import PostgresCluster

FAMILY = f"{NUMBERED}; CREATE TABLE child (PRIMARY KEY (id)) INHERITS (outbox)"


def unready(relay, words):
    def says_so():
        status, body = relay.get("/readyz")
        return status == 503 and words in body

    wait_until(says_so, 30, f"/readyz to say {words!r}")


# Two pipelines on one table ---------------------------------------------------------------------


def second_pipeline(r, tables, **source):
    second = copy.deepcopy(r.pipeline)
    second["name"] = "second"
    second["outbox"]["tables"] = tables
    second["source"].update(slot="second", **source)
    r.relay.config["pipelines"].append(second)
    r.relay.write_config()


def test_two_pipelines_on_one_table_are_refused_by_every_command(by_init):
    r = by_init(NUMBERED)
    r.start()
    second_pipeline(r, ["outbox"], dsn=r.pipeline["source"]["dsn"] + " connect_timeout=9")
    words = 'pipelines "test" and "second" both poll outbox table public.outbox'
    for done in (r.outrider("check-config"), r.init()):
        assert done.returncode == 78 and words in done.stderr, done.stderr
    assert r.doctor_failures()
    reloaded = r.outrider("reload")
    assert reloaded.returncode != 0 and words in reloaded.stdout + reloaded.stderr
    r.numbers(40)
    r.expect(range(1, 41))
    assert r.relay.stop() == 0
    assert r.start(wait_ready=False).relay.wait() == 78


@pytest.mark.parametrize(
    "first, second, database, overlap",
    [
        ({"tables": ["t_*.outbox"]}, ["t_a.outbox"], "a", True),
        ({"tables": ["t_*.outbox"]}, ["*_eu.out?ox"], "a", True),
        ({"tables": ["t_*.outbox"]}, ["/t_[0-9]+\\.outbox/"], "a", True),
        ({"tables": ["/x+\\.outbox/"]}, ["/x+\\.outbox/"], "a", True),
        ({"tables": ["t_*.outbox"], "exclude_tables": ["t_eu*.*"]}, ["t_eu*.outbox"], "a", False),
        ({"tables": ["t_*.outbox"]}, ["u_*.outbox"], "a", False),
        ({"tables": ["outbox"]}, ["outbox"], "b", False),
    ],
)
def test_check_config_finds_patterns_that_overlap(first, second, database, overlap):
    polling = {"mode": "polling"}
    pipelines = [
        pipeline("dbname=a", "localhost:9092", source=polling, outbox=first),
        pipeline(
            f"dbname={database}",
            "localhost:9092",
            name="b",
            slot="b",
            source=polling,
            tables=second,
        ),
    ]
    done = check_config({"version": 1, "pipelines": pipelines})
    assert (done.returncode, "both poll" in done.stderr) == (78 * overlap, overlap), done.stderr


def test_a_pipeline_on_the_child_of_a_polled_table_is_refused(by_init):
    r = by_init(FAMILY)
    r.sql(f"GRANT SELECT, UPDATE ON child TO {ROLE}")
    r.start()
    second_pipeline(r, ["child"])
    words = "share as parent and child"
    assert any(words in check["found"] for check in r.doctor_failures("second"))
    reloaded = r.outrider("reload")
    assert reloaded.returncode != 0 and words in reloaded.stdout + reloaded.stderr
    r.relay.stop()
    r.sql("INSERT INTO child (payload) VALUES ('waits')")
    assert r.start(wait_ready=False).relay.wait() == 78
    assert r.records() == []


def test_two_spellings_of_one_database_are_found_out(by_init):
    r = by_init(NUMBERED)
    r.start()
    second_pipeline(r, ["outbox"], dsn=r.pipeline["source"]["dsn"] + " hostaddr=127.0.0.1")
    reloaded = r.outrider("reload")
    assert reloaded.returncode != 0 and "both poll" in reloaded.stdout + reloaded.stderr


# Ready means that rows arrive -------------------------------------------------------------------


def test_a_poller_behind_an_unread_slot_is_not_ready(by_init):
    r = by_init(NUMBERED)
    r.start()
    r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox")
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    r.insert("waits")
    unready(r.relay, "no relay reads it")
    assert any("no relay reads it" in check["found"] for check in r.doctor_failures())
    assert r.records() == []
    with streaming_relay(r, "public.outbox") as streaming:
        streaming.start()
        r.relay.wait_ready()
        assert r.relay.role() == "standby"
    r.drop_slot()
    r.drained()
    r.relay.wait_ready()


def streaming_relay(r, table, plugin="pgoutput"):
    """It has the poller's slot and publication names, as two files with the defaults do."""
    return Relay(
        pipeline(
            r.cluster.dsn(r.dbname),
            r.kafka.bootstrap_servers,
            slot=r.slot,
            plugin=plugin,
            topic=r.topic,
            tables=[table],
        )
        | {"dead_letters": {"on_poison": "stop"}}
    )


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_another_tables_slot_stops_no_poller_silently(by_init, plugin):
    r = by_init(NUMBERED)
    r.sql(f"CREATE TABLE other ({UUID_EVENT})")
    with streaming_relay(r, "public.other", plugin) as streaming:
        streaming.start()
        r.insert("row")
        r.start(wait_ready=False)
        if plugin == "pgoutput":
            r.expect(["row"])
            r.relay.wait_ready()
        else:  # Nothing in the server tells which tables a wal2json slot is read for.
            unready(r.relay, "give this one a source.slot of its own")


def test_row_security_that_is_switched_on_later_is_named(by_init):
    r = by_init(NUMBERED)
    r.start()
    r.insert("before")
    r.drained()
    wait_until(lambda: not r.holders(), PATIENCE_S, "the relay to rest")
    r.sql("ALTER TABLE outbox ENABLE ROW LEVEL SECURITY")
    r.insert("hidden")
    unready(r.relay, "row security")
    r.sql("ALTER TABLE outbox DISABLE ROW LEVEL SECURITY")
    r.expect(["before", "hidden"], PATIENCE_S)


# The number of waiting rows ---------------------------------------------------------------------


def pending(r, count):
    wait_until(
        lambda: r.relay.metric("outbox_events_pending") == count, 45, f"{count} pending events"
    )


def test_waiting_rows_are_counted_whatever_holds_them_up(by_init):
    r = by_init(NUMBERED)
    r.limit_size()
    r.start()
    r.sql(f"INSERT INTO outbox (aggregate_id, payload) VALUES ('dead', {TOO_LARGE})")
    r.insert("follows", "too", key="dead")
    r.until("SELECT count(*) FROM outbox_dead_letters", [(1,)])
    r.kafka.freeze()
    r.numbers(5_000, keys=50)
    pending(r, 5_002)
    obeyed(r.relay, "pause")
    r.numbers(7)
    pending(r, 5_009)
    r.kafka.thaw()
    obeyed(r.relay, "resume")
    obeyed(r.relay, "dead-letters", "discard", "--all")
    r.drained()
    pending(r, 0)


@pytest.mark.full
def test_the_count_of_waiting_rows_ends_at_its_cap(by_init):
    r = by_init(NUMBERED)
    r.start()
    obeyed(r.relay, "pause")
    r.numbers(100_500)
    pending(r, 100_000)


# Marks ------------------------------------------------------------------------------------------


def test_confirmed_rows_behind_a_rejected_one_are_marked(victim_postgres, rabbit):
    over = {
        "source": {"polling": {"hold_max_ms": 3_000}},
        "rabbitmq": {"routing_key": "${key}"},
    }
    r = InitSinkRig(victim_postgres, rabbit, NUMBERED, create_topic=False, over=over)
    full = r.topic + "-full"
    try:
        rabbit.declare(r.topic, binding="good.*")
        with rabbit.channel() as channel:
            arguments = {"x-max-length": 0, "x-overflow": "reject-publish"}
            channel.queue_declare(full, durable=True, arguments=arguments)
            channel.queue_bind(full, r.topic, "full")
        r.insert("rejected", key="full")
        r.sql(
            "INSERT INTO outbox (aggregate_id, payload)"
            " SELECT 'good.' || i, i::text FROM generate_series(1, 20) i"
        )
        r.start(wait_ready=False)
        r.records(20)
        waiting = "SELECT payload FROM outbox WHERE processed_at IS NULL"
        wait_until(
            lambda: r.sql(waiting) == [("rejected",)] or len(r.records()) > 60, PATIENCE_S, "marks"
        )
        assert r.sql(waiting) == [("rejected",)]
        assert {int(value) for value in r.values()} == set(range(1, 21))
    finally:
        r.close()
        with rabbit.channel() as channel:
            channel.queue_delete(full)


def held_long(r):
    """Wait until a batch has been held at a frozen broker for a while."""
    waited = "state = 'idle in transaction' AND state_change < now() - interval '0.3 s'"
    wait_until(lambda: r.holders(waited), PATIENCE_S, "a batch in flight")


def test_marks_reach_the_rows_that_were_read_when_schemas_swap_names(by_init):
    table = f"CREATE SCHEMA {{0}}; CREATE TABLE {{0}}.outbox ({UUID_EVENT}, {BOOKKEEPING},"
    table += " number bigserial);"
    r = by_init(
        table.format("blue") + table.format("green"),
        over={
            "outbox": {"tables": ["blue.outbox"], "exclude_tables": ["green.outbox"]},
            "source": {"polling": {"hold_max_ms": 600_000}},
        },
    )
    r.sql(f"GRANT USAGE ON SCHEMA blue, green TO {ROLE}")
    r.sql(f"GRANT SELECT, UPDATE ON green.outbox TO {ROLE}")
    r.sql("INSERT INTO green.outbox (payload) VALUES ('green 1'), ('green 2')")
    r.sql("INSERT INTO blue.outbox (payload) VALUES ('blue 1')")
    r.start()
    r.drained("blue.outbox")
    r.kafka.freeze()
    r.sql("TRUNCATE blue.outbox; INSERT INTO blue.outbox (payload) VALUES ('blue 2')")
    held_long(r)
    r.sql(
        "ALTER SCHEMA blue RENAME TO was_blue; ALTER SCHEMA green RENAME TO blue;"
        " ALTER SCHEMA was_blue RENAME TO green"
    )
    r.kafka.thaw()
    r.drained("blue.outbox")
    assert [one.value for one in r.records()] == [b"blue 1", b"blue 2", b"green 1", b"green 2"]
    r.drained("green.outbox")


def test_a_matched_table_that_is_dropped_undrained_is_reported(by_init):
    r = by_init(NUMBERED, over={"outbox": {"tables": ["out*"]}})
    r.limit_size()
    r.start()
    r.sql(f"INSERT INTO outbox (payload) VALUES ({TOO_LARGE}), ('follows')")
    wait_until(lambda: command(r.relay, "dead-letters", "list")[1], PATIENCE_S, "a refusal")
    r.sql("DROP TABLE outbox")
    r.relay.wait_for_log("had unpublished rows when it was last read")


# A frozen relay ---------------------------------------------------------------------------------


def freeze_while_receiving(r):
    """Leaves the relay stopped, and the server unable to write the rest of a batch of 20 MB."""
    r.sql("ALTER TABLE outbox ALTER payload SET STORAGE EXTERNAL")
    r.start()
    with r.cluster.connect(r.dbname) as gate, gate.cursor() as cursor:
        # Reading passes this lock, and taking a batch waits for it.
        obeyed(r.relay, "pause")
        r.numbers(40, filler=500_000)
        cursor.execute("BEGIN; LOCK TABLE outbox IN EXCLUSIVE MODE")
        obeyed(r.relay, "resume")
        r.until(
            "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()"
            " AND wait_event_type = 'Lock'",
            [(1,)],
        )
        r.relay.freeze()
        cursor.execute("COMMIT")
    wait_until(lambda: r.holders("wait_event = 'ClientWrite'"), PATIENCE_S, "a blocked write")


FROZEN = {
    "source": {
        "lock_timeout_ms": 120_000,
        "polling": {"hold_max_ms": 2_000, "batch_bytes_max": 32 * 2**20},
    }
}


def test_a_relay_that_is_frozen_while_it_receives_loses_its_keys(by_init):
    r = by_init(NUMBERED, over=FROZEN)
    freeze_while_receiving(r)
    wait_until(lambda: not r.holders(), 30, "the frozen relay's session to end")


def test_over_a_unix_socket_another_relay_ends_the_frozen_ones_session(victim_kafka):
    folder = cleanup.temporary_directory("outrider-socket-")
    Path(folder).chmod(0o777)
    with PostgresCluster(settings={"unix_socket_directories": folder}) as cluster:
        r = InitRig(cluster, victim_kafka, NUMBERED, over=FROZEN)
        r.pipeline["source"]["dsn"] = cluster.dsn(r.dbname, user=ROLE, host=folder)
        r.relay.write_config()
        try:
            freeze_while_receiving(r)
            (frozen,) = r.holders()
            with r.another_relay() as other:
                other.start(wait_ready=False)
                wait_until(lambda: frozen not in r.holders(), 45, "the frozen session to end")
                r.records(1)
        finally:
            r.close()
