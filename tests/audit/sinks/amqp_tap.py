"""Proxies before RabbitMQ's nodes that count what passes, so the relay need not be believed."""

import collections
import struct
import threading

from support.proxies.tcp_proxy import TcpProxy

_PROTOCOL_HEADER_BYTES = 8
_METHOD_FRAME = 1
# By (class, method, whether the broker sends it).
_METHODS = {
    (10, 41, True): "connection opened",
    (10, 50, True): "connection closed",
    (20, 10, False): "channel opened",
    (20, 40, True): "channel closed",
    (60, 40, False): "published",
    (60, 50, True): "returned",
    (60, 80, True): "confirmed",
    (60, 120, True): "rejected",
}


class _Channel:
    def __init__(self):
        self.last_tag = 0
        self.unanswered = set()


class Wire:
    """What all taps saw. `counts` has the names of _METHODS; a confirm counts for each message."""

    def __init__(self):
        self.counts = collections.Counter()
        self._latest = _Channel()
        self._lock = threading.Lock()

    def in_flight(self):
        """Messages without an answer on the channel that published last."""
        return len(self._latest.unanswered)

    def note(self, name, channel, arguments):
        with self._lock:
            count = 1
            if name == "published":
                channel.last_tag += 1
                channel.unanswered.add(channel.last_tag)
                self._latest = channel
            elif name in ("confirmed", "rejected"):
                tag, flags = struct.unpack_from(">QB", arguments)
                answered = {t for t in channel.unanswered if t <= tag} if flags & 1 else {tag}
                channel.unanswered -= answered
                count = len(answered)
            elif name in ("channel opened", "channel closed"):
                channel.last_tag = 0
                channel.unanswered.clear()
            self.counts[name] += count


class Conversation:
    """Cuts both directions of one connection into frames."""

    def __init__(self, wire):
        self._wire = wire
        self._bytes = {False: bytearray(), True: bytearray()}
        self._skip = {False: _PROTOCOL_HEADER_BYTES, True: 0}
        self._channels = collections.defaultdict(_Channel)

    def hear(self, data, from_broker):
        held = self._bytes[from_broker]
        held += data
        at = self._skip[from_broker]
        while at + 7 <= len(held):
            kind, number, size = struct.unpack_from(">BHI", held, at)
            if at + size + 8 > len(held):
                break
            if kind == _METHOD_FRAME:
                name = _METHODS.get((*struct.unpack_from(">HH", held, at + 7), from_broker))
                if name:
                    self._wire.note(name, self._channels[number], held[at + 11 : at + 7 + size])
            at += size + 8
        self._skip[from_broker] = max(0, at - len(held))
        del held[:at]


class AmqpTap(TcpProxy):
    def __init__(self, target_port, wire):
        self._wire = wire
        self._conversations = {}
        super().__init__(target_port)

    def _pass(self, link, data, from_server):
        data, cut = super()._pass(link, data, from_server)
        if link not in self._conversations:
            self._conversations[link] = Conversation(self._wire)
        self._conversations[link].hear(data, from_server)
        return data, cut
