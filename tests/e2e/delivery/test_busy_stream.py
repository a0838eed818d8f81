"""A stream that is read on the tick keeps the contract. `./dev bench` measures its speed."""

import contextlib
import threading

import pytest

from support.cleanup import wait_until
from support.rigs.relay import EXIT_OK

KEYS = 7


@contextlib.contextmanager
def other_commits(r):
    """Commits to another table, often enough for the lowest threshold."""
    r.sql("CREATE TABLE other (number int)")
    done = threading.Event()

    def commit():
        with contextlib.closing(r.cluster.connect(r.dbname)) as connection:
            while not done.wait(0.001):
                connection.cursor().execute("INSERT INTO other VALUES (1)")

    writer = threading.Thread(target=commit)
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()


@pytest.mark.parametrize(
    ("plugin", "guarantee"),
    [("pgoutput", "at_least_once"), ("wal2json", "at_least_once"), ("pgoutput", "exactly_once")],
)
def test_each_event_arrives_once_through_backpressure_a_stop_and_the_end_of_the_load(
    rig, plugin, guarantee
):
    settings = {
        "source": {"busy_threshold": 100},
        "delivery": {"guarantee": guarantee},
        "limits": {"in_flight_records_max": 1_000},
    }
    r = rig(plugin=plugin, partitions=3, over=settings).start()
    with other_commits(r):
        r.insert("1", key="k1")
        r.records(1)
        r.numbers(2_999, start=2, keys=KEYS)
        r.records(3_000)
        wait_until(lambda: r.relay.metric("outbox_pauses_total") > 0, 20, "the backpressure")
        r.singles(500, start=3_001, keys=KEYS)
        assert r.relay.stop() == EXIT_OK
        r.start().singles(500, start=3_501, keys=KEYS)
    # No later message wakes the relay for the last events, or for their acknowledgements.
    r.singles(100, start=4_001, keys=KEYS)
    r.records(4_100)
    r.wait_confirmed()
    numbers = [int(value) for value in r.values()]
    by_key = sorted(numbers, key=lambda number: number % KEYS)
    assert by_key == sorted(range(1, 4_101), key=lambda number: number % KEYS)
