"""A quorum queue on three RabbitMQ nodes, and its faults. It is read when they are over."""

import itertools
import random
import time

from audit.sinks.amqp_tap import AmqpTap, Wire
from audit.sinks.episode import PATIENCE_S
from support.cleanup import wait_until
from support.servers.rabbitmq import RabbitCluster

_LATENCY_S = 0.004  # Each way; without it a message is hardly ever in flight.
_NO_LIMIT = 10**9


def as_judged(message):
    return message.message_id, message.headers.get("key"), message.value


class Broker:
    deduplicates = False
    env = {}
    rate = 100

    def __init__(self):
        self._cluster = RabbitCluster()
        self.version = f"RabbitMQ {self._cluster.version}"
        self._wire = Wire()
        self._taps = [AmqpTap(node.port, self._wire) for node in self._cluster.nodes]
        for tap in self._taps:
            tap.latency_s = _LATENCY_S

    def close(self):
        for tap in self._taps:
            tap.close()
        self._cluster.close()

    def begin(self, episode):
        """Make the episode's queue; returns the sink of its pipeline."""
        self._episode = episode
        self._name = episode.name
        self._all_nodes()
        self._node().declare(self._name, arguments={"x-overflow": "reject-publish"})
        self._cluster.leader(self._name)
        _leader, members = self._node().members(self._name)
        if len(members) != len(self._cluster.nodes):
            raise RuntimeError(f"the queue is only on {members}")
        hosts = ",".join(f"127.0.0.1:{tap.port}" for tap in self._taps)
        return {"rabbitmq": {"hosts": hosts, "exchange": self._name, "heartbeat_ms": 1000}}

    def prepare(self, step):
        """What takes time comes before the aim, so that the fault strikes at once."""
        if step.kind == "leader_kill":
            self._all_nodes()  # Two nodes down would be no quorum.
            self._leader = self._cluster.leader(self._name)

    def in_flight(self):
        return self._wire.in_flight()

    def accepted(self):
        return self._wire.counts["confirmed"] - self._wire.counts["returned"]

    def sent(self):
        return self._wire.counts["published"]

    def messages(self):
        yield from map(as_judged, self._cluster.leader(self._name).stream(self._name))
        self._all_nodes()
        self._node().delete(self._name)

    # Faults -----------------------------------------------------------------------------------

    def leader_kill(self, step):
        self._leader.kill()
        self._episode.hold(step)
        successor = self._cluster.leader(self._name)
        self._leader.start(wait=False)  # It boots during the next faults.
        return int(successor is not self._leader)

    def memory_alarm(self, step):
        return self._alarm("memory", step)

    def disk_alarm(self, step):
        return self._alarm("disk", step)

    def exchange_deleted(self, step):
        closed = self._since("channel closed")
        with self._node().channel() as channel:
            channel.exchange_delete(self._name)
            self._last(closed, step)
            channel.exchange_declare(self._name, "topic", durable=True)
            time.sleep(step.hold_s / 2)  # Now it exists and routes nowhere.
            channel.queue_bind(self._name, self._name, "#")
        return closed()

    def binding_deleted(self, step):
        returned = self._since("returned")
        with self._node().channel() as channel:
            channel.queue_unbind(self._name, self._name, "#")
            self._last(returned, step)
            channel.queue_bind(self._name, self._name, "#")
        return returned()

    def queue_full(self, step):
        """It fills up twice, with room between, so that some messages pass and others do not."""
        dice, node = random.Random(step.seed), self._node()
        rejected = self._since("rejected")
        for last in (False, True):
            in_this_round = self._since("rejected")
            node.set_policy(self._name, {"max-length": node.depth(self._name) + dice.randint(1, 9)})
            if self._episode.effect(in_this_round) and last:
                self._episode.hold(step)
            # Unlike a higher limit, a removed one leaves the publisher's channel rejected.
            self._lift_limit(node, removed=last and dice.random() < 0.3)
        return rejected()

    def link_cut(self, _step):
        opened = self._since("connection opened")
        for tap in self._taps:
            tap.cut()
        return self._episode.effect(opened)

    def link_half_open(self, _step):
        opened = self._since("connection opened")
        for tap in self._taps:
            tap.swallow_present()
        return self._episode.wait(opened, "the relay to give up a silent connection")

    def broker_closes(self, _step):
        closed = self._since("connection closed")
        self._node().close_connections()
        return self._episode.effect(closed)

    # Inside -----------------------------------------------------------------------------------

    def _lift_limit(self, node, removed):
        """A queue of RabbitMQ 3.10 can miss a change of its policy, and stay full for everybody."""
        tries = itertools.count()

        def lifted():
            attempt = next(tries)
            if attempt or not removed:
                node.set_policy(self._name, {"max-length": _NO_LIMIT + attempt})
            if removed:
                node.set_policy(self._name, None)
            return (node.length_limit(self._name) or _NO_LIMIT) >= _NO_LIMIT

        wait_until(lifted, PATIENCE_S, "the queue to lose its limit", 0.2)

    def _node(self):
        return self._cluster.alive()[0]

    def _all_nodes(self):
        nodes = self._cluster.nodes
        wait_until(lambda: self._cluster.alive() == nodes, 2 * PATIENCE_S, "all nodes", 0.2)

    def _since(self, name):
        before = self._wire.counts[name]
        return lambda: self._wire.counts[name] - before

    def _last(self, effect, step):
        """The fault lasts until it shows, and then for the step's time."""
        size = self._episode.effect(effect)
        self._episode.hold(step)
        return size

    def _alarm(self, resource, step):
        nodes = self._cluster.alive()
        with random.Random(step.seed).choice(nodes).alarm(resource):
            return self._last(lambda: sum(node.blocked_connections() for node in nodes), step)
