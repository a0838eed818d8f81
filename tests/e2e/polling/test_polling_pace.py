"""A backlog drains without waiting for a timer, in batches that grow within their limits."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.rigs.polled_by_init import NUMBERED
from support.rigs.rig import first_appearances
from support.rigs.webhook_site import WebhookSite, until
from support.servers.webhook_receiver import Answer, WebhookReceiver

WAITING = "SELECT array_agg(number ORDER BY number) FROM outbox WHERE processed_at IS NULL"


def batch_sizes(rig):
    """The rows of a batch are marked by one transaction."""
    sizes = rig.sql("SELECT count(*) FROM outbox GROUP BY xmin::text ORDER BY min(number)")
    return [size for (size,) in sizes]


def test_a_backlog_drains_while_the_relays_clock_stands_still(by_init, tmp_path):
    library, stop = tmp_path / "stopped_clock.so", tmp_path / "stop"
    source = Path(__file__).with_name("stopped_clock.cc")
    subprocess.run(["c++", "-shared", "-fPIC", "-o", library, source], check=True)
    r = by_init(
        NUMBERED,
        init=("--with", "outbox_notify"),
        over={"source": {"polling": {"batch_rows_max": 200}}},
        env={"LD_PRELOAD": str(library), "STOP_CLOCK_FILE": str(stop)},
    ).start()
    r.numbers(1)
    r.drained()
    stop.touch()
    r.numbers(2_999, start=2)
    r.expect(range(1, 3_001))
    r.drained()
    assert max(batch_sizes(r)) == 200


def test_batches_grow_in_a_backlog(by_init):
    r = by_init(NUMBERED)
    r.numbers(20_000)
    r.start().expect(range(1, 20_001))
    r.drained()
    sizes = batch_sizes(r)
    assert sizes[0] == 200 < max(sizes) <= 4_000


def test_batches_of_rows_that_are_small_only_when_compressed_do_not_grow(by_init):
    r = by_init(NUMBERED)
    r.numbers(700, filler=30_000)
    r.start().expect(range(1, 701))
    r.drained()
    assert max(batch_sizes(r)) == 200


@pytest.mark.parametrize("number", [4_300, 7_000], ids=["first-part", "second-part"])
def test_a_locked_row_of_a_large_batch_holds_back_its_key(by_init, number):
    r = by_init(NUMBERED)
    r.numbers(12_000, keys=100)
    behind = list(range(number, 12_001, 100))
    with contextlib.closing(r.cluster.connect(r.dbname)) as other:
        other.cursor().execute(f"BEGIN; SELECT FROM outbox WHERE number = {number} FOR UPDATE")
        r.start().until(WAITING, [(behind,)])
    r.drained()
    values = list(map(int, r.values()))
    assert values[-len(behind) :] == behind and sorted(values) == list(range(1, 12_001))


@pytest.mark.parametrize("number", [4_300, 7_000], ids=["first-part", "second-part"])
def test_a_refused_row_of_a_large_batch_is_not_marked(by_init, number):
    r = by_init(NUMBERED)
    r.numbers(12_000, keys=100)
    r.sql(f"UPDATE outbox SET payload = repeat('x', 2000000) WHERE number = {number}")
    behind = list(range(number, 12_001, 100))
    r.start().until(WAITING, [(behind,)])
    assert set(map(int, r.values())) == set(range(1, 12_001)) - set(behind)


def test_no_row_is_marked_that_a_frozen_broker_has_not_acknowledged(by_init):
    r = by_init(NUMBERED, over={"source": {"polling": {"hold_max_ms": 1_500}}})
    r.numbers(60_000)
    r.start()
    wait_until(lambda: r.kafka.count(r.topic) > 6_000, 60, "large batches", 0.002)
    os.kill(r.kafka.pid, signal.SIGSTOP)
    try:
        r.numbers(1, start=60_001)
        until(lambda: "HELD_TOO_LONG" in r.relay.log_text(), "a batch to be given back")
    finally:
        os.kill(r.kafka.pid, signal.SIGCONT)
    r.drained()
    assert first_appearances(map(int, r.values())) == list(range(1, 60_002))


@pytest.fixture
def polled_site(postgres):
    with WebhookReceiver() as receiver:
        sets = ["source.mode=polling", "source.polling.interval_ms=100"]
        with contextlib.closing(WebhookSite(postgres, receiver, sets=sets)) as site:
            yield site


def test_a_receiver_that_answers_within_its_timeout_gets_a_row_once(polled_site):
    site, receiver = polled_site, polled_site.receiver
    receiver.script = lambda _request: Answer(delay_s=12)
    site.start().write("slow")
    marked = "SELECT 1 FROM outbox WHERE processed_at IS NOT NULL"
    until(lambda: site.sql(marked) or len(receiver.requests) > 1, "the mark")
    assert len(receiver.requests) == 1


def test_a_row_that_is_given_back_blames_no_broker_and_no_database(polled_site):
    site, receiver = polled_site, polled_site.receiver
    # The server ends the session at twice the hold, so the relay may be late by one hold.
    site.pipeline["source"]["polling"]["hold_max_ms"] = 1_500
    site.pipeline["limits"] = {"stall_timeout_ms": 2_000}
    receiver.script = lambda _request: Answer(delay_s=6)
    site.start().write("slow")
    until(lambda: len(receiver.requests) > 2, "repeats")
    assert site.relay.metric("outbox_source_losses_total") == 0
    assert "source.polling.hold_max_ms" in site.relay.log_text()
    assert "broker" not in site.relay.log_text()
