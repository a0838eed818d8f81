"""Hand-over under load with two relays: SIGTERM, kill -9, half-open link, and an idle standby.

1,000 events a second, both guarantees. Twenty rolling restarts by SIGTERM: the consumer waits less
than five seconds each time, nothing is lost and nothing comes twice. Then kill -9 of the active
relay, and a link to PostgreSQL that swallows everything without a FIN: the server frees the slot
after source.wal_sender_timeout_ms, and docs/guides/failover.md
promises the standby within
slot_poll_interval_ms of that. Before all of it a standby waits a minute beside an exactly-once
relay: neither the relay nor its producer is disturbed, and rows flow on.
"""

import bisect
import time

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Tail
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import SteadyLoad, audit_topics, by_form, say, sleep_with_progress, \
    stop_cleanly, wait_caught_up, with_medium_form
from support.rigs.relay import Relay, pipeline
from support.proxies.tcp_proxy import TcpProxy

GUARANTEES = ("at_least_once", "exactly_once")
EXIT_FENCED = 76
RATE = 1_000
GAP_MAX_S = 5
# While nobody restarts, also on a machine that other tests keep busy.
UNDISTURBED_GAP_MAX_S = 2
# At least once; SIGTERM has none. Killed: what was sent and not confirmed, more in the short form,
# since a machine full of other tests schedules late. Half-open: what was received, not confirmed.
DUPLICATES_PER_KILL = 20
DUPLICATES_PER_KILL_SHORT = 200
DUPLICATES_HALF_OPEN = RATE
SLOT_POLL_MS = 250


@pytest.mark.full
@with_medium_form
def prove(short):
    with shared_broker() as kafka:
        for guarantee in GUARANTEES:
            with PostgresCluster() as cluster:
                case = _HandOver(kafka, cluster, guarantee, short)
                try:
                    case.prove()
                finally:
                    case.close()


class _HandOver:
    """Two relays of one slot, each with a link to PostgreSQL of its own."""

    def __init__(self, kafka, cluster, guarantee, short):
        self._kafka = kafka
        self._cluster = cluster
        self._guarantee = guarantee
        self._restarts, self._kills, self._waits_s = (3, 1, 5) if short else (20, 3, 60)
        self._rate = by_form(short, 200, RATE, RATE)
        # A shorter timeout ends the healthy session too when a busy machine stalls the proxy.
        self._timeout_ms = 6_000 if short else 30_000
        per_kill = DUPLICATES_PER_KILL_SHORT if short else DUPLICATES_PER_KILL
        self._killed_max, self._half_open_max = self._kills * per_kill, DUPLICATES_HALF_OPEN
        if guarantee == "exactly_once":
            self._killed_max = self._half_open_max = 0
        self._topic = f"handed.{guarantee}"
        self._duplicates = 0
        kafka.create_topics(self._topic)
        self._load = SteadyLoad(cluster)
        self._proxies = [TcpProxy(cluster.port), TcpProxy(cluster.port)]
        self._relays = [self._relay(proxy) for proxy in self._proxies]
        self._tail = Tail(kafka.bootstrap_servers, self._topic)

    def _relay(self, proxy):
        config = pipeline(self._cluster.dsn().replace(f"port={self._cluster.port}",
                                                      f"port={proxy.port}"),
                          self._kafka.bootstrap_servers, plugin="pgoutput", topic=self._topic,
                          source={"wal_sender_timeout_ms": self._timeout_ms,
                                  "slot_poll_interval_ms": SLOT_POLL_MS})
        # One topic for both, though their ports differ.
        return Relay({**config, "delivery": {"guarantee": self._guarantee,
                                             "position_topic": f"{self._topic}.position"}})

    def close(self):
        for one in (*self._relays, *self._proxies, self._tail):
            one.close()

    def prove(self):
        active, standby = self._relays
        active.start()
        standby.start()
        self._load.start(10_000_000, writers=4, rate=self._rate)
        wait_until(self._tail.arrivals, 20, "the first record")
        if self._guarantee == "exactly_once":
            self._idle_standby(active, standby)
        active, standby = self._rolling_restarts(active, standby)
        self._audit("SIGTERM", active, duplicates_max=0)
        for number in range(1, self._kills + 1):
            active, standby = self._kill(active, standby, number)
        self._audit("kill -9", active, self._killed_max)
        active, standby = self._half_open(active, standby)
        self._audit("half-open link", active, self._half_open_max)
        self._load.stop()
        wait_caught_up(self._cluster, "outrider", relay=active)
        for relay in (standby, active):
            stop_cleanly(relay)

    # The four parts -----------------------------------------------------------------------------

    def _idle_standby(self, active, standby):
        began = time.monotonic()
        before = len(self._tail.arrivals())
        sleep_with_progress(self._waits_s, f"{self._guarantee}: a standby waits",
                            lambda: f"({len(self._tail.arrivals()) - before:,} records came)")
        gap = self._gap(began, time.monotonic())
        assert active.running() and standby.running(), "a relay ended while the other one waited"
        assert self._roles() == (0, 1), self._roles()
        restarts = active.metric("outbox_producer_restarts_total")
        losses = active.metric("outbox_source_losses_total")
        came = len(self._tail.arrivals()) - before
        say(f"{self._guarantee}: a standby waited {self._waits_s} s beside the active relay: "
            f"{came:,} records came, longest gap {gap:.2f} s, producers replaced {restarts:.0f}, "
            f"links lost {losses:.0f}")
        assert restarts == losses == 0 and "_FENCED" not in active.log_text()
        assert came > self._waits_s * self._rate / 4, "the rows did not flow"
        assert gap < UNDISTURBED_GAP_MAX_S, f"gap {gap:.2f} s beside an idle standby"

    def _rolling_restarts(self, active, standby):
        gaps = []
        for number in range(1, self._restarts + 1):
            began = time.monotonic()
            stop_cleanly(active)
            stopped = time.monotonic() - began
            self._wait_taken_over(standby)
            active.start()
            time.sleep(0.5)
            gaps.append(self._gap(began, time.monotonic()))
            active, standby = standby, active
            say(f"… {self._guarantee}: restart {number} of {self._restarts}: stopped within "
                f"{stopped:.2f} s, longest gap at the consumer {gaps[-1]:.2f} s")
        say(f"{self._guarantee}: {self._restarts} restarts by SIGTERM, gap at most {max(gaps):.2f} "
            f"s, median {sorted(gaps)[len(gaps) // 2]:.2f} s (bound {GAP_MAX_S} s)")
        assert max(gaps) < GAP_MAX_S, gaps
        return active, standby

    def _kill(self, active, standby, number):
        began = time.monotonic()
        active.kill()
        self._wait_taken_over(standby)
        active.start()
        time.sleep(0.5)
        gap = self._gap(began, time.monotonic())
        say(f"{self._guarantee}: kill -9 {number} of {self._kills}: gap {gap:.2f} s (bound "
            f"{GAP_MAX_S} s)")
        assert gap < GAP_MAX_S, f"gap {gap:.2f} s after kill -9"
        return standby, active

    def _half_open(self, active, standby):
        """Everything between PostgreSQL and the active relay is swallowed, Kafka stays."""
        assert standby.role() == "standby", "the relays have changed roles unasked"
        proxy = self._proxies[self._relays.index(active)]
        walsender = self._cluster.slot("outrider")["active_pid"]
        began = time.monotonic()
        proxy.swallow()
        wait_until(lambda: self._cluster.slot("outrider")["active_pid"] != walsender,
                   self._timeout_ms / 1_000 + 10, "the server to free the slot")
        freed = time.monotonic() - began
        self._wait_taken_over(standby, self._timeout_ms / 1_000 + 10)
        time.sleep(0.5)
        gap = self._gap(began, time.monotonic())
        bound = (self._timeout_ms + SLOT_POLL_MS) / 1_000
        say(f"{self._guarantee}: half-open link: the server freed the slot after {freed:.2f} s "
            f"(wal_sender_timeout_ms {self._timeout_ms:,}), gap {gap:.2f} s; stated: "
            f"{bound:.2f} s and the start of a session, here {GAP_MAX_S} s")
        assert gap < bound + GAP_MAX_S, f"gap {gap:.2f} s with a half-open link"
        proxy.restore()
        # The old one hears of it: it becomes a standby, or ends as fenced and is started again.
        wait_until(lambda: active.exit_code() is not None
                   or "standby" in active.get("/readyz")[1], 60, "the old relay to stand by", 0.2)
        code = active.exit_code()
        if code is not None:
            assert code == EXIT_FENCED, active.log_text()[-3000:]
            active.start()
        say(f"{self._guarantee}: the old relay stands by {time.monotonic() - began:.1f} s after "
            f"the cut{'' if code is None else f', started again after exit code {code}'}")
        return standby, active

    # Looking ------------------------------------------------------------------------------------

    def _roles(self):
        return tuple(int(relay.role() == "standby") for relay in self._relays)

    def _wait_taken_over(self, relay, timeout_s=30):
        """Until it is the active one and a record has come since."""
        wait_until(lambda: relay.role() != "standby" and relay.ready()
                   and relay.metric("outbox_events_published_total") > 0, timeout_s,
                   f"the standby to take over\n{relay.log_text()[-2000:]}", 0.02)
        before = len(self._tail.arrivals())
        wait_until(lambda: len(self._tail.arrivals()) > before, timeout_s, "records to come", 0.02)

    def _gap(self, begin, end):
        """Longest time without a record at the consumer that touches these instants."""
        times = [at for _record, at in self._tail.arrivals()]
        first = max(0, bisect.bisect_left(times, begin) - 1)
        times = times[first:bisect.bisect_right(times, end)] + [end]
        return max(later - earlier for earlier, later in zip(times, times[1:]))

    def _audit(self, what, active, duplicates_max):
        """The writers pause, so that oracle and topic can be compared."""
        self._load.stop()
        wait_caught_up(self._cluster, "outrider", relay=active)
        result = audit_topics(self._cluster, self._kafka.bootstrap_servers, [self._topic],
                              title=f"{self._guarantee}, {what}", read_committed=True,
                              duplicates_max=self._duplicates + duplicates_max)
        say(f"{self._guarantee}, {what}: {result.lost} lost, "
            f"{result.duplicates - self._duplicates} duplicates (at most {duplicates_max})")
        self._duplicates = result.duplicates
        before = len(self._tail.arrivals())
        self._load.start(10_000_000, writers=4, rate=self._rate)
        # The pause of the audit is no gap.
        wait_until(lambda: len(self._tail.arrivals()) > before + self._rate // 4, 30,
                   "records to flow again")
