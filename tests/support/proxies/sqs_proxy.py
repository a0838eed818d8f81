"""A loopback proxy in front of ElasticMQ that gives SendMessageBatch the faults of SQS.

Each fault is armed for a number of entries or requests, which may be math.inf.
"""

import collections
import dataclasses
import http.client
import http.server
import json
import threading
import time

#: `headers` by their names in lower case; `entries` as they were sent.
Request = collections.namedtuple("Request", "headers body entries")


@dataclasses.dataclass
class _Fault:
    kind: str
    left: float
    answer: object = None
    when: object = None


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, request, client_address):
        """A relay that is killed breaks its connections, and so does a server."""


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    wbufsize = -1

    def setup(self):
        super().setup()
        self.upstream = http.client.HTTPConnection("127.0.0.1", self.server.proxy.upstream_port)

    def finish(self):
        self.upstream.close()
        super().finish()

    def handle_expect_100(self):
        super().handle_expect_100()
        self.wfile.flush()
        return True

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        headers = {name.lower(): value for name, value in self.headers.items()}
        answer = self.server.proxy.answer(headers, body, self._forward)
        if answer is None:
            self.close_connection = True
            return
        status, body = answer
        self.send_response(status)
        self.send_header("Content-Type", "application/x-amz-json-1.0")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def _forward(self, body):
        headers = {name: self.headers[name] for name in ("Content-Type", "X-Amz-Target")}
        self.upstream.request("POST", "/", body, headers)
        answer = self.upstream.getresponse()
        return answer.status, answer.read()

    def log_message(self, *_unused):
        pass


class SqsProxy:
    """`injected` counts the faults by kind, and `forwarded` the entries that went to the server.

    With `record`, `requests` has every batch. Each waits `latency_s`; `open` are under way now.
    """

    def __init__(self, server, record=False, tls=None):
        self.upstream_port = server.port
        self.injected = collections.Counter()
        self.forwarded = 0
        self.requests = []
        self.latency_s = 0.0
        self.open = 0
        self._record = record
        self._faults = []
        self._lock = threading.Lock()
        self._closed = False
        self._server = _Server(("127.0.0.1", 0), _Handler)
        self._server.proxy = self
        if tls:
            self._server.socket = tls.wrap_socket(
                self._server.socket, server_side=True, do_handshake_on_connect=False
            )
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def close(self):
        self._closed = True
        self._server.shutdown()
        self._server.server_close()

    def fail_entries(self, count, code="InternalError", sender_fault=False, when=None):
        """Entries for which when(entry) holds are not forwarded; the rest of their batch is."""
        failure = {"Code": code, "SenderFault": sender_fault, "Message": "failed by the proxy"}
        self._arm(_Fault("failed entry", count, failure, when))

    def omit_entries(self, count):
        """Entries are neither forwarded nor named in the answer."""
        self._arm(_Fault("omitted entry", count))

    def throttle(self, count):
        self._arm(_Fault("throttled", count, _refusal(400, "RequestThrottled")))

    def refuse(self, count, code, status=400):
        self._arm(_Fault("refused", count, _refusal(status, code)))

    def drop_answers(self, count):
        """Requests are forwarded, and their connections closed in place of an answer."""
        self._arm(_Fault("dropped answer", count))

    def heal(self):
        with self._lock:
            self._faults.clear()

    def pending(self):
        """How many armed faults have not struck yet."""
        with self._lock:
            return sum(fault.left for fault in self._faults)

    def answer(self, headers, body, forward):
        """(status, body), or None to close the connection."""
        if self._closed:
            return None
        if not headers["x-amz-target"].endswith(".SendMessageBatch"):
            return forward(body)
        with self._lock:
            self.open += 1
        try:
            time.sleep(self.latency_s)
            return self._answer_batch(headers, body, forward)
        finally:
            with self._lock:
                self.open -= 1

    def _answer_batch(self, headers, body, forward):
        request = json.loads(body)
        if self._record:
            self.requests.append(Request(headers, body.decode(), request["Entries"]))
        if refusal := self._strike(("throttled", "refused")):
            return refusal.answer
        kept, failed = [], []
        for entry in request["Entries"]:
            fault = self._strike(("failed entry", "omitted entry"), entry)
            if fault is None:
                kept.append(entry)
            elif fault.answer:
                failed.append({"Id": entry["Id"], **fault.answer})
        with self._lock:
            self.forwarded += len(kept)
        if len(kept) == len(request["Entries"]):
            status, answer = forward(body)
        else:
            status, answer = 200, b'{"Successful": []}'
            if kept:
                status, answer = forward(json.dumps({**request, "Entries": kept}).encode())
            if status == 200:
                results = json.loads(answer)
                results["Failed"] = (results.get("Failed") or []) + failed
                answer = json.dumps(results).encode()
        return None if self._strike(("dropped answer",)) else (status, answer)

    def _arm(self, fault):
        if fault.left > 0:
            with self._lock:
                self._faults.append(fault)

    def _strike(self, kinds, entry=None):
        with self._lock:
            for fault in self._faults:
                if fault.kind in kinds and (fault.when is None or fault.when(entry)):
                    fault.left -= 1
                    self._faults = [each for each in self._faults if each.left > 0]
                    self.injected[fault.kind] += 1
                    return fault
        return None


def _refusal(status, code):
    error = {"__type": f"com.amazonaws.sqs#{code}", "message": "refused by the proxy"}
    return status, json.dumps(error).encode()
