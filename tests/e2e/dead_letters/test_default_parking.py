"""With no line about dead letters, a key keeps its order, and nothing else waits for it."""

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed, socket_in
from support.rigs.field_faults import GUARANTEES, arrive, letters
from support.rigs.neighbours import outrider
from support.rigs.positions import committed
from support.rigs.relay import EXIT_OK, EXIT_USAGE
from support.rigs.rig import merged

BY_TYPE = {
    "kafka": {"properties": {"compression.codec": "none"}},
    "route": {"topic": "", "replacement": "${routedByValue}"},
}
#: No retry comes by its time while a test runs.
SLOW = {"dead_letters": {"retry_first_ms": 500_000}}
TOO_LARGE = " " + "x" * 9_000


@pytest.fixture
def parking(rig):
    """Makes running rigs whose topic refuses TOO_LARGE. An event's type is its topic."""

    def make(over=None):
        r = rig(create_topic=False, over=merged(BY_TYPE, over or {}))
        socket_in(r.relay)
        r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
        r.sql(f"ALTER TABLE outbox ALTER event_type SET DEFAULT '{r.topic}'")
        return r.start()

    return make


def write(r, event_type, *payloads):
    for payload in payloads:
        r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, %s)", (event_type, payload))


def mend(r):
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})


def restart(r, over=None):
    assert r.relay.stop() == EXIT_OK
    r.relay.config["pipelines"] = [merged(r.pipeline, over or {})]
    r.relay.write_config()
    return r.start()


def reasons(r, count):
    return [reason for reason, *_ in letters(r, count)]


def counted(r):
    return obeyed(r.relay, "status")["pipelines"][0]["dead_letters"]["waiting"]


def test_a_key_waits_only_in_its_topic_and_goes_on_by_itself(parking):
    r = parking({"dead_letters": {"retry_first_ms": 100, "retry_max_ms": 100, "max_attempts": 1}})
    other = r.topic + "-other"
    r.insert("1" + TOO_LARGE, "2")
    write(r, other, "elsewhere")
    r.wait_confirmed()
    assert reasons(r, 2) == ["too_large", "key_parked"]
    assert [record.value for record in committed(r, other)] == [b"elsewhere"]
    wait_until(lambda: letters(r, 2)[0][-1] > 2, 30, "retries beyond max_attempts")
    mend(r)
    arrive(r, [1, 2], 60)


def test_waiting_events_are_counted_and_the_relay_stays_ready(parking):
    r = parking(SLOW)
    r.insert("1" + TOO_LARGE, "2", "3")
    letters(r, 3)
    restart(r)
    wait_until(lambda: counted(r), 30, "a count")
    status = obeyed(r.relay, "status")["pipelines"][0]
    assert (status["ready"], status["dead_letters"]["waiting"]) == (True, 2)
    assert status["dead_letters"]["waiting_age_s"] >= 0
    assert r.relay.metric("outbox_parked_events") == 2
    assert r.relay.metric("outbox_parked_event_oldest_age_seconds") > 0
    text = outrider("status", "-c", r.relay.config_path).stdout
    assert "1 event could not be published" in text
    assert "2 events in parked keys, the oldest for" in text


def test_a_reload_retries_at_once(parking):
    r = parking(merged(SLOW, {"kafka": {"properties": {"compression.codec": "lz4"}}}))
    noise = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 500) AS i)"
    r.sql(f"INSERT INTO outbox (payload) VALUES ('1 ' || {noise}), ('2')")
    letters(r, 2)
    mend(r)
    obeyed(r.relay, "reload")
    arrive(r, [1, 2])


def test_a_letter_without_a_topic_holds_back_only_what_a_later_route_sends_with_it(parking):
    r = parking(SLOW)
    write(r, "no topic", "1" + TOO_LARGE, "2")
    r.insert("healthy")
    arrive(r, ["healthy"])
    assert reasons(r, 2) == ["unroutable", "unroutable"]
    assert r.relay.stop() == EXIT_OK
    write(r, "no topic", "3")
    r.relay.config["pipelines"] = [merged(r.pipeline, {"route": {"topic": r.topic}})]
    del r.relay.config["pipelines"][0]["route"]["replacement"]
    r.relay.write_config()
    r.start().wait_confirmed()
    assert reasons(r, 3)[2] == "key_parked"
    mend(r)
    assert r.relay.stop() == EXIT_OK
    r.start()
    arrive(r, ["healthy", 1, 2, 3])


def test_a_row_with_a_topic_but_no_record_parks_its_key_there(parking):
    r = parking(merged(SLOW, {"outbox": {"payload_encoding": "base64"}}))
    r.insert("no base64", "Mg==")
    assert reasons(r, 2) == ["unroutable", "key_parked"]
    restart(r).insert("Mw==")
    assert reasons(r, 3)[2] == "key_parked"
    obeyed(r.relay, "dead-letters", "discard", "--all")
    arrive(r, [2, 3])


def test_a_letter_that_parked_no_key_waits_for_a_person(parking):
    r = parking({"dead_letters": {"on_poison": "dead_letter"}})
    r.insert("placed" + TOO_LARGE, "cancelled")
    arrive(r, ["cancelled"])
    r.pipeline["dead_letters"] = {"retry_first_ms": 100}
    restart(r).insert("parked" + TOO_LARGE, key="other")
    letters(r, 2)
    mend(r)
    restart(r)
    arrive(r, ["cancelled", "parked"])
    r.insert("later")
    arrive(r, ["cancelled", "parked", "later"])
    wait_until(lambda: len(r.sql("SELECT FROM outrider.dead_letters")) == 1, 30, "one letter")


@pytest.mark.parametrize("selection", ["--all", "--type", "--key"])
def test_a_discard_takes_only_the_refused_event_and_its_followers_are_sent(parking, selection):
    r = parking(SLOW)
    r.insert("0" + TOO_LARGE, key="k0")
    r.numbers(300)
    letters(r, 301)
    value = {"--all": [], "--type": [r.topic], "--key": ["k0"]}[selection]
    assert obeyed(r.relay, "dead-letters", "discard", selection, *value)["discarded"] == 1
    arrive(r, range(1, 301))


def test_a_follower_is_discarded_only_by_its_number_or_by_its_key_and_consent(parking):
    r = parking(SLOW)
    r.insert("1" + TOO_LARGE, "2", "3", "4")
    ids = [event_id for _, _, _, event_id, _ in letters(r, 4)]
    for words in (["--all", "--accept-loss"], ["--reason", "key_parked"]):
        code, _, errors = command(r.relay, "dead-letters", "discard", *words)
        assert code == EXIT_USAGE and "--key and --accept-loss" in errors
    assert obeyed(r.relay, "dead-letters", "discard", "--id", ids[1])["discarded"] == 0
    assert obeyed(r.relay, "dead-letters", "discard", "--number", "2")["discarded"] == 1
    everything = ("--key", "k", "--accept-loss")
    assert obeyed(r.relay, "dead-letters", "discard", *everything)["discarded"] == 3
    r.insert("5")
    arrive(r, [5])


@GUARANTEES
def test_many_keys_are_released_in_order_beside_one_that_stays(parking, delivery):
    r = parking(merged(delivery, {"dead_letters": {"burst": 1_000, "retry_first_ms": 500_000}}))
    r.insert("0" + "x" * 1_100_000, "0", key="stays")
    r.numbers(300, keys=300, filler=9_000)
    r.numbers(900, start=301, keys=300)
    r.wait_confirmed(60)
    letters(r, 1_202)
    mend(r)
    restart(r)
    left = "SELECT count(*) FROM outrider.dead_letters"
    wait_until(lambda: r.sql(left) == [(2,)], 60, "the release")
    wait_until(lambda: r.relay.metric("outbox_parked_keys") == 1, 30, "the keys to be free")
    numbers = [int(record.value.split()[0]) for record in committed(r)]
    in_key_order = sorted(numbers, key=lambda number: number % 300)
    assert in_key_order == sorted(range(1, 1_201), key=lambda number: number % 300)
