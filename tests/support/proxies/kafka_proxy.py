"""A proxy before real Kafka brokers that understands requests and lets a test decide their fate.

    def script(request):
        if request.api == "Produce" and request.topic == topic and request.base_sequence == 0:
            return Action(refuse=Error.NOT_LEADER_OR_FOLLOWER, hold=released)

    with KafkaProxy(kafka.bootstrap_servers, script) as proxy:
        ...  # The client under test gets proxy.bootstrap_servers.

Broker addresses in responses are replaced by listeners of the proxy, so the client stays behind it
while others reach the brokers directly. As with a real broker, a connection's requests are handled
and answered in order. Plaintext on loopback only.

The script sees a Produce of several partitions as one request for each, its parts. An error then
hits only its own part. A drop hits all of them, and they all wait for the slowest.
"""

import contextlib
import dataclasses
import functools
import queue
import socket
import struct
import threading
from collections.abc import Callable

from support import cleanup
from support.proxies import kafka_wire
from support.proxies.kafka_errors import error_response, has_error

_HOST = "127.0.0.1"
_WITH_ADDRESSES = ("Metadata", "FindCoordinator", "DescribeCluster", "Produce", "Fetch")
_BATCH_HEADER = struct.Struct(">35xqqhii")


@dataclasses.dataclass(frozen=True)
class Action:
    """What happens to one request. The fields combine; a wait is seconds or an Event."""

    refuse: int = 0  # Answer with this error; the broker changes nothing.
    fail: int = 0  # The broker carries the request out, and the client gets this error.
    delay: float | threading.Event = 0  # Wait before the broker sees it, and those behind it.
    hold: float | threading.Event = 0  # Hold the response; later requests still reach the broker.
    # TCP cannot lose one message and go on, so a drop closes the connection.
    drop_request: bool = False
    drop_response: bool = False
    edit: Callable[[dict], None] | None = None  # May change the body of the response.


PASS = Action()


class Request:
    """One request. The batch fields describe a Produce of one partition, else they are None."""

    topic = partition = None
    max_timestamp_ms = producer_id = producer_epoch = base_sequence = record_count = None

    def __init__(self, frame, broker_port, whole=None):
        key, self.version, self.correlation_id = struct.unpack_from(">hhi", frame)
        self.api = kafka_wire.api_names()[key]
        self.frame = frame
        self.broker_port = broker_port
        self.answered = False  # Set just before the response leaves for the client.
        self.whole = whole or self  # The request as the client has sent it.
        self.parts = [self]
        if self.api != "Produce":
            return
        topics = [
            {**topic, "PartitionData": [data]}
            for topic in self.body["TopicData"]
            for data in topic["PartitionData"]
        ]
        if len(topics) > 1:
            self.parts = [Request(self.frame_with([one]), broker_port, self) for one in topics]
            return
        (data,) = topics[0]["PartitionData"]
        self.topic, self.partition = topics[0].get("Name"), data["Index"]
        (
            self.max_timestamp_ms,
            self.producer_id,
            self.producer_epoch,
            self.base_sequence,
            self.record_count,
        ) = _BATCH_HEADER.unpack_from(data["Records"])

    @property
    def is_merged(self):
        """Whether the client has sent several partitions in this request."""
        return len(self.whole.parts) > 1

    @property
    def body(self):
        return self._decoded[1]

    def frame_with(self, topics):
        """This Produce with other TopicData."""
        header, body = self._decoded
        body = {**body, "TopicData": topics}
        return kafka_wire.encode(
            self.api, self.version, "Request", self.correlation_id, body, header["ClientId"]
        )

    @functools.cached_property
    def _decoded(self):
        return kafka_wire.decode(self.api, self.version, "Request", self.frame)


class KafkaProxy:
    """script(request) returns an Action, or None to pass; it may be replaced at any time.

    on_fault(request, action) is called once an action has reached a client that was still
    connected. Both run under one lock and must not block. close() raises what they raised.
    `host` is how responses spell the proxy's address.
    """

    def __init__(self, bootstrap_servers, script=None, on_fault=None, host=_HOST):
        assert socket.inet_aton(host) == socket.inet_aton(_HOST)
        self._host = host
        self.script = script
        self.on_fault = on_fault
        self._lock = threading.RLock()
        self._listeners = {}  # By the broker's port.
        self._links = set()
        self._errors = []
        self._closed = False
        kafka_wire.api_names()  # Reads the definitions before a client waits for them.
        ports = [int(server.rpartition(":")[2]) for server in bootstrap_servers.split(",")]
        self.bootstrap_servers = ",".join(f"{_HOST}:{self.port_for(port)}" for port in ports)

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def port_for(self, broker_port):
        """The proxy's port that leads to this broker."""
        with self._lock:
            if self._closed:
                raise ConnectionError("the proxy is closed")
            if broker_port not in self._listeners:
                listener = socket.create_server((_HOST, cleanup.free_port()))
                self._listeners[broker_port] = listener
                self._spawn(self._accept, listener, broker_port)
            return self._listeners[broker_port].getsockname()[1]

    def cut(self):
        """Close every connection; new ones are accepted."""
        for link in list(self._links):
            link.cut()

    def close(self):
        with self._lock:
            self._closed = True
        for listener in self._listeners.values():
            _shut_down(listener)
        self.cut()
        if self._errors:
            raise self._errors[0]

    def _spawn(self, work, *arguments):
        def run():
            try:
                work(*arguments)
            except OSError:
                pass  # One side went away.
            except Exception as error:
                self._errors.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def _accept(self, listener, broker_port):
        with listener:
            while True:
                self._spawn(self._serve, listener.accept()[0], broker_port)

    def _serve(self, client, broker_port):
        with client, socket.create_connection((_HOST, broker_port)) as broker:
            link = _Link(client, broker)
            self._links.add(link)
            responder = self._spawn(self._respond, link)
            try:
                self._forward(link, broker_port)
            except Exception:
                link.cut()
                raise
            finally:
                link.responses.put(None)
                responder.join()
                self._links.discard(link)

    def _forward(self, link, broker_port):
        while not self._closed:
            request = Request(kafka_wire.receive_frame(link.client), broker_port)
            with self._lock:
                fates = {one: (self.script and self.script(one)) or PASS for one in request.parts}
            link.wait_for_all(action.delay for action in fates.values())
            if any(action.drop_request for action in fates.values()):
                link.responses.put((fates, None))
                return
            if request.api == "Produce" and request.body["Acks"] == 0:
                kafka_wire.send_frame(link.broker, request.frame)
            elif request.is_merged:
                link.responses.put(self._merged_response(link, request, fates))
            else:
                action, frame = self._response(link, request, fates[request])
                link.responses.put(({request: action}, frame))

    def _response(self, link, request, action):
        """(the action as it was applied, the frame for the client)."""
        api, version, body = request.api, request.version, None
        code = action.refuse or action.fail
        if not action.refuse or api == "Metadata":
            kafka_wire.send_frame(link.broker, request.frame)
            frame = kafka_wire.receive_frame(link.broker)
            if api in _WITH_ADDRESSES or action.fail or action.edit:
                body = kafka_wire.decode(api, version, "Response", frame)[1]
            if action.fail and has_error(body):
                # "Appended, but..." would be a lie: the broker's own error stands.
                action, code = dataclasses.replace(action, fail=0), 0
            if not (body and self._redirect(body)) and not code and not action.edit:
                return action, frame
        if code:
            body = error_response(api, request.body, code, body)
        if action.edit:
            action.edit(body)
        return action, kafka_wire.encode(api, version, "Response", request.correlation_id, body)

    def _merged_response(self, link, request, fates):
        """({part: its action as it was applied}, the frame for the client)."""
        api, version, body = request.api, request.version, {"Responses": []}
        if passing := [part for part, action in fates.items() if not action.refuse]:
            frame = request.frame
            if len(passing) < len(fates):
                topics = [part.body["TopicData"][0] for part in passing]
                frame = request.frame_with(_grouped(topics, "PartitionData"))
            kafka_wire.send_frame(link.broker, frame)
            frame = kafka_wire.receive_frame(link.broker)
            body = kafka_wire.decode(api, version, "Response", frame)[1]
            is_changed = any(each.refuse or each.fail or each.edit for each in fates.values())
            if not self._redirect(body) and not is_changed:
                return fates, frame
        answers = {
            (topic["Name"], one["Index"]): {**topic, "PartitionResponses": [one]}
            for topic in body["Responses"]
            for one in topic["PartitionResponses"]
        }
        for part, action in fates.items():
            place = part.topic, part.partition
            if not action.refuse and has_error(answers[place]):
                fates[part] = dataclasses.replace(action, fail=0)
            elif code := action.refuse or action.fail:
                (answers[place],) = error_response(api, part.body, code)["Responses"]
        body["Responses"] = _grouped(answers.values(), "PartitionResponses")
        for edit in dict.fromkeys(action.edit for action in fates.values() if action.edit):
            edit(body)
        return fates, kafka_wire.encode(api, version, "Response", request.correlation_id, body)

    def _redirect(self, body):
        """Point the body's broker addresses at the proxy; whether it has any."""
        nodes = [body]
        for field in ("Brokers", "Coordinators", "NodeEndpoints"):
            nodes += body.get(field, ())
        nodes = [node for node in nodes if node.get("Port", -1) > 0]
        for node in nodes:
            node.update(Host=self._host, Port=self.port_for(node["Port"]))
        return bool(nodes)

    def _respond(self, link):
        try:
            for fates, frame in iter(link.responses.get, None):
                link.wait_for_all(action.hold for action in fates.values())
                drops = {
                    part: action
                    for part, action in fates.items()
                    if action.drop_request or action.drop_response
                }
                for part, action in (drops or fates).items():
                    if action != PASS and self.on_fault:
                        with self._lock:
                            self.on_fault(part, action)
                if drops:
                    return
                for part in fates:
                    part.answered = True
                kafka_wire.send_frame(link.client, frame)
        finally:
            link.cut()


def _grouped(topics, partitions):
    """Joins the entries that name the same topic; `partitions` is the field that lists theirs."""
    joined = {}
    for topic in topics:
        joined.setdefault(topic["Name"], {**topic, partitions: []})[partitions] += topic[partitions]
    return list(joined.values())


class _Link:
    """One client connection with its connection to the broker."""

    def __init__(self, client, broker):
        self.client = client
        self.broker = broker
        self.responses = queue.SimpleQueue()
        self._cut = threading.Event()
        for end in (client, broker):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def wait(self, until):
        if isinstance(until, threading.Event):
            while not until.wait(0.05) and not self._cut.is_set():
                pass
        elif until:
            self._cut.wait(until)
        if self._cut.is_set():
            raise ConnectionError("the connection was cut")

    def wait_for_all(self, waits):
        """They run side by side."""
        waits = set(waits)
        events = {until for until in waits if isinstance(until, threading.Event)}
        for until in (max(waits - events, default=0), *events):
            self.wait(until)

    def cut(self):
        self._cut.set()
        _shut_down(self.client)
        _shut_down(self.broker)


def _shut_down(end):
    """Unlike close, this wakes a thread that is blocked on the socket."""
    with contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)
