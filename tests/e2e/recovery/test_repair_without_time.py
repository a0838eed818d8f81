"""`repair` does what its plan says for a table that has no time, and so no receipts."""

from support.rigs.control import socket_in
from support.rigs.failovers import PATIENCE_S
from support.rigs.installation import NO_RECEIPTS
from support.rigs.neighbours import outrider
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

EXIT_DECISION = 3
ROWS = [str(number) for number in range(1, 31)]
WITHOUT_TIME = """CREATE TABLE outbox (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'placed', payload text)"""


def write(r, *payloads):
    for payload in payloads:
        r.sql("INSERT INTO outbox (payload) VALUES (%s)", (payload,))


def lose_slot(r):
    """The first row is sent, and the others are missed."""
    r.start(timeout_s=PATIENCE_S)
    write(r, "1")
    r.wait_confirmed(PATIENCE_S)
    r.relay.stop()
    r.drop_slot()
    write(r, *ROWS[1:])


def repair(r, *flags):
    return outrider("repair", *flags, "-c", r.relay.config_path, code=None)


def test_kafka_gets_the_missed_rows_in_order_although_their_ids_are_random(init_rig):
    r = init_rig(WITHOUT_TIME).init()
    lose_slot(r)
    assert "perhaps not in order: no column of public.outbox" in repair(r, "--apply").stdout
    assert r.values(len(ROWS)) == ROWS


def test_the_plan_says_that_a_webhook_gets_no_row(sink_rig):
    with WebhookReceiver() as receiver:
        r = sink_rig(WebhookDestination(receiver), table=None, setup=NO_RECEIPTS)
        r.sql(WITHOUT_TIME)
        socket_in(r.relay)
        lose_slot(r)
        assert "no row of public.outbox" in repair(r).stdout
        done = repair(r, "--apply")
        assert done.returncode == EXIT_DECISION and "republish --table" in done.stdout
        assert r.values(1) == ["1"]
        r.start(timeout_s=PATIENCE_S)
        outrider("republish", "--where", "true", "-c", r.relay.config_path)
        assert r.values(1 + len(ROWS)) == ["1", *ROWS]
