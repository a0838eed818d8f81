"""Where a key belongs in topics that gain partitions, and which rows may lose their order by it."""

import collections
import dataclasses
import functools

_MULTIPLIER = 0x5BD1E995
_MASK = 0xFFFFFFFF


@functools.cache
def partition_of(key, count):
    """The partition that Kafka's Java client chooses: murmur2 of the key."""
    data = key.encode()
    whole = len(data) - len(data) % 4
    state = 0x9747B28C ^ len(data)
    for at in range(0, whole, 4):
        word = int.from_bytes(data[at : at + 4], "little") * _MULTIPLIER & _MASK
        state = (state * _MULTIPLIER ^ (word ^ word >> 24) * _MULTIPLIER) & _MASK
    if whole < len(data):
        state = (state ^ int.from_bytes(data[whole:], "little")) * _MULTIPLIER & _MASK
    state = (state ^ state >> 13) * _MULTIPLIER & _MASK
    return ((state ^ state >> 15) & 0x7FFFFFFF) % count


@dataclasses.dataclass
class Growth:
    """One rise of a topic's partition count, between two snapshots of {key: newest number}."""

    old: int
    new: int
    before: dict  # These rows were confirmed before it.
    after: dict | None = None  # Later rows were written once the relay used the new count.


class Partitioning:
    """The partition counts that an episode's topics have had."""

    def __init__(self, initial):
        self._initial = initial
        self._growths = collections.defaultdict(list)

    def grow(self, topic, by, before):
        old = self._counts(topic)[-1]
        self._growths[topic].append(Growth(old, old + by, before))
        return self._growths[topic][-1]

    def allows(self, topic, key, partition):
        return any(partition_of(key, count) == partition for count in self._counts(topic))

    def in_transit(self, topic, key, number):
        """Whether the row may have been in flight while its key moved to another partition."""
        return any(
            partition_of(key, growth.old) != partition_of(key, growth.new)
            and number > growth.before[key]
            and (growth.after is None or number <= growth.after[key])
            for growth in self._growths[topic]
        )

    def _counts(self, topic):
        return [self._initial, *(growth.new for growth in self._growths[topic])]
