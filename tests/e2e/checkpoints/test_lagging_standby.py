"""A promoted standby has the slot's position, but lacks the checkpoint that was written for it.

The slot on the standby is kept as Patroni keeps it: advanced as far as the standby has replayed.
SQS stands for both sinks whose checkpoints are in the source database.
"""

import concurrent.futures

import pytest

from support.cleanup import wait_until
from support.rigs.control import command
from support.rigs.failovers import PATIENCE_S, failover_rig, reported_gaps
from support.servers.elasticmq import CREDENTIALS, SqsDestination

pytestmark = pytest.mark.usefixtures("reporting")


@pytest.fixture
def pair(elasticmq, monkeypatch):
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value)
    with failover_rig(SqsDestination(elasticmq)) as rig:
        rig.start_and_clean()
        rig.stop()
        create_slot_on_standby(rig)
        yield rig


def on_standby(rig, sql):
    return rig.standby.query(sql, (rig.slot,), dbname=rig.dbname)


def create_slot_on_standby(rig):
    """The standby needs a record of the running transactions, which only the primary can write."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sql = "SELECT pg_create_logical_replication_slot(%s, 'pgoutput')"
        creation = pool.submit(on_standby, rig, sql)
        wait_until(
            lambda: rig.sql("SELECT pg_log_standby_snapshot()") and creation.done(),
            PATIENCE_S,
            "the standby's slot",
            0.1,
        )
        creation.result()


def commit_backlog_and_cut_off(rig):
    backlog = rig.commit(5)
    rig.standby.wait_replayed(PATIENCE_S)
    rig.cut_off_standby()
    return backlog


def copy_position_and_fail_over(rig):
    on_standby(rig, "SELECT pg_replication_slot_advance(%s, pg_last_wal_replay_lsn())")
    rig.fail_over()
    checks = command(rig.relay, "doctor")[1][0]["checks"]
    assert [check["verdict"] for check in checks if check["number"] == 69] == ["warn"], checks
    rig.start(wait_ready=False)
    assert not rig.stops(), rig.relay.log_text()[-2000:]
    rig.commit(3)


def test_a_lost_checkpoint_is_no_gap(pair):
    commit_backlog_and_cut_off(pair)
    pair.start(timeout_s=PATIENCE_S).stop()
    copy_position_and_fail_over(pair)
    assert not reported_gaps(pair.relay.log_text())
    committed, missing = pair.audit([])
    assert len(committed) == 13 and not missing


def test_rows_that_somebody_else_skipped_before_the_failover_are_told_of_and_kept(pair):
    skipped = commit_backlog_and_cut_off(pair)
    copy_position_and_fail_over(pair)
    assert "unless somebody else moved the slot" in pair.relay.log_text()
    assert pair.audit([(0, 2**64)])[1] == set(skipped)
