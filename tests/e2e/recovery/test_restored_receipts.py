"""After a restore, only the checkpoint can say whether all relays have kept receipts."""

import contextlib

import pytest

from support.rigs.positions import store_position, stored_position
from support.rigs.recovering import PATIENCE_S
from support.rigs.sending import REPORTING, SendingRig
from support.servers.postgres_majors import INSTALLED, MajorCluster
from support.servers.successors import recovery_to


@pytest.fixture
def r(victim_kafka):
    with (
        MajorCluster(INSTALLED, dead_letters=False) as cluster,
        contextlib.closing(SendingRig(cluster, victim_kafka)) as rig,
    ):
        yield rig.begin()


def test_a_relay_that_started_after_the_restore_point_is_known_to_keep_receipts(r):
    r.stop()
    flushed = stored_position(r)["lsn"]
    with recovery_to(r.cluster, "point"):
        r.sql("SELECT pg_create_restore_point('point')")
        r.start().wait_confirmed(PATIENCE_S)
        r.kill()
        # A relay's first checkpoint has this position. Whether a second follows depends on timing.
        store_position(r, stored_position(r) | {"lsn": flushed})
    r.reconnect()
    r.write("missed")
    assert r.start().read_all() == ["before", "missed"]


def test_a_run_without_receipts_before_the_restore_point_is_not_sent_again(r):
    r.stop()
    sending = {"delivery": r.pipeline["delivery"] | {"receipts": "auto"}}
    with recovery_to(r.cluster, "point"):
        r.configure(REPORTING).configure({"delivery": {"receipts": "off"}})
        r.start().write("without")
        r.wait_confirmed(PATIENCE_S)
        r.stop()
        r.sql("SELECT pg_create_restore_point('point')")
        r.configure(sending).start().wait_confirmed(PATIENCE_S)
        r.stop()
    r.reconnect()
    r.assert_stops("no receipts from before the gap")
    assert r.read() == ["before", "without"]
