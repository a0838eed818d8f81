"""The page, `trace` and `verify` give one true answer about a discarded or rerouted event."""

import json

import pytest

from support.cleanup import wait_until
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.traced import ILLEGAL_TOPIC, PRIVATE, as_the_page_asks
from support.rigs.verify import EXIT_INCOMPLETE

REPAIR = "--republish-missing"


def restart(s):
    assert s.relay.stop() == 0
    s.start()


def on_the_page(s, **arguments):
    return [each["state"] for each in as_the_page_asks(s.relay, **arguments)]


def discarded_event(s, **how):
    event = s.emit(ILLEGAL_TOPIC, **how)
    s.trace(event, state="dead_letter", source="dead_letters")
    s.run("dead-letters discard", "--id", event)
    return event


def verdicts(s, *flags, code=0):
    *events, _summary = s.json("verify", *flags, code=code)
    return {each["id"]: (each["status"], each.get("reason")) for each in events}


@pytest.mark.parametrize("source", ["pgoutput", "polling"])
def test_a_discarded_event_is_discarded_until_it_is_republished(traced, source):
    s = traced(source=source)
    event = discarded_event(s, key="k")
    if not s.setup.polls:
        s.wait_confirmed(PATIENCE_S)

    def expect(state):
        assert on_the_page(s, id=event, search_table=True) == [state]
        assert on_the_page(s, key=f"{PRIVATE}-k", search_table=True) == [state]
        assert on_the_page(s, id=event) == on_the_page(s, id=event.upper()) == [state]
        assert [each["state"] for each in s.json("trace", event)] == [state]

    restart(s)
    expect("discarded")
    other = discarded_event(s)
    s.route_all_to_the_topic()
    both = dict.fromkeys([event, other], ("discarded", None))
    assert verdicts(s, REPAIR, "--include-undecidable") == both
    assert s.setup.polls or verdicts(s, "--receipts", REPAIR, "--allow-compacted") == both
    assert not s.consumed(event)

    s.run("republish", "--id", event)
    assert s.consumed(event)
    expect("delivered")
    assert on_the_page(s, id=other) == ["discarded"]
    assert s.denials() == []


def test_a_discard_outlasts_a_week(traced):
    s = traced()
    event = discarded_event(s, deleted=True)
    s.sql("UPDATE outrider.discards SET discarded_at = '2001-01-01', commit_lsn = '0/1'")
    discarded_event(s)
    restart(s)
    assert on_the_page(s, id=event) == ["discarded"]
    s.trace(event, state="discarded")


def test_a_delivered_event_stays_delivered_after_a_change_of_route(traced):
    s = traced()
    event = s.emit()
    s.expect_delivered(event)
    s.wait_confirmed(PATIENCE_S)
    elsewhere = s.topic + "-new"
    s.destination.declare(elsewhere)
    s.configure({"route": {"topic": elsewhere, "replacement": None}})
    restart(s)
    (answer,) = s.json("trace", event, code=None)
    assert (answer["state"], answer["reason"]) == ("delivered", "receipt")
    assert "route" in answer["message"] and not {"command", "topic"} & answer.keys()
    assert on_the_page(s, id=event.upper(), search_table=True) == ["delivered"]
    found = verdicts(s, REPAIR, "--wait", "0", code=EXIT_INCOMPLETE)
    assert found == {event: ("undecidable", "not_in_topic")}
    assert s.destination.take(elsewhere) == []

    # A receipt alone proves nothing.
    s.sql("DROP TABLE outrider.discards")
    assert on_the_page(s, id=event, search_table=True) == ["unknown"]
    s.trace(event, state="unknown", reason="receipt")
    s.destination.delete(elsewhere)


def test_a_discard_concerns_one_table_also_before_init_has_added_its_column(traced):
    s = traced(creator="migration", listing="pattern", key="serial")
    s.relay.stop()
    one, two = s.tables = s.layout.tables
    s.sql_as(s.owner, s.layout.migration(two))
    s.install()
    s.sql("ALTER TABLE outrider.discards DROP table_name, DROP sent_at")

    def states_after_a_discard(number):
        s.start()
        s.sql(s.layout.insert(one, number, "refused", ILLEGAL_TOPIC))
        s.sql(s.layout.insert(two, number, "fine", s.topic))
        wait_until(lambda: len(s.json("dead-letters list")) == 1, PATIENCE_S, "the letter", 0.1)
        s.run("dead-letters discard", "--id", str(number))
        s.wait_confirmed(PATIENCE_S)
        restart(s)
        answers = as_the_page_asks(s.relay, id=str(number), search_table=True)
        assert s.relay.stop() == 0
        return [each["state"] for each in sorted(answers, key=lambda each: each["table"] != one)]

    assert states_after_a_discard(1) == ["unknown", "unknown"]
    s.install()
    assert states_after_a_discard(2) == ["discarded", "delivered"]
    assert verdicts(s, REPAIR, code=EXIT_INCOMPLETE) == {
        "1": ("undecidable", "perhaps_discarded"),
        "2": ("discarded", None),
    }


def test_recent_events_list_a_released_event_once(traced):
    s = traced({"dead_letters": {"automatic_retry": "off"}}, on_poison="park_key")
    poison, follower = s.emit(key="same", too_large=True), s.emit(key="same")
    s.trace(follower, state="waiting", source="dead_letters")

    def listed(query, event=follower):
        events = json.loads(s.relay.get("/events?" + query)[1])["events"]
        return [each["state"] for each in events if each["id"] == event]

    assert listed("last=10") == ["waiting"]
    assert listed("last=10", poison) == ["dead_letter"]
    s.run("dead-letters discard", "--id", poison)
    s.run("dead-letters release", f"{PRIVATE}-same")
    s.expect_delivered(follower)
    assert listed("last=10") == ["delivered"]
    assert listed("after=0") == ["waiting", "delivered"]
    assert listed("last=10", poison) == ["discarded"]


def test_a_reused_id_is_not_called_discarded(traced):
    s = traced(creator="migration", key="serial")
    (table,) = s.tables
    s.sql(s.layout.insert(table, 1, "refused", ILLEGAL_TOPIC))
    wait_until(lambda: len(s.json("dead-letters list")) == 1, PATIENCE_S, "the letter", 0.1)
    s.run("dead-letters discard", "--id", "1")
    assert on_the_page(s, id="1") == ["discarded"]
    s.sql("UPDATE outrider.discards SET discarded_at = now() - interval '2 days'")
    s.sql(f"DELETE FROM {table}")
    s.sql(s.layout.insert(table, 1, "fine", s.topic))
    s.wait_confirmed(PATIENCE_S)
    restart(s)
    (answer,) = as_the_page_asks(s.relay, id="1")
    assert (answer["state"], answer["reason"]) == ("unknown", "perhaps_discarded")
