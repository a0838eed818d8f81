"""A script for 0.4.0 runs: `forget-position`, a start of the relay, and `republish --since`."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, MARKER
from support.rigs.receipts import payloads, rows_sql
from support.rigs.recovering import SENDING
from support.rigs.sending import REPORTING, SendingRig
from support.servers.postgres_majors import INSTALLED, MajorCluster
from support.servers.successors import recovery_to, restored_dump

MAKES_SLOT = {"source": {"create_slot": True}}
SETTINGS = pytest.mark.parametrize(
    "setting", [REPORTING, pytest.param(SENDING, marks=pytest.mark.full)], ids=["report", "send"]
)


def run_script(r, cluster):
    """Between its last two steps, the clean-up has had its chance to delete the unsent rows."""

    def rows():
        return [each for (each,) in cluster.query("SELECT payload FROM outbox", dbname=r.dbname)]

    cluster.query(f"GRANT DELETE ON outbox TO {r.slot}", dbname=r.dbname)
    warning = outrider("forget-position", "-c", r.relay.config_path).stderr
    assert "5 row(s) of public.outbox are unsent" in warning and "open gap" in warning
    r.configure(CLEANING).start()
    assert r.gaps()
    cluster.query(rows_sql(1, MARKER), dbname=r.dbname)
    wait_until(lambda: f"{MARKER}1" not in rows(), 60, "the clean-up", 0.2)
    r.wait_missing(5)
    assert sorted(rows()) == payloads(5)
    assert r.read() == ["before", f"{MARKER}1"]
    obeyed(r.relay, "republish", "--since", "1h")
    assert r.read()[2:] == payloads(5)
    r.wait_no_gap()


@SETTINGS
def test_after_a_moved_slot(sending, setting):
    r = sending(setting)
    r.stop()
    r.sql(rows_sql(5))
    r.advance_slot()
    run_script(r, r.cluster)


@SETTINGS
def test_after_a_restore(victim_kafka, setting):
    with (
        MajorCluster(INSTALLED, dead_letters=False) as cluster,
        contextlib.closing(SendingRig(cluster, victim_kafka, setting, MAKES_SLOT)) as r,
    ):
        r.begin().stop()
        with recovery_to(cluster, "point"):
            r.sql(rows_sql(5))
            r.sql("SELECT pg_create_restore_point('point')")
        r.reconnect()
        run_script(r, cluster)


@SETTINGS
def test_after_the_restore_of_a_dump(sending, setting):
    r = sending(setting, MAKES_SLOT)
    r.stop()
    r.sql(rows_sql(5))
    with restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        run_script(r, new)
