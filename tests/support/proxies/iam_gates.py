"""MSK and RDS as far as their IAM logins go: gates before a real broker and a real database.

A gate lets in a token that is fresh, made with current keys of an AwsEndpoint, and equal to what
AWS's own signer gives for its time.
"""

import calendar
import contextlib
import select
import socket
import struct
import threading
import time

from support.downloads.aws_tools import access_key_of, signed_parts
from support.servers.login_endpoints import server_tls
from support.servers.secure_kafka import SecureKafka, unsigned_token

REGION = "eu-west-1"


def _receive(link, size):
    data = b""
    while len(data) < size:
        data += (more := link.recv(size - len(data)))
        if not more:
            raise ConnectionError("closed")
    return data


def _frame(link, counts_itself):
    (size,) = struct.unpack(">i", _receive(link, 4))
    return _receive(link, size - 4 * counts_itself)


def _copy(source, sink):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


class _Gate:
    """`aws` is the AwsEndpoint whose keys count; `accepted` and `refused` are tokens."""

    def __init__(self, signers):
        self.aws = None
        self.accepted, self.refused = [], []
        self._signers = signers
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while client := self._listener.accept()[0]:
                threading.Thread(target=self._run, args=(client,), daemon=True).start()

    def _run(self, client):
        with contextlib.suppress(OSError), client:
            self._serve(client)

    def _seconds_left(self, service, token, **login):
        parts = signed_parts(service, token)
        signed_at = calendar.timegm(time.strptime(parts["X-Amz-Date"], "%Y%m%dT%H%M%SZ"))
        keys, end = self.aws.issued.get(access_key_of(parts), (None, 0))
        left = min(end, signed_at + 900) - time.time()
        valid = left > 0 and parts == signed_parts(
            service, self._signers.sign(service, signed_at, keys, REGION, **login)
        )
        (self.accepted if valid else self.refused).append(token)
        return left if valid else 0


class MskGate(_Gate):
    """Owns a broker, whose token listener it stands before. A login ends with its keys."""

    def __init__(self, signers):
        super().__init__(signers)
        self.broker = _GatedKafka(self.port, relogin_ms=3_600_000)

    def close(self):
        self.broker.close()
        super().close()

    def _serve(self, client):
        authenticate = struct.pack(">h", 36)
        with socket.create_connection(("127.0.0.1", self.broker.ports["TOKEN"])) as server:
            threading.Thread(target=_copy, args=(server, client), daemon=True).start()
            try:
                while request := _frame(client, False):
                    if request.startswith(authenticate) and b"auth=Bearer " in request:
                        request = self._exchange_token(request)
                    server.sendall(struct.pack(">i", len(request)) + request)
            finally:
                server.shutdown(socket.SHUT_RDWR)

    def _exchange_token(self, request):
        """For one that the broker can check: expired, unless the relay's is valid."""
        header = request[: 10 + struct.unpack_from(">h", request, 8)[0]]
        token = request.split(b"auth=Bearer ")[1].split(b"\x01")[0].decode()
        other = unsigned_token(self._seconds_left("msk", token) or -30)
        login = f"n,,\x01auth=Bearer {other}\x01\x01".encode()
        return header + struct.pack(">i", len(login)) + login


class _GatedKafka(SecureKafka):
    def __init__(self, gate_port, **options):
        self._gate_port = gate_port
        super().__init__(**options)

    def _write_files(self, auto_create, log_append_time, message_max_bytes, extra):
        ports = {"PLAINTEXT": self.port, **self.ports, "TOKEN": self._gate_port}
        advertised = ",".join(f"{name}://{self.host}:{port}" for name, port in ports.items())
        extra = {**extra, "advertised.listeners": advertised}
        super()._write_files(auto_create, log_append_time, message_max_bytes, extra)


class RdsGate(_Gate):
    """Before a cluster that trusts everybody: TLS, then the token as a clear-text password."""

    def __init__(self, signers, cluster, authority):
        self.logins = set()  # The kinds that came in: "sql", "replication".
        self._cluster = cluster
        self._tls = server_tls(authority, "127.0.0.1")
        super().__init__(signers)

    def _serve(self, plain):
        while _frame(plain, True) != struct.pack(">i", 80877103):
            plain.sendall(b"N")
        plain.sendall(b"S")
        with self._tls.wrap_socket(plain, server_side=True) as client:
            startup = _frame(client, True)
            words = startup[4:].decode().split("\0")
            parameters = dict(zip(words[::2], words[1::2], strict=False))
            client.sendall(b"R" + struct.pack(">ii", 8, 3))
            _receive(client, 1)
            token = _frame(client, True)[:-1].decode()
            login = {"host": "127.0.0.1", "port": self.port, "user": parameters["user"]}
            if not self._seconds_left("rds", token, **login):
                error = b"SFATAL\0VFATAL\0C28000\0MPAM authentication failed\0\0"
                client.sendall(b"E" + struct.pack(">i", len(error) + 4) + error)
                return
            self.logins.add("replication" if "replication" in parameters else "sql")
            with socket.create_connection(("127.0.0.1", self._cluster.port)) as server:
                server.sendall(struct.pack(">i", len(startup) + 4) + startup)
                _relay(client, server)


def _relay(client, server):
    """On one thread, since a TLS socket is not for two."""
    other = {client: server, server: client}
    while True:
        for source in [client] if client.pending() else select.select(list(other), [], [])[0]:
            if not (data := source.recv(65536)):
                return
            other[source].sendall(data)
