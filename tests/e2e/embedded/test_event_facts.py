"""What an event tells its handler besides its content: time, position, attempt and repeats."""

import collections
import os
import signal

import pytest

from support.rigs.webhook_site import until


def facts(event):
    return int(event.attempt), event.is_late == "1", event.may_be_repeat == "1"


def position(event):
    return tuple(map(int, event.position.split(".")))


def tries_at(site, number):
    return [call.batch[0] for call in site.attempts_at(number)]


def await_a_sure_event(site, handler):
    site.beside_others(
        lambda: any(event.may_be_repeat == "0" for event in handler.accepted()[-1:]),
        "an event that is known to be no repeat",
    )


@pytest.mark.parametrize("plugin", ["wal2json", "pgoutput"])
def test_an_event_has_its_commit_time_and_position(make_site, handler, plugin):
    site = make_site(sets=[f"source.plugin={plugin}"]).start()
    server = "SELECT extract(epoch FROM clock_timestamp()) * 1000000, pg_current_wal_lsn() - '0/0'"
    ((time_before, lsn_before),) = site.sql(server)
    site.write("anna", "anna")
    ((time_after, lsn_after),) = site.sql(server)
    site.write("anna")
    site.assert_all_arrive_in_order()

    first, second, third = handler.accepted()
    assert time_before <= int(first.commit_time_us) == int(second.commit_time_us) <= time_after
    lsn, index = position(first)
    assert lsn_before <= lsn <= lsn_after
    assert (index, position(second)) == (0, (lsn, 1))
    assert position(third) > position(second)
    assert facts(first)[:2] == (1, False)


def test_attempts_are_counted_also_through_the_dead_letters(make_site, handler):
    site = make_site().start()
    await_a_sure_event(site, handler)
    replies = ["later 10", "reject not yet"]
    handler.script = lambda call: (
        replies.pop(0) if call.batch[0].key == "anna" and replies else None
    )
    (number,) = site.write("anna")
    until(lambda: number in site.arrived(), "the dead letter's retry")

    tries = tries_at(site, number)
    assert list(map(facts, tries)) == [(1, False, False), (2, False, True), (2, True, True)]
    assert len({(event.position, event.commit_time_us) for event in tries}) == 1


def test_an_event_from_the_table_is_late_and_has_no_position(make_site, handler):
    site = make_site().start()
    await_a_sure_event(site, handler)
    (number,) = site.write("anna")
    until(lambda: number in site.arrived(), "the event")
    site.command("republish", "--id", site.id_of(number))
    again = tries_at(site, number)[1]
    assert (facts(again), again.position, again.commit_time_us) == ((1, True, True), "", "")


def test_a_polled_event_is_on_time_but_may_be_a_repeat(make_site):
    site = make_site(sets=["source.mode=polling"]).start()
    site.write("anna")
    (event,) = site.call_with(1).batch
    assert (facts(event), event.position) == ((1, False, True), "")


def test_no_repeat_goes_unannounced_through_crashes_and_a_republish(make_site, handler):
    site = make_site().start()
    site.start_standby()
    await_a_sure_event(site, handler)

    # The stream brings a row after a republish has.
    walsender = site.cluster.slot(site.name)["active_pid"]
    os.kill(walsender, signal.SIGSTOP)
    try:
        (overtaken,) = site.write("anna")
        site.command("republish", "--id", site.id_of(overtaken))
    finally:
        os.kill(walsender, signal.SIGCONT)
    until(lambda: len(site.attempts_at(overtaken)) == 2, "the stream's copy")
    await_a_sure_event(site, handler)

    # Events that overtake an unanswered one stay unconfirmed, so the standby repeats them.
    handler.hang_once_at(len(site.keys) + 1)
    site.write("slow")
    (last,) = site.write("anna")
    until(lambda: last in site.arrived(), "the event behind the unanswered one")
    site.relay.kill()
    until(lambda: len(site.attempts_at(last)) == 2, "the standby's repeat")

    seen = collections.Counter()
    for event in (call.batch[0] for call in handler.requests):
        assert event.may_be_repeat == "1" or not seen[event.id], event
        seen[event.id] += 1
