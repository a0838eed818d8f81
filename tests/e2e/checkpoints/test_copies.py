"""A physical copy that gets production's file, with only the DSN changed, publishes nothing."""

import contextlib
import json

import pytest

from support.cleanup import wait_until
from support.rigs.failovers import PATIENCE_S, FailoverRig, refused_start
from support.rigs.matrix_site import KafkaDestination
from support.rigs.neighbours import outrider
from support.rigs.positions import committed
from support.rigs.relay import Relay
from support.rigs.rig import merged
from support.servers.postgres_majors import INSTALLED, MajorCluster, Standby
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

#: The rig's clean-up is off, as in a bare file.
BARE = {"cleanup": {"retention_ms": 0}}
SENDING = {"delivery": {"on_missed_rows": "send"}}


@pytest.fixture(params=["kafka", "webhook"])
def production(request):
    """It has sent rows 0 to 2, and `standby` is its promoted copy."""
    with contextlib.ExitStack() as stack:
        if request.param == "kafka":
            destination = KafkaDestination(request.getfixturevalue("victim_kafka"))
        else:
            destination = WebhookDestination(stack.enter_context(WebhookReceiver()))
        primary = stack.enter_context(MajorCluster(INSTALLED, dead_letters=False))
        standby = stack.enter_context(Standby(primary))
        r = FailoverRig(primary, standby, destination, over=BARE, receipts=True)
        stack.callback(r.close)
        r.kafka = request.getfixturevalue("victim_kafka") if request.param == "kafka" else None
        r.connect_by(primary.port)
        r.start(timeout_s=PATIENCE_S).commit(3)
        r.wait_confirmed(PATIENCE_S)
        standby.wait_replayed(PATIENCE_S)
        standby.promote()
        on_copy(r, "INSERT INTO outbox (payload) VALUES ('99')")
        yield r


def on_copy(r, statement):
    return r.standby.query(statement, dbname=r.dbname)


def relay_of_copy(r, over=None):
    dsn = r.standby.dsn(r.dbname, r.slot)
    return Relay(merged(merged(r.pipeline, {"source": {"dsn": dsn}}), over or {}))


def checkpoints_with_hosts_of_copy(r):
    if r.kafka is None:
        records = [text for (text,) in on_copy(r, "SELECT checkpoint FROM outrider.checkpoints")]
    else:
        records = [record.value for record in committed(r, "outrider.positions") if record.value]
    host = f"127.0.0.1:{r.standby.port}"
    return [each for each in records if host in json.loads(each).get("hosts", [])]


def assert_copy_is_refused(r, over=None):
    with relay_of_copy(r, over) as relay:
        assert "OTHER_HOSTS" in refused_start(relay)
    assert not checkpoints_with_hosts_of_copy(r)


def test_a_copy_sends_nothing_beside_an_idle_production_or_a_stopped_one(production):
    r = production
    assert_copy_is_refused(r)
    assert_copy_is_refused(r, SENDING)
    r.commit(1)
    r.stop()
    assert_copy_is_refused(r, SENDING)
    on_copy(r, f"SELECT pg_create_logical_replication_slot('{r.slot}', 'pgoutput')")
    assert_copy_is_refused(r, SENDING)
    r.start(timeout_s=PATIENCE_S).commit(1)
    r.wait_confirmed(PATIENCE_S)
    assert sorted(r.received()) == [0, 1, 2, 3, 4]


@pytest.mark.parametrize("command", ["repair", "adopt"])
def test_a_person_says_that_the_copy_replaces_production(production, command):
    r = production
    r.stop()
    assert_copy_is_refused(r, SENDING)
    with relay_of_copy(r, SENDING) as relay:
        admin = ["--dsn", r.standby.dsn(r.dbname)] if command == "adopt" else []
        outrider(command, "-c", relay.config_path, *admin, code=None)
        assert "OTHER_HOSTS" in refused_start(relay), "only --apply changes anything"
        outrider(command, "-c", relay.config_path, *admin, "--apply")
        relay.start(timeout_s=PATIENCE_S)
        wait_until(lambda: 99 in r.received(), PATIENCE_S, "the copy's row", 0.2)
    assert sorted(r.received()) == [0, 1, 2, 99]


def test_a_copy_retries_no_dead_letter_of_production():
    retrying = {"dead_letters": {"on_poison": "park_key", "retry_first_ms": 100}}
    with (
        WebhookReceiver() as receiver,
        MajorCluster(INSTALLED, dead_letters=False) as primary,
        Standby(primary) as standby,
    ):
        over = merged(BARE, retrying)
        destination = WebhookDestination(receiver)
        r = FailoverRig(primary, standby, destination, over=over, receipts=True)
        with contextlib.closing(r):
            r.connect_by(primary.port)
            r.start(timeout_s=PATIENCE_S).commit(1)
            r.wait_confirmed(PATIENCE_S)
            receiver.script = lambda _request: 400
            r.commit(1)
            wait_until(lambda: r.sql("SELECT 1 FROM outrider.dead_letters"), PATIENCE_S, "a letter")
            standby.wait_replayed(PATIENCE_S)
            standby.promote()
            r.stop()
            receiver.script = destination.answer
            requests = len(receiver.requests)
            assert_copy_is_refused(r, SENDING)
            assert len(receiver.requests) == requests
