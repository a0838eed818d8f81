"""A request that times out for its size gets more time, and a polled batch gets smaller."""

import contextlib
from urllib.parse import urlsplit

import pytest

from support.proxies.slow_kafka import Backlog, SlowLink
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.polled_by_init import NUMBERED, InitRig
from support.rigs.rig import first_appearances
from support.servers.elasticmq import SqsDestination

PATIENCE_S = 90


@pytest.mark.parametrize("sink", [pytest.param("rabbitmq", marks=pytest.mark.full), "sqs"])
def test_a_message_that_takes_longer_than_the_timeout_is_confirmed(request, sink_rig, sink):
    if sink == "rabbitmq":
        destination = request.getfixturevalue("rabbit")
        port = destination.port
    else:
        destination = SqsDestination(request.getfixturevalue("elasticmq"), fifo=True)
        port = urlsplit(destination.server.endpoint).port
    with TcpProxy(port) as proxy:
        address = f"127.0.0.1:{proxy.port}"
        through = {
            "rabbitmq": {"hosts": address, "confirm_timeout_ms": 1_000},
            "sqs": {"endpoint": f"http://{address}", "timeout_ms": 1_000},
        }
        rig = sink_rig(destination, over={sink: through[sink]}).start(timeout_s=PATIENCE_S)
        proxy.latency_s = 0.1  # For each 16 KiB.
        rig.numbers(2, filler=200_000)
        rig.wait_confirmed(PATIENCE_S)
    assert first_appearances(rig.values(2)) == ["1", "2"]


def test_a_polled_batch_shrinks_until_it_is_acknowledged_in_time(victim_postgres, victim_kafka):
    with SlowLink(victim_kafka) as link:
        over = {"kafka": link.client(), "source": {"polling": {"hold_max_ms": 2_000}}}
        with contextlib.closing(InitRig(victim_postgres, victim_kafka, NUMBERED, over=over)) as rig:
            backlog = Backlog(rig.start())
            backlog.write(400, 400)
            rig.drained()
            link.limit(40_000)
            backlog.write(200, 200)
            rig.drained()
            backlog.audit()
