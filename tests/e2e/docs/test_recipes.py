"""The manual's recipes for a table with receipts work when they are run from the page's text."""

import contextlib
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.rigs.control import socket_in
from support.rigs.neighbours import outrider
from support.rigs.procedures import partition
from support.rigs.quickstart import blocks
from support.rigs.receipts import ReceiptRig
from support.rigs.recovering import PATIENCE_S, SENDING
from support.rigs.relay import Relay
from support.rigs.rig import merged

INSERT = (
    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, created_at)"
    " SELECT 'order', 'k', 'made', to_jsonb(nextval('events')), now() - %s::interval"
    " FROM generate_series(1, %s)"
)


class CountingRig(ReceiptRig):
    """Has the table of `init`, and events that are numbered from 1."""

    def add(self, count, age="0"):
        self.sql(INSERT, (age, count))

    def written(self):
        return [str(n + 1) for n in range(self.sql("SELECT last_value FROM events")[0][0])]

    @contextlib.contextmanager
    def writing(self):
        done = threading.Event()

        def write():
            with contextlib.closing(self.cluster.connect(self.dbname)) as connection:
                while not done.wait(0.005):
                    connection.cursor().execute(INSERT, ("0", 2))

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                done.set()
            writer.result()

    def wait_empty(self):
        wait_until(lambda: not self.sql("SELECT 1 FROM outbox"), 60, "the clean-up", 0.2)


@pytest.fixture
def counting(victim_postgres, victim_kafka):
    with contextlib.ExitStack() as stack:

        def make(over=None, **options):
            options["over"] = merged(SENDING, over or {})
            rig = CountingRig(victim_postgres, victim_kafka, "CREATE SEQUENCE events", **options)
            return stack.enter_context(contextlib.closing(rig)).init().start()

        yield make


def commands_of(block, replacements):
    """The arguments of each `outrider` command."""
    lines = block.replace("\\\n", "").splitlines()
    return [[replacements.get(word, word) for word in shlex.split(line)[1:]] for line in lines]


@pytest.mark.parametrize(
    "options",
    [
        {},
        pytest.param({"plugin": "wal2json"}, marks=pytest.mark.full),
        pytest.param({"trigger": False}, marks=pytest.mark.full),
    ],
    ids=["init", "wal2json", "no trigger"],
)
@pytest.mark.usefixtures("reporting")
def test_partitioning_under_load_loses_and_repeats_nothing(counting, options):
    r = counting(**options)
    with r.writing():
        r.records(20)
        partition(r)
        r.records(len(r.written()) + 20)
    assert r.count_missing() == 0
    r.wait_no_gap()
    r.stop()
    r.configure({"cleanup": {"retention_ms": 3_600_000, "method": "drop_partitions"}}).init()
    r.drop_slot()
    r.add(20)
    r.start(timeout_s=PATIENCE_S)
    days = "SELECT count(*) > 3 FROM pg_partition_tree('outbox') WHERE isleaf"
    wait_until(lambda: r.sql(days)[0][0], 60, "the partitions of the next days", 0.2)
    r.add(1, age="-2 days")
    r.wait_confirmed(PATIENCE_S)
    r.expect(r.written())


@pytest.mark.usefixtures("reporting")
def test_rows_of_a_slot_that_is_lost_during_the_partitioning_are_recovered(counting):
    r = counting()
    r.add(10)
    r.stop()
    r.add(10)
    partition(r)
    r.drop_slot()
    r.add(10)
    r.start(timeout_s=PATIENCE_S).add(1)
    r.wait_confirmed(PATIENCE_S)
    r.expect(r.written())


def test_a_new_destination_gets_the_history_in_order_and_then_the_stream(counting):
    r = counting()
    r.add(1_200, age="30 days")
    slot, topic = f"{r.slot}_new", f"{r.topic}-new"
    r.kafka.create_topics(topic, partitions=1)
    with Relay(merged(r.pipeline, {"source": {"slot": slot}, "route": {"topic": topic}})) as new:
        socket_in(new)
        (block,) = blocks("docs/guides/snapshots.md", "History in order")
        names = {"new.yaml": new.config_path, "$ADMIN": r.cluster.dsn(r.dbname)}
        *preparations, run = commands_of(block, names)
        assert run == ["run", "-c", new.config_path]
        with r.writing():
            for words in preparations:
                outrider(*words)
            new.start(timeout_s=PATIENCE_S)
        r.add(1)
        records = r.consumer.read_until(topic, len(r.written()), PATIENCE_S)
    assert [each.value.decode() for each in records] == r.written()
    r.expect(r.written())


@pytest.mark.parametrize("receipts_stay_on", [False, pytest.param(True, marks=pytest.mark.full)])
@pytest.mark.usefixtures("reporting")
def test_the_clean_up_goes_on_after_a_replay_from_a_copied_slot(counting, receipts_stay_on):
    r = counting({"delivery": {"receipts": "on"}, "cleanup": {"retention_ms": 1_000}})
    r.sql("SELECT pg_copy_logical_replication_slot(%s, 'outrider_again')", (r.slot,))
    r.add(2)
    r.wait_empty()
    names = {"outrider.yaml": r.relay.config_path, "16/B374D848": r.wait_confirmed()}
    (replay,) = commands_of(blocks("docs/reference/commands.md", "Republishing rows")[-1], names)
    flags = replay[1 : replay.index("--until-lsn")]
    outrider(*([word.replace("=off", "=on") for word in replay] if receipts_stay_on else replay))
    wait_until(lambda: not r.cluster.slot("outrider_again")["active"], 30, "a free slot")
    outrider("forget-position", *flags)
    r.sql("SELECT pg_drop_replication_slot('outrider_again')")
    if receipts_stay_on:
        outrider("teardown", "--yes", "--accept-loss", *flags, "--dsn", r.cluster.dsn(r.dbname))
    r.wait_confirmed()
    r.add(1)
    r.wait_empty()
    r.expect([1, 2, 1, 2, 3])
    assert r.sql("SELECT slot FROM outrider.receipt_pipelines") == [(r.slot,)]
