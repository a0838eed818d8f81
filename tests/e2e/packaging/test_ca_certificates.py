"""Whom the shipped OpenSSL and libcurl trust: the host's authorities, unless the user names others.

A TLS listener stands for the broker or the token endpoint and tells whether it got a request.
"""

import contextlib
import os
import shlex
import socket
import ssl
import subprocess
import threading
from pathlib import Path

import pytest

from support.downloads import shipped_librdkafka
from support.rigs.relay import binary
from support.servers.certificates import Authority

TIMEOUT_S = 60


class Listener:
    """`clients` is the authority of the client certificates that it demands."""

    def __init__(self, authority, clients=None):
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(*authority.issue("server", "127.0.0.1"))
        if clients:
            self._context.verify_mode = ssl.CERT_REQUIRED
            self._context.load_verify_locations(clients.path)
        self._socket = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._socket.getsockname()[1]}"
        self.got_request = threading.Event()

    def __enter__(self):
        threading.Thread(target=self._serve, daemon=True).start()
        return self

    def __exit__(self, *_unused):
        self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    def wait_for_request(self, relay):
        assert self.got_request.wait(TIMEOUT_S), relay.log_text()[-3000:]

    def _serve(self):
        while True:
            try:
                connection, _address = self._socket.accept()
            except OSError:
                return
            connection.settimeout(TIMEOUT_S)
            with contextlib.suppress(OSError), connection:
                with self._context.wrap_socket(connection, server_side=True) as secured:
                    if secured.recv(1):
                        self.got_request.set()


@pytest.fixture(scope="module")
def authority():
    return Authority()


@pytest.fixture(scope="module")
def stranger():
    return Authority("another authority")


def as_broker(listener, ca=None):
    properties = {"security.protocol": "SSL", **({"ssl.ca.location": ca} if ca else {})}
    return {"bootstrap_servers": listener.address, "properties": properties}


def as_token_endpoint(listener, ca=None):
    properties = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.client.id": "relay",
        "sasl.oauthbearer.client.secret": "dummy",
        "sasl.oauthbearer.token.endpoint.url": f"https://{listener.address}/token",
    }
    return {"properties": {**properties, **({"https.ca.location": ca} if ca else {})}}


REFUSAL = {as_broker: "certificate verify failed", as_token_endpoint: "unable to get local issuer"}


def on_host_that_trusts(authority, folder, variables):
    """A program that runs the relay with an /etc/ssl of its own, laid out as on SUSE."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode != 0:
        pytest.skip("a mount namespace needs root rights")
    (folder / "ssl").mkdir()
    (folder / "ssl" / "ca-bundle.pem").write_bytes(Path(authority.path).read_bytes())
    inside = f'mount --bind {shlex.quote(str(folder / "ssl"))} /etc/ssl && exec "$@"'
    command = ["unshare", "--mount", "--propagation", "private", "sh", "-c", inside, "sh"]
    command += ["env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR"]
    command += [f"{name}={value}" for name, value in variables.items()]
    program = folder / "outrider"
    program.write_text(f'#!/bin/sh\nexec {shlex.join([*command, binary()])} "$@"\n')
    program.chmod(0o755)
    return str(program)


@pytest.mark.parametrize("use", [as_broker, as_token_endpoint])
@pytest.mark.parametrize(
    "host, variable, setting, trusted",
    [
        ("right", None, None, True),
        ("wrong", None, None, False),
        ("wrong", "right", None, True),
        ("right", "wrong", None, False),
        ("wrong", "wrong", "right", True),
        ("right", "right", "wrong", False),
    ],
)
def test_a_setting_comes_before_the_variable_and_that_before_the_host(
    rig, authority, stranger, tmp_path, use, host, variable, setting, trusted
):
    named = {"right": authority, "wrong": stranger}
    variables = shipped_librdkafka.environment()
    if variable:
        variables["SSL_CERT_FILE"] = named[variable].path
    program = on_host_that_trusts(named[host], tmp_path, variables)
    with Listener(authority) as listener:
        r = rig(create_topic=False, over={"kafka": use(listener, setting and named[setting].path)})
        r.start(program=program, wait_ready=False)
        if trusted:
            listener.wait_for_request(r.relay)
        else:
            r.relay.wait_for_log(REFUSAL[use], TIMEOUT_S)
            assert not listener.got_request.is_set()


def test_a_client_certificate_in_text_is_sent_with_its_intermediate(rig, authority, tmp_path):
    """librdkafka before 2.8.0 sends the first certificate alone (its pull request 4894)."""

    def issue(name, signer, *more):
        files = [tmp_path / f"{name}.pem", tmp_path / f"{name}.key"]
        command = "openssl req -x509 -noenc -newkey ec -pkeyopt ec_paramgen_curve:P-256".split()
        command += ["-subj", f"/CN={name}", "-CA", signer[0], "-CAkey", signer[1], *more]
        subprocess.run([*command, "-out", files[0], "-keyout", files[1]], check=True)
        return files

    root = (authority.path, os.path.join(authority.directory, "ca.key"))
    intermediate = issue("intermediate", root, "-addext", "basicConstraints=critical,CA:TRUE")
    certificate, key = issue("relay", intermediate)
    with Listener(authority, clients=authority) as listener:
        kafka = as_broker(listener, authority.path)
        kafka["properties"] |= {
            "ssl.certificate.pem": certificate.read_text() + intermediate[0].read_text(),
            "ssl.key.pem": key.read_text(),
        }
        r = rig(create_topic=False, over={"kafka": kafka}, env=shipped_librdkafka.environment())
        r.start(wait_ready=False)
        listener.wait_for_request(r.relay)
