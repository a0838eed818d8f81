"""No dead letter follows the republish of its corrected row, unless a person names that letter."""

import time

from support.rigs.webhook_site import until
from support.servers.webhook_receiver import Answer

OFTEN = {"retry_first_ms": 100, "retry_max_ms": 200}
CORRECTED = 99


def refuse_all_but(*numbers):
    return lambda request: 200 if int(request.events()[0].value) in numbers else 422


def codes(site):
    return [code for (code,) in site.sql("SELECT code FROM outrider.dead_letters ORDER BY number")]


def with_a_letter(make_site, receiver, *keys, letters=OFTEN):
    """Event 1 is a dead letter, and the further events of its key wait behind it."""
    receiver.script = refuse_all_but(*range(2, 100))
    site = make_site(letters=letters).start()
    site.write("a", *keys)
    until(lambda: site.status()["stuck_event"] or site.letters(), "the refusal")
    if not site.letters():
        site.command("skip")
    until(lambda: len(codes(site)) == 1 + len(keys), "the dead letters")
    return site


def correct(site, number):
    event = site.id_of(number)
    site.sql("UPDATE outbox SET payload = to_jsonb(%s) WHERE id = %s", CORRECTED, event)
    return event


def values(receiver):
    return [int(each.value) for each in receiver.accepted()]


def await_a_retry(site):
    failed = "SELECT max(last_failure) FROM outrider.dead_letters"
    before = site.sql(failed)
    until(lambda: site.sql(failed) != before, "an automatic retry")


def test_the_letter_stays_although_the_delivery_cannot_be_noted(make_site, receiver):
    site = with_a_letter(make_site, receiver)
    site.sql(f"REVOKE INSERT, UPDATE ON outrider.discards FROM {site.name}")
    event = correct(site, 1)
    site.command("republish", "--id", event)
    await_a_retry(site)
    receiver.script = lambda _request: 200
    await_a_retry(site)
    assert values(receiver) == [CORRECTED]
    assert "republish" in site.command("dead-letters", "retry", "--all", code=65)
    assert values(receiver) == [CORRECTED]
    site.command("dead-letters", "retry", "--id", event)
    assert values(receiver) == [CORRECTED, 1]


def test_a_row_is_not_sent_unless_its_letter_can_be_marked(make_site, receiver):
    site = with_a_letter(make_site, receiver, letters={"automatic_retry": "off"})
    event = correct(site, 1)
    # An error that may pass is waited out.
    site.sql("ALTER TABLE outrider.dead_letters ADD CHECK (code <> 'REPUBLISHED')")
    assert "cannot be marked" in site.command("republish", "--id", event, "--timeout=1", code=69)
    site.sql(f"REVOKE UPDATE ON outrider.dead_letters FROM {site.name}")
    told = site.command("republish", "--id", event, "--timeout=10", code=78)
    assert "cannot be marked" in told and "outrider init --apply" in told
    assert values(receiver) == []


def test_the_correction_waits_for_a_retry_that_is_on_its_way(make_site, receiver):
    site = with_a_letter(make_site, receiver)
    event = correct(site, 1)
    delay_s = 3
    asked_at = []

    def answer(request):
        asked_at.append(time.monotonic())
        return Answer(200, delay_s=delay_s if int(request.events()[0].value) == 1 else 0)

    receiver.script = answer
    until(lambda: asked_at, "a retry")
    site.command("republish", "--id", event)
    assert len(asked_at) == 2 and asked_at[1] - asked_at[0] >= delay_s


def test_a_corrected_event_behind_the_letter_is_held_and_an_unchanged_one_is_not(
    make_site, receiver
):
    site = with_a_letter(make_site, receiver, "a", "a")
    head, unchanged = site.id_of(1), site.id_of(2)
    site.command("republish", "--id", unchanged, "--id", correct(site, 3))
    site.command("dead-letters", "discard", "--id", head)
    until(lambda: len(codes(site)) <= 1, "the release")
    assert values(receiver) == [2, CORRECTED, 2]
    await_a_retry(site)
    assert codes(site) == ["REPUBLISHED"]
