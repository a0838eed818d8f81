"""A schema registry on loopback with the three calls that the relay makes, and their faults.

Set `status` for every answer to be that error, clear `answering` for requests to hang, and set
`authorization` for the header that they need. A subject in `frozen` takes no new schema, and
is answered with `refusal`.
"""

import http.server
import json
import ssl
import threading
import urllib.parse


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, answer = self.server.registry.answer(self.path, self.headers, body)
        text = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_GET

    def log_message(self, *_unused):
        pass


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_unused):
        """Clients that give up, or refuse the certificate."""


class MockRegistry:
    """With an `authority` it speaks TLS as `host`, and wants a client certificate."""

    def __init__(self, authority=None, host="127.0.0.1"):
        self.status = None
        self.authorization = None
        self.frozen = set()
        self.refusal = 409, {"error_code": 409, "message": "a field has no default"}
        self.answering = threading.Event()
        self.answering.set()
        self.headers = []
        self._versions = []  # (subject, schema); the id is 1000 + the index.
        self._lock = threading.RLock()
        self._server = _Server(("127.0.0.1", 0), _Handler)
        self._server.registry = self
        if authority:
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.path)
            context.load_cert_chain(*authority.issue("registry", host))
            context.verify_mode = ssl.CERT_REQUIRED
            self._server.socket = context.wrap_socket(
                self._server.socket, server_side=True, do_handshake_on_connect=False
            )
        self.url = f"{'https' if authority else 'http'}://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.answering.set()
        self._server.shutdown()
        self._server.server_close()

    def register(self, subject, schema):
        """Returns the five bytes that stand before a value of this schema."""
        with self._lock:
            if (subject, schema) not in self._versions:
                self._versions.append((subject, schema))
            return b"\0" + (1000 + self._versions.index((subject, schema))).to_bytes(4, "big")

    def versions(self):
        """{(subject, id): schema} of all that is registered."""
        return {(subject, 1000 + at): schema for at, (subject, schema) in enumerate(self._versions)}

    def answer(self, path, headers, body):
        self.headers.append(headers)
        self.answering.wait()
        if self.status:
            return self.status, {"error_code": self.status * 100 + 1}
        if self.authorization and headers["Authorization"] != self.authorization:
            return 401, {"error_code": 401, "message": f"not {headers['Authorization']}"}
        _empty, _subjects, subject, *rest = map(urllib.parse.unquote, path.split("/"))
        with self._lock:
            known = [schema for name, schema in self._versions if name == subject]
            if body:
                schema = json.loads(body)["schema"]
                if rest and schema not in known and subject in self.frozen:
                    return self.refusal
                found = [schema] if rest or schema in known else []
            else:
                found = known[-1:] if rest[1] == "latest" else known[int(rest[1]) - 1 :]
            if not found:
                return 404, {"error_code": 40403}
            return 200, {"id": int.from_bytes(self.register(subject, found[0]), "big")}
