"""A writer that keeps one key busy, and measures how long the events of other keys take."""

import itertools
import threading
import time

from support.cleanup import wait_until

BUSY = "k0"
#: The payloads of the other keys begin here.
OTHER_FIRST = 1_000_000
_TICKS_PER_OTHER = 10
_INSERT = (
    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
    " VALUES (%(topic)s, %(key)s, %(topic)s, %(number)s)"
)


class BusyKey:
    """Writes `rate` events of BUSY a second, unless `first` is None, and a tenth for other keys.

    Each has its own transaction, and its number as payload. Those of BUSY count from `first`, and
    take turns at `topics`. `arrivals()` has to give {number: time.monotonic() at its arrival}.
    """

    def __init__(self, connection, topics, first, arrivals, rate=100):
        self.written = []
        self._connection, self._topics, self._first = connection, topics, first
        self._arrivals, self._rate = arrivals, rate
        self._others = {}
        self._enough = threading.Event()
        self._thread = threading.Thread(target=self._write)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_unused):
        self._enough.set()
        self._thread.join()
        self._connection.close()

    def slowest_other_s(self, action):
        """Runs `action`, and returns the longest time that another key's event took then."""
        before = len(self._others)
        action()
        after = len(self._others)
        wait_until(lambda: len(self._others) > after, 60, "one more event of another key")
        written = dict(list(self._others.items())[before:])
        wait_until(lambda: written.keys() <= self._arrivals().keys(), 120, "the other keys' events")
        arrived = self._arrivals()
        return max(arrived[number] - at for number, at in written.items())

    def assert_other_key_is_not_delayed(self, what, action):
        without = self.slowest_other_s(lambda: time.sleep(2))
        began = time.monotonic()
        beside = self.slowest_other_s(action)
        print(
            f"\n{what}, {time.monotonic() - began:.1f} s: the other keys' slowest event took"
            f" {beside:.2f} s, and {without:.2f} s before"
        )
        assert beside <= without + 1

    def _write(self):
        began = time.monotonic()
        with self._connection.cursor() as cursor:

            def insert(key, number, topic):
                cursor.execute(_INSERT, {"topic": topic, "key": key, "number": str(number)})

            for tick in itertools.count():
                if self._enough.wait(max(0, began + tick / self._rate - time.monotonic())):
                    return
                if self._first is not None:
                    number = self._first + tick
                    insert(BUSY, number, self._topics[number % len(self._topics)])
                    self.written.append(number)
                if tick % _TICKS_PER_OTHER == 0:
                    insert(f"other-{tick}", OTHER_FIRST + tick, self._topics[0])
                    self._others[OTHER_FIRST + tick] = time.monotonic()
