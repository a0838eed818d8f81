"""Loopback stand-ins for services that hand out tokens and credentials, and a network to hold them.

Each can be made to fail: `fault` is None, "drop" (hang up), "hang" or an HTTP status.
"""

import base64
import contextlib
import ctypes
import fcntl
import http.server
import json
import os
import socket
import ssl
import struct
import threading
import time
import urllib.parse

from support.servers.secure_kafka import unsigned_token


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        endpoint = self.server.endpoint
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        endpoint.requests += 1
        while endpoint.fault == "hang":
            time.sleep(0.05)
        fault = endpoint.fault
        if fault == "drop":
            self.close_connection = True
            return
        status, answer = (fault, "out of order") if fault else endpoint.answer(self, body)
        is_json = isinstance(answer, dict)
        data = (json.dumps(answer) if is_json else answer).encode()
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header("Content-Type", "application/json" if is_json else "text/plain")
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

    do_POST = do_PUT = do_GET

    def log_message(self, *_unused):
        pass


def server_tls(authority, host):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue("endpoint", host))
    return context


class _Endpoint:
    def __init__(self, port=0, tls=None):
        self.fault = None
        self.requests = 0
        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", port), _Handler)
        self._server.endpoint = self
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.fault = "drop"
        self._server.shutdown()
        self._server.server_close()


class TokenEndpoint(_Endpoint):
    """OAuth's client credentials grant. A refusal repeats the secret, as a careless one might."""

    SECRET = "Right-Client-Secret"

    def __init__(self, lifetime_s=3600, **options):
        super().__init__(**options)
        self.secret = self.SECRET
        self.tokens = []
        self._lifetime_s = lifetime_s

    def login(self, broker, secret=SECRET):
        """The kafka section of a relay, for a SecureKafka."""
        return broker.reach(
            "TOKEN",
            sasl_mechanism="OAUTHBEARER",
            sasl_oauthbearer_method="oidc",
            sasl_oauthbearer_client_id="relay",
            sasl_oauthbearer_client_secret=secret,
            sasl_oauthbearer_token_endpoint_url=self.url + "/token",
        )

    def answer(self, request, body):
        login = base64.b64decode(request.headers["Authorization"].split()[1]).decode()
        if login != f"relay:{self.secret}" or body != "grant_type=client_credentials":
            return 401, {"error": "invalid_client", "error_description": f"who is {login}?"}
        token = unsigned_token(self._lifetime_s)
        self.tokens.append(token)
        return 200, {"access_token": token, "token_type": "Bearer"}


class AwsEndpoint(_Endpoint):
    """The container's endpoint, the instance metadata service and STS; new dummy keys each time."""

    AUTHORIZATION = "container-authorization"
    WEB_IDENTITY = "web-identity-token"
    ROLE = "arn:aws:iam::000000000000:role/relay"

    def __init__(self, lifetime_s=3600, **options):
        super().__init__(**options)
        self.session_names = set()
        self.issued = {}  # By access key: (keys, when they end).
        self._lifetime_s = lifetime_s

    def as_container(self):
        return {
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": self.url + "/container",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN": self.AUTHORIZATION,
        }

    def answer(self, request, body):
        roles = "/latest/meta-data/iam/security-credentials/"
        has_session = request.headers["x-aws-ec2-metadata-token"] == "session"
        if request.path == "/latest/api/token":
            return 200, "session"
        if request.path == roles and has_session:
            return 200, "relay"
        if (request.path == roles + "relay" and has_session) or (
            request.path == "/container" and request.headers["Authorization"] == self.AUTHORIZATION
        ):
            return 200, {"Code": "Success", **self._issue("Token")}
        form = dict(urllib.parse.parse_qsl(body))
        known = form.get("WebIdentityToken") == self.WEB_IDENTITY or "Credential=" in (
            request.headers["Authorization"] or ""
        )
        if form.get("RoleArn") != self.ROLE or not known:
            return 403, "denied"
        self.session_names.add(form["RoleSessionName"])
        fields = self._issue("SessionToken", int(form.get("DurationSeconds", 0)))
        xml = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())
        for tag in ("Credentials", form["Action"] + "Result", form["Action"] + "Response"):
            xml = f"<{tag}>{xml}</{tag}>"
        return 200, xml

    def _issue(self, token_name, lifetime_s=0):
        number = os.urandom(4).hex()
        keys = (f"DUMMY{number}", f"Dummy/Secret+{number}", f"Dummy/Session+{number}==")
        end = int(time.time()) + (lifetime_s or self._lifetime_s)
        self.issued[keys[0]] = (keys, end)
        return {
            "AccessKeyId": keys[0],
            "SecretAccessKey": keys[1],
            token_name: keys[2],
            "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end)),
        }


@contextlib.contextmanager
def loopback_only():
    """This thread, and what it starts meanwhile, in a network namespace with nothing but loopback.

    PermissionError without the right to make one.
    """
    new_net, set_flags, up = 0x40000000, 0x8914, 0x1
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as before:
        if libc.unshare(new_net) != 0:
            raise PermissionError(ctypes.get_errno(), "cannot make a network namespace")
        try:
            with socket.socket() as control:
                fcntl.ioctl(control, set_flags, struct.pack("16sH22x", b"lo", up))
            yield
        finally:
            if libc.setns(before.fileno(), new_net) != 0:
                raise OSError(ctypes.get_errno(), "cannot leave the network namespace")
