"""The relay sends a receiver no more than it can take, and outlasts its certificate and login."""

import json
import time

import pytest

from support.downloads import standard_webhooks
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_DUPLICATES_POSSIBLE
from support.rigs.webhook_site import PATIENCE_S, numbers_of, until
from support.servers.certificates import Authority
from support.servers.login_endpoints import TokenEndpoint, server_tls
from support.servers.webhook_receiver import SECRET, Answer, WebhookReceiver

full = pytest.mark.full


def oauth(provider):
    return {"token_url": provider.url, "client_id": "relay", "client_secret": TokenEndpoint.SECRET}


@pytest.mark.parametrize("events", [150, pytest.param(1_000, marks=full)])
def test_one_worker_handles_each_event_about_once(make_site, receiver, events):
    timeout_s, free_at = 0.9, 0

    def one_worker(request):
        """It also works on the requests that the relay has given up."""
        nonlocal free_at
        free_at = max(free_at, request.arrived) + timeout_s / 15
        return Answer(delay_s=free_at - time.monotonic())

    receiver.script = one_worker
    site = make_site(timeout_ms=round(timeout_s * 1000)).start()
    site.write(*range(events))
    for count in range(50, events + 1, 50):
        receiver.wait_for(count)
    site.wait_slot_released()
    print(f"{len(receiver.requests)} requests for {events} events")
    assert len(receiver.requests) <= 1.1 * events


def test_a_burst_of_one_key_delays_no_other(make_site, receiver):
    """The burst takes 400 s."""
    receiver.script = lambda _request: Answer(delay_s=0.2)
    site = make_site().start()
    site.write("first")
    site.wait_slot_released()
    *_burst, other = site.write(*["hot"] * 2_000, "other")
    until(lambda: other in site.arrived() or len(receiver.requests) > 20, "the other key's event")
    assert other in site.arrived()[:20]


def test_a_stop_within_a_long_burst_of_one_key_loses_nothing(make_site, receiver):
    receiver.script = lambda _request: Answer(delay_s=0.2)
    site = make_site(over={"limits": {"shutdown_timeout_ms": 2_000}}).start()
    site.write(*["hot"] * 90)
    (other,) = site.write("other")
    until(lambda: other in site.arrived(), "the other key's event")
    assert site.relay.stop() == EXIT_DUPLICATES_POSSIBLE
    receiver.script = lambda _request: 200
    site.start().assert_all_arrive_in_order()
    site.wait_slot_released()
    first, repeat = site.attempts_at(other)
    assert first.headers["webhook-id"] == repeat.headers["webhook-id"]


def test_a_long_burst_behind_an_event_that_hangs_holds_up_no_other_key(make_site, receiver):
    receiver.script = lambda request: Answer(fault="hang" if request.key == "hot" else None)
    site = make_site(timeout_ms=600_000).start()
    *_burst, other = site.write(*["hot"] * 500, "other")
    until(lambda: other in site.arrived(), "the other key's event")


def test_a_retry_leaves_the_connection_to_a_broken_server(make_site, receiver):
    """A load balancer ties each connection to one server. Here the one in use breaks."""
    site = make_site().start()
    broken = {}
    receiver.script = lambda request: broken.get(request.connection, 200)
    site.write("key")
    site.assert_all_arrive_in_order()
    for status in (500, 503, 404):
        broken[receiver.requests[-1].connection] = status
        event, following = site.write("key", "key")
        site.assert_all_arrive_in_order()
        assert [each.answer.status for each in site.attempts_at(event)] == [status, 200]
        assert site.attempts_at(following)[0].connection == site.attempts_at(event)[1].connection


def test_events_that_hang_from_the_start_starve_no_other(make_site, receiver):
    receiver.script = lambda request: Answer(delay_s=3 if numbers_of(request)[0] <= 30 else 0)
    site = make_site(timeout_ms=700).start()
    site.write(*range(30))
    until(lambda: len(receiver.requests) >= 16, "an outage")
    (sound,) = site.write("sound")
    before = len(receiver.requests)
    until(lambda: site.attempts_at(sound) or len(receiver.requests) > before + 10, "its turn")
    assert site.attempts_at(sound)


def test_rate_max_spaces_the_requests(make_site, receiver):
    site = make_site(rate_max=40).start()
    began = time.monotonic()
    site.write(*range(41))
    site.assert_all_arrive_in_order()
    assert all(each.arrived - began >= (n - 1) / 40 for n, each in enumerate(receiver.requests))


@pytest.mark.parametrize("batch", [1, 10])
def test_409_for_a_repeat_can_count_as_delivered(make_site, receiver, batch):
    stored = [3]  # As after a request whose answer was lost.

    def store(request):
        if set(stored) & set(numbers_of(request)):
            return 409
        stored.extend(numbers_of(request))
        return 200

    receiver.script = store
    site = make_site(delivered_statuses=[409], batch_events_max=batch).start()
    site.write(*"a" * 6)
    site.wait_slot_released()
    assert (stored, site.letters()) == ([3, 1, 2, 4, 5, 6], {})


def test_doctor_posts_a_signed_test_event_only_on_request(make_site, receiver):
    with TokenEndpoint() as provider:
        site = make_site(url=receiver.url + "/${topic}", oauth=oauth(provider))
        site.command("doctor")
        assert receiver.requests == []
        receiver.script = lambda _request: Answer(202, b"thank you")
        assert "thank you" in site.command("doctor", "--test-event", "--topic", "orders")
        (request,) = receiver.requests
        standard_webhooks.library().Webhook(SECRET).verify(request.body, request.headers)
        assert (request.path, request.events()[0].type) == ("/orders", "outrider.test")
        assert request.headers["authorization"] == f"Bearer {provider.tokens[-1]}"
        receiver.script = lambda _request: Answer(400, b"bad\x1bsignature")
        assert "bad signature" in site.command("doctor", "--test-event", "--json", code=1)


def test_a_rows_datacontenttype_becomes_the_content_type(make_site, receiver):
    make_site().start().sql(
        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, headers)"
        " VALUES ('order', '1', 'made', '1', %s)",
        json.dumps({"ce_datacontenttype": "text/plain"}),
    )
    headers = until(lambda: receiver.requests, "the event")[0].headers
    assert "ce-datacontenttype" not in headers and headers["content-type"] == "text/plain"


# Certificates and logins


@pytest.mark.parametrize("policy", ["exit", pytest.param("isolate", marks=full)])
def test_a_bad_certificate_at_a_restart_is_waited_out(make_site, nginx, policy):
    ours, foreign = Authority(), Authority("another authority")
    nginx.restart(certificate=ours.issue("nginx", "127.0.0.1"))
    site = make_site(url=nginx.url.replace("http:", "https:"), ca_file=ours.path)
    with WebhookReceiver() as healthy:
        neighbour = make_site(url=healthy.url)
        site.relay.config["pipelines"].append(neighbour.pipeline)
        site.relay.config["on_pipeline_failure"] = policy
        try:
            site.start().write("a")
            site.wait_slot_released()
            site.relay.stop()

            nginx.restart(certificate=foreign.issue("nginx", "127.0.0.1"))
            site.start(wait_ready=False).wait_not_ready("not trusted")
            site.write("a")
            neighbour.write("b")
            until(lambda: healthy.requests or not site.relay.running(), "the neighbour's event")
            until(lambda: "not trusted" in site.relay.log_text(), "the log to say why")
            assert site.relay.running() and not site.status()["failed"]
            nginx.restart(certificate=ours.issue("again", "127.0.0.1"))
            site.assert_all_arrive_in_order()
        finally:
            site.relay.kill()


def test_a_refused_login_stops_only_a_pipeline_that_has_never_run(make_site):
    with TokenEndpoint() as provider:
        site = make_site(oauth=oauth(provider))
        site.relay.config["on_pipeline_failure"] = "exit"
        provider.secret = "another"
        assert site.start(wait_ready=False).relay.wait(PATIENCE_S) == EXIT_CONFIGURATION
        provider.secret = provider.SECRET
        site.start().write("a")
        site.wait_slot_released()
        site.relay.stop()

        provider.secret, before = "another", provider.requests
        site.start(wait_ready=False).write("a")
        until(lambda: provider.requests > before + 2 or not site.relay.running(), "more logins")
        site.wait_not_ready("invalid_client")
        provider.secret = provider.SECRET
        site.assert_all_arrive_in_order()


def test_the_token_endpoints_retry_after_is_kept(make_site):
    answers = [Answer(200, b'{"access_token": "t"}'), Answer(429, retry_after=2)]
    with WebhookReceiver(lambda _request: answers.pop()) as provider:
        make_site(oauth=oauth(provider)).start()
        refused, granted = provider.requests
    assert granted.arrived - refused.answered > 1.5


def test_the_token_endpoints_error_is_shown_without_its_free_text(make_site):
    refusal = Answer(400, b'{"error": "invalid_scope", "error_description": "Hidden"}')
    with WebhookReceiver(lambda _request: refusal) as provider:
        told = make_site(oauth=oauth(provider)).command("doctor", code=1)
    assert "invalid_scope" in told and "Hidden" not in told


def test_ca_file_may_serve_the_token_endpoint_alone(make_site):
    authority = Authority()
    with TokenEndpoint(tls=server_tls(authority, "127.0.0.1")) as provider:
        site = make_site(oauth=oauth(provider), ca_file=authority.path).start()
        site.write("a")
        site.assert_all_arrive_in_order()
