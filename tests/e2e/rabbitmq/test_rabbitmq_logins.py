"""Credentials that change while the relay runs, and client certificates.

What needs one of the broker's plugins runs against RabbitMQ 4, in ./dev test full.
"""

import base64
import hmac
import json
import math
import time

import pytest

from support.cleanup import wait_until
from support.downloads.fetch import conda_installer
from support.rigs.rabbit_rig import PATIENT, TIMEOUT_S, doctor, letters, reconfigure, started
from support.rigs.relay import EXIT_CONFIGURATION
from support.servers.certificates import Authority
from support.servers.erlang import binary
from support.servers.rabbitmq import RabbitNode

SIGNING_KEY = b"a key that only this test signs with"
# Under this policy a refusal that is charged to the rows shows as dead letters.
DEAD_LETTERS = {"dead_letters": {"on_topic_error": "dead_letter"}}


@pytest.fixture(scope="module")
def rabbit_4():
    if not conda_installer():
        pytest.skip("RabbitMQ 4 needs micromamba or conda on the PATH")
    plugins = [
        "rabbitmq_auth_backend_oauth2",
        "rabbitmq_auth_mechanism_ssl",
        "rabbitmq_recent_history_exchange",
    ]
    settings = {
        "auth_mechanisms": "['PLAIN', 'EXTERNAL']",
        "auth_backends": "[rabbit_auth_backend_internal, rabbit_auth_backend_oauth2]",
        "ssl_cert_login_from": "common_name",
        "channel_tick_interval": 100,  # A channel remembers permissions until its next tick.
    }
    with RabbitNode(tls=True, plugins=plugins, settings=settings) as node:
        key = {"kty": "oct", "alg": "HS256", "k": encoded(SIGNING_KEY)}
        fields = ", ".join(f"{binary(name)} => {binary(text)}" for name, text in key.items())
        node.eval(
            "App = rabbitmq_auth_backend_oauth2,"
            f" application:set_env(App, resource_server_id, {binary('rabbitmq')}),"
            " application:set_env(App, key_config,"
            f" [{{signing_keys, #{{{binary('test')} => {{map, #{{{fields}}}}}}}}}])"
        )
        yield node


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def token(subject, expires_at):
    claims = {"sub": subject, "aud": "rabbitmq", "scope": "rabbitmq.write:*/*/*", "exp": expires_at}
    parts = ({"alg": "HS256", "typ": "JWT", "kid": "test"}, claims)
    signed = ".".join(encoded(json.dumps(part).encode()) for part in parts)
    return f"{signed}.{encoded(hmac.digest(SIGNING_KEY, signed.encode(), 'sha256'))}"


def rotate(path, text):
    fresh = path.with_suffix(".new")
    fresh.write_text(text)
    fresh.replace(path)


def over_tls(node, port=None, **settings):
    address = {"hosts": f"localhost:{port or node.tls_port}", "ca_file": node.authority.path}
    return {"rabbitmq": {**PATIENT, "tls": True, **address, **settings}}


def certificate_of(authority, name, **options):
    certificate, key = authority.issue(name, **options)
    return {"certificate_file": certificate, "key_file": key}


@pytest.mark.parametrize("renewed", ["before the refusal", "after the refusal"])
def test_a_refused_permission_leads_to_the_user_that_the_file_names_now(
    sink_rig, rabbit, tmp_path, renewed
):
    early = renewed == "before the refusal"
    user = tmp_path / "user"
    rotate(user, "narrow")
    login = {"username": f"${{file:{user}}}", "password": "narrow"}
    rig = sink_rig(
        rabbit, over={"rabbitmq": {**PATIENT, **login}, **(DEAD_LETTERS if early else {})}
    )
    rabbit.add_user(rig.topic, "narrow")
    started(rig)
    if early:
        rotate(user, rig.topic)
    rig.insert("1", "2")
    if not early:
        rig.relay.wait_for_log("access to exchange", TIMEOUT_S)
        rotate(user, rig.topic)
    rig.wait_confirmed()
    assert letters(rig) == []
    assert rig.values(2) == ["1", "2"]


def test_a_forbidden_exchange_repeats_no_row_of_another(sink_rig, rabbit):
    login = {"username": "narrow", "password": "narrow", "exchange": "${key}"}
    rig = sink_rig(rabbit, over={"rabbitmq": {**PATIENT, **login}, **DEAD_LETTERS})
    allowed = f"allowed-{rig.topic}"
    rabbit.declare(allowed)
    started(rig).sql(
        "INSERT INTO outbox (aggregate_id, payload)"
        " SELECT CASE i WHEN 30 THEN %s ELSE %s END, i::text FROM generate_series(1, 30) AS i",
        (rig.topic, allowed),
    )
    rig.wait_confirmed()
    assert [int(message.value) for message in rabbit.read(allowed, 29)] == list(range(1, 30))
    assert letters(rig) == ["ACCESS_REFUSED"]
    rabbit.delete(allowed)


@pytest.mark.full
def test_an_expired_token_gives_way_to_the_renewed_one(sink_rig, rabbit_4, tmp_path):
    path = tmp_path / "token"
    rotate(path, token("first", int(time.time()) + 3600))
    login = {"password": f"${{file:{path}}}"}
    rig = started(sink_rig(rabbit_4, over={"rabbitmq": {**PATIENT, **login}, **DEAD_LETTERS}))
    rig.insert("0")
    rig.expect(["0"])
    rig.wait_confirmed()

    def logs_in_for(seconds):
        name, expires_at = f"brief-{seconds}", math.ceil(time.time()) + seconds
        rotate(path, token(name, expires_at))
        rabbit_4.close_connections()
        wait_until(
            lambda: name in rabbit_4.users_connected() or time.time() > expires_at,
            TIMEOUT_S,
            "the login or the token's end",
        )
        return name in rabbit_4.users_connected()

    # On a slow machine a token may expire before its login.
    assert any(logs_in_for(seconds) for seconds in (4, 12, 36))
    rotate(path, token("renewed", int(time.time()) + 3600))
    sent = ["0"]

    def sends_as_renewed():
        sent.append(str(len(sent)))
        rig.insert(sent[-1])
        rig.wait_confirmed()
        assert letters(rig) == []
        return "renewed" in rabbit_4.users_connected()

    wait_until(sends_as_renewed, TIMEOUT_S, "a login with the renewed token")
    assert rig.values(len(sent)) == sent


@pytest.mark.full
def test_the_certificate_logs_in_where_the_password_is_empty(sink_rig, rabbit_4):
    own = certificate_of(rabbit_4.authority, "by-certificate")
    rig = sink_rig(rabbit_4, over=over_tls(rabbit_4, password="", **own))
    assert rig.start(wait_ready=False).relay.wait(TIMEOUT_S) == EXIT_CONFIGURATION
    assert "create the user that rabbitmq.certificate_file names" in rig.relay.log_text()

    rabbit_4.add_user("by-certificate", "never sent")
    checks = doctor(rig)
    assert [checks[number]["verdict"] for number in (70, 71, 72)] == ["pass"] * 3
    assert "by client certificate" in checks[70]["found"]
    started(rig).insert("1")
    rig.expect(["1"])
    assert "by-certificate" in rabbit_4.users_connected()

    reconfigure(rig, password="guest")
    assert "as guest" in doctor(rig)[70]["found"]
    reconfigure(rig, password="wrong")
    assert 'password: \\"\\"' in json.dumps(doctor(rig)[70])


@pytest.mark.parametrize("protocol", ["tlsv1.3", pytest.param("tlsv1.2", marks=pytest.mark.full)])
def test_a_missing_or_foreign_client_certificate_is_named(sink_rig, rabbit, protocol):
    rig = sink_rig(rabbit, over=over_tls(rabbit, rabbit.listen_for_certificates(protocol)))
    missing = "requires a client certificate"
    assert missing in json.dumps(doctor(rig)[70])
    rig.start(wait_ready=False)
    wait_until(lambda: missing in rig.relay.log_text(), TIMEOUT_S, "the relay's explanation")
    rig.relay.kill()

    reconfigure(rig, **certificate_of(Authority("another authority"), "relay"))
    assert "ssl_options.cacertfile" in json.dumps(doctor(rig)[70])
    reconfigure(rig, **certificate_of(rabbit.authority, "relay", seconds=-60))
    assert "rabbitmq.certificate_file is valid" in json.dumps(doctor(rig)[70])
    reconfigure(rig, **certificate_of(rabbit.authority, "relay"))
    assert doctor(rig)[70]["verdict"] == "pass"


@pytest.mark.full
def test_the_test_message_stays_out_of_a_recent_history(sink_rig, rabbit_4):
    rig = sink_rig(rabbit_4, over={"rabbitmq": PATIENT}, create_topic=False)
    rabbit_4.declare(rig.topic, exchange_type="x-recent-history")
    assert doctor(rig)[72]["verdict"] == "pass"
    started(rig).insert("1")
    rig.expect(["1"])
    late = f"{rig.topic}-late"
    with rabbit_4.channel() as channel:
        channel.queue_declare(late, durable=True)
        channel.queue_bind(late, rig.topic)
    rig.insert("2")
    rig.expect(["1", "2"])
    assert [message.value for message in rabbit_4.read(late, 2)] == [b"1", b"2"]
