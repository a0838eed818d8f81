"""A stream with three replicas on three NATS nodes, and its faults. nats-py reads it.

An episode has at least 100,000 events. One may be stored again only after the duplicate window.
The stream has a fixed limit, and gets room as from a consumer: what was read is purged.
"""

import collections
import math
import re
import time

from audit.sinks import verdict
from support.proxies.tcp_proxy import TcpProxy
from support.servers.nats import NatsCluster

_EVENTS = 100_000
_UNREAD_MAX = 3_000  # Before a fault.
_SPARE = 4_000  # For what the load writes during one.
_KEPT = 8_000  # A restarted node knows only the ids of the messages that it still has.
_LATENCY_S = 0.001
_TIMEOUT_S = 2
_SUBJECTS = "outbox.event.>"
_PUBLISHED = re.compile(rb"^HPUB \S+ (\S+) |^id: (\S+)", re.M)
_ANSWERED = re.compile(rb'^H?MSG (\S+) |"seq": ?([1-9]\d*)', re.M)
_ANSWERS = {
    "stored": re.compile(rb'"seq": ?[1-9]\d*}'),
    "dropped": re.compile(rb'"seq": ?[1-9]\d*, ?"duplicate"'),
    "not stored": re.compile(rb'"seq": ?0, ?"duplicate"'),
    "refused": re.compile(rb'"err_code":10077'),
}


class Wire:
    """What has passed the taps."""

    def __init__(self):
        self.counts = collections.Counter()
        self.unanswered = {}  # {reply subject: when it was sent}
        self.events = {}  # {reply subject: event id}
        self.acknowledged = {}  # {reply subject: sequence number}
        self.last_tap = None  # The one that the relay has last published through.


class Tap(TcpProxy):
    def __init__(self, port, wire):
        self._wire = wire
        self._rests, self._replies = {}, {}
        super().__init__(port)
        self.latency_s = _LATENCY_S

    def _pass(self, link, data, from_server):
        side, wire = (link, from_server), self._wire
        lines, _, self._rests[side] = (self._rests.get(side, b"") + data).rpartition(b"\n")
        if from_server:
            for reply, sequence in _ANSWERED.findall(lines):
                if reply:
                    self._replies[side] = reply
                    wire.unanswered.pop(reply, None)
                else:
                    wire.acknowledged[self._replies[side]] = int(sequence)
            for name, pattern in _ANSWERS.items():
                wire.counts[name] += len(pattern.findall(lines))
        else:
            for reply, event_id in _PUBLISHED.findall(lines):
                if reply:
                    self._replies[side] = reply
                    wire.unanswered[reply] = time.monotonic()
                    wire.counts["published"] += 1
                    wire.last_tap = self
                else:
                    wire.events[self._replies[side]] = event_id.decode()
        return super()._pass(link, data, from_server)


def repeated_within(window_s, messages):
    """Describes each event that was stored again too soon."""
    last, repeated = {}, []
    for place, message in enumerate(messages):
        event_id = message.header("id")
        before, first = last.get(event_id, (0, None))
        if first and (gap_s := message.stored_at - first.stored_at) < window_s:
            same = message.header("Nats-Msg-Id") == first.header("Nats-Msg-Id")
            repeated.append(
                f"{event_id}, {gap_s:.1f} s and {place - before:,} messages later,"
                f" with {'the same' if same else 'another'} Nats-Msg-Id"
            )
        last[event_id] = place, message
    return repeated


class Broker:
    deduplicates = False  # Only within the window, which judge() checks.
    env = {}
    rate = 100

    def __init__(self):
        self._cluster = NatsCluster(advertise=False, divisible=True)
        self.version = f"NATS {self._cluster.version}"
        # 2.10 stores a refused message only after the window, which each full stream has to await.
        self._window_s = 15 if self._cluster.version.startswith("2.10.") else 120
        self._wire = Wire()
        self._counts = self._wire.counts
        self._taps = [Tap(node.port, self._wire) for node in self._cluster.nodes]

    def close(self):
        for tap in self._taps:
            tap.close()
        self._cluster.close()

    def begin(self, episode):
        """Make the episode's stream; returns the sink of its pipeline."""
        self._episode, self._name = episode, episode.name
        self._before = self._counts.copy()
        window = self._window_s * 10**9
        self._rows_a_fault = math.ceil(_EVENTS / len(episode.plan.steps))
        self._limit = _KEPT + _UNREAD_MAX + self._rows_a_fault + _SPARE
        self._messages, self._ids = [], set()
        # With limits, a refusal enters the replicas' log. A 2.10 node that is killed after one
        # stores messages of that log twice, whatever the publisher does.
        retention = "workqueue" if self._cluster.version.startswith("2.10.") else "limits"
        settings = {"duplicate_window": window, "max_msgs": self._limit, "retention": retention}
        self._cluster.declare(self._name, subjects=[_SUBJECTS], **settings)
        servers = ",".join(f"127.0.0.1:{tap.port}" for tap in self._taps)
        return {"nats": {"servers": servers, "timeout_ms": _TIMEOUT_S * 1000}}

    def prepare(self, step):
        self._make_room()
        self._episode.load.large(self._rows_a_fault)
        if step.kind in ("leader_kill", "leader_steps_down", "partition"):
            self._leader = self._cluster.leader(self._name, whole=True)

    def in_flight(self):
        since = time.monotonic() - _TIMEOUT_S
        return sum(sent > since for sent in list(self._wire.unanswered.values()))

    def accepted(self):
        return self._counts["stored"]

    def sent(self):
        return self._counts["published"]

    def judge(self, oracle):
        self._cluster.leader(self._name, whole=True)
        messages = self._messages + self._cluster.take(self._name)
        self._cluster.delete(self._name)
        repeated = repeated_within(self._window_s, messages)
        answers = self._counts - self._before
        promised = {
            (event, sequence)
            for reply, sequence in self._wire.acknowledged.items()
            if (event := self._wire.events.get(reply)) in oracle
        }
        acknowledged = {event for event, _ in promised}
        read = {(message.header("id"), place) for place, message in enumerate(messages, 1)}
        figures = {
            "events that no stream acknowledged": len(oracle.keys() - acknowledged),
            "sequence numbers given to a second event": len(promised)
            - len({n for _, n in promised}),
            "events not read at their sequence number": len(promised - read),
            "duplicates within the window": len(repeated),
            "resends that the stream dropped": answers["dropped"],
            "duplicates answered with sequence 0": answers["not stored"],
        }
        failures = [
            f"repeated within the window: {len(repeated):,}, first {id_}" for id_ in repeated[:1]
        ]
        counts = verdict.judge(oracle, ((m.header("id"), m.key, m.value) for m in messages))
        return {**counts, "figures": figures, "failures": failures}

    # Faults -----------------------------------------------------------------------------------

    def leader_kill(self, step):
        self._leader.kill()
        self._episode.hold(step)
        successor = self._cluster.leader(self._name)
        self._leader.start()
        return int(successor is not self._leader)

    def leader_steps_down(self, step):
        self._cluster.insist(f"STREAM.LEADER.STEPDOWN.{self._name}")
        self._episode.hold(step)
        return int(self._cluster.leader(self._name) is not self._leader)

    def partition(self, step):
        """It lasts until events are stored through another node."""
        tap, before = self._wire.last_tap, self._connections()
        with self._cluster.cut_off(self._cluster.nodes[self._taps.index(tap)]):
            self._episode.hold(step)
            self._episode.wait(lambda: self._wire.last_tap is not tap, "a move to another node")
            stored = self.accepted()
            self._episode.wait(lambda: self.accepted() > stored, "events to be stored there")
        self._cluster.leader(self._name, whole=True)
        return self._connections() - before

    def stream_full(self, step):
        before = self._counts["refused"]
        self._episode.load.large(max(1, self._limit - self._kept() - self._unread() + 500))
        self._episode.wait(lambda: self._counts["refused"] > before, "the stream to fill up")
        self._episode.hold(step)
        self._make_room()
        return self._counts["refused"] - before

    def link_cut(self, _step):
        before = self._connections()
        for tap in self._taps:
            tap.cut()
        return self._episode.effect(lambda: self._connections() - before)

    def link_half_open(self, _step):
        before = self._connections()
        for tap in self._taps:
            tap.swallow_present()
        return self._episode.wait(lambda: self._connections() - before, "a new connection")

    def _kept(self):
        return min(_KEPT, len(self._messages))

    def _unread(self):
        ((rows,),) = self._episode.load.sql("SELECT count(*) FROM workload.oracle")
        return rows - len(self._ids)

    def _make_room(self):
        def enough():
            if self._unread() <= _UNREAD_MAX:
                return True
            if taken := self._cluster.take(self._name):
                self._messages += taken
                self._ids.update(message.header("id") for message in taken)
                self._cluster.purge_taken(self._name, self._kept())
            return False

        self._episode.wait(enough, "the committed events to be readable", 0.1)

    def _connections(self):
        return sum(tap.accepted for tap in self._taps)
