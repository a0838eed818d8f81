"""The kinds of fault, and the episodes that a seed makes of them."""

import dataclasses
import itertools
import math
import random

from audit.plan import AT_LEAST_ONCE, PLUGINS, POLLING, EpisodePlan

MODES = (*PLUGINS, POLLING)
# An episode must fit in SQS's deduplication window: a restarted server may replay all of it.
_STEPS_MAX = 70


@dataclasses.dataclass(frozen=True)
class Kind:
    """`weight` is its share of the faults; `effect` names what its function counts and returns."""

    weight: int
    title: str
    effect: str


_COMMON = {
    "relay_kill": Kind(7, "SIGKILL of the relay", "processes killed"),
    "relay_stop": Kind(1, "SIGTERM of the relay, and start", "clean exits"),
    "postgres_restart": Kind(1, "fast restart of PostgreSQL", "sessions of the relay ended"),
    "postgres_crash": Kind(2, "immediate stop of PostgreSQL", "sessions of the relay ended"),
}
KINDS = {
    "rabbitmq": {
        **_COMMON,
        "leader_kill": Kind(2, "SIGKILL of the leader's node", "new leaders"),
        "memory_alarm": Kind(2, "memory alarm", "connections blocked"),
        "disk_alarm": Kind(2, "disk alarm", "connections blocked"),
        "exchange_deleted": Kind(2, "the exchange is deleted", "channels closed"),
        "binding_deleted": Kind(2, "the binding is deleted", "messages returned"),
        "queue_full": Kind(5, "the queue is full and rejects", "messages rejected"),
        "link_cut": Kind(5, "the connection is reset", "new connections"),
        "link_half_open": Kind(1, "the connection goes silent", "new connections"),
        "broker_closes": Kind(2, "the broker closes the connection", "connections closed"),
    },
    "sqs": {
        **_COMMON,
        "entries_fail": Kind(7, "some entries of each batch fail", "entries failed"),
        "entries_omitted": Kind(2, "entries are missing from the answer", "entries omitted"),
        "throttling": Kind(5, "throttling", "requests refused"),
        "server_errors": Kind(3, "status 500", "requests refused"),
        "answers_lost": Kind(5, "batches are stored, their answers lost", "answers lost"),
        "server_freeze": Kind(1, "SIGSTOP of the server past the timeout", "requests held"),
    },
    "webhook": {
        **_COMMON,
        "redirects": Kind(1, "status 301, 302, 307 and 308", "requests failed"),
        "gone": Kind(1, "status 410", "requests failed"),
        "forbidden": Kind(2, "status 401, 403, 404 and 405", "requests failed"),
        "outage": Kind(2, "status 408, 429, 502, 503 and 504", "requests failed"),
        "retry_after": Kind(4, "status 429 or 503 with Retry-After", "pauses"),
        "refusals": Kind(3, "status 400, 413, 415 and 422 for one event each", "dead letters"),
        "server_errors": Kind(2, "status 500 for all", "requests failed"),
        "one_crashes": Kind(1, "status 500 for one event", "dead letters"),
        "some_fail": Kind(3, "three requests in ten fail", "requests failed"),
        "hangs": Kind(1, "no answer past the timeout", "requests held"),
        "broken_answers": Kind(3, "answers that are cut off or endless", "answers"),
        "down": Kind(2, "the endpoint stops listening", "connections dropped"),
    },
    "nats": {
        **_COMMON,
        "leader_kill": Kind(4, "SIGKILL of the stream's leader", "new leaders"),
        "leader_steps_down": Kind(1, "the leader steps down", "new leaders"),
        "partition": Kind(2, "the relay's node is cut off from its cluster", "new connections"),
        "stream_full": Kind(3, "the stream is full and refuses", "messages refused"),
        "link_cut": Kind(2, "the connection is reset", "new connections"),
        "link_half_open": Kind(1, "the connection goes silent", "new connections"),
    },
}


@dataclasses.dataclass(frozen=True)
class Step:
    kind: str
    settle: bool  # The relay catches up first; otherwise the fault may meet the last one's replay.
    burst: int  # Rows committed just before, so that each key has several waiting.
    aim_s: float  # From that commit to the fault.
    hold_s: float
    relay_too: bool  # The relay is killed while a fault of the broker lasts.
    seed: int  # For the fault's own choices.


def make(sink, seed, faults, only=(), modes=MODES):
    """At least so many faults. Each episode deals from a deck of its own, so none misses a kind."""
    dice = random.Random(f"{sink} {seed}")
    deck = [
        name
        for name, kind in KINDS[sink].items()
        if name in only or not only
        for _ in range(kind.weight)
    ]
    episodes = len(modes) * math.ceil(faults / _STEPS_MAX / len(modes))
    size = math.ceil(faults / episodes)
    plans = []
    for mode in itertools.islice(itertools.cycle(modes), episodes):
        names = []
        while len(names) < size:
            names += dice.sample(deck, len(deck))
        if len(set(deck)) <= size < len(deck):
            # A short episode takes each kind once before any is repeated.
            names = list(dict.fromkeys(names)) + names
        steps = [_step(name, dice) for name in names[:size]]
        plans.append(EpisodePlan(len(plans), mode, AT_LEAST_ONCE, steps))
    return plans


def _step(kind, dice):
    return Step(
        kind,
        settle=dice.random() < 0.4,
        burst=dice.randint(48, 120),
        aim_s=dice.uniform(0, 0.04),
        hold_s=dice.uniform(0.05, 0.4),
        relay_too=dice.random() < 0.15,
        seed=dice.getrandbits(32),
    )
