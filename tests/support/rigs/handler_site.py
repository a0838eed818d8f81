"""A service that embeds the relay, with the file of `init`, and a handler that a test scripts."""

import collections
import contextlib
import dataclasses
import signal
import socketserver
import subprocess
import threading
import time
import typing
from pathlib import Path

from support.cleanup import wait_until
from support.rigs.relay import binary, environment
from support.rigs.webhook_site import PATIENCE_S, WebhookSite, until


class Event(typing.NamedTuple):
    pipeline: str
    id: str
    type: str
    topic: str
    key: str
    value: str
    id_header: str
    attempt: str
    is_late: str
    may_be_repeat: str
    commit_time_us: str  # Empty if there is none, as the next.
    position: str  # LSN.INDEX


@dataclasses.dataclass
class Call:
    """One batch, while and after a thread of the service has it."""

    batch: list
    ask: typing.Callable
    arrived: float = dataclasses.field(default_factory=time.monotonic)
    reply: str | None = None

    def events(self):
        return self.batch

    def has(self, number):
        return any(event.value == str(number) for event in self.batch)

    def is_obsolete(self):
        return self.ask("obsolete?") == "yes"


class _Worker(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def ask(self, text):
        self.wfile.write(f"{text}\n".encode())
        return self.rfile.readline().decode().strip()

    def handle(self):
        handler = self.server
        for line in self.rfile:
            events = [Event(*each.split("|")) for each in line.decode().split("\t")[:-1]]
            call = Call(events, self.ask)
            handler.requests.append(call)
            call.reply = handler.script(call) or "done"
            self.wfile.write(f"{call.reply}\n".encode())


class ScriptedHandler(socketserver.ThreadingTCPServer):
    """`script` gets each Call, and returns a reply that scripted_service.cc knows; None is done."""

    daemon_threads = True
    request_queue_size = 32

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Worker)
        self.script = lambda _call: None
        self.requests = []
        self.released = threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.released.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, _request, _address):
        """A service that was killed cannot be answered."""

    def accepted(self):
        return [event for call in self.requests if call.reply == "done" for event in call.batch]

    def hang_once_at(self, number):
        """The first call with this event lasts until `released` is set."""

        def script(call):
            if call is next((each for each in self.requests if each.has(number)), None):
                self.released.wait()

        self.script = script


class HandlerSite(WebhookSite):
    """`relay` is the service. `handler` has the options of that section."""

    SECTION = "handler"

    def __init__(self, cluster, receiver, workers=2, pullers=0, **handler):
        # Every service of the site gets these variables, as they are at its start.
        self.threads = {"WORKERS": str(workers), "PULLERS": str(pullers)}
        super().__init__(cluster, receiver, **handler)

    def _sink_sets(self, _url):
        return ["handler.batch_events_max=1"]

    def _environment(self):
        port = {"SCRIPT_PORT": str(self.receiver.server_address[1])}
        return collections.ChainMap(self.threads, port, super()._environment())

    @staticmethod
    def start_relay(service, wait_ready=True):
        service.write_config()
        program = Path(binary()).parents[2] / "tests/e2e/scripted_service"
        service.start(wait_ready, PATIENCE_S, str(program))

    def report(self):
        """(the status's line, the metrics) as the service gets them from the library."""
        begin = len(self.relay.log_text())
        self.relay.process.send_signal(signal.SIGUSR1)
        self.relay.wait_for_log("status: ", after=begin)
        metrics, _, status = self.relay.log_text()[begin:].rpartition("status: ")
        return status.splitlines()[0], metrics

    def order(self, words, service=None):
        """Has a service call its relay, as service_orders.h says, and returns the answer."""
        service = service or self.relay
        Path(f"{service.config_path}.order").write_text(words)
        begin = len(service.log_text())
        service.process.send_signal(signal.SIGUSR2)
        service.wait_for_log("answer: ", PATIENCE_S, begin)
        return service.log_text()[begin:].partition("answer: ")[2].splitlines()[0].strip()

    def wait_health(self, service=None, **wanted):
        """Until status() has these numbers; returns them all, and its `reason`."""

        def health():
            numbers, _, reason = self.order("health", service).partition(" | ")
            found = {name: int(n) for name, n in (each.split("=") for each in numbers.split())}
            return wanted.items() <= found.items() and found | {"reason": reason}

        return wait_until(health, PATIENCE_S, f"the status {wanted}", 0.1)

    @contextlib.contextmanager
    def in_background(self, *words):
        """A command that runs beside the block, whatever its exit code."""
        command = [binary(), *words, "-c", self.relay.config_path]
        with subprocess.Popen(command, env={**environment(), **self._environment()}) as process:
            try:
                yield
            finally:
                process.kill()

    def lose_slot(self):
        until(lambda: not self.cluster.slot(self.name)["active"], "a free slot")
        self.sql("SELECT pg_drop_replication_slot(%s)", self.name)

    def assert_arrivals(self, numbers):
        until(lambda: self.arrived() == numbers, f"the events {numbers}")

    def call_with(self, number):
        return until(lambda: self.attempts_at(number), f"the handler to get event {number}")[0]
