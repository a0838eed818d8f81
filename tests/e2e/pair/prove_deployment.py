"""A deployment while one key waits pauses the others for at most 2 s longer, and repeats nothing.

Two daemons send to a webhook that answers one key with 500, and two services have a handler that
asks for one key an hour later. Ten other keys get 50 events a second. In each round the active
relay is stopped, and the pause is the longest time without an arrival until the standby delivers.
"""

import collections
import contextlib
import itertools
import statistics
import threading
import time

from support.proofs import by_form, say, stop_cleanly
from support.rigs.handler_site import HandlerSite, ScriptedHandler
from support.rigs.webhook_site import WebhookSite, until
from support.servers.postgres_cluster import PostgresCluster
from support.servers.webhook_receiver import WebhookReceiver

EXTRA_PAUSE_MAX_S = 2
#: How long the key has waited at the stop. A stop is slowest just after the first failure.
WAITS_S = (0.1, 3)


class Deployments:
    def __init__(self, site, standby, refusal):
        self.site = site
        self.active, self.standby = site.relay, standby
        self.waiting = None
        self._lock, self._done = threading.Lock(), threading.Event()
        site.receiver.script = lambda call: refusal if self._key(call) == self.waiting else None

    @staticmethod
    def _key(call):
        return call.events()[0].key

    def write(self, key):
        with self._lock:
            return self.site.write(key)[0]

    @contextlib.contextmanager
    def other_keys(self):
        def keep_writing():
            for number in itertools.count():
                if self._done.wait(0.02):
                    return
                self.write(f"other-{number % 10}")

        writer = threading.Thread(target=keep_writing)
        writer.start()
        try:
            yield
        finally:
            self._done.set()
            writer.join()

    def pause(self, wait_s):
        """Deploys once. With `wait_s`, a key has been waiting for so long by then."""
        if wait_s:
            self.waiting = f"waiting-{len(self.site.keys)}"
            number = self.write(self.waiting)
            self.write(self.waiting)
            until(lambda: self.site.attempts_at(number), "the key's first attempt")
        time.sleep(wait_s or 1)
        began = time.monotonic()
        stop_cleanly(self.active)
        last = self.write("other-0")
        until(lambda: last in self.site.arrived(), "the standby's events")
        calls = [call for call in self.site.receiver.requests if "other" in self._key(call)]
        times = sorted(call.arrived for call in calls if call.arrived > began - 0.5)
        self.waiting = None
        self.site.start_relay(self.active)
        self.active, self.standby = self.standby, self.active
        until(lambda: self.standby.role() == "standby", "the new standby")
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def measure(self, title, rounds):
        pauses = collections.defaultdict(list)
        with self.other_keys():
            for wait_s in (0,) * 2 * rounds + WAITS_S * rounds:
                pauses[bool(wait_s)].append(self.pause(wait_s))
            self.pause(0)  # The next relay tries the last key at once, whatever its delay.
        self.site.assert_all_arrive_in_order()
        repeats = len(self.site.receiver.accepted()) - len(self.site.keys)
        for waits, words in ((False, "no key waits"), (True, "one key waits")):
            median, most = statistics.median(pauses[waits]), max(pauses[waits])
            count = len(pauses[waits])
            say(f"{title}, {words}: median {median:.2f} s, longest {most:.2f} s of {count} pauses")
        say(f"{title}: {len(self.site.keys)} events in their keys' order, {repeats} repeated")
        assert repeats == 0, f"{repeats} events were repeated"
        extra = max(pauses[True]) - statistics.median(pauses[False])
        assert extra <= EXTRA_PAUSE_MAX_S, f"a waiting key has cost the others {extra:.2f} s"


def with_daemons(cluster, rounds):
    with (
        WebhookReceiver() as receiver,
        contextlib.closing(WebhookSite(cluster, receiver)) as site,
    ):
        standby = site.start().start_standby()
        Deployments(site, standby, 500).measure("daemon", rounds)


def with_services(cluster, rounds):
    with (
        contextlib.closing(ScriptedHandler()) as handler,
        contextlib.closing(HandlerSite(cluster, handler)) as site,
    ):
        standby = site.start().start_standby()
        Deployments(site, standby, "later 3600000").measure("embedded", rounds)


def prove(short):
    rounds = by_form(short, 1, 1, 5)
    with PostgresCluster(dead_letters=False) as cluster:
        with_daemons(cluster, rounds)
        with_services(cluster, rounds)
