"""A file without a line for safety gives nothing to a stranger's server, a visitor or the log."""

import contextlib
import http.client
import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.incident import ADMIN, READER, request_of
from support.rigs.relay import Relay, binary, environment, pipeline
from support.servers.certificates import Authority
from support.servers.secure_postgres import SecurePostgres

KEY = "someone@example.com"
NO_TLS = "does not support SSL"
UNTRUSTED = "certificate verify failed"
NO_RECEIVER = {"webhook": {"url": "http://127.0.0.1:1/"}}
PROBES_AND_METRICS = {"/livez", "/readyz", "/readyz/any", "/metrics"}
ALL_PATHS = PROBES_AND_METRICS | {"/", "/status", "/events", "/history", "/access", "/trace?id=1"}


@pytest.fixture(scope="module")
def encrypted():
    with SecurePostgres(Authority()) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def stranger():
    return Authority("somebody else")


def connection_check(dsn, tmp_path, sections=None, **variables):
    """What doctor says of its connections."""
    own = {**pipeline(dsn, None, sink=NO_RECEIVER), **(sections or {})}
    (tmp_path / "outrider.yaml").write_text(json.dumps({"version": 1, "pipelines": [own]}))
    done = subprocess.run(
        [binary(), "doctor", "--json", "-c", tmp_path / "outrider.yaml"],
        env={**environment(), **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.stdout + done.stderr


@pytest.mark.parametrize("place", ["dsn", "variable", "service"])
def test_postgres_is_verified_against_a_named_authority(
    postgres, encrypted, stranger, tmp_path, place
):
    def found(dsn, authority):
        if place == "dsn":
            return connection_check(f"{dsn} sslrootcert={authority.path}", tmp_path)
        if place == "variable":
            return connection_check(dsn, tmp_path, PGSSLROOTCERT=authority.path)
        (tmp_path / "services").write_text(f"[shop]\nsslrootcert={authority.path}\n")
        services = str(tmp_path / "services")
        return connection_check(f"{dsn} service=shop", tmp_path, PGSERVICEFILE=services)

    assert NO_TLS in found(postgres.dsn(), stranger)
    assert UNTRUSTED in found(encrypted.dsn(), stranger)
    # The certificate does not have this name.
    by_another_name = encrypted.dsn(host="localhost", hostaddr="127.0.0.1")
    assert ", TLS" in found(by_another_name, encrypted.authority)


def test_a_client_certificate_alone_requires_tls(postgres, encrypted, stranger, tmp_path):
    certificate, key = stranger.issue("relay")
    own = {"sslcert": certificate, "sslkey": key}
    assert NO_TLS in connection_check(postgres.dsn(**own), tmp_path)
    assert ", TLS" in connection_check(encrypted.dsn(**own), tmp_path)


def test_a_written_mode_stands_and_so_does_the_default_of_libpq(postgres, stranger, tmp_path):
    named = postgres.dsn(sslrootcert=stranger.path)
    (tmp_path / "services").write_text("[shop]\nsslmode=disable\n")
    for dsn, variables in [
        (postgres.dsn(), {}),
        (f"{named} sslmode=prefer", {}),
        (named, {"PGSSLMODE": "prefer"}),
        (f"{named} service=shop", {"PGSERVICEFILE": str(tmp_path / "services")}),
    ]:
        assert ", without TLS" in connection_check(dsn, tmp_path, **variables), dsn


@pytest.mark.parametrize("option", ["dead_letters.dsn", "delivery.checkpoint_dsn"])
def test_the_other_connection_strings_follow_the_same_rule(postgres, stranger, tmp_path, option):
    section, name = option.split(".")
    named = {section: {name: postgres.dsn(sslrootcert=stranger.path)}}
    assert NO_TLS in connection_check(postgres.dsn(), tmp_path, named)


@contextlib.contextmanager
def listening(address, **tokens):
    with Relay(pipeline("host=127.0.0.1 port=1", None, sink=NO_RECEIVER)) as relay:
        relay.config["http"] = {"listen": f"{address}:{relay.http_port}", **tokens}
        relay.write_config()
        relay.start(wait_ready=False)
        wait_until(lambda: relay.get("/livez")[0] == 200, 30, "the listener")
        yield relay


def served(relay, host, token=None):
    """The paths that are not refused, with /command for a search by key."""
    headers = {"Host": host, **({"Authorization": f"Bearer {token}"} if token else {})}
    requests = [("GET", path, None) for path in ALL_PATHS]
    requests.append(("POST", "/command", request_of("trace", key=KEY)))
    found = set()
    for method, path, body in requests:
        connection = http.client.HTTPConnection("127.0.0.1", relay.http_port, timeout=60)
        with contextlib.closing(connection):
            connection.request(method, path, body, headers)
            if connection.getresponse().status not in (401, 403):
                found.add(path)
    return found


def test_without_a_token_loopback_serves_the_page_only_under_its_own_name():
    with listening("127.0.0.1") as relay:
        assert served(relay, "localhost:9640") == ALL_PATHS | {"/command"}
        assert served(relay, "rebound.test:9640") == PROBES_AND_METRICS


def test_without_a_token_other_addresses_serve_only_probes_and_metrics():
    with listening("0.0.0.0") as relay:
        assert served(relay, "localhost") == PROBES_AND_METRICS
        assert "set http.token" in relay.get("/")[1]


@pytest.mark.parametrize(("option", "token"), [("token", READER), ("admin_token", ADMIN)])
def test_either_token_opens_the_page_on_other_addresses(option, token):
    with listening("0.0.0.0", **{option: token}) as relay:
        assert served(relay, "relay.test", token) == ALL_PATHS | {"/command"}
        closed = {"/metrics"} if option == "token" else set()
        assert served(relay, "relay.test") == (PROBES_AND_METRICS | {"/"}) - closed


@pytest.mark.parametrize("policy", ["park_key", "stop"])
def test_the_log_names_a_refused_event_without_its_key(rig, policy):
    r = rig(over={"dead_letters": {"on_poison": policy}}, log_level="debug").start()
    insert = "INSERT INTO outbox (aggregate_id, payload) VALUES (%s, repeat('x', %s)) RETURNING id"
    ((refused,),) = r.sql(insert, (KEY, 2_000_000))
    r.relay.wait_for_log(str(refused))
    if policy == "park_key":
        ((follower,),) = r.sql(insert, (KEY, 1))
        r.relay.wait_for_log(str(follower))
    assert KEY not in r.relay.log_text()
