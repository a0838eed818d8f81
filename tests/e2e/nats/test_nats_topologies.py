"""A stream for several subjects, a subject without one, and streams beyond a leaf node."""

import contextlib
import json

import pytest

from support import cleanup
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.control import obeyed, socket_in
from support.rigs.nats_rig import assert_each_once_in_order, letters, outrider, start, until
from support.servers.nats import NatsServer

BY_TYPE = {"route": {"topic": "", "replacement": "${routedByValue}"}}
LETTERS = "SELECT reason FROM outrider.dead_letters"


def write_types(r, *types):
    r.sql(
        "INSERT INTO outbox (event_type, payload) SELECT * FROM unnest(%s) WITH ORDINALITY",
        (list(types),),
    )


def status_of(r):
    return json.loads(r.relay.get("/status", 60)[1])["pipelines"][0]


def test_a_key_keeps_its_order_across_subjects(sink_rig, generation):
    with NatsServer(generation=generation) as server:
        r = sink_rig(server, create_topic=False, over=BY_TYPE)
        server.declare(r.topic, subjects=["shop.>"])
        write_types(start(r), *["shop.ItemAdded", "shop.ItemAdded", "shop.OrderPaid"] * 10)
        r.expect(range(1, 31))


@pytest.mark.usefixtures("overtaking")
def test_an_event_that_waits_for_its_stream_can_be_skipped(sink_rig):
    with NatsServer() as server:
        r = sink_rig(server, over=BY_TYPE)
        socket_in(r.relay)
        write_types(start(r), r.topic, "misspelt", r.topic)
        stuck = until(lambda: status_of(r)["stuck_event"], "the event to be named")
        assert (stuck["topic"], stuck["code"]) == ("misspelt", "NO_STREAM")
        assert obeyed(r.relay, "skip")["skipped"]
        assert letters(r, 1) == {"2": "NO_STREAM"}
        r.expect([1, 3])
        r.relay.wait_ready()


@pytest.fixture
def through_leaf(sink_rig, generation):
    """Makes a rig whose relay talks to a leaf node, and a function that cuts or mends its link."""
    with contextlib.ExitStack() as stack:

        def make(leaf_jetstream, **options):
            port, closed = cleanup.free_port(), cleanup.free_port()
            # A leaf that learnt the true address would go round the proxy.
            listen = f'leafnodes {{ listen: "127.0.0.1:{port}", advertise: "127.0.0.1:{closed}" }}'
            hub = stack.enter_context(NatsServer(listen, generation, jetstream="domain: hub"))
            link = stack.enter_context(TcpProxy(port))
            remote = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{link.port}" }}] }}'
            leaf = stack.enter_context(NatsServer(remote, generation, jetstream=leaf_jetstream))
            hub.options = {"servers": leaf.addresses[0], **options}
            r = sink_rig(hub, over={"dead_letters": {"on_topic_error": "dead_letter"}})

            def reaches_hub():
                with contextlib.suppress(Exception):
                    return leaf.call(leaf.client().request("$JS.hub.API.INFO"))

            until(reaches_hub, "the leaf's link")
            return r, lambda linked: link.lead_to(port if linked else closed)

        yield make


@pytest.mark.parametrize(
    ("leaf", "options", "verdict"),
    [
        ("enabled: false", {}, "warn"),
        ("domain: leaf", {}, "warn"),
        ("domain: leaf", {"domain": "hub"}, "pass"),
    ],
    ids=["plain", "own_domain", "named_domain"],
)
def test_doctor_does_not_fail_a_stream_beyond_a_leaf(through_leaf, leaf, options, verdict):
    r, _set_link = through_leaf(leaf, **options)
    checks = json.loads(outrider(r, "doctor", "--json", code=None).splitlines()[0])["checks"]
    assert [check["verdict"] for check in checks if check["number"] == 94] == [verdict]


@pytest.mark.parametrize(
    ("leaf", "options", "restart"),
    [
        ("", {}, False),
        pytest.param("domain: leaf", {}, True, marks=pytest.mark.full),
        pytest.param("", {"domain": "hub"}, True, marks=pytest.mark.full),
    ],
    ids=["running", "own_domain", "named_domain"],
)
def test_a_leafs_lost_link_is_no_missing_stream(through_leaf, leaf, options, restart):
    r, set_link = through_leaf(leaf, **options)
    start(r).numbers(10, keys=2)
    r.wait_confirmed()
    set_link(False)
    if restart:
        r.relay.stop()
        start(r)
    r.numbers(10, start=11, keys=2)
    until(lambda: "leaf" in status_of(r)["reason"] or r.sql(LETTERS), "the relay to notice")
    assert r.sql(LETTERS) == []
    set_link(True)
    assert_each_once_in_order(r, 20, 2)
