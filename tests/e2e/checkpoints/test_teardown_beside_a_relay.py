"""`teardown` notes its work in the checkpoint without undoing what a relay stores meanwhile."""

import contextlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.neighbours import outrider
from support.rigs.positions import stored_position
from support.rigs.receipts import ACCEPTING, PLAIN
from support.rigs.recovering import PATIENCE_S, EveryRequest
from support.rigs.wal_only import EXACTLY_ONCE, NO_RECEIPTS, WalOnly
from support.servers.webhook_receiver import WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")

RECREATING = {**ACCEPTING, "source": {"create_slot": True, "plugin": "wal2json"}}


def assert_amended(stored, relays):
    assert relays["catalog"]["slot_kind"] == "wal2json" and "slot_kind" not in stored["catalog"]
    assert {gap["kind"] for gap in stored["catalog"]["gaps"]["open"]} == {"possible"}
    assert stored["lsn"] == relays["lsn"]


@pytest.mark.parametrize("guarantee", [{}, EXACTLY_ONCE], ids=["at_least", "exactly"])
def test_in_the_position_topic(init_rig, guarantee):
    r = init_rig(PLAIN, receipts=False, plugin="wal2json", over=guarantee).init().start()
    r.write("before")
    r.stop()
    writes, may_write = threading.Event(), threading.Event()

    def delay_the_write(request):
        if request.api != "Produce":
            return None
        writes.set()
        return Action(delay=may_write)

    with (
        KafkaProxy(r.kafka.bootstrap_servers, delay_the_write) as proxy,
        ThreadPoolExecutor() as pool,
    ):
        words = ["--yes", "--dsn", r.cluster.dsn(r.dbname), "-c", r.relay.config_path]
        words += ["--set", f"kafka.bootstrap_servers={proxy.bootstrap_servers}"]
        teardown = pool.submit(outrider, "teardown", *words)
        assert writes.wait(PATIENCE_S)
        r.configure(RECREATING).start().stop()
        relays = stored_position(r)
        may_write.set()
        teardown.result()
    assert_amended(stored_position(r), relays)


def test_in_the_checkpoint_table(victim_postgres):
    with contextlib.ExitStack() as stack:
        destination = EveryRequest(stack.enter_context(WebhookReceiver()))
        site = stack.enter_context(WalOnly([victim_postgres], destination, NO_RECEIPTS, RECREATING))

        def stopped_at():
            site.relay.stop()
            wait_until(lambda: not site.slot()["active"], PATIENCE_S, "a free slot")
            return site.sql("SELECT checkpoint FROM outrider.checkpoints")[0][0]

        def wait_queued(count):
            queued = "SELECT FROM pg_locks WHERE NOT granted AND locktype = 'relation'"
            wait_until(lambda: len(site.sql(queued)) == count, PATIENCE_S, "a lock wait", 0.02)

        site.start()
        earlier = stopped_at()
        site.drop_slot()
        site.relay.start()
        relays = stopped_at()
        store = "UPDATE outrider.checkpoints SET revision = revision + 1, checkpoint = %s"
        victim_postgres.query(store, (earlier,), site.name)
        # The locks are granted in turn, so the relay's record follows the first read.
        lock = "LOCK outrider.checkpoints"
        pool = stack.enter_context(ThreadPoolExecutor())
        with site.open_transaction(lock) as first:
            flags = ("--yes", "--accept-loss", "--dsn", site.dsn())
            teardown = pool.submit(site.run, "teardown", *flags)
            wait_queued(1)
            write = pool.submit(victim_postgres.query, f"{lock}; {store}", (relays,), site.name)
            wait_queued(2)
            first.commit()
        write.result()
        teardown.result()
        ((stored,),) = site.sql("SELECT checkpoint FROM outrider.checkpoints")
        assert_amended(json.loads(stored), json.loads(relays))
