"""Twenty cells of the simulator's matrix (tests/sim/outages), and a bad day, with real servers."""

import time

import pytest

from support.cleanup import TIME_SCALE
from support.rigs.webhook_site import numbers_of, until
from support.servers.certificates import Authority
from support.servers.webhook_receiver import Answer

WEBHOOK_PATIENCE_S = 2 * TIME_SCALE
NGINX_TIMEOUT_S = 1
# nginx turns a hang into 504, and a closed connection into 502.
ANSWERS = {"hang": Answer(fault="hang"), "close": Answer(fault="close")}
#: The failure, what it reaches, keys, events of the backlog, and events in a batch.
CELLS = [
    (403, "event", 3, 0, 1),
    (404, "event", 1_000, 2_000, 100),
    (400, "event", 3, 300, 100),
    (500, "event", 1_000, 2_000, 1),
    ("hang", "event", 3, 0, 1),
    ("close", "event", 1_000, 2_000, 100),
    (500, "key", 3, 300, 100),
    (404, "key", 1_000, 2_000, 1),
    (503, "key", 3, 0, 1),
    (302, "key", 3, 300, 1),
    (404, "path", 3, 0, 1),
    (500, "path", 1_000, 2_000, 100),
    (400, "path", 1_000, 1_000, 1),
    ("hang", "path", 3, 300, 1),
    (500, "everything", 3, 0, 1),
    (400, "everything", 1_000, 2_000, 100),
    (401, "everything", 1, 300, 100),
    (429, "everything", 3, 300, 1),
    ("hang", "everything", 1_000, 1_000, 1),
    ("close", "everything", 1, 0, 1),
]


@pytest.mark.full
@pytest.mark.parametrize(("failure", "reach", "keys", "backlog", "batch"), CELLS)
def test_a_cell(make_site, receiver, nginx, failure, reach, keys, backlog, batch):
    patience_ms = round(1000 * WEBHOOK_PATIENCE_S)
    url = nginx.url + "/${topic}"
    site = make_site(url=url, patience_ms=patience_ms, batch_events_max=batch).start()
    topic = "broken" if reach == "path" else "sound"
    site.write(*range(min(keys, 20)), topic=topic)
    site.wait_slot_released()
    bad = len(site.keys) + 1
    is_reached = {
        "event": lambda request: bad in numbers_of(request),
        "key": lambda request: any(event.key == "0" for event in request.events()),
        "path": lambda request: request.path == "/broken",
        "everything": lambda _request: True,
    }[reach]
    receiver.script = lambda request: ANSWERS.get(failure, failure) if is_reached(request) else 200
    site.write(*(number % keys for number in range(max(backlog, keys))), topic=topic)

    if reach in ("event", "key"):
        assert site.beside_others(site.letters, "a dead letter").keys() == {bad}
        attempts = site.attempts_at(bad)
        timeouts_s = len(attempts) * NGINX_TIMEOUT_S * (failure == "hang")
        assert time.monotonic() - attempts[0].arrived <= 2 * WEBHOOK_PATIENCE_S + timeouts_s
        site.wait_slot_released()
    else:
        site.keep_writing(3 * WEBHOOK_PATIENCE_S, *(["other"] if reach == "path" else range(keys)))
        site.wait_not_ready()
        assert len(site.letters()) <= (5 if failure == 400 else 0)
        if reach == "path":
            until(lambda: len(site.keys) in site.arrived(), "the other path's events")
    receiver.script = lambda _request: 200
    site.assert_all_arrive_in_order()


@pytest.mark.parametrize("seconds", [1, pytest.param(40, marks=pytest.mark.full)])
def test_inits_file_gets_through_five_faults_unaided(make_site, receiver, nginx, seconds):
    site = make_site(url=nginx.url).start()
    keys = range(10)
    site.keep_writing(1, *keys)

    nginx.restart('if ($http_outrider_key = "3") { return 403; }')
    site.keep_writing(seconds, *keys)
    nginx.restart(certificate=Authority().issue("nginx", "127.0.0.1"))  # Status 400 for all.
    site.keep_writing(seconds, *keys)
    until(site.letters, "dead letters")
    receiver.script = lambda _request: 500
    nginx.restart()
    site.keep_writing(seconds, *keys)
    receiver.script = lambda _request: ANSWERS["hang"]
    site.keep_writing(seconds, *keys)
    nginx.kill()
    site.keep_writing(seconds, *keys)
    site.wait_not_ready()

    receiver.script = lambda _request: 200
    nginx.restart()
    site.keep_writing(seconds, *keys)
    site.assert_all_arrive_in_order()
    until(lambda: not site.sql("SELECT 1 FROM outrider.dead_letters"), "an empty dead-letter table")
    print(f"all {len(site.keys)} events arrived in order")
