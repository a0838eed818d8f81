"""Each login of the NATS sink: it works, a wrong one stops the start, and secrets rotate."""

import base64
import binascii
import json
import os
import ssl
import time

import pytest

from support.downloads import nats_tools
from support.rigs.nats_rig import start, until
from support.rigs.relay import EXIT_CONFIGURATION
from support.servers.certificates import Authority, put_in_place
from support.servers.nats import PATIENCE_S, NatsServer

OPERATOR, ACCOUNT, USER = 14 << 3, 0, 20 << 3


class Nkey:
    def __init__(self, kind):
        raw = bytes([18 << 3 | kind >> 5, (kind & 31) << 3]) + os.urandom(32)
        raw += binascii.crc_hqx(raw, 0).to_bytes(2, "little")
        self.seed = base64.b32encode(raw).decode().rstrip("=")
        self._pair = nats_tools.library("nkeys").from_seed(bytearray(self.seed.encode()))
        self.public = self._pair.public_key.decode()

    def jwt(self, subject, kind, **claims):
        def part(data):
            return base64.urlsafe_b64encode(data).decode().rstrip("=")

        own = {"iat": int(time.time()), "iss": self.public, "sub": subject.public, "name": kind}
        body = {**own, "nats": {"type": kind, "version": 2, **claims}}
        head = {"typ": "JWT", "alg": "ed25519-nkey"}
        signed = ".".join(part(json.dumps(each).encode()) for each in (head, body))
        return f"{signed}.{part(self._pair.sign(signed.encode()))}"


def delivers(sink_rig, server, **login):
    r = start(sink_rig(server, over={"nats": login}))
    r.insert("1")
    r.expect([1])
    return r


def is_refused(sink_rig, server, code, **login):
    r = sink_rig(server, over={"nats": login}, create_topic=False)
    r.relay.start(wait_ready=False)
    until(lambda: r.relay.exit_code() is not None, "the relay to end")
    return r.relay.exit_code() == EXIT_CONFIGURATION and code in r.relay.log_text()


def test_a_password_is_text_and_rotates(sink_rig, generation, tmp_path):
    def users(password):
        relay = f"{{user: relay, password: '{password}'}}"
        deaf = "{user: deaf, password: deaf, permissions: {subscribe: {deny: '>'}}}"
        return f"authorization {{ users: [{{user: admin, password: admin}}, {relay}, {deaf}] }}"

    first, file = 'fir"st\\secret', tmp_path / "password"
    file.write_text(first)
    with NatsServer(users(first), generation, {"user": "admin", "password": "admin"}) as server:
        assert is_refused(sink_rig, server, "LOGIN", username="relay", password="wrong")
        assert is_refused(sink_rig, server, "inbox_prefix", username="deaf", password="deaf")
        r = delivers(sink_rig, server, username="relay", password=f"${{file:{file}}}")
        server.process.reload(users("second-secret"))
        r.insert("2")
        until(lambda: "LOGIN" in r.relay.get("/status", PATIENCE_S)[1], "a refused login")
        file.write_text("second-secret")
        r.expect([1, 2])
        assert "-secret" not in r.relay.log_text() and first not in r.relay.log_text()


def test_token(sink_rig, generation):
    with NatsServer("authorization { token: sesame }", generation, {"token": "sesame"}) as server:
        delivers(sink_rig, server, token="sesame")


def test_nkey(sink_rig, generation):
    user = Nkey(USER)
    settings = f"authorization {{ users: [{{nkey: {user.public}}}] }}"
    with NatsServer(settings, generation, {"nkeys_seed_str": user.seed}) as server:
        delivers(sink_rig, server, nkey=user.public, seed=user.seed)
        assert is_refused(sink_rig, server, "LOGIN", nkey=user.public, seed="no seed")


def test_a_creds_file_and_its_parts(sink_rig, generation, tmp_path):
    operator, system, account, user = map(Nkey, (OPERATOR, ACCOUNT, ACCOUNT, USER))
    unlimited = dict.fromkeys(("subs", "data", "payload"), -1)
    limits = unlimited | dict.fromkeys(("conn", "disk_storage", "streams", "consumer"), -1)
    accounts = {
        system.public: operator.jwt(system, "account"),
        account.public: operator.jwt(account, "account", limits=limits | {"mem_storage": -1}),
    }
    settings = (
        f'operator: "{operator.jwt(operator, "operator")}"\nsystem_account: {system.public}\n'
        f"resolver: MEMORY\nresolver_preload: {json.dumps(accounts)}"
    )
    jwt, file = account.jwt(user, "user", **unlimited), tmp_path / "relay.creds"
    file.write_text(
        f"-----BEGIN NATS USER JWT-----\n{jwt}\n------END NATS USER JWT------\n\n"
        f"-----BEGIN USER NKEY SEED-----\n{user.seed}\n------END USER NKEY SEED------\n"
    )
    with NatsServer(settings, generation, {"user_credentials": str(file)}) as server:
        delivers(sink_rig, server, credentials_file=str(file))
        delivers(sink_rig, server, jwt=jwt, seed=user.seed)


@pytest.mark.parametrize("host", ["localhost", pytest.param("127.0.0.1", marks=pytest.mark.full)])
def test_tls_with_a_client_certificate_that_rotates(sink_rig, generation, tmp_path, host):
    def tls(clients):
        files = f'cert_file: "{certificate}", key_file: "{key}", ca_file: "{clients}"'
        return f"tls {{ {files}, verify: true }}"

    issuer, successor = Authority(), Authority("successor")
    certificate, key = issuer.issue("server", host=host)
    context = ssl.create_default_context(cafile=issuer.path)
    context.load_cert_chain(*issuer.issue("reader"))
    files = {"certificate_file": str(tmp_path / "pem"), "key_file": str(tmp_path / "key")}
    for source, target in zip(issuer.issue("relay"), files.values(), strict=True):
        put_in_place(source, target)
    with NatsServer(tls(issuer.path), generation, {"tls": context, "tls_hostname": host}) as server:
        own = {**files, "servers": f"tls://{host}:{server.port}"}
        other = {"localhost": "127.0.0.1", "127.0.0.1": "localhost"}[host]
        misnamed = {**own, "servers": f"tls://{other}:{server.port}"}
        assert is_refused(sink_rig, server, "TLS", **own, ca_file=successor.path)
        assert is_refused(sink_rig, server, "TLS", **misnamed, ca_file=issuer.path)
        r = delivers(sink_rig, server, **own, ca_file=issuer.path)
        for source, target in zip(successor.issue("relay"), files.values(), strict=True):
            put_in_place(source, target)
        context.load_cert_chain(*successor.issue("reader"))
        server.process.kill()
        server.process.configure(tls(successor.path))
        server.process.start()
        r.numbers(2000, start=2, keys=50, filler=2000)
        assert sorted(map(int, r.values(2001))) == list(range(1, 2002))
