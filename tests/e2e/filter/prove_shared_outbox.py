"""One outbox, three filtered pipelines and the clean-up: a dead endpoint holds up no other.

Kafka and two webhooks each select some types. One endpoint refuses connections for five minutes,
and the relay is killed meanwhile. Afterwards each destination has exactly its events, in order for
each key, and the table holds only the rows that no filter selects.
"""

import contextlib
import itertools
import time

import pytest

from support.cleanup import wait_until
from support.proofs import Progress, by_form, megabytes, say
from support.rigs.rig import first_appearances
from support.rigs.shared_outbox import SharedOutbox
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster
from support.servers.webhook_receiver import WebhookReceiver

TYPES = ("OrderPlaced", "OrderPaid", "BillSent", "BillDraft", "UserJoined", "Unknown")
FILTERS = {
    "bills": {"include": ["Bill*", "OrderPaid"], "exclude": ["*Draft"]},
    "users": {"include": ["User*", "BillDraft"]},
}
#: What each filter must come to. The pipeline "test" writes to Kafka and cleans up.
WANTED = {
    "test": {"OrderPlaced", "OrderPaid"},
    "bills": {"BillSent", "OrderPaid"},
    "users": {"UserJoined", "BillDraft"},
}
KEYS = 7
ROWS_PER_STEP = 30
STEP_S = 0.25


class Load:
    """Numbered rows from one session. A row's type and key follow from its number."""

    def __init__(self, rig):
        self._rig = rig
        self.written = 0

    def step(self):
        self._rig.sql(
            "INSERT INTO outbox (aggregate_id, event_type, payload) SELECT mod(i, %s),"
            " (%s::text[])[mod(i, %s) + 1], i FROM generate_series(%s, %s) i",
            (KEYS, list(TYPES), len(TYPES), self.written, self.written + ROWS_PER_STEP - 1),
        )
        self.written += ROWS_PER_STEP

    def of(self, types):
        return [number for number in range(self.written) if TYPES[number % len(TYPES)] in types]


@pytest.mark.full
def prove(short):
    outage_s = by_form(short, 15, 15, 300)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(PostgresCluster())
        r = SharedOutbox(cluster, stack.enter_context(shared_broker()))
        stack.callback(r.close)
        endpoints = {name: stack.enter_context(WebhookReceiver()) for name in FILTERS}
        for name, endpoint in endpoints.items():
            r.add(name, {"filter": FILTERS[name], "webhook": {"url": endpoint.url}})
            del r.others[name]["kafka"]
        r.configure({}).init().start()
        load = Load(r)

        def arrived(name):
            if name == "test":
                return [int(value) for value in r.values()]
            return [int(event.value) for event in endpoints[name].accepted()]

        def wait_arrived(*names):
            for name in names:
                wanted = set(load.of(WANTED[name]))
                wait_until(
                    lambda n=name, w=wanted: w <= set(arrived(n)), 120, f"all of {name}", 0.2
                )

        def left():
            return sorted(map(int, r.left()))

        load.step()
        wait_until(lambda: left() == load.of({"Unknown"}), 60, "the first rows to be removed")
        before = load.written
        endpoints["bills"].stop()
        _outage(r, load, outage_s, lambda: wait_arrived("test", "users"))
        assert set(left()) >= set(range(before, load.written)), "rows went during the outage"
        r.wait_held(r.slot_of("bills"))
        say(f"all {load.written - before:,} rows of the outage stayed; the status names the slot")

        endpoints["bills"].start()
        began = time.monotonic()
        wait_arrived(*WANTED)
        say(f"the endpoint had its backlog {time.monotonic() - began:.0f} s after its return")
        for name, types in WANTED.items():
            _check(name, arrived(name), load.of(types))
        unknown = load.of({"Unknown"})
        wait_until(lambda: left() == unknown, 120, "the clean-up to catch up", 0.5)
        kept = "outbox_cleanup_kept_rows"
        wait_until(lambda: r.relay.metric(kept) == len(unknown), 120, "the count of kept rows", 0.5)
        say(f"of {load.written:,} rows, the {len(unknown):,} of no filter are left, and counted")


def _outage(r, load, seconds, wait_for_the_others):
    """Writes for so long, and kills the relay halfway."""
    began = time.monotonic()
    progress = Progress("seconds of outage", seconds)
    delay_s, killed = 0.0, False
    for step in itertools.count(1):
        if (passed := time.monotonic() - began) >= seconds:
            break
        progress(int(passed))
        if passed > seconds / 2 and not killed:
            r.relay.kill()
            r.start(wait_ready=False)
            wait_for_the_others()
            load.step()
            wait_for_the_others()
            killed = True
        load.step()
        if step % 20 == 0:
            written_at = time.monotonic()
            wait_for_the_others()
            delay_s = max(delay_s, time.monotonic() - written_at)
        time.sleep(STEP_S)
    wait_for_the_others()
    say(
        f"{seconds} s of outage: every sample reached the other two within {delay_s:.1f} s, "
        f"reading included; the relay's peak was {megabytes(r.relay.rss_kb()[1])}"
    )


def _check(name, arrived, wanted):
    first = first_appearances(arrived)
    assert sorted(first) == wanted, f"{name} has other events than its own"
    for key in range(KEYS):
        of_key = [number for number in first if number % KEYS == key]
        assert of_key == sorted(of_key), f"{name} has key {key} out of order"
    say(
        f"{name}: exactly its {len(wanted):,} events, in order; {len(arrived) - len(first)} repeats"
    )
