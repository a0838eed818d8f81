"""A restored copy or a clone has other rows at the same positions: none of them is skipped."""

import pytest

from support.cleanup import wait_until
from support.rigs.control import forget_position, obeyed, socket_in
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, arrive, letters
from support.rigs.log_messages import PIPELINE_STOPS
from support.rigs.positions import (
    SPLITTING,
    committed,
    pass_idle_wal,
    save_slot,
    stop_in_split_transaction,
    wait_slot_free,
)
from support.rigs.relay import EXIT_FATAL, EXIT_OK, EXIT_POISON
from support.rigs.rig import merged
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.usefixtures("reporting")

NEW = range(1001, 1011)


@pytest.fixture(scope="module")
def cluster():
    with PostgresCluster() as made:
        yield made


@pytest.fixture
def forked(rig, cluster):
    """Make rigs that run on a copy of the server, taken when their slot was there."""

    def make(**options):
        r = rig(cluster=cluster, **options).start()
        r.wait_confirmed(60)
        assert r.relay.stop() == EXIT_OK
        switch(r, r.slot)
        return r

    return make


def switch(r, copy):
    r.cluster.switch_copy(copy)
    r.reconnect()


def write_new_rows(r):
    """And more WAL than the other copy has, so that its length tells nothing."""
    r.numbers(len(NEW), start=NEW[0])
    for _ in range(2):
        r.sql("SELECT pg_logical_emit_message(false, 'noise', ''), pg_switch_wal()")


def stops_and_loses_nothing(r, before):
    end = r.cluster.current_lsn()
    passed = "SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots WHERE slot_name = %s"
    wait_until(
        lambda: not r.relay.running() or r.cluster.scalar(passed, (end, r.slot)), 90, "an outcome"
    )
    assert r.relay.exit_code() == EXIT_FATAL, (
        f"went on with {len(committed(r)) - len(before)} of {len(NEW)} new rows in Kafka"
    )
    assert "SERVER_RESTORED" in r.relay.log_text()
    wait_slot_free(r)
    assert forget_position(r.relay).returncode == EXIT_OK
    r.start()
    arrive(r, [*before, *NEW], 60)


def relay_rows(r, **start):
    r.start(**start)
    r.singles(500)
    r.wait_confirmed(90)
    return range(1, 501)


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_a_stored_position_skips_no_row_of_a_restored_copy(forked, plugin):
    r = forked(plugin=plugin, over=EXACTLY_ONCE)
    before = relay_rows(r)
    assert r.relay.stop() == EXIT_OK
    switch(r, "data")
    write_new_rows(r)
    r.start(wait_ready=False)
    stops_and_loses_nothing(r, before)


def test_nor_does_a_position_within_a_split_transaction(forked):
    r = forked(over=SPLITTING).start()
    stop_in_split_transaction(r)
    switch(r, "data")
    write_new_rows(r)
    r.start(wait_ready=False)
    stops_and_loses_nothing(r, range(1, 12))


@pytest.mark.parametrize("idle", [False, True], ids=["busy", "idle"])
def test_the_position_of_a_clone_skips_no_row_of_production(forked, idle):
    """Production's rows are the older ones here, so no clock tells."""
    r = forked(over=EXACTLY_ONCE)
    switch(r, "data")
    write_new_rows(r)
    switch(r, r.slot)
    before = [] if idle else relay_rows(r)
    if idle:
        pass_idle_wal(r.start())
    assert r.relay.stop() == EXIT_OK
    switch(r, "data")
    r.start(wait_ready=False)
    if idle:
        r.wait_confirmed(60)
        arrive(r, NEW, 5)
    else:
        stops_and_loses_nothing(r, before)


@pytest.mark.usefixtures("overtaking")
def test_the_position_of_a_clone_removes_no_dead_letter(rig, cluster):
    over = {
        "kafka": {"topics": {"create": False}},
        "dead_letters": {"on_topic_error": "dead_letter"},
    }
    r = rig(cluster=cluster, create_topic=False, over=merged(EXACTLY_ONCE, over))
    socket_in(r.relay)
    r.start().insert("0")
    r.wait_confirmed(60)
    assert r.relay.stop() == EXIT_OK
    r.kafka.create_topics(r.topic, f"{r.topic}.staging", partitions=1)
    switch(r, r.slot)
    before = relay_rows(r)
    obeyed(r.relay, "dead-letters", "retry", "--all", "--topic", f"{r.topic}.staging")
    assert r.relay.stop() == EXIT_OK
    switch(r, "data")
    write_new_rows(r)
    r.start(wait_ready=False)
    stops_and_loses_nothing(r, before)
    letters(r, 1)


def test_the_snapshot_of_a_clone_skips_no_row_of_production(rig, cluster):
    over = {"source": {"snapshot": "initial"}, "outbox": {"columns": {"id": "name"}}}
    r = rig(cluster=cluster, over=merged(SPLITTING, over))
    r.sql("ALTER TABLE outbox DROP id, ADD n serial PRIMARY KEY, ADD name text DEFAULT 'event'")
    r.numbers(60)
    r.sql("UPDATE outbox SET name = NULL WHERE n IN (5, 55)")
    assert r.start(wait_ready=False).relay.wait(90) == EXIT_POISON
    switch(r, r.slot)
    r.drop_slot()
    assert forget_position(r.relay).returncode == EXIT_OK
    r.sql("DELETE FROM outbox WHERE n < 30")
    assert r.start(wait_ready=False).relay.wait(90) == EXIT_POISON
    switch(r, "data")
    r.sql("UPDATE outbox SET name = 'event'")
    write_new_rows(r)
    r.start().wait_confirmed(60)
    assert {int(record.value) for record in committed(r)} == {*range(1, 61), *NEW}


@GUARANTEES
def test_a_running_relay_confirms_no_row_of_a_restored_copy(forked, delivery):
    r = forked(over=delivery)
    before = relay_rows(r)
    r.cluster.stop()
    r.relay.freeze()
    switch(r, "data")
    write_new_rows(r)
    r.relay.thaw()
    stops_and_loses_nothing(r, before)


def test_the_stop_after_a_restore_admits_a_message_that_was_skipped(forked):
    """The copy has a message before the position at which the relay began, and rows after it."""
    messages = {"prefixes": ["outrider"], "non_transactional": True}
    r = forked(over={"outbox": {"messages": messages}})
    r.start().sql("SELECT pg_switch_wal()")
    pass_idle_wal(r)
    assert r.relay.stop() == EXIT_OK
    r.start().sql("SELECT pg_switch_wal()")
    pass_idle_wal(r)
    r.cluster.stop()
    r.relay.freeze()
    switch(r, "data")
    event = '{"id": "m", "aggregate_id": "k", "event_type": "made", "payload": 1}'
    r.sql("SELECT pg_logical_emit_message(false, 'outrider', %s), pg_switch_wal()", (event,))
    r.sql("SELECT pg_logical_emit_message(true, 'noise', repeat('x', 300000))")
    write_new_rows(r)
    r.relay.thaw()
    assert r.relay.wait(90) == EXIT_FATAL
    (stop,) = [line for line in r.relay.log_text().splitlines() if PIPELINE_STOPS in line]
    assert "SERVER_RESTORED" in stop and not committed(r)
    assert "were skipped and may be missing" in stop


@GUARANTEES
def test_a_slot_that_went_back_in_the_same_history_needs_nobody(rig, cluster, delivery):
    r = rig(cluster=cluster, over=delivery).start()
    rewind = save_slot(r)
    r.singles(20)
    pass_idle_wal(r)
    rewind()
    r.wait_confirmed(60)
    r.insert("21")
    arrive(r, range(1, 22))
    assert r.relay.stop() == EXIT_OK
    assert "is not the one" not in r.relay.log_text()
