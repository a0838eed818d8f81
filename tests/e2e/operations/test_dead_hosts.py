"""A host that never answers costs a pipeline one timeout, however many connections it has."""

import contextlib
import dataclasses
import json
import re
import select
import socket
import threading
import time

import pytest

from support import cleanup
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, plain

PATIENCE_S = 120


@dataclasses.dataclass
class Visit:
    began: float
    ended: float = float("inf")
    said: bytes = b""


class DeadHost:
    """Accepts connections, never answers, and notes how long each client waits."""

    def __init__(self):
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._visits = []
        self._ending = threading.Event()
        self._thread = threading.Thread(target=self._listen, daemon=True)
        self._thread.start()

    def close(self):
        self._ending.set()
        self._thread.join()
        self._listener.close()

    def seconds_lost(self):
        """From the first visit to the end of the last. Nothing waits for the look at old slots."""
        visits = [each for each in self._visits if b"outrider_probe" not in each.said]
        cleanup.wait_until(lambda: all(v.ended < float("inf") for v in visits), 30, "the visits")
        return max(each.ended for each in visits) - visits[0].began

    def _listen(self):
        clients = {}
        while not self._ending.is_set():
            for ready in select.select([self._listener, *clients], [], [], 0.05)[0]:
                if ready is self._listener:
                    self._visits.append(Visit(time.monotonic()))
                    clients[ready.accept()[0]] = self._visits[-1]
                    continue
                said = b""
                with contextlib.suppress(ConnectionError):
                    said = ready.recv(4096)
                clients[ready].said += said
                if not said:
                    clients.pop(ready).ended = time.monotonic()
                    ready.close()
        for client in clients:
            client.close()


@pytest.fixture
def dead():
    with contextlib.closing(DeadHost()) as host:
        yield host


@pytest.fixture
def timeout_s():
    """Well below the 10 s of source.connect_timeout_ms."""
    return min(4, round(2 * cleanup.TIME_SCALE))


def lead_first_to(r, port, timeout_s):
    hosts = f"host=127.0.0.1,127.0.0.1 port={port},{r.cluster.port}"
    login = f"dbname={r.dbname} user={r.slot} sslmode=disable target_session_attrs=read-write"
    return r.configure({"source": {"dsn": f"{hosts} {login} connect_timeout={timeout_s}"}})


def delivers(r, *payloads):
    """Also waits for the receipt, which takes another connection."""
    r.write(payloads[-1])
    r.expect(payloads, PATIENCE_S)
    r.wait_confirmed(PATIENCE_S)


def times_named(r, port):
    return len(re.findall(rf"127\.0\.0\.1:{port} does not answer", r.relay.log_text()))


def test_at_a_start(init_rig, dead, timeout_s):
    r = lead_first_to(init_rig(plain(), over=CLEANING).init(), dead.port, timeout_s)
    delivers(r.start(timeout_s=PATIENCE_S), "1")
    assert dead.seconds_lost() == pytest.approx(timeout_s, rel=0.5)
    assert times_named(r, dead.port) == 1


def test_at_a_reconnect(init_rig, dead, timeout_s):
    r = init_rig(plain(), over=CLEANING).init()
    with TcpProxy(r.cluster.port) as first:
        delivers(lead_first_to(r, first.port, timeout_s).start(timeout_s=PATIENCE_S), "1")
        first.lead_to(dead.port)
        delivers(r, "1", "2")
        assert dead.seconds_lost() == pytest.approx(timeout_s, rel=0.5)
        assert times_named(r, first.port) == 1


@pytest.mark.full
def test_doctor_waits_once_and_names_the_host(init_rig, dead, timeout_s):
    r = lead_first_to(init_rig(plain()).init(), dead.port, timeout_s)
    checks = json.loads(outrider("doctor", "--json", "-c", r.relay.config_path).stdout)["checks"]
    warnings = [check["found"] for check in checks if check["verdict"] == "warn"]
    assert any(f":{dead.port} does not answer" in found for found in warnings), warnings
    assert dead.seconds_lost() == pytest.approx(timeout_s, rel=0.5)


@pytest.mark.full
def test_a_host_that_drops_every_packet(init_rig):
    """A listener whose queue is full ignores further connections, as a host without power does."""
    with (
        socket.create_server(("127.0.0.1", 0), backlog=0) as listener,
        socket.create_connection(listener.getsockname()),
    ):
        port = listener.getsockname()[1]
        r = lead_first_to(init_rig(plain()).init(), port, 8)
        began = time.monotonic()
        delivers(r.start(timeout_s=PATIENCE_S), "1")
        assert 8 <= time.monotonic() - began < 16
        assert times_named(r, port) == 1


@pytest.mark.full
def test_a_silent_host_is_used_again_when_it_is_the_only_one(init_rig, dead):
    r = init_rig(plain()).init()
    with TcpProxy(dead.port) as first, TcpProxy(r.cluster.port) as second:
        hosts = f"host=127.0.0.1,127.0.0.1 port={first.port},{second.port} connect_timeout=2"
        r.configure({"source": {"dsn": f"{hosts} dbname={r.dbname} user={r.slot}"}})
        delivers(r.start(timeout_s=PATIENCE_S), "1")
        first.lead_to(r.cluster.port)
        second.lead_to(dead.port)
        delivers(r, "1", "2")
