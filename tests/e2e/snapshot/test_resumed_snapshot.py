"""A resumed snapshot leaves the rows that are newer than the slot to the stream."""

import contextlib

import pytest

from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.log_messages import SNAPSHOT_END
from support.rigs.relay import EXIT_OK
from support.rigs.rig import OUTBOX, first_appearances, merged
from support.rigs.sink_rig import SinkRig
from support.rigs.snapshot_gates import SNAPSHOT, Gates, finish
from support.servers.elasticmq import SqsDestination

OLDER = 6_000
PLAIN = OUTBOX.format(table="outbox", payload="text")
COLUMNS = """aggregate_type text DEFAULT 'order', aggregate_id text DEFAULT 'k',
  event_type text DEFAULT 'made', payload text"""
RANDOM_ID = "id uuid NOT NULL DEFAULT gen_random_uuid()"


def texts(first, last):
    return [str(number) for number in range(first, last + 1)]


def held_within(r):
    gates = Gates(r)
    gates.put_among(OLDER, {"gate": 1 / 4})
    r.start(wait_ready=False)
    gates.reached()
    return gates


def killed_and_finished(r, gates):
    r.relay.kill()
    gates.open()
    return finish(r.start(wait_ready=False))


def assert_older_then_newer(values, last, once=True):
    firsts = first_appearances(values)
    newer = [value for value in firsts if int(value) > OLDER]
    assert newer == texts(OLDER + 1, last), "events newer than the slot are not in commit order"
    assert sorted(firsts[:OLDER], key=int) == texts(1, OLDER)
    assert not once or values == firsts, "events came twice"


INTERRUPTIONS = {
    "kill": None,
    "vacuum": "VACUUM FULL outbox",
    "rewrite": "ALTER TABLE outbox ADD stamp timestamptz DEFAULT clock_timestamp()",
    "cut": "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
    " WHERE datname = current_database() AND application_name LIKE 'outrider%'",
}
full = pytest.mark.full


@pytest.mark.parametrize(
    ("interruption", "plugin", "once"),
    [
        ("kill", "pgoutput", True),
        ("kill", "wal2json", False),
        ("vacuum", "wal2json", True),
        ("rewrite", "pgoutput", False),
        pytest.param("rewrite", "wal2json", True, marks=full),
        pytest.param("cut", "pgoutput", True, marks=full),
        pytest.param("cut", "wal2json", False, marks=full),
    ],
)
def test_newer_events_keep_their_commit_order(installed, interruption, plugin, once):
    r = installed(PLAIN, EXACTLY_ONCE if once else {}, plugin=plugin)
    gates = held_within(r)
    r.singles(50, start=OLDER + 1)
    r.sql("INSERT INTO outbox (payload) VALUES ('6051'); DELETE FROM outbox WHERE payload = '6051'")
    r.sql("UPDATE outbox SET aggregate_type = 'touched'")  # Now every row looks new.
    r.singles(49, start=OLDER + 52)
    if statement := INTERRUPTIONS[interruption]:
        r.sql(statement)
        gates.open()
        values = finish(r)
    else:
        values = killed_and_finished(r, gates)
    assert_older_then_newer(values, OLDER + 100, once)


def test_open_and_asynchronous_transactions_and_a_second_kill(installed):
    """The open one also leaves WAL that the idle server does not write out."""
    r = installed(PLAIN, EXACTLY_ONCE)
    gates = Gates(r)
    gates.put_among(OLDER, {"gate": 1 / 4, "second": 1 / 2})
    r.start(wait_ready=False)
    gates.reached()
    r.relay.kill()
    gates.open()
    with contextlib.closing(r.cluster.connect(r.dbname)) as other, other.cursor() as cursor:
        cursor.execute("BEGIN; INSERT INTO outbox (payload) SELECT generate_series(6041, 6060)")
        r.sql("SET synchronous_commit = off")
        r.singles(40, start=OLDER + 1)
        cursor.execute("INSERT INTO outbox (payload) SELECT generate_series(6061, 6080)")
        r.start(wait_ready=False)
        gates.reached("second")
        cursor.execute("COMMIT")
    r.relay.kill()
    gates.open("second")
    assert_older_then_newer(finish(r.start(wait_ready=False)), OLDER + 80)
    assert not [line for line in r.complaints() if "were deleted" in line]


def test_growing_keys_and_a_kill_before_the_first_progress(installed):
    r = installed(f"CREATE TABLE outbox (id bigserial PRIMARY KEY, {COLUMNS})", EXACTLY_ONCE)
    gates = Gates(r)
    gates.put(0)
    r.numbers(OLDER)
    r.start(wait_ready=False)
    gates.reached(rows=0)
    r.singles(20, start=OLDER + 1)
    assert killed_and_finished(r, gates) == texts(1, OLDER + 20)


HALVES = "; ".join(
    f"CREATE TABLE half_{n} PARTITION OF outbox FOR VALUES WITH (modulus 2, remainder {n})"
    for n in (0, 1)
)
LAYOUTS = {
    "partitions": f"CREATE TABLE outbox ({RANDOM_ID} PRIMARY KEY, {COLUMNS})"
    f" PARTITION BY HASH (id); {HALVES}",
    "keyed partitions": f"CREATE TABLE outbox ({RANDOM_ID}, {COLUMNS}) PARTITION BY HASH (payload);"
    f" {HALVES}; ALTER TABLE half_0 ADD PRIMARY KEY (id); ALTER TABLE half_1 ADD PRIMARY KEY (id)",
    "generated key": f"CREATE TABLE outbox ({RANDOM_ID}, {COLUMNS},"
    " place text GENERATED ALWAYS AS (id::text) STORED PRIMARY KEY)",
}


@pytest.mark.parametrize(
    ("layout", "plugin"),
    [
        ("partitions", "wal2json"),
        ("keyed partitions", "pgoutput"),
        pytest.param("partitions", "pgoutput", marks=full),
        pytest.param("keyed partitions", "wal2json", marks=full),
        pytest.param("generated key", "pgoutput", marks=full),
    ],
)
def test_newer_rows_are_known_in_every_layout(installed, layout, plugin):
    r = installed(LAYOUTS[layout], EXACTLY_ONCE, plugin=plugin)
    gates = held_within(r)
    r.singles(50, start=OLDER + 1)
    assert_older_then_newer(killed_and_finished(r, gates), OLDER + 50)


@pytest.mark.parametrize("plugin", ["wal2json", pytest.param("pgoutput", marks=full)])
def test_an_older_row_is_not_taken_for_a_newer_one_with_its_key(installed, plugin):
    """In another tenant, in a child, and in the same child, which has no index."""
    tenant = (
        "CREATE SCHEMA t_{0}; CREATE TABLE t_{0}.outbox (id int PRIMARY KEY, " + COLUMNS + ");"
        ' CREATE TABLE t_{0}."order" () INHERITS (t_{0}.outbox);'
    )
    layout = tenant.format("a") + tenant.format("b")
    r = installed(layout, EXACTLY_ONCE, tables=["t_*.outbox"], plugin=plugin)
    gates = Gates(r)

    def write(table, *rows):
        for row in rows:
            r.sql(f"INSERT INTO {table} (id, payload) VALUES (%s, %s)", row)

    write("t_a.outbox", (1, "first"), (5, "same"), (9, "last of a"))
    gates.put(2, table="t_a.outbox")
    write('t_b."order"', (7, "older twin"), (9, "last of b"))
    r.start(wait_ready=False)
    gates.reached()
    write('t_b."order"', (7, "newer twin"), (5, "same"))
    write('t_a."order"', (5, "same"), (3, "end"))
    older = ["first", "same", "last of a", "older twin", "last of b"]
    assert killed_and_finished(r, gates) == [*older, "newer twin", "same", "same", "end"]


def test_a_run_that_ends_before_the_newer_rows_sends_all_older_ones(installed):
    r = installed(PLAIN, EXACTLY_ONCE)
    gates = held_within(r)
    r.singles(10, start=OLDER + 1)
    end = str(r.cluster.current_lsn())
    r.singles(40, start=OLDER + 11)
    r.relay.kill()
    gates.open()
    r.relay.close()
    r.relay = r.another_relay(arguments=("--until-lsn", end))
    assert r.start(wait_ready=False).relay.wait(120) == EXIT_OK
    assert_older_then_newer(r.values(), OLDER + 10, once=False)


def test_a_sink_with_a_checkpoint_table(postgres, elasticmq):
    """The relay ends at a row without an id."""
    over = merged(SNAPSHOT, {"dead_letters": {"on_poison": "stop"}})
    with contextlib.closing(SinkRig(postgres, SqsDestination(elasticmq), over=over)) as r:
        r.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ALTER id DROP NOT NULL")
        r.sql("ALTER TABLE outbox ADD place float8 PRIMARY KEY DEFAULT random()")
        r.numbers(20)
        r.sql("INSERT INTO outbox (id, payload, place) VALUES (NULL, 'bad', 0)")
        assert r.start(wait_ready=False).relay.wait(90) != EXIT_OK
        r.sql("DELETE FROM outbox WHERE id IS NULL")
        r.singles(20, start=21)
        r.start().relay.wait_for_log(SNAPSHOT_END, 90)
        r.wait_confirmed()
        values = r.values(40)
        assert sorted(values[:20], key=int) == texts(1, 20) and values[20:] == texts(21, 40)


@full
def test_more_newer_rows_than_memory_holds(installed):
    r = installed(PLAIN, EXACTLY_ONCE)
    gates = held_within(r)
    r.numbers(200_000, start=OLDER + 1)
    assert_older_then_newer(killed_and_finished(r, gates), OLDER + 200_000)


def test_a_tenant_that_may_have_gone_before_the_first_progress_is_reported(installed):
    tenant = "CREATE SCHEMA t_{0}; CREATE TABLE t_{0}.outbox (id int PRIMARY KEY, " + COLUMNS + ");"
    r = installed(tenant.format("a") + tenant.format("b"), EXACTLY_ONCE, tables=["t_*.outbox"])
    gates = Gates(r)
    gates.put(1, table="t_a.outbox")
    r.sql("INSERT INTO t_a.outbox (id, payload) VALUES (2, 'a')")
    r.sql("INSERT INTO t_b.outbox (id, payload) VALUES (1, 'b')")
    r.start(wait_ready=False)
    gates.reached(rows=0)
    warning = "was dropped since the slot was made"
    assert warning not in r.relay.log_text()
    r.relay.kill()
    r.sql("DROP SCHEMA t_b CASCADE")
    assert killed_and_finished(r, gates) == ["a"]
    assert [line for line in r.complaints() if warning in line]
