"""nats-server, alone or as a cluster, administered and read through nats-py.

Either is a destination for a SinkRig: a topic gets a stream of its own.
"""

import asyncio
import base64
import contextlib
import dataclasses
import itertools
import json
import re
import signal
import socket
import threading
import time
from pathlib import Path

from support import cleanup
from support.downloads import nats_tools
from support.downloads.fetch import run
from support.process import OwnedProcess, start_server
from support.proxies.tcp_proxy import TcpProxy

PATIENCE_S = 90
_BATCH = 2_000
_AT_ONCE = 200
_PEERS_JOIN_S = 10
_NO_SUITABLE_PEERS = 10005
_NO_SUCH_STREAM = 10059


@dataclasses.dataclass(frozen=True)
class Message:
    subject: str
    headers: dict
    value: bytes
    stored_at: float

    @property
    def key(self):
        return self.header("key")

    def header(self, name):
        packed = self.headers.get(f"{name}.base64")
        return self.headers.get(name) if packed is None else base64.b64decode(packed).decode()


def stream_of(topic):
    return re.sub(r"[^\w-]", "_", topic)


class Streams:
    """What a server and a cluster share. `login` is for nats-py; `options` join `nats:`."""

    replicas = 1

    def __init__(self, ports, login=None):
        self.addresses = [f"127.0.0.1:{port}" for port in ports]
        self.options = {}
        self._login = login or {}
        self._nats = nats_tools.library()
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        self._client = None
        self._read = {}

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def close(self):
        self.disconnect()
        self._loop.call_soon_threadsafe(self._loop.stop)

    def call(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(4 * PATIENCE_S)

    def disconnect(self):
        client, self._client = self._client, None
        if client:
            with contextlib.suppress(OSError, self._nats.errors.Error):
                self.call(client.close())

    def client(self):
        async def ignore(_error):
            pass

        if self._client is None or not self._client.is_connected:
            self.disconnect()
            self._client = self.call(
                self._nats.connect(
                    [f"nats://{address}" for address in self.addresses],
                    allow_reconnect=False,
                    max_reconnect_attempts=1,
                    reconnect_time_wait=0.05,
                    error_cb=ignore,
                    **self._login,
                )
            )
        return self._client

    def ask(self, subject, body=None, timeout_s=2):
        """One request of JetStream's API; {} if nobody answers."""
        data = json.dumps(body).encode() if body else b""
        try:
            answer = self.call(self.client().request(f"$JS.API.{subject}", data, timeout_s))
        except (OSError, self._nats.errors.Error):
            return {}
        return json.loads(answer.data)

    def insist(self, subject, body=None):
        """Asks until it succeeds, since a cluster answers only once it has leaders."""
        last = {}

        def succeeds():
            last["answer"] = answer = self.ask(subject, body)
            return "error" not in answer and answer

        try:
            return cleanup.wait_until(succeeds, PATIENCE_S, subject)
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {last}") from None

    def section(self, _topic):
        return {"nats": {"servers": ",".join(self.addresses), **self.options}}

    def declare(self, topic, **settings):
        name = stream_of(topic)
        own = {"name": name, "subjects": [topic], "num_replicas": self.replicas, "discard": "new"}
        self.insist(f"STREAM.CREATE.{name}", own | settings)

    def info(self, topic):
        return self.insist(f"STREAM.INFO.{stream_of(topic)}")

    def change(self, topic, **settings):
        self.insist(f"STREAM.UPDATE.{stream_of(topic)}", self.info(topic)["config"] | settings)

    def count(self, topic):
        return self.info(topic)["state"]["messages"]

    def delete(self, topic):
        self._read.pop(topic, None)
        self.ask(f"STREAM.DELETE.{stream_of(topic)}")

    def purge_taken(self, topic, kept):
        self.insist(
            f"STREAM.PURGE.{stream_of(topic)}", {"seq": max(2, self._read[topic] + 1 - kept)}
        )

    def take(self, topic):
        """The messages since the last call."""
        state = self.ask(f"STREAM.INFO.{stream_of(topic)}").get("state", {})
        first, last = self._read.get(topic, 0) + 1, state.get("last_seq", 0)
        if last < first:
            return []
        messages = self.call(self._fetch(self.client(), stream_of(topic), first, last))
        self._read[topic] = last
        return messages

    async def _fetch(self, client, stream, first, last):
        api = self._nats.js.api
        config = api.ConsumerConfig(
            deliver_policy=api.DeliverPolicy.BY_START_SEQUENCE,
            opt_start_seq=first,
            ack_policy=api.AckPolicy.EXPLICIT,
            ack_wait=3_600,
            max_ack_pending=-1,
            mem_storage=True,
            inactive_threshold=30,
        )
        context = client.jetstream(timeout=PATIENCE_S)
        reader = await context.pull_subscribe("", stream=stream, config=config)
        messages = []
        while (left := last - first + 1 - len(messages)) > 0:
            for each in await reader.fetch(min(left, _BATCH), timeout=PATIENCE_S):
                assert each.metadata.sequence.stream == first + len(messages)
                stored_at = each.metadata.timestamp.timestamp()
                messages.append(Message(each.subject, each.headers or {}, each.data, stored_at))
        await reader.unsubscribe()
        return messages


class NatsProcess(OwnedProcess):
    """`settings` are lines of the server's configuration file, and `jetstream` of that block."""

    def __init__(self, settings="", generation=None, jetstream=""):
        self._jetstream = jetstream
        self._program = nats_tools.server(generation)
        self.version = run(self._program, "--version").split("v")[-1].strip()
        self.port = cleanup.free_port()
        self.name = f"n{self.port}"
        self._folder = Path(cleanup.server_directory("outrider-nats-"))
        self.log_path = self._folder / "log"
        self.configure(settings)
        cleanup.at_exit(self.kill)

    def configure(self, settings):
        (self._folder / "conf").write_text(
            f'listen: "127.0.0.1:{self.port}"\nserver_name: {self.name}\n'
            f'jetstream {{ store_dir: "{self._folder}"\n{self._jetstream} }}\n{settings}\n'
        )

    def reload(self, settings):
        before = self.log_text().count("Reloaded server configuration")
        self.configure(settings)
        self._process.send_signal(signal.SIGHUP)
        cleanup.wait_until(
            lambda: self.log_text().count("Reloaded server configuration") > before,
            PATIENCE_S,
            "the server's reload",
        )

    def lame_duck(self):
        self._process.send_signal(signal.SIGUSR2)

    def start(self):
        if not self.running():
            self._process = start_server(
                [self._program, "-c", self._folder / "conf"], self.log_path
            )
            self.pid = self._process.pid
            cleanup.wait_until(self._listens, PATIENCE_S, "nats-server")
        return self

    def _listens(self):
        assert self.running(), self.log_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


class NatsServer(Streams):
    def __init__(self, settings="", generation=None, login=None, jetstream=""):
        self.process = NatsProcess(settings, generation, jetstream).start()
        self.version, self.port = self.process.version, self.process.port
        super().__init__([self.port], login)

    def running(self):
        return self.process.running()

    def close(self):
        super().close()
        self.process.kill()


class NatsCluster(Streams):
    """Three nodes. Without `advertise`, a client knows only the addresses that it was given."""

    replicas = 3

    def __init__(self, generation=None, advertise=True, divisible=False):
        generation = generation or nats_tools.for_clusters()
        self._route_ports = [cleanup.free_port() for _ in range(self.replicas)]
        self._closed_port = cleanup.free_port()
        pairs = itertools.permutations(range(self.replicas), 2) if divisible else ()
        self._routes = {pair: TcpProxy(self._route_ports[pair[1]]) for pair in pairs}
        self.nodes = [
            NatsProcess(self._settings(index, advertise), generation).start()
            for index in range(self.replicas)
        ]
        self.version = self.nodes[0].version
        super().__init__([node.port for node in self.nodes])
        self._await_all_peers()

    def _settings(self, index, advertise):
        proxied = [route.port for pair, route in self._routes.items() if pair[0] == index]
        routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in proxied or self._route_ports)
        # Nodes that learnt each other's true addresses would go round the proxies.
        decoy = f'advertise: "127.0.0.1:{self._closed_port}", ' if proxied else ""
        return (
            f'cluster {{ name: c, listen: "127.0.0.1:{self._route_ports[index]}", {decoy}'
            f"routes: [{routes}], no_advertise: {json.dumps(not advertise)} }}\n"
            'lame_duck_duration: "30s"\nlame_duck_grace_period: "20s"'
        )

    def _await_all_peers(self):
        """A few new clusters of 2.10 in a hundred place no stream until a restart."""
        probe = {"name": "probe", "num_replicas": self.replicas}
        failed = []

        def places_a_stream():
            answer = self.ask("STREAM.CREATE.probe", probe)
            if "config" in answer:
                return True
            failed.append(time.monotonic())
            # Any other failure may only mean that the first election is not over.
            lacks_peers = answer.get("error", {}).get("err_code") == _NO_SUITABLE_PEERS
            patience_s = _PEERS_JOIN_S if lacks_peers else PATIENCE_S * cleanup.TIME_SCALE / 3
            if failed[-1] - failed[0] > patience_s:
                failed.clear()
                self._restart()
            return False

        cleanup.wait_until(places_a_stream, PATIENCE_S, "a cluster of three")
        cleanup.wait_until(self._probe_is_gone, PATIENCE_S, "the probe's deletion")

    def _restart(self):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.start()

    def _probe_is_gone(self):
        self.delete("probe")
        return self.ask("STREAM.INFO.probe").get("error", {}).get("err_code") == _NO_SUCH_STREAM

    def running(self):
        return any(node.running() for node in self.nodes)

    def close(self):
        super().close()
        for node in self.nodes:
            node.kill()
        for route in self._routes.values():
            route.close()

    @contextlib.contextmanager
    def cut_off(self, node):
        """The node loses its routes, and keeps its clients. Our own client avoids it meanwhile."""
        index, addresses = self.nodes.index(node), self.addresses
        cut = {pair: route for pair, route in self._routes.items() if index in pair}
        assert cut, "the cluster must be divisible"
        for route in cut.values():
            route.lead_to(self._closed_port)
        self.addresses = addresses[:index] + addresses[index + 1 :]
        self.disconnect()
        try:
            yield
        finally:
            self.addresses = addresses
            for (_source, target), route in cut.items():
                route.lead_new_to(self._route_ports[target])

    async def _fetch(self, client, stream, first, last):
        """Asks the leader for each message, since a consumer may be placed on a dead node."""
        context = client.jetstream(timeout=PATIENCE_S)

        async def get(sequence):
            while True:
                try:
                    raw = await context.get_msg(stream, sequence)
                except self._nats.js.errors.NotFoundError:
                    return None
                except self._nats.js.errors.ServiceUnavailableError:
                    # The servers are electing a leader; call() limits the wait.
                    await asyncio.sleep(0.2)
                else:
                    stored_at = raw.time.timestamp()
                    return Message(raw.subject, raw.headers or {}, raw.data or b"", stored_at)

        messages = []
        for start in range(first, last + 1, _AT_ONCE):
            messages += await asyncio.gather(*map(get, range(start, last + 1)[:_AT_ONCE]))
        return [message for message in messages if message]

    def leader(self, topic, whole=False):
        """The node that leads the stream; with `whole`, once all replicas have caught up."""

        def found():
            cluster = self.info(topic).get("cluster", {})
            current = [each for each in cluster.get("replicas", ()) if each["current"]]
            leaders = (node for node in self.nodes if node.name == cluster.get("leader"))
            return (not whole or len(current) == 2) and next(
                filter(NatsProcess.running, leaders), 0
            )

        return cleanup.wait_until(found, PATIENCE_S, "a leader")
