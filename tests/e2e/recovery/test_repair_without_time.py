"""`repair` does what its plan says for a table that has no time, and so no receipts."""

from support.rigs.failovers import PATIENCE_S
from support.rigs.installation import NO_RECEIPTS
from support.rigs.neighbours import outrider
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

EXIT_DECISION = 3
WITHOUT_TIME = """CREATE TABLE outbox (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'placed', payload text)"""


def write(r, *payloads):
    for payload in payloads:
        r.sql("INSERT INTO outbox (payload) VALUES (%s)", (payload,))


def lose_slot(r):
    """Row 1 is sent, and 2 and 3 are missed."""
    r.start(timeout_s=PATIENCE_S)
    write(r, "1")
    r.wait_confirmed(PATIENCE_S)
    r.relay.stop()
    r.drop_slot()
    write(r, "2", "3")


def repair(r, *flags):
    return outrider("repair", *flags, "-c", r.relay.config_path, code=None)


def test_the_plan_says_that_kafka_gets_the_rows_by_their_key(init_rig):
    r = init_rig(WITHOUT_TIME).init()
    lose_slot(r)
    assert "rows of public.outbox follow their primary key" in repair(r, "--apply").stdout
    missed = r.sql("SELECT payload FROM outbox WHERE payload <> '1' ORDER BY id")
    assert r.values(3) == ["1", *(payload for (payload,) in missed)]


def test_the_plan_says_that_a_webhook_gets_no_row(sink_rig):
    with WebhookReceiver() as receiver:
        r = sink_rig(WebhookDestination(receiver), table=None, setup=NO_RECEIPTS)
        r.sql(WITHOUT_TIME)
        lose_slot(r)
        assert "no row of public.outbox" in repair(r).stdout
        done = repair(r, "--apply")
        assert done.returncode == EXIT_DECISION and "republish --table" in done.stdout
        assert r.values(1) == ["1"]
