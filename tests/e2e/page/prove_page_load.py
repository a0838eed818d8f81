"""With 100,000 dead letters the list opens within a second, and the relay keeps 0.9 of its rate.

Chromium opens the page. For the rate, the relay drains equal backlogs into Kafka, in turn alone and
with a visitor who turns a page each second and begins with a filter that examines every letter.
That visitor sends the page's requests without a browser, which would take the relay's cores. The
short form, for a busy machine, checks the paging and judges no time.
"""

import concurrent.futures
import contextlib
import statistics
import threading
import time

from support.cleanup import wait_until
from support.clients.browser import Browser
from support.proofs import say
from support.rigs.incident import ADMIN, Shop
from support.rigs.matrix_site import PATIENCE_S, KafkaDestination
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

LETTERS = 100_000
PAGE = {"limit": 20, "newest_first": True}


def prove(short):
    events, rounds = (2_000, 1) if short else (600_000, 7)
    with (
        PostgresCluster() as cluster,
        shared_broker() as kafka,
        contextlib.closing(Shop(cluster, KafkaDestination(kafka), sink="kafka")) as shop,
    ):
        shop.restart(admin_token=ADMIN)
        shop.sql("ALTER TABLE outrider.dead_letters SET (autovacuum_enabled = off)")
        large = shop.emit("17", "OrderPaid", "x" * 1_100_000)
        shop.letter_of(large)
        shop.sql("UPDATE outrider.dead_letters SET payload = repeat('x', 500)::bytea, bytes = 600")
        shop.copy_letter(LETTERS - 1)
        shop.restart(admin_token=ADMIN)
        opened = [_open_list(shop)]
        shop.sql("VACUUM ANALYZE outrider.dead_letters")
        opened.append(_open_list(shop))
        say("the list opens in {:.2f} s, and in {:.2f} s once it is analysed".format(*opened))
        began = time.monotonic()
        assert _search(shop, id=large) == [large]
        say(f"a filter finds the oldest letter in {time.monotonic() - began:.2f} s")

        _drain(shop, events, visited=False)  # Warms the broker up.
        ratios = []
        for number in range(rounds):
            order = (False, True) if number % 2 else (True, False)
            rate = {visited: _drain(shop, events, visited) for visited in order}
            ratios.append(rate[True] / rate[False])
            say(f"{rate[False]:,.0f} events/s alone, {rate[True]:,.0f} with a visitor")
        say(f"median ratio {statistics.median(ratios):.2f}")
        assert short or (max(opened) <= 1 and statistics.median(ratios) >= 0.9)


def _open_list(shop):
    """Seconds from the start of the navigation to the first page of letters."""
    with Browser() as browser:
        browser.open(shop.url + "livez")  # The browser's own start is not timed.
        browser.wait_text("body", "ok")
        browser.open(shop.url)
        browser.wait_text('[data-field="list"]', f"copy-{LETTERS - 1}", PATIENCE_S)
        seconds = browser.script("performance.now()") / 1000
        (request,) = browser.script(
            f"performance.getEntriesByName('{shop.url}command').slice(0, 1).map(e => e.duration)"
        )
        say(f"the request for the first page took {request:.0f} ms")
        return seconds


def _search(shop, **filters):
    """The ids of all matching letters."""
    found, after = [], {}
    while not after or after["after"]:
        lines = shop.command("dead-letters.list", **PAGE, **filters, **after)[1]
        found += [line["row"]["event_id"] for line in lines if "row" in line]
        after = {"after": lines[-1]["result"].get("next")}
    return found


def _visit(shop, done):
    assert _search(shop, for_topic="no-such-topic") == []
    after = {}
    while True:
        for path in ("/status", "/access", "/events?last=6", "/history"):
            assert shop.relay.get(path, PATIENCE_S)[0] == 200
        result = shop.command("dead-letters.list", ADMIN, **PAGE, **after)[1][-1]["result"]
        after = {"after": result["next"]}
        if done.wait(1):
            return


def _drain(shop, events, visited):
    """Events per second, from the resume until the last is acknowledged."""

    def published():
        return shop.relay.metric("outbox_events_published_total")

    assert shop.command("pause", ADMIN)[0] == 200
    wanted = published() + events
    for _ in range(events // 1_000):
        shop.sql(
            f"INSERT INTO {shop.tables[0]} (aggregate_type, aggregate_id, event_type, payload)"
            " SELECT 'order', i, 'OrderPlaced', '1' FROM generate_series(1, 1000) i"
        )
    shop.sql("CHECKPOINT")
    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        began = time.monotonic()
        assert shop.command("resume", ADMIN)[0] == 200
        visit = pool.submit(_visit, shop, done) if visited else None
        try:
            wait_until(lambda: published() >= wanted, 10 * PATIENCE_S, "the backlog", 0.03)
        finally:
            done.set()
        seconds = time.monotonic() - began
    if visit:
        visit.result()
    shop.sql(f"TRUNCATE {shop.tables[0]}")
    shop.wait_confirmed(PATIENCE_S)
    return events / seconds
