"""One bad row, route or topic among sound ones, for each sink, guarantee and policy.

Only the bad rows are held up or become dead letters, and after the repair all of them arrive.
"""

import collections
import contextlib
import dataclasses
import itertools
import re
from collections.abc import Callable

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.control import command, obeyed, socket_in
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_POISON
from support.rigs.rig import first_appearances, merged
from support.servers.elasticmq import SqsDestination
from support.servers.erlang import binary
from support.servers.guarded_kafka import GuardedKafka

PATIENCE_S = 120
ROWS = range(1, 41)
BAD_KEY = "k1"
OF_BAD_KEY = [number for number in ROWS if number % 5 == 1]
POLICIES = {
    "dead_letter": {"on_poison": "dead_letter", "on_topic_error": "dead_letter"},
    "park_key": {"on_poison": "park_key", "on_topic_error": "dead_letter"},
    "stop": {"on_poison": "stop", "on_topic_error": "stop"},
    "wait": {"on_topic_error": "wait"},
}


def key_of(number):
    return f"k{number % 5}"


@dataclasses.dataclass
class Fault:
    """The bad rows, which all have BAD_KEY, and what makes them bad."""

    repair: Callable[[], object]
    rows: tuple = (11, 21)
    event_type: str | None = None
    filler: int = 0
    retry_flags: tuple = ()


class Site:
    """A rig that routes by event type. A subclass has declare() and numbers_in() for its broker."""

    def __init__(self, rig, cleanups):
        self.rig = rig
        self.cleanups = cleanups
        self.sound = f"{rig.topic}.placed"
        self.topics = []
        socket_in(rig.relay)
        self.configure(route={"topic": "", "replacement": "${routedByValue}"})

    def configure(self, **sections):
        self.rig.pipeline.update(merged(self.rig.pipeline, sections))
        self.rig.relay.write_config()

    def add_topic(self, topic, **options):
        self.declare(topic, **options)
        self.topics.append(topic)

    def route_all_to_the_sound_topic(self):
        self.rig.pipeline["route"] = {"topic": self.sound}
        self.rig.relay.write_config()
        if self.rig.relay.running():
            obeyed(self.rig.relay, "reload")

    def illegal_name(self):
        self.add_topic(self.sound)
        return Fault(self.route_all_to_the_sound_topic, event_type="no\nname")

    def missing_topic(self):
        self.add_topic(self.sound)
        absent = f"{self.rig.topic}-absent"
        return Fault(lambda: self.add_topic(absent), event_type=absent)


class KafkaSite(Site):
    def __init__(self, fixture, cleanups):
        self.kafka = fixture("guarded_kafka")
        over = {"kafka": {**self.kafka.client(), "topics": {"create": False}}}
        super().__init__(fixture("rig")(kafka=self.kafka, create_topic=False, over=over), cleanups)

    def declare(self, topic, **options):
        self.kafka.create_topics(topic, partitions=2, **options)

    def numbers_in(self, topic):
        records = Consumer(self.kafka.bootstrap_servers, read_committed=True).read(topic)
        return [int(record.value.split()[0]) for record in records]

    def too_large(self):
        def raise_limit():
            self.kafka.admin.alter_topic(self.sound, {"max.message.bytes": "500000"})
            if self.rig.relay.running():
                obeyed(self.rig.relay, "restart")  # The relay remembers a topic's settings.

        self.add_topic(self.sound, config={"max.message.bytes": "20000"})
        self.configure(kafka={"properties": {"compression.type": "none"}})
        return Fault(raise_limit, filler=50_000)

    def misspelt_type(self):
        self.add_topic(self.sound)
        return Fault(
            self.route_all_to_the_sound_topic,
            rows=(1, 21),
            event_type=self.sound.replace(".", "_"),
            retry_flags=("--topic", self.sound),
        )

    def forbidden_topic(self):
        forbidden = f"{self.rig.topic}-forbidden"
        self.add_topic(self.sound)
        self.add_topic(forbidden)
        self.kafka.forbid(forbidden)
        return Fault(lambda: self.kafka.allow(forbidden), event_type=forbidden)


class QueueSite(Site):
    """Reading a queue empties it, so what was read is kept here."""

    def __init__(self, fixture, destination, cleanups):
        super().__init__(fixture("sink_rig")(destination, create_topic=False), cleanups)
        self.broker = destination
        self._taken = collections.defaultdict(list)

    def declare(self, topic, **options):
        self.broker.declare(topic, **options)
        self.cleanups.callback(self.broker.delete, topic)

    def numbers_in(self, topic):
        self._taken[topic] += [int(each.value.split()[0]) for each in self.broker.take(topic)]
        return self._taken[topic]


class SqsSite(QueueSite):
    def __init__(self, fixture, cleanups):
        super().__init__(fixture, SqsDestination(fixture("elasticmq")), cleanups)
        self.sound = self.rig.topic


class RabbitSite(QueueSite):
    def __init__(self, fixture, cleanups):
        super().__init__(fixture, fixture("rabbit"), cleanups)
        self.configure(rabbitmq={"confirm_timeout_ms": 120_000})

    def route_fault(self, open_route):
        """Opens the route of each sound key; the repair opens the last one."""
        for key in {key_of(number) for number in ROWS} - {BAD_KEY}:
            open_route(key)
        return Fault(lambda: open_route(BAD_KEY), rows=tuple(OF_BAD_KEY))

    def too_large(self):
        def set_limit(size):
            self.broker.eval(f"application:set_env(rabbit, max_message_size, {size})")
            self.broker.eval(f"persistent_term:put(max_message_size, {size})")  # RabbitMQ 4's copy.

        def raise_limit():
            set_limit(2**22)
            self.cleanups.callback(set_limit, 2**20)
            self.broker.close_connections()  # A channel keeps the limit that it was opened with.

        self.add_topic(self.sound)
        return Fault(raise_limit, filler=2**20)

    def unbound_key(self):
        def bind(key):
            with self.broker.channel() as channel:
                channel.queue_bind(self.sound, self.sound, key)

        self.add_topic(self.sound, binding=None)
        self.configure(rabbitmq={"routing_key": "${key}"})
        return self.route_fault(bind)

    def unbound_header(self):
        def bind(key):
            with self.broker.channel() as channel:
                channel.queue_bind(self.sound, self.sound, arguments={"key": key})

        self.add_topic(self.sound, exchange_type="headers", binding=None)
        return self.route_fault(bind)

    def missing_exchange_of_a_key(self):
        def declare(key):
            with self.broker.channel() as channel:
                channel.exchange_declare(f"{self.sound}.{key}", "fanout", auto_delete=True)
                channel.queue_bind(self.sound, f"{self.sound}.{key}")

        self.add_topic(self.sound, binding=None)
        self.configure(rabbitmq={"exchange": "${topic}.${key}"})
        return self.route_fault(declare)

    def forbidden_key(self):
        user, allowed = self.rig.topic, []

        def allow(key):
            allowed.append(key)
            terms = (user, "/", self.sound, "|".join(allowed), ".*", "test")
            arguments = ", ".join(map(binary, terms))
            self.broker.eval(f"rabbit_auth_backend_internal:set_topic_permissions({arguments})")
            if key == BAD_KEY:
                self.broker.close_connections()

        self.add_topic(self.sound)
        self.broker.add_user(user, "secret")
        self.configure(rabbitmq={"routing_key": "${key}", "username": user, "password": "secret"})
        return self.route_fault(allow)


SITES = {"kafka": KafkaSite, "rabbitmq": RabbitSite, "sqs": SqsSite}
GUARANTEES = {"kafka": ["at_least_once", "exactly_once"]}
ROW_FAULTS = {
    "kafka": ["illegal_name", "too_large", "misspelt_type"],
    "rabbitmq": ["illegal_name", "too_large"],
    "sqs": ["illegal_name"],
}
DESTINATION_FAULTS = {
    "kafka": ["missing_topic", "forbidden_topic"],
    "rabbitmq": [
        "missing_topic",
        "unbound_key",
        "unbound_header",
        "missing_exchange_of_a_key",
        "forbidden_key",
    ],
    "sqs": ["missing_topic"],
}
BY_DEFAULT = [
    ("rabbitmq", "at_least_once", "unbound_key", "dead_letter"),
    ("rabbitmq", "at_least_once", "unbound_key", "park_key"),
]


def cases():
    for sink in SITES:
        for case in itertools.product(
            [sink],
            GUARANTEES.get(sink, ["at_least_once"]),
            ROW_FAULTS[sink] + DESTINATION_FAULTS[sink],
            POLICIES,
        ):
            *_, fault, policy = case
            if policy != "wait" or fault in DESTINATION_FAULTS[sink]:
                yield pytest.param(*case, marks=() if case in BY_DEFAULT else pytest.mark.full)


@pytest.fixture(scope="module")
def guarded_kafka():
    with GuardedKafka() as kafka:
        yield kafka


@pytest.fixture
def site(request, sink):
    with contextlib.ExitStack() as cleanups:
        yield SITES[sink](request.getfixturevalue, cleanups)


def write(site, fault):
    """Four rows to a transaction."""
    rows = [
        (
            (fault.event_type or site.sound) if number in fault.rows else site.sound,
            key_of(number),
            f"{number} " + "x" * (fault.filler if number in fault.rows else 0),
        )
        for number in ROWS
    ]
    insert = "INSERT INTO outbox (event_type, aggregate_id, payload) VALUES %s, %s, %s, %s"
    for first in range(0, len(rows), 4):
        site.rig.sql(insert, rows[first : first + 4])


def letters(rig):
    found = rig.sql(
        "SELECT split_part(outbox.payload, ' ', 1)::int FROM outrider.outbox_dead_letters"
        " JOIN outbox ON event_id = outbox.id::text ORDER BY 1"
    )
    return [number for (number,) in found]


def assert_arrived(site, expected, guarantee, late=()):
    """Exactly these rows, in order per topic and key; `late` ones behind the rest of their key."""

    def complete():
        seen = [site.numbers_in(topic) for topic in site.topics]
        return set(itertools.chain(*seen)) >= set(expected) and seen

    by_topic = wait_until(complete, PATIENCE_S, "the rows to arrive", 0.2)
    if guarantee != "exactly_once":
        by_topic = [first_appearances(numbers) for numbers in by_topic]
    assert sorted(itertools.chain(*by_topic)) == sorted(expected)
    for numbers, key in itertools.product(by_topic, map(key_of, range(5))):
        own = [number for number in numbers if key_of(number) == key]
        assert own == sorted(own, key=lambda number: (number in late, number))


@pytest.mark.parametrize(("sink", "guarantee", "kind", "policy"), list(cases()))
def test_only_the_bad_rows_suffer(site, sink, guarantee, kind, policy):
    rig, relay = site.rig, site.rig.relay
    fault = getattr(site, kind)()
    site.configure(
        delivery={"guarantee": guarantee},
        dead_letters={**POLICIES[policy], "automatic_retry": "off"},
    )
    rig.start(timeout_s=PATIENCE_S)
    write(site, fault)
    late = ()

    if policy == "stop":
        assert relay.wait(PATIENCE_S) == (
            EXIT_POISON if kind in ROW_FAULTS[sink] else EXIT_CONFIGURATION
        )
        fault.repair()
        wait_until(lambda: not rig.slot_state()["active"], PATIENCE_S, "the slot to be free")
        rig.start(timeout_s=PATIENCE_S)
    elif policy == "wait":
        ((first,),) = rig.sql(
            "SELECT id::text FROM outbox WHERE payload = %s", (f"{fault.rows[0]} ",)
        )
        wait_until(lambda: first in relay.get("/status")[1], PATIENCE_S, "the event to be named")
        wait_until(lambda: relay.get("/readyz")[0] == 503, PATIENCE_S, "not ready")
        fault.repair()
    else:
        followers = [number for number in OF_BAD_KEY if number >= fault.rows[0]]
        # Kafka parks a key only in its letter's topic, and the sound rows may have another.
        parks_them = policy == "park_key" and (sink != "kafka" or not fault.event_type)
        dead = followers if parks_them else list(fault.rows)
        rig.wait_confirmed(PATIENCE_S)
        assert letters(rig) == dead
        assert_arrived(site, set(ROWS) - set(dead), guarantee)
        assert sink == "kafka" or relay.log_text().count(" walsender_pid=") == 1
        relay.wait_ready(PATIENCE_S)

        fault.repair()
        relay.wait_ready(PATIENCE_S)
        # A broker, or the relay, may take a moment to learn of the repair.
        retry = ("dead-letters", "retry", "--all", *fault.retry_flags)
        wait_until(lambda: command(relay, *retry)[0] == 0, PATIENCE_S, "a complete retry", 0.5)
        late = () if parks_them else dead

    rig.wait_confirmed(PATIENCE_S)
    assert_arrived(site, ROWS, guarantee, late)
    if policy != "stop":
        wait_until(lambda: not letters(rig), PATIENCE_S, "the dead letters to be removed")
    relay.wait_ready(PATIENCE_S)
    assert not re.search(rf"\b{BAD_KEY}\b", relay.log_text())
