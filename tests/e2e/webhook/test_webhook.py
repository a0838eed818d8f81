"""The webhook sink, judged by a receiver and the libraries of Standard Webhooks and CloudEvents."""

import base64
import collections
import json
import socketserver
import ssl
import subprocess
import threading
import urllib.parse
from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.downloads import standard_webhooks
from support.rigs.control import obeyed, socket_in
from support.rigs.relay import binary, environment
from support.rigs.rig import first_appearances
from support.servers.certificates import Authority, put_in_place
from support.servers.login_endpoints import TokenEndpoint, server_tls
from support.servers.webhook_receiver import SECRET, Answer, WebhookDestination, WebhookReceiver

PATIENCE_S = 90
OTHER_SECRET = "whsec_" + base64.b64encode(b"another secret of 24 bytes or more").decode()
LETTERS = "SELECT payload, code, message FROM outrider.dead_letters ORDER BY number"
BY_TYPE = {"topic": "", "replacement": "${routedByValue}"}
full = pytest.mark.full


@pytest.fixture
def hook(sink_rig, receiver):
    """Makes a rig whose receiver takes everything, until a test gives it a script."""

    def make(to=receiver, over=None, env=None, **options):
        r = sink_rig(WebhookDestination(to, **options), over=over, env=env)
        to.script = lambda _request: 200
        socket_in(r.relay)
        return r

    return make


def start(r):
    return r.start(timeout_s=PATIENCE_S)


def until(condition, what):
    return wait_until(condition, PATIENCE_S, what)


def is_signed(request, secret=SECRET):
    library = standard_webhooks.library()
    try:
        library.Webhook(secret).verify(request.body, request.headers, json_parse=False)
    except library.WebhookVerificationError:
        return False
    return True


def outrider(r, *words, code=0):
    done = subprocess.run(
        [binary(), *words, "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        timeout=4 * PATIENCE_S,
        env=environment(),
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def letters(r, count):
    rows = until(lambda: len(found := r.sql(LETTERS)) >= count and found, f"{count} dead letters")
    return [(bytes(payload).decode(), code, bytes(text).decode()) for payload, code, text in rows]


def surfaces(r):
    pages = (r.relay.get(path, PATIENCE_S)[1] for path in ("/status", "/readyz", "/metrics"))
    return "\n".join((*pages, outrider(r, "status"), r.relay.log_text()))


def wait_not_ready(r, word):
    def says_so():
        assert r.relay.exit_code() is None, r.relay.log_text()
        code, reason = r.relay.get("/readyz", PATIENCE_S)
        return code == 503 and word in reason

    until(says_so, f"not to be ready, for {word}")


def assert_in_order(events, count, keys):
    by_key = collections.defaultdict(list)
    for event in events:
        by_key[event.key].append(int(event.value))
    assert {key: first_appearances(values) for key, values in by_key.items()} == {
        f"k{key}": [n for n in range(1, count + 1) if n % keys == key] for key in range(keys)
    }


def rotate(path, text):
    Path(f"{path}.next").write_text(text)
    put_in_place(f"{path}.next", str(path))


# Requests


def test_events_arrive_signed_in_order_and_in_parallel_over_kept_connections(hook, receiver):
    r = start(hook(requests_max=8))
    receiver.script = lambda _request: Answer(204, delay_s=0.01)
    r.numbers(400, keys=20)
    events = receiver.wait_for(400)
    r.wait_confirmed()
    assert_in_order(events, 400, 20)
    assert len(receiver.requests) == 400 and all(map(is_signed, receiver.requests))
    assert not is_signed(receiver.requests[0], OTHER_SECRET)
    assert {(e.id, e.type, e.topic) for e in events} == {
        (row_id, "made", r.topic) for (row_id,) in r.sql("SELECT id::text FROM outbox")
    }
    first = receiver.requests[0]
    assert (first.method, first.headers["content-type"]) == ("POST", "application/json")
    assert 1 < len({each.connection for each in receiver.requests}) <= 8
    for key in range(20):
        own = [each for each in receiver.requests if each.key == f"k{key}"]
        assert all(a.answered <= b.arrived for a, b in zip(own, own[1:], strict=False))

    (status,) = json.loads(r.relay.get("/status", PATIENCE_S)[1])["pipelines"]
    assert (status["sink"], status["sink_trouble"]) == ("webhook", "")
    assert r.relay.metrics()['outbox_sink_healthy{pipeline="test",sink="webhook"}'] == 1
    assert r.relay.metric("outbox_events_published_total") == 400
    report = outrider(r, "doctor", "--all")
    assert "\nWebhook\n" in report and " 0 fail" in report and "kafka" not in report.lower()
    assert len(receiver.requests) == 400


def test_a_key_keeps_its_order_across_the_paths_of_its_topics(hook, receiver):
    r = start(hook(over={"route": BY_TYPE}))
    receiver.script = lambda _request: 503 if len(receiver.requests) < 4 else 200
    r.sql(
        "INSERT INTO outbox (event_type, aggregate_id, payload)"
        " VALUES ('placed', '17', '1'), ('paid', '17', '2')"
    )
    until(lambda: len(receiver.accepted()) == 2, "both events")
    assert [request.body for request in receiver.requests].count(b"2") == 1
    assert [event.topic for event in receiver.accepted()] == ["placed", "paid"]


@pytest.mark.usefixtures("overtaking")
def test_a_row_is_only_data(hook, receiver):
    with WebhookReceiver() as elsewhere:
        r = hook(
            url=receiver.url + "/in/${topic}/end?topic=${topic}",
            headers={"X-Api-Key": "ours"},
            over={
                "route": BY_TYPE,
                "outbox": {"columns": {"headers": "meta"}, "empty_payload": "send"},
            },
            env={"http_proxy": elsewhere.url, "all_proxy": elsewhere.url},
        )
        r.sql("ALTER TABLE outbox ADD meta jsonb")
        start(r)
        insert = "INSERT INTO outbox (event_type, aggregate_id, payload, meta) VALUES (%s,%s,%s,%s)"
        topics = ["a/b?c#d%2e &é", f"@127.0.0.1:{elsewhere.port}/", "${topic}", "a..b"]
        own = {
            **dict.fromkeys(("Authorization", "Host", "webhook-id", "X-Api-Key"), "theirs"),
            **{"Content-Length": "0", "empty": "", "a b:\r\nc": ' "é" 100%\r\nX-Injected: 1'},
            **dict.fromkeys(("content-type", "traceparent"), "a\r\nX-Injected: 1"),
        }
        for topic in topics:
            r.sql(insert, (topic, " ключ\r\n", "body", json.dumps(own)))
        for topic in ("..", ".", "a/../../b", "..\\b"):
            r.sql(insert, (topic, "k", "outside", None))
        r.sql(insert, ("t", "k", "long", json.dumps({"h": "x" * 70_000})))
        for payload in ("", None, "x" * 3_000_000):
            r.sql(insert, ("t", "k", payload, None))
        events = receiver.wait_for(7)
        r.wait_confirmed()
        assert elsewhere.connections == 0

    assert [code for _payload, code, _text in letters(r, 5)].count("BAD_TOPIC") == 4
    assert all(map(is_signed, receiver.requests))
    assert [e.value for e in events if e.topic == "t"] == [b"", None, b"x" * 3_000_000]
    hostile = [each for each in receiver.requests if each.body == b"body"]
    assert sorted(each.events()[0].topic for each in hostile) == sorted(topics)
    for request in hostile:
        (event,) = request.events()
        topic = urllib.parse.quote(event.topic, safe="")
        assert request.path == f"/in/{topic}/end?topic={topic}"
        assert (event.key, event.headers) == (" ключ\r\n", own)
        plain = [
            line for line in request.lines if not line[0].startswith(("outrider-", "webhook-"))
        ]
        assert dict(plain) == {
            "Host": f"127.0.0.1:{receiver.port}",
            "User-Agent": "outrider",
            "Accept": "*/*",
            "X-Api-Key": "ours",
            "Content-Type": "application/json",
            "Content-Length": "4",
        }
    assert not any("expect" in each.headers for each in receiver.requests)


def test_cloudevents_are_read_by_their_library(hook, receiver):
    r = start(hook(over={"outbox": {"cloudevents": {"source": "/shop"}}}))
    r.insert('{"total": 4990}', key='Größe "1" 5%')
    receiver.wait_for(1)
    (request,) = receiver.requests
    binding = standard_webhooks.library("cloudevents.core.bindings.http")
    event = binding.from_http_event(binding.HTTPMessage(request.headers, request.body))
    assert [(event.get_id(),)] == r.sql("SELECT id::text FROM outbox")
    assert (event.get_type(), event.get_source()) == ("made", "/shop")
    assert (event.get_subject(), event.get_data()) == ('Größe "1" 5%', {"total": 4990})


@pytest.mark.usefixtures("overtaking")
def test_a_batch_keeps_order_and_gives_up_only_its_bad_event(hook, receiver):
    r = start(hook(batch_events_max=50))
    receiver.script = lambda request: 422 if b'"payload":77}' in request.body else 200
    r.numbers(300)
    r.insert('1},{"webhook_id":"forged"', None)
    events = receiver.wait_for(301)
    r.wait_confirmed()
    numbers = [str(n).encode() for n in range(1, 301) if n != 77]
    assert [e.value for e in events if e.key == "k0"] == numbers
    assert [e.value for e in events if e.key == "k"] == [b'1},{"webhook_id":"forged"', None]
    assert [letter[:2] for letter in letters(r, 1)] == [("77", "HTTP_422")]
    assert all(map(is_signed, receiver.requests))
    assert 1 < max(len(each.events()) for each in receiver.requests) <= 50
    bodies = {each.headers["webhook-id"]: each.body for each in receiver.requests}
    assert all(bodies[each.headers["webhook-id"]] == each.body for each in receiver.requests)


def test_the_id_survives_a_crash_and_a_standby_but_not_a_republish(hook, receiver):
    r = start(hook())
    with r.another_relay() as standby:
        socket_in(standby)
        standby.start(timeout_s=PATIENCE_S)
        assert (r.relay.role(), standby.role()) == ("active", "standby")
        receiver.script = lambda _request: Answer(fault="hang")
        r.insert("1")
        until(lambda: receiver.requests, "the first request")
        receiver.script = lambda _request: 200
        r.relay.kill()
        receiver.wait_for(1)
        obeyed(standby, "republish", "--where", "true")
        ids = [each.headers["webhook-id"] for each in receiver.requests]
        assert len(ids) == 3 and ids[0] == ids[1] != ids[2]


# Answers


def test_each_kind_of_failure_is_retried_and_makes_no_dead_letter(hook, receiver):
    with WebhookReceiver() as elsewhere:
        moved = (("Location", elsewhere.url),)
        failures = [
            *(Answer(status, headers=moved) for status in (301, 307, 308)),
            *map(Answer, (401, 403, 404, 405, 408, 410, 429, 500, 502, 503, 504)),
            *(Answer(fault=fault) for fault in ("hang", "close", "cut_head")),
        ]
        odd_successes = [Answer(fault="cut_body"), Answer(fault="endless")]
        planned = dict(enumerate(failures + odd_successes, 1))
        r = start(hook(timeout_ms=3_000))
        receiver.script = lambda request: planned.pop(int(request.body), 200)
        r.numbers(60, keys=20)
        assert_in_order(receiver.wait_for(60), 60, 20)
        r.wait_confirmed()
        assert elsewhere.connections == 0
    tries = collections.Counter(int(each.body) for each in receiver.requests)
    assert all(tries[n] >= 2 for n in range(1, len(failures) + 1))
    assert [tries[len(failures) + n] for n in (1, 2)] == [1, 1]
    assert r.sql(LETTERS) == []


def test_no_request_starts_before_retry_after_which_is_capped(hook, receiver):
    r = start(hook(retry_after_max_ms=1_500, requests_max=1))
    planned = {5: Answer(429, retry_after=1), 9: Answer(503, retry_after=86_400)}
    receiver.script = lambda request: planned.pop(int(request.body), 200)
    r.numbers(20, keys=20)
    receiver.wait_for(20)
    pairs = zip(receiver.requests, receiver.requests[1:], strict=False)
    pauses = {a.answer.status: b.arrived - a.answered for a, b in pairs}
    assert pauses[429] >= 1 and pauses[503] >= 1.5


def test_libcurls_own_resend_waits_for_retry_after_too(hook, receiver):
    r = start(hook())
    receiver.script = lambda _request: Answer(delay_s=0.1)
    r.numbers(2, keys=2)
    receiver.wait_for(2)
    r.wait_confirmed()
    # libcurl resends at once when a kept connection is closed without an answer.
    planned = {3: Answer(429, retry_after=3, delay_s=0.5), 4: Answer(fault="close", delay_s=1.5)}
    receiver.script = lambda request: planned.pop(int(request.body), 200)
    r.numbers(2, start=3, keys=2)
    receiver.wait_for(4)
    (asked,) = (each.answered for each in receiver.requests if each.answer.status == 429)
    assert [each.arrived >= asked + 3 for each in receiver.requests[4:]] == [True, True]


def test_a_proxys_200_is_not_the_endpoints(hook):
    tunnels = []

    class Pretends(socketserver.StreamRequestHandler):
        def handle(self):
            tunnels.append(self.rfile.readline())
            while self.rfile.readline().strip():
                pass
            self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")

    with socketserver.TCPServer(("127.0.0.1", 0), Pretends) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        address = f"127.0.0.1:{proxy.server_address[1]}"
        env = {"https_proxy": f"http://{address}", "no_proxy": "", "NO_PROXY": ""}
        r = hook(url=f"https://{address}/", env=env).start(wait_ready=False)
        r.insert("1")
        wait_not_ready(r, "no answer from the webhook")
        proxy.shutdown()
    assert tunnels[0].startswith(b"CONNECT ")
    assert r.relay.metric("outbox_events_published_total") == 0


@pytest.mark.usefixtures("overtaking")
def test_only_the_events_that_fail_become_dead_letters_and_only_those_show_the_answer(
    hook, receiver
):
    r = start(hook(patience_ms=300))
    answers = {
        b"refused": Answer(422, b"Echoed\0\xff" + b"y" * 9_000),
        b"crashes": Answer(500, b"Echoed"),
    }
    receiver.script = lambda request: answers.get(request.body)
    r.insert("refused", "crashes", "after")

    def given_up():
        r.insert("sound", key="other")
        return len(r.sql(LETTERS)) == 2

    wait_until(given_up, PATIENCE_S, "both dead letters", 0.1)
    r.wait_confirmed()
    refused, crashed = letters(r, 2)
    assert (refused[:2], crashed[:2]) == (("refused", "HTTP_422"), ("crashes", "HTTP_500"))
    assert "Echoed" in crashed[2] and "Echoed" in refused[2] and len(refused[2]) < 1_000
    assert [e.value for e in receiver.accepted() if e.key == "k"] == [b"after"]
    assert "Echoed" not in surfaces(r)

    answers.clear()
    obeyed(r.relay, "dead-letters", "retry", "--all")
    until(lambda: not r.sql(LETTERS), "the retries")
    ids = {each.headers["webhook-id"] for each in receiver.requests if each.body == b"refused"}
    assert len(ids) == 2


def test_a_wrong_endpoint_is_waited_for_and_named_without_the_urls_secrets(hook, receiver):
    r = hook(url=receiver.url.replace("//", "//user:Hidden1@") + "/Hidden2?key=Hidden3")
    receiver.stop()
    r.start(wait_ready=False)
    wait_not_ready(r, f"127.0.0.1:{receiver.port}")
    told = surfaces(r) + outrider(r, "doctor", code=1) + outrider(r, "check-config", "--print")
    receiver.start()
    r.relay.wait_ready(PATIENCE_S)
    assert receiver.requests == []

    receiver.script = lambda _request: Answer(404, b"Hidden4")
    r.numbers(300, keys=300)
    wait_not_ready(r, "404")
    assert "Hidden" not in told + surfaces(r)
    assert len(receiver.requests) < 300
    receiver.script = lambda _request: 200
    receiver.wait_for(300)
    r.relay.wait_ready(PATIENCE_S)
    assert r.sql(LETTERS) == []
    login = base64.b64encode(b"user:Hidden1").decode()
    assert receiver.requests[0].headers["authorization"] == f"Basic {login}"


@full
def test_an_idle_relay_notices_that_the_endpoint_is_gone(hook, receiver):
    r = start(hook())
    receiver.stop()
    wait_not_ready(r, "webhook")
    receiver.start()
    r.relay.wait_ready(PATIENCE_S)
    assert receiver.requests == []


@full
def test_the_page_names_the_webhook_and_its_status(hook, receiver, browser):
    r = start(hook(over={"limits": {"stall_timeout_ms": 500}}))
    browser.open(f"http://127.0.0.1:{r.relay.http_port}/")
    receiver.script = lambda _request: Answer(503, b"Hidden")
    r.insert("1")
    text = browser.wait_text("body", "answered 503", PATIENCE_S)
    assert "Hidden" not in text and "Kafka" not in text and "undefined" not in text
    assert browser.errors == []


def test_dead_letters_can_go_to_a_path_of_their_own(hook, receiver):
    r = start(hook(over={"dead_letters": {"topic": "dead"}}))
    receiver.script = lambda request: 200 if request.path == "/events/dead" else 400
    r.insert("bad")
    (letter,) = receiver.wait_for(1)
    assert (letter.value, letter.headers["outrider.dead_letter.topic"]) == (b"bad", r.topic)
    r.wait_confirmed()


# Logins


def test_secrets_rotate_without_a_restart_and_a_reload_changes_the_url(hook, receiver, tmp_path):
    secret, key = tmp_path / "secret", tmp_path / "key"
    rotate(secret, SECRET)
    rotate(key, "first")
    r = start(hook(secret=f"${{file:{secret}}}", headers={"X-Key": f"${{file:{key}}}"}))

    def until_request(condition):
        def arrives():
            r.insert("row")
            return receiver.requests and condition(receiver.requests[-1])

        wait_until(arrives, PATIENCE_S, "such a request", 0.1)

    rotate(secret, f"{SECRET}\n{OTHER_SECRET}\n")
    rotate(key, "second")
    until_request(lambda last: is_signed(last, OTHER_SECRET) and last.headers["x-key"] == "second")
    rotate(secret, "")
    wait_not_ready(r, "webhook.secret")
    r.insert("waits")
    assert all(map(is_signed, receiver.requests))
    rotate(secret, OTHER_SECRET)
    until_request(lambda last: is_signed(last, OTHER_SECRET) and not is_signed(last))
    assert all("webhook-signature" in each.headers for each in receiver.requests)

    r.pipeline["webhook"]["url"] = receiver.url + "/moved"
    r.relay.write_config()
    obeyed(r.relay, "reload")
    until_request(lambda last: last.path == "/moved")


def test_a_token_is_renewed_when_refused_and_a_wrong_client_stops_the_first_start(hook, receiver):
    with TokenEndpoint() as provider:
        oauth = {"token_url": provider.url + "/token", "client_id": "relay"}
        r = hook(oauth={**oauth, "client_secret": provider.SECRET})
        provider.secret = "another"
        assert r.start(wait_ready=False).relay.wait(PATIENCE_S) == 78
        told = r.relay.log_text() + outrider(r, "doctor", code=1)
        assert "webhook.oauth" in told and provider.SECRET not in told

        provider.secret = provider.SECRET
        start(r)
        receiver.script = lambda _request: 401 if len(provider.tokens) < 2 else 200
        r.numbers(10, keys=10)
        receiver.wait_for(10)
        assert len(provider.tokens) == 2
        assert receiver.requests[-1].headers["authorization"] == f"Bearer {provider.tokens[1]}"
        assert provider.tokens[0] not in surfaces(r)


def test_a_private_authority_and_a_client_certificate(hook):
    authority = Authority()
    tls = server_tls(authority, "127.0.0.1")
    tls.load_verify_locations(authority.path)
    tls.verify_mode = ssl.CERT_REQUIRED
    certificate, key = authority.issue("relay", password="locked")
    with WebhookReceiver(tls=tls) as guarded:
        r = hook(guarded, certificate_file=certificate, key_file=key, key_password="locked")
        assert r.start(wait_ready=False).relay.wait(PATIENCE_S) == 78
        assert "webhook.ca_file" in r.relay.log_text()

        r.pipeline["webhook"]["ca_file"] = authority.path
        r.relay.write_config()
        start(r).insert("1")
        guarded.wait_for(1)
        assert guarded.requests[0].certificate["subject"] == ((("commonName", "relay"),),)

        for fresh, used in zip(
            authority.issue("next", password="locked"), (certificate, key), strict=True
        ):
            put_in_place(fresh, used)
        guarded.stop()
        guarded.start()
        r.insert("2")
        guarded.wait_for(2)
        assert guarded.requests[-1].certificate["subject"] == ((("commonName", "next"),),)
