"""A webhook endpoint on loopback that records each request and answers as a function tells it.

    with WebhookReceiver(lambda request: 500 if request.key == "7" else 200) as receiver:
        ...  # webhook.url is receiver.url + "/events"
        receiver.wait_for(100)

One thread serves all connections, so the function must not block: Answer.delay_s waits instead.
"""

import asyncio
import base64
import contextlib
import dataclasses
import json
import socket
import threading
import time
import urllib.parse

from support import cleanup

SECRET = "whsec_" + base64.b64encode(bytes(range(32))).decode()
HEADER_PREFIX = "outrider-header-"


@dataclasses.dataclass(frozen=True)
class Answer:
    """`fault` is one of these, or None:

    hang      no answer, and the connection stays open
    close     no answer, and the connection is closed
    cut_head  the connection is closed within the answer's headers
    cut_body  the connection is closed within the body, so the status counts
    endless   the body never ends, and the status counts
    """

    status: int = 200
    body: bytes = b""
    retry_after: object = None
    headers: tuple = ()
    delay_s: float = 0
    fault: str | None = None

    @property
    def accepts(self):
        return 200 <= self.status < 300 and self.fault in (None, "cut_body", "endless")


@dataclasses.dataclass(frozen=True, slots=True)
class Event:
    """An event of a request, decoded as docs/guides/sinks/webhook.md says."""

    webhook_id: str
    id: str | None
    type: str | None
    topic: str | None
    key: str | None
    headers: dict
    value: bytes | None


@dataclasses.dataclass(slots=True)
class Request:
    method: str
    path: str
    lines: list  # The header lines as (name, value), with the names as they were written.
    body: bytes
    arrived: float  # time.monotonic() at its first byte.
    connection: int
    certificate: dict | None
    answer: Answer | None = None
    answered: float | None = None

    @property
    def headers(self):
        return {name.lower(): value for name, value in self.lines}

    @property
    def key(self):
        return _decoded(self.headers.get("outrider-key"))

    def events(self):
        headers = self.headers
        if "outrider-batch" in headers:
            return [_batched(each) for each in json.loads(self.body)]
        own = {
            _decoded(name[len(HEADER_PREFIX) :]): _decoded(value)
            for name, value in self.lines
            if name.startswith(HEADER_PREFIX)
        }
        parts = (_decoded(headers.get(f"outrider-{x}")) for x in ("id", "type", "topic", "key"))
        value = None if "outrider-tombstone" in headers else self.body
        return [Event(headers.get("webhook-id"), *parts, own, value)]


def _decoded(text):
    return None if text is None else urllib.parse.unquote(text, errors="surrogateescape")


def _batched(event):
    """A JSON payload is written anew, which gives the text of PostgreSQL's jsonb."""
    if "payload_base64" in event:
        value = base64.b64decode(event["payload_base64"])
    elif "payload" in event:
        value = json.dumps(event["payload"], ensure_ascii=False).encode()
    else:
        value = None
    parts = (event.get(name) for name in ("webhook_id", "id", "type", "topic", "key", "headers"))
    return Event(*parts, value)


class _Connection(asyncio.Protocol):
    def __init__(self, receiver):
        self._receiver = receiver
        self._input = bytearray()
        self._request = None
        self._size = 0
        self._arrived = None
        self._writable = True

    def connection_made(self, transport):
        self._transport = transport
        self._receiver.connections += 1
        self._number = self._receiver.connections
        self._receiver.open.add(transport)

    def connection_lost(self, _error):
        self._receiver.open.discard(self._transport)

    def pause_writing(self):
        self._writable = False

    def resume_writing(self):
        self._writable = True

    def data_received(self, data):
        self._arrived = self._arrived or time.monotonic()
        self._input += data
        if self._request is None and not self._read_head():
            return
        if len(self._input) < self._size:
            return
        request, self._request, self._arrived = self._request, None, None
        request.body = bytes(self._input[: self._size])
        del self._input[: self._size]
        answer = self._receiver.script(request) or 200
        request.answer = Answer(answer) if isinstance(answer, int) else answer
        self._receiver.requests.append(request)
        if request.answer.delay_s:
            asyncio.get_running_loop().call_later(request.answer.delay_s, self._answer, request)
        else:
            self._answer(request)

    def _read_head(self):
        end = self._input.find(b"\r\n\r\n")
        if end < 0:
            return False
        first, *rest = self._input[:end].decode("latin-1").split("\r\n")
        del self._input[: end + 4]
        method, path, _version = first.split(" ")
        lines = [(name, value.strip(" \t")) for name, _, value in (x.partition(":") for x in rest)]
        certificate = self._transport.get_extra_info("peercert")
        self._request = Request(method, path, lines, b"", self._arrived, self._number, certificate)
        self._size = int(self._request.headers.get("content-length", 0))
        return True

    def _answer(self, request):
        answer = request.answer
        if answer.fault == "hang":
            return
        head = f"HTTP/1.1 {answer.status} Status\r\n"
        head += "".join(f"{name}: {value}\r\n" for name, value in answer.headers)
        if answer.retry_after is not None:
            head += f"Retry-After: {answer.retry_after}\r\n"
        request.answered = time.monotonic()
        if answer.fault == "endless":
            self._transport.write(f"{head}Connection: close\r\n\r\n".encode() + answer.body)
            self._pour()
            return
        missing = 100 if answer.fault == "cut_body" else 0
        text = f"{head}Content-Length: {len(answer.body) + missing}\r\n\r\n".encode() + answer.body
        if answer.fault != "close":
            self._transport.write(text[: len(head) + 5] if answer.fault == "cut_head" else text)
        if answer.fault:
            self._transport.close()

    def _pour(self):
        if self._transport.is_closing():
            return
        if self._writable:
            self._transport.write(b"x" * 32_768)
        asyncio.get_running_loop().call_later(0.001, self._pour)


class WebhookReceiver:
    """`script(request)` returns an Answer, a status or None (200), and may be replaced at any time.

    `tls` is an ssl.SSLContext. `requests` has every complete request, in order of arrival.
    """

    def __init__(self, script=None, tls=None):
        self.script = script or (lambda _request: None)
        self.requests = []
        self.connections = 0
        self.open = set()
        self.port = cleanup.free_port()
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self._tls = tls
        self._server = None
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def start(self):
        """Listens, after stop() on the same port."""
        listen = self._loop.create_server(
            lambda: _Connection(self),
            *("127.0.0.1", self.port),
            family=socket.AF_INET,
            backlog=1024,
            ssl=self._tls,
        )
        self._server = asyncio.run_coroutine_threadsafe(listen, self._loop).result()

    def stop(self):
        """Refuses connections, and drops those that it has."""

        async def hang_up():
            self._server.close()
            # A connection that was accepted just now needs some turns of the loop to show up.
            for _turn in range(5):
                await asyncio.sleep(0)
                for transport in list(self.open):
                    transport.abort()

        asyncio.run_coroutine_threadsafe(hang_up(), self._loop).result()

    def close(self):
        self.stop()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        with contextlib.suppress(RuntimeError):
            self._loop.close()

    def accepted(self):
        """The events of the requests that it took, with duplicates, in order of arrival."""
        return [event for each in self.requests if each.answer.accepts for event in each.events()]

    def wait_for(self, count, timeout_s=90):
        """accepted(), once it has `count` events with different webhook ids."""
        ids, read = set(), 0

        def enough():
            nonlocal read
            fresh = self.requests[read:]
            read += len(fresh)
            ids.update(e.webhook_id for each in fresh if each.answer.accepts for e in each.events())
            return len(ids) >= count

        cleanup.wait_until(enough, timeout_s, f"{count} events at the webhook")
        return self.accepted()


class WebhookDestination:
    """For a SinkRig: each topic has a path, which answers 404 until the topic is declared.

    `options` join the `webhook:` section. take() drops duplicates, as a receiver should.
    """

    def __init__(self, receiver, **options):
        self.receiver = receiver
        self._options = options
        self._declared = set()
        self._taken = set()
        receiver.script = self.answer

    def answer(self, request):
        return 200 if _decoded(request.path.rpartition("/")[2]) in self._declared else 404

    def section(self, _topic):
        url = self.receiver.url + "/events/${topic}"
        return {"webhook": {"url": url, "secret": SECRET, **self._options}}

    def declare(self, topic):
        self._declared.add(topic)

    def take(self, topic):
        fresh = []
        for event in self.receiver.accepted():
            if event.topic == topic and event.webhook_id not in self._taken:
                self._taken.add(event.webhook_id)
                fresh.append(event)
        return fresh

    def delete(self, topic):
        self._declared.discard(topic)
