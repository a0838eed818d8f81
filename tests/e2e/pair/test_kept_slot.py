"""A relay that reconnects of its own accord keeps the slot, however eager its standby is."""

from support.cleanup import wait_until
from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import Action
from support.rigs.recovering import PATIENCE_S, Bank, EveryRequest, drop_sql
from support.servers.webhook_receiver import WebhookReceiver

EAGER = {"source": {"slot_poll_interval_ms": 10}}
STREAM_BEGINS = "walsender_pid="


def test_the_slot_is_kept_after_a_declined_recovery(postgres):
    over = {"delivery": {"on_slot_lost": "recreate"}, "cleanup": {"retention_ms": 0}}
    server = f"host=127.0.0.1 port={postgres.port}"
    with WebhookReceiver() as receiver, Bank(server, EveryRequest(receiver), EAGER, over) as bank:
        bank.start().sql(bank.burst(5))
        wait_until(lambda: len(bank.receipted()) == 5, PATIENCE_S, "the receipts")
        for relay in bank.relays:
            relay.wait_ready(PATIENCE_S)
        marks = {relay: len(relay.log_text()) for relay in bank.relays}
        bank.sql("DELETE FROM outbox WHERE payload = '2'")
        bank.sql(f"{bank.burst(5)}; {drop_sql(bank.name)}")

        def streams():
            return sorted(r.log_text()[mark:].count(STREAM_BEGINS) for r, mark in marks.items())

        wait_until(lambda: sum(streams()) > 1, PATIENCE_S, "a reconnect")
        before = bank.booked()
        bank.sql(bank.burst(5))
        later = bank.booked() - before
        wait_until(lambda: later <= bank.arrived().keys(), PATIENCE_S, "the later events", 0.1)
        assert streams()[0] == 0
        assert set(bank.arrived().values()) == {1}


def test_the_slot_is_kept_while_a_refused_record_is_looked_for(pair):
    r = pair(EAGER).start()
    refusals = [Action(refuse=Error.INVALID_RECORD)]
    r.first.proxy.script = lambda sent: (
        refusals.pop() if sent.topic == r.topic and refusals else None
    )
    r.insert("1", "2")
    assert r.read_through("3") == ["0", "1", "2", "3"]
    assert STREAM_BEGINS not in r.second.log_text()
    assert r.first.log_text().count(STREAM_BEGINS) > 1
