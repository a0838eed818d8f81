"""The main faults in each set-up: as `init` gives it, with rows deleted at once, without receipts.

All other tests and audits have the first, unless they say otherwise.
"""

import os
import signal
import time

import pytest

from audit import __main__ as audit
from support.cleanup import wait_until
from support.rigs.installation import DELETED, INIT, NO_RECEIPTS, count_receipts
from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK
from support.rigs.rig import first_appearances
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

FURTHER = [(DELETED, "wal2json"), (NO_RECEIPTS, "pgoutput")]
EACH = pytest.mark.parametrize(("setup", "plugin"), [(INIT, "pgoutput"), *FURTHER])


def survive_a_stop_a_kill_and_a_crash(r, setup):
    r.start().singles(50)
    r.records(1)
    assert r.relay.stop() == EXIT_OK
    r.numbers(50, start=51)
    r.start().expect(range(1, 101))
    r.singles(50, start=101)
    r.relay.kill()
    r.start().singles(50, start=151)
    r.cluster.restart("immediate")
    r.reconnect()
    r.wait_confirmed(60)
    assert first_appearances(r.values()) == [str(n) for n in range(1, 201)]
    assert r.sql("SELECT count(*) FROM outbox") == [(0 if setup == DELETED else 200,)]
    assert count_receipts(r.cluster, r.dbname, r.slot) == (0 if setup == NO_RECEIPTS else 200)


@EACH
def test_kafka_gets_every_event_in_order(rig, setup, plugin):
    survive_a_stop_a_kill_and_a_crash(rig(setup=setup, plugin=plugin), setup)


@EACH
def test_a_webhook_gets_every_event_in_order(sink_rig, setup, plugin):
    with WebhookReceiver() as receiver:
        r = sink_rig(WebhookDestination(receiver), setup=setup, plugin=plugin)
        survive_a_stop_a_kill_and_a_crash(r, setup)


@EACH
def test_a_stop_does_not_wait_for_a_database_that_knows_of_every_event(rig, setup, plugin):
    r = rig(setup=setup, plugin=plugin, over={"limits": {"shutdown_timeout_ms": 600_000}}).start()
    r.insert("1")
    r.wait_confirmed()
    time.sleep(0.3)  # The relay reads the WAL of its own receipts.
    r.cluster.stop("immediate")
    wait_until(lambda: not r.relay.ready(), 10, "the relay to notice")
    assert r.relay.stop(timeout_s=10) == EXIT_DUPLICATES_POSSIBLE


@pytest.mark.default_timers
def test_a_stop_waits_for_the_database_to_confirm_a_delivered_event(rig):
    r = rig().start()
    r.wait_confirmed()
    r.sql("BEGIN; LOCK outrider.receipts IN SHARE MODE")
    r.cluster.query("INSERT INTO outbox (payload) VALUES ('1')", dbname=r.dbname)
    r.records(1)
    r.cluster.stop("immediate")
    wait_until(lambda: not r.relay.ready(), 10, "the relay to notice")
    os.kill(r.relay.pid, signal.SIGTERM)
    time.sleep(3)  # This is longer than the relay waits for receipts alone.
    r.cluster.start()
    assert r.relay.wait() == EXIT_OK
    r.start().wait_confirmed()
    r.expect([1])


@pytest.mark.parametrize(("setup", "plugin"), FURTHER)
@pytest.mark.parametrize(
    "words",
    [
        pytest.param("--sink webhook --faults 3 --only relay_kill,postgres_crash", id="webhook"),
        pytest.param(
            "--kills 8 --rate 200 --bulk-share 0 --duplicates-per-kill 200 --no-disk-full"
            " --without disk_full,broker_restart",
            id="kafka",
            # The limit of 200 duplicates is one second of this load.
            marks=[pytest.mark.full, pytest.mark.alone],
        ),
    ],
)
def test_the_audit_holds(words, setup, plugin):
    assert audit.main([*words.split(), "--setup", setup, "--plugin", plugin]) == audit.HOLDS
