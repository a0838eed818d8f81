"""Neither a burst of one key nor the release of a parked one delays the other keys.

With `-s -m 'full or not full'`, the first two tests print their figures.
"""

import time

import pytest

from support.rigs.busy_key import BUSY, BusyKey
from support.rigs.relay import EXIT_POISON
from support.rigs.webhook_site import numbers_of, until
from support.servers.webhook_receiver import Answer

PARKING = {"on_poison": "park_key", "automatic_retry": "off"}
RELEASE = ("dead-letters", "release", BUSY)


def busy_key(site, first=None):
    def arrivals():
        requests = list(site.receiver.requests)
        return {number: each.arrived for each in requests for number in numbers_of(each)}

    return BusyKey(site.cluster.connect(site.name), ["sound"], first, arrivals)


def accepted(site):
    return [int(event.value) for event in site.receiver.accepted() if event.key == BUSY]


def letters_left(site):
    return site.sql("SELECT count(*) FROM outrider.dead_letters")[0][0]


def park(site, count):
    """Parks the events 1 to `count` of BUSY."""
    site.receiver.script = lambda _request: 400
    site.write(BUSY)
    until(site.letters, "the key to be parked")
    site.write(*[BUSY] * (count - 1))
    site.wait_slot_released()
    assert letters_left(site) == count


@pytest.mark.alone
def test_a_burst_of_2000_events_delays_no_other_key(make_site, receiver):
    receiver.script = lambda _request: Answer(delay_s=0.2)
    site = make_site().start()

    def burst():
        site.write(*[BUSY] * 2_000)
        time.sleep(3)

    with busy_key(site) as busy:
        busy.assert_other_key_is_not_delayed("start of a burst of 2000 events", burst)
    assert accepted(site)[:10] == list(range(1, 11))


@pytest.mark.alone
@pytest.mark.parametrize(
    ("count", "batch", "answer_s"),
    [
        (1_500, 1, 0),
        (1_500, 100, 0.05),
        pytest.param(10_000, 1, 0, marks=pytest.mark.full),
        pytest.param(10_000, 100, 0.2, marks=pytest.mark.full),
    ],
)
def test_a_release_ends_while_events_keep_coming_and_delays_no_other_key(
    make_site, receiver, count, batch, answer_s
):
    site = make_site(letters=PARKING, batch_events_max=batch).start()
    park(site, count)
    receiver.script = lambda _request: Answer(delay_s=answer_s)
    with busy_key(site, count + 1) as busy:
        busy.assert_other_key_is_not_delayed(
            f"release of {count} events in requests of {batch}", lambda: site.command(*RELEASE)
        )
        assert letters_left(site) == 0
    site.wait_slot_released()
    assert accepted(site) == [*range(1, count + 1), *busy.written]


@pytest.mark.alone
def test_a_release_that_cannot_gain_on_its_key_delays_no_other_and_ends_later(make_site, receiver):
    site = make_site(letters=PARKING | {"automatic_retry": "on", "retry_first_ms": 100}).start()
    park(site, 20)
    receiver.script = lambda request: Answer(delay_s=0.2) if request.key == BUSY else 200
    until(lambda: accepted(site), "the release to begin")
    with busy_key(site, 21) as busy:
        assert busy.slowest_other_s(lambda: time.sleep(5)) < 1
    receiver.script = lambda _request: 200
    until(lambda: site.relay.metric("outbox_parked_keys") == 0, "the key to be free")
    site.wait_slot_released()
    assert accepted(site) == [*range(1, 21), *busy.written]


def test_a_release_stops_at_a_letter_that_is_refused_within_a_batch(make_site, receiver):
    site = make_site(letters=PARKING, batch_events_max=50).start()
    park(site, 120)
    receiver.script = lambda request: 400 if 70 in numbers_of(request) else 200
    site.command(*RELEASE, code=EXIT_POISON)
    until(lambda: letters_left(site) == 51, "the delivered letters to be removed")
    assert accepted(site) == list(range(1, 70))
    assert max(len(numbers_of(each)) for each in receiver.requests) == 50
    receiver.script = lambda _request: 200
    site.command(*RELEASE)
    assert accepted(site) == list(range(1, 121))


def test_parking_a_key_does_not_wait_for_the_burst_of_another(make_site, receiver):
    receiver.script = lambda _request: Answer(delay_s=0.2)
    site = make_site(letters=PARKING).start()
    site.write(*[BUSY] * 100)
    site.write("unroutable", topic="no\ntopic")
    (other,) = site.write("other")
    until(lambda: other in site.arrived() or len(receiver.requests) > 50, "the other key's event")
    assert other in site.arrived()[:50]
