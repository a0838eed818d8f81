"""source.snapshot: rows older than the slot; how a run ends by itself; rows sent once more.

The large cases, with kills and memory, are in tests/e2e/snapshot/prove_snapshot.py.
"""

import concurrent.futures
import datetime
import time

import pytest
from psycopg2.errorcodes import (CARDINALITY_VIOLATION, DIVISION_BY_ZERO, INVALID_DATETIME_FORMAT,
                                 INVALID_TEXT_REPRESENTATION, SYNTAX_ERROR, UNDEFINED_COLUMN,
                                 UNDEFINED_FUNCTION)

from support.cleanup import wait_until
from support.rigs.control import command, obeyed, socket_in
from support.rigs.log_messages import SNAPSHOT_END
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, EXIT_POISON, EXIT_USAGE
from support.rigs.snapshot_gates import Gates

INITIAL = {"source": {"snapshot": "initial"}}
ONLY = {"source": {"snapshot": "only"}}


def published(rig):
    """Payloads in Kafka, sorted as numbers."""
    return sorted(int(value) for value in rig.values())


def run_to_end(rig, *arguments, config=None):
    """A run that ends by itself; its relay."""
    relay = rig.another_relay(arguments=arguments) if config is None else config
    relay.start(wait_ready=False)
    assert relay.wait(60) == EXIT_OK, relay.log_text()[-3000:]
    return relay


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_older_rows_come_before_newer_ones_and_once(rig, plugin):
    r = rig(plugin=plugin, over=INITIAL)
    r.numbers(2_500)
    before = r.cluster.scalar("SELECT extract(epoch FROM now()) * 1000")
    r.start()
    r.singles(50, start=2_501)
    r.wait_confirmed()
    values = r.values(2_550)
    assert sorted(map(int, values)) == list(range(1, 2_551))
    assert list(map(int, values[:2_500])) == list(range(1, 2_501))
    assert all(record.timestamp_ms >= before for record in r.records())
    assert r.relay.metric("outbox_snapshot_published_rows") == 2_500
    assert r.relay.stop() == EXIT_OK
    r.insert("2551")
    r.start()
    r.wait_confirmed()
    assert published(r) == list(range(1, 2_552)), "a restart repeats nothing"


@pytest.mark.parametrize("key", ["c1", "size", "k1"])
def test_a_key_may_have_any_name(rig, key):
    """Also one that the relay's own statement uses: more than a page, and none is left out."""
    r = rig(over={**INITIAL, "outbox": {"columns": {"id": key}}})
    r.sql("ALTER TABLE outbox DROP id")
    r.sql(f"ALTER TABLE outbox ADD {key} bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY")
    r.numbers(2_500)
    r.start()
    r.relay.wait_for_log(SNAPSHOT_END, 60)
    assert published(r) == list(range(1, 2_501))


def test_two_relays_begin_on_a_slot_that_neither_has_made(rig):
    """One makes it and one waits; what the first has stored meanwhile is no sign of an old server."""
    r = rig(over={"source": {"create_slot": True}})
    both = [r.relay, r.another_relay()]
    for relay in both:
        relay.start(wait_ready=False)
    r.insert("1")
    wait_until(lambda: all(relay.ready() or not relay.running() for relay in both), 40, "both")
    assert all(relay.running() for relay in both), [relay.log_text()[-800:] for relay in both]
    for relay in both:
        assert relay.stop() == EXIT_OK


def test_a_slot_that_was_there_gets_no_snapshot(rig):
    r = rig(over=INITIAL)
    r.insert("1")
    r.sql("CREATE PUBLICATION " + r.slot + " FOR TABLE outbox WITH (publish = 'insert')")
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    r.insert("2")
    r.start()
    r.expect(["2"])
    assert "no snapshot belongs to it" in r.relay.log_text()


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_only_ends_when_the_rows_are_published_and_the_stream_joins_later(rig, guarantee):
    r = rig(over={**ONLY, "delivery": {"guarantee": guarantee}})
    r.numbers(1_200)
    run_to_end(r, config=r.relay)
    assert published(r) == list(range(1, 1_201))
    r.numbers(3, start=1_201)
    run_to_end(r, config=r.relay)  # Nothing left to do, and nothing of the stream.
    assert published(r) == list(range(1, 1_201))
    r.pipeline["source"]["snapshot"] = "never"
    run_to_end(r, "--until-idle", "1")
    assert published(r) == list(range(1, 1_204))


@pytest.mark.parametrize("table, change, hint", [
    ("no primary key", "ALTER TABLE outbox DROP CONSTRAINT outbox_pkey", "add a primary key"),
    ("may not read", "REVOKE ALL ON outbox FROM PUBLIC", "GRANT SELECT ON public.outbox"),
])
def test_a_table_that_cannot_be_read_leaves_no_slot(rig, table, change, hint):
    r = rig(over=INITIAL)
    r.insert("1")
    r.sql(change)
    if "GRANT" in hint:
        r.sql("DROP ROLE IF EXISTS blind")
        r.sql("CREATE ROLE blind LOGIN REPLICATION")
        r.sql("CREATE PUBLICATION " + r.slot + " FOR TABLE outbox WITH (publish = 'insert')")
        r.pipeline["source"]["dsn"] = r.cluster.dsn(r.dbname, user="blind")
        r.pipeline["dead_letters"] = {"on_poison": "stop"}
    relay = r.another_relay()
    relay.start(wait_ready=False)
    assert relay.wait() == EXIT_CONFIGURATION, relay.log_text()[-3000:]
    assert table in relay.log_text() and hint in relay.log_text()
    assert r.slot_state() is None


def test_several_tables_a_partitioned_one_and_a_row_at_fault(rig):
    r = rig(over={**INITIAL, "outbox": {"tables": ["public.outbox", "public.days", "public.empty"]},
                  "route": {"topic": ""}}, create_topic=False)
    r.sql("CREATE TABLE days (LIKE outbox INCLUDING DEFAULTS INCLUDING IDENTITY, day date,"
          " PRIMARY KEY (day, id))"
          " PARTITION BY RANGE (day)")
    r.sql("CREATE TABLE days_1 PARTITION OF days FOR VALUES FROM ('2026-01-01') TO ('2026-02-01')")
    r.sql("CREATE TABLE days_2 PARTITION OF days DEFAULT")
    r.sql("CREATE TABLE empty (LIKE outbox INCLUDING ALL)")
    r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, 'a'), (NULL, 'at fault')",
          (r.topic,))
    r.sql("INSERT INTO days (event_type, payload, day) SELECT %s, i::text, '2026-01-20'::date + i"
          " FROM generate_series(1, 30) AS i", (r.topic,))
    r.start()
    topic = "outbox.event." + r.topic
    r.consumer.wait_for(topic, 31)
    r.sql("INSERT INTO empty (event_type, payload) VALUES (%s, 'b')", (r.topic,))
    values = [record.value.decode() for record in r.consumer.read_until(topic, 32)]
    assert values[0] == "a" and values[-1] == "b"
    assert values[1:31] == [str(i) for i in range(1, 31)]
    assert r.sql("SELECT count(*) FROM outrider.dead_letters WHERE slot = %s", (r.slot,)) == [(1,)]


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_lost_links_and_a_standby_within_the_snapshot(rig, guarantee):
    r = rig(over={**INITIAL, "delivery": {"guarantee": guarantee},
                  "limits": {"in_flight_records_max": 500}})
    gates = Gates(r)
    gates.put_among(12_000, {"stream": 1 / 4, "session": 2 / 4, "kill": 3 / 4}, filler=200)
    r.start(wait_ready=False)
    first, standby = r.relay, r.another_relay()
    try:
        for gate, name in (("stream", "outrider_" + r.slot), ("session", "outrider_snapshot")):
            gates.reached(gate)
            r.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %s"
                  " AND application_name = %s", (r.dbname, name))
            gates.open(gate)
        gates.reached("kill")
        standby.start()
        r.singles(20, start=12_001)
        first.kill()
        gates.open("kill")
        r.relay = standby
        standby.wait_for_log(SNAPSHOT_END, 60)
        r.wait_confirmed(60)
        assert set(published(r)) == set(range(1, 12_021))
    finally:
        first.close()


def _held_within(rig):
    """A relay that stands at a gate, with its progress stored and most rows still to come."""
    # Rows of other topics pass the gate, as far as the relay reads ahead.
    r = rig(over={**INITIAL, "limits": {"in_flight_records_max": 1_000}})
    gates = Gates(r)
    gates.put_among(10_000, {"gate": 1 / 4})
    r.start(wait_ready=False)
    gates.reached()
    return r, gates


def test_a_restart_does_not_call_the_rows_of_a_finished_snapshot_unpublished(rig):
    r = rig(over=INITIAL)
    r.insert("1")
    r.start().relay.wait_for_log(SNAPSHOT_END)
    r.insert("2")
    r.wait_confirmed(60)
    assert r.relay.stop() == EXIT_OK
    r.start().insert("3")
    r.expect([1, 2, 3])
    assert "are not published" not in r.relay.log_text()
    assert "no snapshot is taken" not in r.relay.log_text()


def test_rows_deleted_before_they_came_are_reported(rig):
    r, _gates = _held_within(rig)
    r.relay.kill()
    r.sql("DELETE FROM outbox")
    r.start()
    r.relay.wait_for_log("were deleted before they were published")


@pytest.mark.parametrize("statement", [
    "ALTER TABLE outbox ADD note text",
    "ALTER TABLE outbox ALTER payload TYPE varchar(1000)",
    "ALTER TABLE outbox ADD stamp timestamptz DEFAULT clock_timestamp()",  # Writes it anew.
    pytest.param("VACUUM FULL outbox", marks=pytest.mark.full),
])
def test_a_table_may_be_altered_within_its_snapshot(rig, statement):
    r, gates = _held_within(rig)
    r.sql("SET lock_timeout = '2s'")
    r.sql(statement)
    r.insert("10001")
    gates.open()
    r.relay.wait_for_log(SNAPSHOT_END, 60)
    r.wait_confirmed()
    assert {value.split()[0] for value in r.values()} == {str(i) for i in range(1, 10_002)}


@pytest.mark.parametrize("killed", [False, True])
@pytest.mark.parametrize("statement", [
    "TRUNCATE outbox",
    "ALTER TABLE outbox RENAME TO outbox_old; CREATE TABLE outbox (LIKE outbox_old INCLUDING ALL);"
    "ALTER PUBLICATION {slot} ADD TABLE outbox",
])
def test_rows_that_went_with_their_table_are_reported(rig, statement, killed):
    """Also when as many others came in their place."""
    r, gates = _held_within(rig)
    if killed:
        r.relay.kill()
    r.sql("SET lock_timeout = '2s'")
    r.sql(statement.format(slot=r.slot))
    r.numbers(10_000, start=50_001)
    if killed:
        r.start()
    else:
        gates.open()
    r.relay.wait_for_log("a table was truncated, replaced or rewritten", 30)


def test_another_key_is_no_order_to_go_on_in(rig):
    r, _gates = _held_within(rig)
    r.relay.kill()
    r.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ADD other bigserial PRIMARY KEY")
    r.relay.start(wait_ready=False)
    assert r.relay.wait(30) == EXIT_CONFIGURATION, r.relay.log_text()[-3000:]
    assert "when its snapshot began" in r.relay.log_text()


# How a run ends -------------------------------------------------------------------------------


def test_a_run_until_a_position_publishes_what_is_before_it_and_no_more(rig):
    r = rig()
    r.start()
    r.insert("1")
    r.wait_confirmed()
    assert r.relay.stop() == EXIT_OK
    r.singles(3, start=2)
    position = r.cluster.current_lsn()
    r.singles(3, start=5)
    run_to_end(r, "--until-lsn", str(position))
    assert published(r) == [1, 2, 3, 4]
    run_to_end(r, "--until-lsn", str(r.cluster.current_lsn()))
    assert published(r) == [1, 2, 3, 4, 5, 6, 7]


def test_a_run_until_a_time_ends_with_and_without_later_rows(rig):
    r = rig()
    r.start()
    r.insert("1")
    r.wait_confirmed()
    assert r.relay.stop() == EXIT_OK
    r.insert("2")
    r.sql("SELECT pg_sleep(1.1)")
    second = r.cluster.scalar("SELECT date_trunc('second', now())").astimezone(datetime.timezone.utc)
    r.sql("SELECT pg_sleep(1.1)")
    r.insert("3")
    run_to_end(r, "--until-time", second.strftime("%Y-%m-%dT%H:%M:%SZ"))
    assert published(r) == [1, 2]
    soon = int(r.cluster.scalar("SELECT extract(epoch FROM now())")) + 2
    run_to_end(r, "--until-time", f"@{soon}")
    assert published(r) == [1, 2, 3]


def test_a_copy_of_the_slot_sends_again_from_where_it_stood(rig):
    """docs/reference/commands.md, "Republishing rows"."""
    r = rig()
    r.start()
    r.singles(3)
    r.wait_confirmed()
    r.sql("SELECT pg_copy_logical_replication_slot(%s, %s)", (r.slot, r.slot + "_again"))
    r.singles(3, start=4)
    r.wait_confirmed()
    end = str(r.cluster.current_lsn())
    r.singles(1, start=7)
    r.wait_confirmed()
    again = r.another_relay(arguments=("--until-lsn", end))
    again.config["pipelines"][0] = {**r.pipeline, "source": {
        **r.pipeline["source"], "slot": r.slot + "_again", "create_slot": False}}
    again.write_config()
    again.start(wait_ready=False)
    assert again.wait(60) == EXIT_OK, again.log_text()[-3000:]
    assert r.values() == ["1", "2", "3", "4", "5", "6", "7", "4", "5", "6"]
    wait_until(lambda: not r.cluster.slot(r.slot + "_again")["active"], 30, "the copy to be free")
    r.sql("SELECT pg_drop_replication_slot(%s)", (r.slot + "_again",))


# Rows once more ----------------------------------------------------------------------------------


def test_republish_sends_what_is_asked_for_beside_the_traffic(rig):
    r = rig()
    socket_in(r.relay)
    r.start()
    r.numbers(1_500)
    r.insert("1501")
    r.wait_confirmed()
    condition = "payload::int BETWEEN 11 AND 1400"
    counted = obeyed(r.relay, "republish", "--where", condition, "--dry-run")
    assert counted == {"matched": 1_390, "dry_run": True}
    assert len(r.values()) == 1_501, "a dry run sends nothing"
    done = obeyed(r.relay, "republish", "--where", condition)
    assert done == {"matched": 1_390, "sent": 1_390, "delivered": 1_390, "refused": 0}
    r.insert("1502")
    r.wait_confirmed()
    values = list(map(int, r.values(1_501 + 1_390 + 1)))
    assert sorted(values[1_501:-1]) == list(range(11, 1_401)) and values[-1] == 1_502
    records = r.records()
    first = {record.header("id"): record for record in records[:1_500]}
    for again in records[1_501:-1]:
        assert (again.key, again.value) == (first[again.header("id")].key,
                                            first[again.header("id")].value)


def test_republish_by_id_and_what_it_refuses(rig):
    r = rig(over={"route": {"topic": ""}}, create_topic=False)
    socket_in(r.relay)
    r.sql("ALTER TABLE outbox DROP created_at")
    r.sql("INSERT INTO outbox (id, event_type, payload) VALUES"
          " ('00000000-0000-0000-0000-000000000001', %s, 'one'),"
          " ('00000000-0000-0000-0000-000000000002', NULL, 'two')", (r.topic,))
    r.start()
    code, lines, _errors = command(r.relay, "republish", "--id",
                                   "00000000-0000-0000-0000-000000000001",
                                   "00000000-0000-0000-0000-000000000002")
    assert code == EXIT_POISON
    assert lines[-1] == {"matched": 2, "sent": 2, "delivered": 1, "refused": 1}
    assert [record.value for record in r.consumer.read("outbox.event." + r.topic)] == [b"one"]
    code, _lines, errors = command(r.relay, "republish", "--since", "2026-01-01")
    assert code == EXIT_CONFIGURATION and "no column created_at" in errors
    code, _lines, errors = command(r.relay, "republish")
    assert code == EXIT_USAGE and "--where true" in errors
    assert r.relay.running()


def test_republish_gives_the_servers_own_error_at_once(rig):
    r = rig()
    socket_in(r.relay)
    r.start()
    r.numbers(3)
    r.wait_confirmed()
    for option, wrong, sqlstate in (
            ("--where", "event_type = 'OrderPaid", SYNTAX_ERROR),
            ("--where", "event_type == 'OrderPaid'", UNDEFINED_FUNCTION),
            ("--where", "true; DELETE FROM public.outbox", SYNTAX_ERROR),
            ("--where", "true)); COMMIT; DELETE FROM public.outbox; SELECT ((true", SYNTAX_ERROR),
            ("--where", "nothing = 1", UNDEFINED_COLUMN),
            ("--where", "1 / (payload::int - 2) = 0", DIVISION_BY_ZERO),
            ("--where", "1 = (SELECT generate_series(1, 2))", CARDINALITY_VIOLATION),
            ("--since", "nonsense", INVALID_DATETIME_FORMAT),
            ("--id", "abc", INVALID_TEXT_REPRESENTATION)):
        outcomes = [command(r.relay, "republish", option, wrong, *dry)
                    for dry in ((), ("--dry-run",))]
        for code, _lines, errors in outcomes:
            assert code == EXIT_CONFIGURATION and f"({sqlstate})" in errors, (wrong, code, errors)
        assert outcomes[0][2] == outcomes[1][2], "a dry run says the same"
    _code, _lines, errors = command(r.relay, "republish", "--where", "event_type = 'OrderPaid")
    assert "unterminated quoted string" in errors, "the server's message comes with its code"
    assert r.sql("SELECT count(*) FROM outbox") == [(3,)]
    assert len(r.values()) == 3, "nothing was sent"


@pytest.mark.parametrize("rows", [0, 2_500])
def test_republish_takes_whole_conditions_only(rig, rows):
    """Whatever closes a bracket of ours would be sent for ever, or beyond what else was asked."""
    r = rig()
    socket_in(r.relay)
    r.start()
    r.numbers(rows)
    r.wait_confirmed()
    for wrong in ("true)) OR ((true", "true) OR (true", "true]::boolean[])[1] OR (ARRAY[true",
                  "true /*", "true /* ) */ ) OR (true", "$$", "$a$ $$ = '", "true) --", "(true",
                  "true ORDER BY id", "true LIMIT 1", "true UNION SELECT", ""):
        code, _lines, errors = command(r.relay, "republish", "--where", wrong or " ")
        assert code == EXIT_CONFIGURATION and "one whole SQL condition" in errors, (wrong, errors)
    code, _lines, errors = command(r.relay, "republish", "--where", "no_such_column = 1")
    assert code == EXIT_CONFIGURATION
    assert f"({UNDEFINED_COLUMN})" in errors and "no_such_column" in errors
    for right in ("true -- all", "payload <> ')' /* ( */", "payload <> $$)$$", "true OR false"):
        done = obeyed(r.relay, "republish", "--where", right)
        assert (done["sent"], done["delivered"]) == (rows, rows), right
    assert len(r.values()) == 5 * rows


def test_pause_holds_a_republish_too(rig):
    r = rig()
    socket_in(r.relay)
    r.start()
    r.numbers(3_000)
    r.wait_confirmed()
    obeyed(r.relay, "pause")
    with concurrent.futures.ThreadPoolExecutor() as others:
        again = others.submit(obeyed, r.relay, "republish", "--where", "true")
        time.sleep(2)
        assert not again.done() and len(r.values()) == 3_000
        obeyed(r.relay, "resume")
        assert again.result(30)["delivered"] == 3_000
    assert len(r.values()) == 6_000


def test_republish_does_not_count_for_long(rig):
    r = rig()
    socket_in(r.relay)
    r.start()
    r.insert("1")
    r.wait_confirmed()
    slow = "pg_sleep(12) IS NOT NULL"
    assert obeyed(r.relay, "republish", "--where", slow, "--dry-run") == {
        "matched": None, "dry_run": True}


@pytest.mark.default_timers
def test_a_relay_that_nobody_asks_anything_makes_its_slot(rig, kafka):
    """Probes and the client's statistics wake the loop, and hide a turn that was not asked for."""
    # A broker that closed idle connections would wake it too.
    r = rig(kafka=kafka,
            over={**ONLY, "kafka": {"properties": {"statistics.interval.ms": "0"}}})
    r.insert("1")
    with r.cluster.connect(r.dbname) as other, other.cursor() as cursor:
        cursor.execute("BEGIN; LOCK outbox")  # The client has nothing more to say by then.
        r.start(wait_ready=False)
        time.sleep(2)
        cursor.execute("COMMIT")
    assert r.relay.wait() == EXIT_OK
    r.expect([1])


def test_a_run_until_idle_waits_for_asynchronous_commits(rig):
    r = rig(over={"source": {"watch_interval_ms": 200}}).start()
    r.relay.stop()
    r.cluster.query("ALTER SYSTEM SET wal_writer_delay = '3s'")
    r.cluster.reload()
    r.sql("SET synchronous_commit = off")
    for payload in ("1", "2"):
        time.sleep(0.3)  # The first may wake the WAL writer, which then sleeps over the second.
        r.insert(payload)
    run_to_end(r, "--until-idle", "1")
    assert r.values() == ["1", "2"]
