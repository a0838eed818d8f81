"""The tests' RabbitMQ stays on loopback and leaves nothing behind."""

import contextlib
import os
from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.servers.rabbitmq import RabbitNode

pytestmark = pytest.mark.full
_LISTEN = "0A"
_LOOPBACK = ("0100007F", "00000000000000000000000001000000")


def processes_with(variable):
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if variable.encode() in (process / "environ").read_bytes().split(b"\0"):
                found.append(process)
    return found


def listening_addresses(processes):
    held = set()
    for process in processes:
        with contextlib.suppress(OSError):
            held.update(os.readlink(descriptor) for descriptor in (process / "fd").iterdir())
    tables = [path for name in ("tcp", "tcp6") if (path := Path("/proc/net", name)).exists()]
    rows = [line.split() for path in tables for line in path.read_text().splitlines()[1:]]
    return [
        row[1].split(":")[0] for row in rows if row[3] == _LISTEN and f"socket:[{row[9]}]" in held
    ]


def test_a_node_listens_on_loopback_only_and_all_its_processes_end():
    with RabbitNode(tls=True) as node:
        own = "ERL_EPMD_PORT=" + node.eval('os:getenv("ERL_EPMD_PORT")').strip('"')
        addresses = listening_addresses(processes_with(own))
        assert len(addresses) >= 4, "AMQP, TLS, distribution and epmd"
        assert set(addresses) <= set(_LOOPBACK)
    wait_until(lambda: not processes_with(own), 90, "the node's processes to end")
