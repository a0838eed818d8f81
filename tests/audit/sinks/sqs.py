"""A FIFO queue on ElasticMQ behind the fault proxy. Its consumer goes round the proxy."""

import concurrent.futures
import math
import random
import threading
import time
from pathlib import Path

from support.proxies.sqs_proxy import SqsProxy
from support.servers import elasticmq

_LATENCY_S = 0.02
_TIMEOUT_MS = 2000


class Reader:
    """Empties a queue all the time, because ElasticMQ is slow to give out a long one."""

    def __init__(self, queue):
        self._queue = queue
        self._ending = threading.Event()
        self._outcome = concurrent.futures.Future()
        threading.Thread(target=self._read, daemon=True).start()

    def finish(self):
        """All messages as (event id, key, body), once nobody writes any more."""
        self._ending.set()
        self._outcome.result()
        self._queue.drain()
        return [(one.attributes.get("id"), one.group, one.value) for one in self._queue.drained]

    def _read(self):
        try:
            while not self._ending.wait(0.5):
                self._queue.drain()
            self._outcome.set_result(None)
        except Exception as error:
            self._outcome.set_exception(error)


class Broker:
    deduplicates = True
    env = elasticmq.CREDENTIALS
    rate = 40

    def __init__(self):
        self._server = elasticmq.ElasticMq()
        (jar,) = Path(elasticmq.fetch_libs()).glob("elasticmq-server_*.jar")
        self.version = f"ElasticMQ {jar.stem.rpartition('-')[2]}"
        self._proxy = SqsProxy(self._server)
        self._proxy.latency_s = _LATENCY_S

    def close(self):
        self._proxy.close()
        self._server.kill()

    def begin(self, episode):
        """Make the episode's queue; returns the sink of its pipeline."""
        self._episode = episode
        queue = self._server.create_queue(episode.name)
        self._reader = Reader(queue)
        return {"sqs": elasticmq.sqs_section(queue, self._proxy.endpoint, timeout_ms=_TIMEOUT_MS)}

    def prepare(self, _step):
        pass

    def in_flight(self):
        """Requests, each of one to ten messages."""
        return self._proxy.open

    def accepted(self):
        return self._proxy.forwarded

    sent = accepted

    def messages(self):
        return self._reader.finish()

    # Faults -----------------------------------------------------------------------------------

    def entries_fail(self, step):
        dice = random.Random(step.seed)
        return self._last(
            step, self._proxy.fail_entries, math.inf, when=lambda _entry: dice.random() < 0.3
        )

    def entries_omitted(self, step):
        return self._last(step, self._proxy.omit_entries, random.Random(step.seed).randint(1, 15))

    def throttling(self, step):
        return self._last(step, self._proxy.throttle, math.inf)

    def server_errors(self, step):
        return self._last(step, self._proxy.refuse, math.inf, "InternalFailure", 500)

    def answers_lost(self, step):
        return self._last(step, self._proxy.drop_answers, math.inf)

    def server_freeze(self, step):
        """Requests that the relay has given up are carried out later, beside their repeats."""
        self._server.freeze()
        try:
            time.sleep(_TIMEOUT_MS / 1000 + step.hold_s)
            self._episode.hold(step)
            return self._proxy.open
        finally:
            self._server.thaw()

    def _last(self, step, arm, *arguments, **options):
        """The fault lasts until it shows, and then for the step's time."""
        before = self._injected()
        arm(*arguments, **options)
        self._episode.effect(lambda: self._injected() - before)
        self._episode.hold(step)
        self._proxy.heal()
        return self._injected() - before

    def _injected(self):
        return sum(list(self._proxy.injected.values()))
