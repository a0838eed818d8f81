"""The seeded script of the Kafka proxy: any request may be refused, delayed or dropped.

Only errors that a real broker can give for that request, and that pass by themselves, are drawn. So
the relay has to outlast all of them without an exit or a dead letter.
"""

import collections
import random
import time

from support.proxies.kafka_errors import Error
from support.proxies.kafka_proxy import PASS, Action

_PARTITION = (Error.NOT_LEADER_OR_FOLLOWER, Error.KAFKA_STORAGE_ERROR)
_COORDINATOR_GONE = (Error.NOT_COORDINATOR, Error.COORDINATOR_NOT_AVAILABLE)
_COORDINATOR = (
    *_COORDINATOR_GONE,
    Error.COORDINATOR_LOAD_IN_PROGRESS,
    Error.CONCURRENT_TRANSACTIONS,
)
# Errors of a broker that has changed nothing.
_REFUSALS = {
    "Produce": (*_PARTITION, Error.NOT_ENOUGH_REPLICAS),
    "Fetch": _PARTITION,
    "ListOffsets": (*_PARTITION, Error.LEADER_NOT_AVAILABLE),
    "Metadata": (Error.LEADER_NOT_AVAILABLE,),
    "FindCoordinator": (Error.COORDINATOR_NOT_AVAILABLE,),
    "InitProducerId": _COORDINATOR,
    "AddPartitionsToTxn": _COORDINATOR,
    "EndTxn": _COORDINATOR,
    "CreateTopics": (Error.NOT_CONTROLLER, Error.REQUEST_TIMED_OUT),
}
# Errors of a broker that has written, and gave up waiting for its followers or lost its role.
_FAILURES = {
    "Produce": (
        Error.REQUEST_TIMED_OUT,
        Error.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        Error.NOT_LEADER_OR_FOLLOWER,
    ),
    "InitProducerId": _COORDINATOR_GONE,
    "AddPartitionsToTxn": _COORDINATOR_GONE,
    "EndTxn": _COORDINATOR_GONE,
    "CreateTopics": (Error.REQUEST_TIMED_OUT,),
}
# Frequent requests get a small share, or nothing would get through.
_SHARES = {
    "Produce": 0.05,
    "ApiVersions": 0.05,
    "Metadata": 0.08,
    "AddPartitionsToTxn": 0.12,
    "EndTxn": 0.2,
}
_RARE_SHARE = 0.25
_QUIET_S = 2
_NEW_TOPIC_S = 2
_WAIT_MAX_S = 0.25
EFFECTS = ("refuse", "fail", "drop_request", "drop_response", "delay", "hold")


class ProtocolFaults:
    """The seed and a request's ordinal within its API decide the draw.

    counts: {"API effect": faults that reached the client}. producer_of: {partition: producer id}.
    """

    def __init__(self, seed):
        self.counts = collections.Counter()
        self.producer_of = {}
        self.producer_returns = 0  # Shows that several producers were at work together.
        self.batches = collections.Counter()  # By topic.
        self._seed = seed
        self._ordinals = collections.Counter()
        self._last_batch = {}
        self._created = {}
        self._shown = set()  # (broker, topic)

    def __call__(self, request):
        action = self._draw(request)
        self._observe(request, action or PASS)
        return action

    def _draw(self, request):
        self._ordinals[request.api] += 1
        dice = random.Random(f"{self._seed} {request.api} {self._ordinals[request.api]}")
        if dice.random() >= self._share(request):
            return None
        refusals, failures = self.errors(request)
        weights = (6 * bool(refusals), 3 * bool(failures), 0.5, 0.5, 3, 3)
        (effect,) = dice.choices(EFFECTS, weights)
        wait_s = dice.uniform(0.01, _WAIT_MAX_S)
        if effect in ("delay", "hold"):
            return Action(**{effect: wait_s})
        value = dice.choice({"refuse": refusals, "fail": failures}.get(effect, (True,)))
        # Bad news that comes late lets the client send more behind the failed request.
        return Action(**{effect: value}, hold=dice.choice((0, wait_s)))

    def count(self, request, action):
        effect = next(effect for effect in EFFECTS if getattr(action, effect))
        self.counts[f"{request.api} {effect}"] += 1

    def errors(self, request):
        """(refusals, failures) that a broker could answer to this request now."""
        if request.api == "InitProducerId" and not request.body["TransactionalId"]:
            return (Error.COORDINATOR_LOAD_IN_PROGRESS,), ()
        topics = _topics(request)
        if request.api == "Metadata" and not topics:
            return (), ()
        refusals = _REFUSALS.get(request.api, ())
        if topics and all(self._may_lag(request.broker_port, topic) for topic in topics):
            refusals += (Error.UNKNOWN_TOPIC_OR_PARTITION,)
        return refusals, _FAILURES.get(request.api, ())

    def _may_lag(self, broker, topic):
        """A broker may not have heard of a new topic yet, but it never forgets one."""
        return _since(self._created, topic) < _NEW_TOPIC_S and (broker, topic) not in self._shown

    def _share(self, request):
        # A producer's first batch to a partition, or its first after a pause, is a rare request.
        if request.api == "Produce" and _since(self._last_batch, _writer(request)) > _QUIET_S:
            return _RARE_SHARE
        return _SHARES.get(request.api, _RARE_SHARE)

    def _observe(self, request, action):
        if action.refuse != Error.UNKNOWN_TOPIC_OR_PARTITION:
            everything = request.api == "Metadata" and request.body["Topics"] is None
            shown = self._created.keys() & (self._created if everything else _topics(request))
            self._shown.update((request.broker_port, topic) for topic in shown)
        if request.api == "Produce":
            self._last_batch[_writer(request)] = time.monotonic()
            partition = request.topic, request.partition
            self.producer_returns += 0 <= request.producer_id < self.producer_of.get(partition, 0)
            self.producer_of[partition] = request.producer_id
            self.batches[request.topic] += 1
        elif request.api == "CreateTopics":
            for topic in request.body["Topics"]:
                self._created.setdefault(topic["Name"], time.monotonic())


def _since(times, key):
    return time.monotonic() - times.get(key, float("-inf"))


def _writer(request):
    return request.producer_id, request.producer_epoch, request.topic, request.partition


def _topics(request):
    match request.api:
        case "Produce":
            return [request.topic]
        case "Metadata" | "ListOffsets":
            return [topic["Name"] for topic in request.body["Topics"] or ()]
        case "DescribeConfigs":
            return [resource["ResourceName"] for resource in request.body["Resources"]]
    return []
