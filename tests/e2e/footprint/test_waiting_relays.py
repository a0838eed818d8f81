"""The server gets its work done whatever holds a relay up, and no event is lost silently.

Each case prints how long the work took. Except for a switchover, its time without a relay counts
as zero, which makes the limit stricter.
"""

import contextlib
import re

import pytest

from support.rigs import server_work
from support.rigs.waiting import WaitingRelays, address_of
from support.servers.patroni import PatroniCluster
from support.servers.postgres_majors import INSTALLED, MajorCluster, Standby

DELAY_S_MAX = {"broker down": 15, "paused": 15, "frozen": 90}
#: Only the installed server has wal2json.
PLUGINS = {18: "pgoutput", INSTALLED: "wal2json"}


def cells(names, sample, others):
    in_full = [pytest.param(*cell, marks=pytest.mark.full) for cell in others]
    return pytest.mark.parametrize(names, [*sample, *in_full])


def assert_in_time(seconds, state, alone_s=0):
    print(f"the server's work took {seconds:.1f} s")
    assert seconds - alone_s <= DELAY_S_MAX[state]


@pytest.fixture
def held(kafka, major, activity, state):
    """(cluster, relays)"""
    plugin = {"source": {"plugin": PLUGINS[major]}}
    with (
        MajorCluster(major, dead_letters=False) as cluster,
        WaitingRelays(address_of(cluster), kafka, activity, plugin) as relays,
    ):
        relays.init()
        yield cluster, relays.hold(state)


@cells(
    "major, activity, state",
    [(INSTALLED, "streaming", "broker down")],
    [
        (18, "streaming", "broker down"),
        (18, "streaming", "paused"),
        (INSTALLED, "streaming", "frozen"),
        (18, "streaming", "frozen"),
        (INSTALLED, "snapshot", "paused"),
        (18, "snapshot", "broker down"),
        (INSTALLED, "recovery", "broker down"),
        (18, "recovery", "frozen"),
    ],
)
def test_a_checkpoint_past_the_wal_limit(held, state):
    cluster, relays = held
    server_work.pass_wal_limit(cluster, cluster)
    assert_in_time(server_work.checkpoint(cluster), state)
    relays.release()
    relays.wait_delivered()


@cells(
    "major, activity, state",
    [(INSTALLED, "snapshot", "paused")],
    [
        (18, "streaming", "broker down"),
        (INSTALLED, "streaming", "frozen"),
        (18, "snapshot", "frozen"),
        (18, "recovery", "broker down"),
        (INSTALLED, "polling", "broker down"),
        (18, "polling", "frozen"),
    ],
)
def test_a_fast_shutdown(held, state):
    cluster, relays = held
    assert_in_time(server_work.fast_shutdown(cluster), state)
    relays.release()
    relays.wait_delivered()


@cells(
    "major, activity, state",
    [(INSTALLED, "polling", "broker down")],
    [
        (18, "streaming", "paused"),
        (INSTALLED, "snapshot", "broker down"),
        (18, "snapshot", "frozen"),
        (18, "recovery", "paused"),
        (INSTALLED, "recovery", "frozen"),
        (18, "polling", "paused"),
        (INSTALLED, "polling", "frozen"),
    ],
)
def test_an_alter_with_an_insert_behind_it(held, state):
    _cluster, relays = held
    assert_in_time(server_work.insert_behind(relays), state)
    relays.release()
    relays.wait_delivered()


@cells(
    "cause, state",
    [("conflict", "frozen")],
    [
        ("conflict", "broker down"),
        ("WAL limit", "paused"),
        ("WAL limit", "frozen"),
        ("none", "broker down"),
    ],
)
def test_a_source_standby_replays_and_is_promoted(kafka, cause, state):
    with (
        MajorCluster(18, dead_letters=False) as primary,
        Standby(primary) as standby,
        WaitingRelays(address_of(primary), kafka) as relays,
    ):
        relays.init_on_standby(standby)
        relays.hold(state)
        seconds = 0
        if cause == "conflict":
            seconds = server_work.replay_conflict(relays, primary, standby)
        if cause == "WAL limit":
            server_work.pass_wal_limit(standby, primary)
            primary.query("CHECKPOINT")
            standby.wait_replayed()
            seconds = server_work.checkpoint(standby)
        assert_in_time(seconds + server_work.promotion(standby), state)
        relays.release()
        if cause == "none":
            relays.wait_delivered()
        else:
            relays.wait_reported_lost()


@pytest.mark.full
@pytest.mark.parametrize("state", DELAY_S_MAX)
def test_a_patroni_switchover(kafka, state):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(PatroniCluster())
        alone_s = server_work.timed(lambda: cluster.switchover(cluster.replicas()[0]))
        print(f"without a relay it took {alone_s:.1f} s")
        relays = stack.enter_context(WaitingRelays(cluster.dsn(), kafka))
        cluster.wait_for_replay()
        # Unless it is paused, Patroni may drop the slot before it has been told of it.
        cluster.shell("patronictl pause --wait")
        cluster.shell(re.search(r"patronictl edit-config .*", relays.init()).group())
        cluster.shell("patronictl resume --wait")
        cluster.wait_for_replay()
        relays.first.start()
        cluster.wait_for_copies([relays.name])
        relays.hold(state)
        seconds = server_work.timed(lambda: cluster.switchover(cluster.replicas()[0]))
        assert_in_time(seconds, state, alone_s)
        relays.release()
        relays.wait_delivered()
