"""A stream through PgBouncer in transaction mode delivers, and leaves nothing in the pool."""

import contextlib
import json

import pytest

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.pair import PATIENCE_S, PairedRelay, PairRig
from support.rigs.pools import Pool
from support.rigs.published import CLEANING, plain
from support.rigs.recovering import drop_sql
from support.rigs.relay import EXIT_OK
from support.rigs.rig import merged
from support.servers.pgbouncer import PgBouncer

SIZE = 8
LOCKS = "SELECT 1 FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'advisory'"


@pytest.fixture
def pooled():
    """Leads a rig's relay through a pool of its role, and returns that."""
    with contextlib.ExitStack() as stack:

        def lead(r):
            pooler = stack.enter_context(PgBouncer(r.cluster, [r.slot], streams=True, size=SIZE))
            pool = Pool(r.cluster, pooler, r.dbname, r.slot, SIZE)
            r.configure({"source": {"dsn": pool.dsn}})
            return pool

        yield lead


def test_events_arrive_once_and_a_lost_slot_is_replaced(init_rig, pooled):
    r = init_rig(plain(), over=CLEANING).init()
    pool = pooled(r)
    checks = json.loads(outrider("doctor", "--json", "-c", r.relay.config_path).stdout)["checks"]
    assert next(check for check in checks if check["number"] == 14)["verdict"] == "pass"
    r.start().write("1")
    r.expect([1])
    assert f"walsender_pid={r.slot_state()['active_pid']}" in r.relay.log_text()
    wait_until(lambda: not r.left(), PATIENCE_S, "the clean-up")
    r.stop()
    r.write("2")
    r.drop_slot()
    r.start(timeout_s=PATIENCE_S).write("3")
    r.expect([1, 2, 3], PATIENCE_S)
    r.stop()
    pool.check("run")


@pytest.mark.full
@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
@pytest.mark.parametrize("trigger", [True, False])
def test_a_snapshot_and_a_table_that_is_changed(init_rig, pooled, plugin, trigger):
    sql = f"{plain()}; INSERT INTO outbox (payload) VALUES ('1')"
    over = {"source": {"snapshot": "initial"}}
    r = init_rig(sql, over=over, plugin=plugin, trigger=trigger).init()
    pool = pooled(r)
    r.start(timeout_s=PATIENCE_S).write("2")
    r.expect([1, 2], PATIENCE_S)
    r.sql("ALTER TABLE outbox ADD note text")
    r.numbers(5_000, start=3)
    r.expect(range(1, 5_003), PATIENCE_S)
    r.stop()
    assert "cannot" not in r.relay.log_text()
    pool.check("run")


@pytest.mark.full
@pytest.mark.usefixtures("reporting")
def test_a_repair(init_rig, pooled):
    r = init_rig(plain(), over={"delivery": {"on_missed_rows": "report"}}).init()
    pool = pooled(r)
    r.start().write("1")
    r.stop()
    r.write("2")
    r.sql(drop_sql(r.slot))
    outrider("repair", "--apply", "-c", r.relay.config_path)
    r.expect([1, 2])
    pool.check("repair")


@pytest.mark.full
def test_a_pair_knows_of_each_other(victim_postgres, victim_kafka, pooled):
    with contextlib.closing(PairRig(victim_postgres, victim_kafka)) as r:
        pool = pooled(r)
        for relay in r.relays:
            relay.close()
        narrower = merged(r.pipeline, {"filter": {"exclude": ["other"]}})
        r.first, r.second = r.relays = [PairedRelay(r.pipeline), PairedRelay(narrower)]
        r.start()
        wait_until(lambda: r.second.metric("outbox_pair_disagrees"), PATIENCE_S, "the difference")
        assert r.sql(LOCKS) and not r.sql(f"{LOCKS} AND backend_xmin IS NOT NULL")
        r.first.cut_off()
        assert r.read_through("1") == ["0", "1"]
        r.second.wait_role("active")
        r.first.kill()
        assert r.second.stop() == EXIT_OK
        wait_until(lambda: not r.sql(LOCKS), PATIENCE_S, "the locks to end")
        pool.check("a pair")
