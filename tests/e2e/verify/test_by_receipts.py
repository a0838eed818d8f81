"""`verify`, `trace` and `change-over` answer from receipts, with the role that `init` made."""

import contextlib

import pytest

from support.rigs.matrix_setups import Setup
from support.rigs.matrix_site import PATIENCE_S, KafkaDestination, Site
from support.rigs.matrix_tables import POLLING_COLUMNS
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.traced import as_the_page_asks
from support.rigs.verify import EXIT_INCOMPLETE
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

pytestmark = pytest.mark.usefixtures("reporting")


@pytest.fixture
def hooked(postgres):
    setup = Setup.having(source="pgoutput", sink="webhook")
    with (
        WebhookReceiver() as receiver,
        contextlib.closing(Site(postgres, WebhookDestination(receiver), setup)) as site,
    ):
        yield site


def id_of(s, number):
    return s.sql(f"SELECT id::text FROM {s.tables[0]} WHERE payload = '{number}'")[0][0]


def slip_past_the_stream(s, number):
    """Updates are not published, so a row with a new id is one that was never sent."""
    s.sql(f"UPDATE {s.tables[0]} SET id = gen_random_uuid() WHERE payload = '{number}'")
    return id_of(s, number)


def on_the_page(s, **arguments):
    return as_the_page_asks(s.relay, **arguments, search_table=True)


def test_each_row_gets_its_verdict_after_a_restart(hooked):
    s = hooked
    earlier = -1
    s.sql(s.layout.insert(s.tables[0], earlier, "earlier", s.topic))
    s.pipeline["source"]["snapshot"] = "never"
    s.relay.write_config()
    s.install()
    s.start()
    last = s.write(30)
    poison = s.write_poison()
    s.expect_arrival()
    s.wait_confirmed(PATIENCE_S)
    assert s.relay.stop() == 0
    missed = slip_past_the_stream(s, last)
    s.start()

    *events, summary = s.json("verify", code=1)
    assert {each["id"]: (each["status"], each.get("reason")) for each in events} == {
        id_of(s, earlier): ("undecidable", "before_receipts"),
        id_of(s, poison): ("dead_lettered", None),
        missed: ("missing", None),
    }
    assert (summary["compared_with"], summary["rows"], summary["delivered"]) == ("receipts", 32, 29)

    sent = id_of(s, 5)
    for answers in (
        s.json("trace", sent),
        s.json("trace", "--key", s.events[5].key),
        on_the_page(s, id=sent),
        on_the_page(s, key=s.events[5].key),
    ):
        assert sent in [each["id"] for each in answers]
        assert {(each["state"], each["reason"]) for each in answers} == {("delivered", "receipt")}
    assert [each["state"] for each in on_the_page(s, id=id_of(s, poison))] == ["dead_letter"]
    (answer,) = s.json("trace", missed, code=EXIT_INCOMPLETE)
    assert answer["reason"] == "missing" and "republish" in answer["command"]

    text = s.run("verify", "--republish-missing", code=EXIT_INCOMPLETE).stdout
    assert "Compared with the receipts" in text and "deleted from the outbox cannot be" in text
    assert " duplicate" not in text and " differing" not in text
    s.due[last] += 1
    s.expect_arrival()
    assert s.relay.stop() == 0
    s.write(3)
    summary = s.json("verify", code=EXIT_INCOMPLETE)[-1]
    assert (summary["delivered"], summary["not_yet_relayed"], summary["missing"]) == (30, 3, 0)


def test_without_receipts_the_refusal_says_how_to_get_them(hooked):
    hooked.init("--minimal-grants")
    assert "outrider init" in hooked.run("verify", code=EXIT_CONFIGURATION).stderr


def test_kafka_is_read_unless_receipts_are_asked_for(postgres, kafka):
    with contextlib.closing(Site(postgres, KafkaDestination(kafka), Setup.having())) as s:
        s.install()
        s.start()
        s.write(10)
        s.expect_arrival()
        assert s.relay.stop() == 0
        for flags, evidence in (([], "broker"), (["--receipts"], "receipts")):
            (summary,) = s.json("verify", *flags)
            assert (summary["compared_with"], summary["delivered"]) == (evidence, 10)


@pytest.mark.full
def test_a_receipt_of_a_bulk_insert_is_read_in_parts(hooked):
    s = hooked
    s.sql(
        f"INSERT INTO {s.tables[0]} (aggregate_type, aggregate_id, event_type, payload)"
        " SELECT 'a', 'k', 'made', '1' FROM generate_series(1, 250000)"
    )
    s.configure({"source": {"snapshot": "never"}})
    s.install()
    assert "250000: written before the receipts" in s.run("verify", code=EXIT_INCOMPLETE).stdout


def test_a_change_over_leaves_a_missed_row_to_polling(hooked):
    s = hooked
    adds = ", ".join(f"ADD COLUMN IF NOT EXISTS {column}" for column in POLLING_COLUMNS)
    s.sql(f"ALTER TABLE {s.tables[0]} {adds}")
    s.install()
    s.start()
    last = s.write(10)
    s.expect_arrival()
    assert s.relay.stop() == 0
    missed = slip_past_the_stream(s, last)
    s.use_source("polling")
    s.install()
    s.run("change-over", "--to", "polling")
    assert s.sql(f"SELECT id::text FROM {s.tables[0]} WHERE processed_at IS NULL") == [(missed,)]
    assert s.sql("TABLE outrider.receipt_pipelines") == []
