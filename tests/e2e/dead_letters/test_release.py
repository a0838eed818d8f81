"""A parked key is released to Kafka in batches, beside the other keys.

With `-s -m full`, the first test prints its figures for 10,000 parked events.
"""

import contextlib
import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer, Tail
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.busy_key import BUSY, BusyKey
from support.rigs.control import command, obeyed, socket_in
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, arrive, letters
from support.rigs.neighbours import outrider
from support.rigs.receipts import PLAIN
from support.rigs.relay import EXIT_OK, EXIT_POISON, binary, environment
from support.rigs.rig import Rig, first_appearances, merged
from support.servers import successors

PARKING = {
    "route": {"topic": "", "replacement": "${routedByValue}"},
    "dead_letters": {"automatic_retry": "off"},
}
AUTOMATIC = {"dead_letters": {"automatic_retry": "on", "retry_first_ms": 300_000}}
#: Hexadecimal digits, which still take about so many bytes under lz4.
NOISE = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, {} / 32) AS i)"
RELEASE = ("dead-letters", "release", BUSY)


@pytest.fixture
def proxy(victim_kafka):
    with KafkaProxy(victim_kafka.bootstrap_servers) as made:
        yield made


@pytest.fixture
def parked(victim_postgres, victim_kafka, proxy):
    """Makes a running rig with the events 0 to `count` - 1 of BUSY parked.

    The topic takes the first once allow_first() was called. `too_large` is an event that it never
    takes. With `two_topics`, the odd events go to a second one, which treats its first alike.
    """

    def make(over, count, too_large=None, two_topics=False):
        kafka = {"bootstrap_servers": proxy.bootstrap_servers, "topics": {"create": False}}
        over = merged(merged(PARKING, {"kafka": kafka}), over)
        r = Rig(victim_postgres, victim_kafka, create_topic=False, over=over, tell=True)
        stack.callback(r.close)
        socket_in(r.relay)
        r.topics = [r.topic, r.topic + "-odd"] if two_topics else [r.topic]
        for topic in r.topics:
            r.kafka.create_topics(topic, partitions=1, config={"max.message.bytes": 100_000})
        r.start()
        r.sql(
            "INSERT INTO outbox (aggregate_id, event_type, payload)"
            " SELECT %(key)s, (%(topics)s)[1 + n %% cardinality(%(topics)s)], n || CASE"
            f" WHEN n < cardinality(%(topics)s) THEN ' ' || {NOISE.format(200_000)}"
            f" WHEN n = %(too_large)s THEN ' ' || {NOISE.format(600_000)} ELSE '' END"
            " FROM generate_series(0, %(count)s - 1) AS n",
            {"key": BUSY, "topics": r.topics, "too_large": too_large, "count": count},
        )
        r.wait_confirmed(60)
        letters(r, count)
        return r

    with contextlib.ExitStack() as stack:
        yield make


def allow_first(r, size=400_000):
    for topic in r.topics:
        r.kafka.admin.alter_topic(topic, {"max.message.bytes": size})


def restart(r):
    """The relay reads the topic's settings anew."""
    assert r.relay.stop() == EXIT_OK
    r.start()


def committed(r, topic):
    records = Consumer(r.kafka.bootstrap_servers, read_committed=True).read(topic)
    return [int(each.value.split()[0]) for each in records if each.key == BUSY.encode()]


def letters_left(r):
    return r.sql("SELECT count(*) FROM outrider.dead_letters")[0][0]


def wait_no_letters(r):
    wait_until(lambda: letters_left(r) == 0, 60, "the letters to be removed")


def in_background(r, *words):
    return subprocess.Popen(
        [binary(), *words, "-c", r.relay.config_path], env=environment(), stdout=subprocess.DEVNULL
    )


def by_command(r):
    obeyed(r.relay, *RELEASE)


def by_itself(r):
    obeyed(r.relay, "reload")
    wait_until(lambda: r.relay.metric("outbox_parked_keys") == 0, 120, "the key to be free", 0.2)


@pytest.mark.alone
@GUARANTEES
@pytest.mark.parametrize("release", [by_command, by_itself])
@pytest.mark.parametrize("count", [2_500, pytest.param(10_000, marks=pytest.mark.full)])
def test_a_release_ends_while_events_keep_coming_and_delays_no_other_key(
    parked, proxy, delivery, release, count
):
    r = parked(merged(delivery, AUTOMATIC), count, two_topics=True)
    allow_first(r)
    proxy.script = lambda _request: Action(hold=0.02)
    with Tail(r.kafka.bootstrap_servers, r.topic) as tail:

        def arrivals():
            return {int(record.value.split()[0]): at for record, at in tail.arrivals()}

        def is_followed():
            r.sql("INSERT INTO outbox (event_type, payload) VALUES (%s, '-1')", (r.topic,))
            return arrivals()

        wait_until(is_followed, 60, "the consumer to begin", 0.2)
        with BusyKey(r.cluster.connect(r.dbname), r.topics, count, arrivals) as busy:
            busy.assert_other_key_is_not_delayed(f"release of {count} events", lambda: release(r))
            assert letters_left(r) == 0
    r.wait_confirmed(60)
    wanted = [*range(count), *busy.written]
    assert [committed(r, topic) for topic in r.topics] == [wanted[::2], wanted[1::2]]


@GUARANTEES
@pytest.mark.parametrize("codec", ["none", "lz4"], ids=["by_the_relay", "by_the_broker"])
def test_a_release_stops_at_a_letter_that_is_refused_within_a_batch(parked, delivery, codec):
    over = merged(delivery, {"kafka": {"properties": {"compression.codec": codec}}})
    r = parked(over, 600, too_large=300)
    allow_first(r)
    restart(r)
    code, lines, _errors = command(r.relay, *RELEASE)
    assert (code, lines[-1]["delivered"], lines[-1]["refused"]) == (EXIT_POISON, 300, 1)
    arrive(r, range(300))
    wait_until(lambda: letters_left(r) == 300, 60, "the delivered letters to be removed")
    assert [attempts for *_, attempts in letters(r, 300)] == [1] + [0] * 299
    allow_first(r, 1_000_000)
    restart(r)
    obeyed(r.relay, *RELEASE)
    arrive(r, range(600))
    wait_no_letters(r)


@contextlib.contextmanager
def crash_behind_lock(r, locking_sql):
    """Holds a lock, and kills the relay once it waits for it. Its statement is not carried out."""
    waiting = (
        "FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
    )
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as holder:
        holder.cursor().execute(locking_sql)
        yield
        wait_until(lambda: r.sql("SELECT 1 " + waiting), 60, "the relay to wait")
        r.relay.kill()
        r.sql("SELECT pg_terminate_backend(pid, 30000) " + waiting)


def crash_before_removal(r, event):
    return crash_behind_lock(
        r, f"SELECT FROM outrider.dead_letters WHERE index_in_transaction = {event} FOR UPDATE"
    )


def test_exactly_once_reads_on_while_followers_are_stored_and_a_crash_loses_none(parked):
    r = parked(EXACTLY_ONCE, 1)
    assert r.relay.stop() == EXIT_OK
    r.sql(f"ALTER TABLE outbox ALTER event_type SET DEFAULT '{r.topic}'")
    r.insert("other", key="other")
    r.insert("1", "2", "3", key=BUSY)
    with crash_behind_lock(r, "LOCK outrider.dead_letters IN SHARE MODE"):
        r.start()
        wait_until(lambda: r.relay.metric("outbox_dead_letters_total") == 3, 30, "all followers")
        arrive(r, ["other"])
    r.start().wait_confirmed(60)
    letters(r, 4)
    arrive(r, ["other"])


@GUARANTEES
def test_a_crash_before_a_batch_is_removed_repeats_it_only_under_at_least_once(parked, delivery):
    r = parked(delivery, 1_500)
    allow_first(r)
    with crash_before_removal(r, 500):
        release = in_background(r, *RELEASE)
    release.wait(60)
    assert 500 in committed(r, r.topic) and letters_left(r) == 1_499
    r.start()
    obeyed(r.relay, *RELEASE)
    wait_no_letters(r)
    seen = committed(r, r.topic)
    assert (seen if delivery else first_appearances(seen)) == list(range(1_500))


@pytest.mark.full
def test_adopt_leaves_out_a_batch_that_was_committed_before_a_crash(init_rig):
    r = init_rig(PLAIN, over=merged(EXACTLY_ONCE, PARKING))
    r.pipeline["route"] = {"replacement": "${routedByValue}"}
    r.configure({}).init().start()
    r.sql(
        "INSERT INTO outbox (aggregate_id, event_type, payload)"
        " SELECT %s, %s, n || repeat(' ', CASE WHEN n IN (0, 7) THEN 2000000 ELSE 0 END)"
        " FROM generate_series(0, 9) AS n",
        (BUSY, r.topic),
    )
    letters(r, 10)
    r.wait_confirmed()
    obeyed(r.relay, "dead-letters", "discard", "--number", "1")
    with crash_before_removal(r, 4):
        release = in_background(r, *RELEASE)
    release.wait(60)
    assert (committed(r, r.topic), letters_left(r)) == ([1, 2, 3, 4, 5, 6], 8)
    with successors.restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
        outrider("adopt", "--apply", "--force", "-c", r.relay.config_path)
        left = new.query("SELECT number FROM outrider.dead_letters ORDER BY 1", dbname=r.dbname)
        assert left == [(8,), (9,), (10,)]


def test_a_crash_after_a_letter_that_was_sent_ahead_keeps_those_before_it(parked):
    r = parked(EXACTLY_ONCE, 10)
    with crash_before_removal(r, 7):
        retry = in_background(r, "dead-letters", "retry", "--ahead", "--number", "8")
    retry.wait(60)
    allow_first(r)
    r.start()
    obeyed(r.relay, *RELEASE)
    arrive(r, [7, 0, 1, 2, 3, 4, 5, 6, 8, 9])


@pytest.mark.parametrize("fate", ["drop_request", "drop_response"])
def test_a_batch_whose_commit_is_in_doubt_arrives_once(parked, proxy, fate):
    r = parked(EXACTLY_ONCE, 1_500)
    allow_first(r)
    doubts = []

    def script(request):
        """Withholds the batch's commit, or its answer, until the relay has a new producer."""
        if request.api == "Produce" and request.record_count > 100 and not doubts:
            doubts.append("sent")
        if request.api == "InitProducerId" and doubts:
            doubts.append("replaced")
        if request.api != "EndTxn" or not doubts or "replaced" in doubts:
            return None
        doubts.append("withheld")
        return Action(**{fate: True})

    proxy.script = script
    release = in_background(r, *RELEASE)
    wait_until(lambda: "withheld" in doubts, 60, "the batch's commit")
    r.sql("SELECT pg_terminate_backend(%s)", (r.slot_state()["active_pid"],))
    assert release.wait(120) == EXIT_OK
    assert "replaced" in doubts
    arrive(r, range(1_500))
    wait_no_letters(r)


@GUARANTEES
def test_a_stop_within_a_release_repeats_nothing(parked, proxy, delivery):
    r = parked(delivery, 3_500)
    allow_first(r)
    sizes = []

    def script(request):
        sizes.append(request.record_count or 0)
        return Action(hold=0.3 if sizes[-1] > 100 else 0)

    proxy.script = script
    release = in_background(r, *RELEASE)
    wait_until(lambda: any(size > 100 for size in sizes), 60, "a batch")
    assert r.relay.stop() == EXIT_OK
    release.wait(60)
    assert 0 < letters_left(r) < 3_500
    proxy.script = None
    r.start()
    obeyed(r.relay, *RELEASE)
    arrive(r, range(3_500))
