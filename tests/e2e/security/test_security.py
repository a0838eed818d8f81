"""TLS and logins of PostgreSQL and Kafka: the right ones work, the wrong ones say why, and stop.

Every way is tried against real servers. What is wrong must be told by the log and by /readyz, must
not be tried again and again without a pause, and must never end in a connection that is less
protected than the one that was asked for.
"""

import ctypes
import os
import time

import pytest

from support.servers.certificates import Authority, put_in_place
from support.cleanup import wait_until
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.rig import Rig
from support.servers.secure_kafka import SecureKafka, unsigned_token
from support.servers.secure_postgres import SecurePostgres
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.verify import Verification

WATCHED_S = 10
# The client asks for a connection twice a second, each time followed by one more attempt after its
# shortest pause (sinks/kafka/client/producer_config.cc).
ATTEMPTS_PER_S_MAX = 6


@pytest.fixture(scope="module")
def authority():
    return Authority("database authority")


@pytest.fixture(scope="module")
def guarded_postgres(authority):
    with SecurePostgres(authority) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def secure_kafka():
    # Each login ends after a few seconds: the tests see many.
    with SecureKafka(relogin_ms=3_000) as broker:
        yield broker


# PostgreSQL ------------------------------------------------------------------------------------

def encrypted_rig(rig, cluster, kafka, **dsn):
    r = rig(cluster=cluster, kafka=kafka)
    r.pipeline["source"]["dsn"] = cluster.encrypted_dsn(r.dbname, **dsn)
    r.relay.write_config()
    return r


@pytest.mark.parametrize("more", [{}, {"channel_binding": "require"}], ids=["plain", "binding"])
def test_postgres_over_tls_with_scram(rig, guarded_postgres, victim_kafka, more):
    role = f"relay_{len(more)}"
    guarded_postgres.query(f"CREATE ROLE {role} LOGIN SUPERUSER PASSWORD 'right'")
    r = encrypted_rig(rig, guarded_postgres, victim_kafka, user=role, password="right", **more)
    r.start()
    r.insert("1")
    r.expect([1])

    def sessions():
        rows = r.sql("SELECT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)"
                     " WHERE usename = %s", (role,))
        return len(rows) >= 2 and rows

    rows = wait_until(sessions, 30, "a session beside the stream")
    assert all(ssl for (ssl,) in rows), rows


WRONG_POSTGRES = {
    "authority": ({"sslrootcert": "other"}, "certificate verify failed"),
    "host name": ({"host": "localhost", "hostaddr": "127.0.0.1"}, "does not match host name"),
    "no authority": ({"sslrootcert": "/nowhere/ca.pem"}, "/nowhere/ca.pem"),
    "password": ({"password": "Wrong-Secret"}, "password authentication failed"),
    "no TLS": ({"sslmode": "disable"}, "no encryption"),
}


@pytest.mark.parametrize("case", WRONG_POSTGRES)
def test_postgres_refused(rig, guarded_postgres, victim_kafka, case):
    """One clear end with its own code: a supervisor does not start it again and again."""
    dsn, cause = WRONG_POSTGRES[case]
    if dsn.get("sslrootcert") == "other":
        dsn = {"sslrootcert": Authority("somebody else").path}
    r = encrypted_rig(rig, guarded_postgres, victim_kafka, **dsn)
    mark = len(guarded_postgres.log_text())
    r.relay.start(wait_ready=False)
    assert r.relay.wait(20) == EXIT_CONFIGURATION, r.relay.log_text()[-2000:]
    log = r.relay.log_text()
    assert cause in log and "hint=" in log, log
    assert "Wrong-Secret" not in log
    refused = guarded_postgres.log_text()[mark:].count("FATAL")
    assert refused <= 2, f"{refused} attempts"


def test_require_is_never_downgraded(rig, victim_kafka, victim_postgres, authority):
    """Neither by a server that has no TLS, nor by one that lost it while the relay ran."""
    r = rig(cluster=victim_postgres, kafka=victim_kafka)
    r.pipeline["source"]["dsn"] += " sslmode=require"
    r.relay.write_config()
    r.relay.start(wait_ready=False)
    assert r.relay.wait(20) == EXIT_CONFIGURATION
    assert "does not support SSL" in r.relay.log_text()
    with SecurePostgres(authority) as cluster:
        running = encrypted_rig(rig, cluster, victim_kafka, sslmode="require")
        running.start()
        with open(os.path.join(cluster.data_dir, "pg_hba.conf"), "w", encoding="ascii") as hba:
            hba.write("host all all 127.0.0.1/32 scram-sha-256\n")
        cluster.set("ssl", "off")
        mark = len(cluster.log_text())
        cluster.query("SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
        # It was let in before, so it goes on trying for a minute; without TLS it never comes in.
        wait_until(lambda: "does not support SSL" in running.relay.get("/readyz")[1], 20,
                   "the refusal")
        time.sleep(3)
        assert running.relay.get("/readyz")[0] == 503
        assert "received replication command" not in cluster.log_text()[mark:]


# Kafka -----------------------------------------------------------------------------------------

def ways(broker):
    """Everything that lets the relay in."""
    certificate, key = broker.authority.issue("relay")
    other, locked = broker.authority.issue("relay", password="unlock")
    mutual = {"ssl_certificate_location": certificate, "ssl_key_location": key}
    return {
        "TLS": broker.reach("TLS", security_protocol=None),  # The authority implies it.
        "mutual TLS": broker.reach("MTLS", **mutual),
        "mutual TLS, locked key": broker.reach(
            "MTLS", ssl_certificate_location=other, ssl_key_location=locked,
            ssl_key_password="unlock"),
        "PLAIN": broker.login("PLAIN", security_protocol=None),
        "SCRAM-SHA-256": broker.login("SCRAM-SHA-256"),
        "SCRAM-SHA-512": broker.login("SCRAM-SHA-512"),
        "SCRAM and mutual TLS": broker.login("SCRAM-SHA-512", way="BOTH", **mutual),
    }


WAYS = ("TLS", "mutual TLS", "mutual TLS, locked key", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512",
        "SCRAM and mutual TLS")


def scram_works():
    """librdkafka before 2.6.1 cannot log in to Kafka 4 by SCRAM (its pull request 4895)."""
    return ctypes.CDLL("librdkafka.so.1").rd_kafka_version() >= 0x02060100


@pytest.mark.parametrize("way", [
    pytest.param(way, marks=pytest.mark.full if way in ("mutual TLS", "SCRAM-SHA-512") else ())
    for way in WAYS])
def test_kafka_lets_the_relay_in(rig, secure_kafka, way):
    r = rig(kafka=secure_kafka, over={"kafka": ways(secure_kafka)[way]})
    if "SCRAM" in way and not scram_works():
        r.relay.start(wait_ready=False)
        assert r.relay.wait(20) == EXIT_CONFIGURATION
        assert "librdkafka before 2.6.1 cannot log in" in r.relay.log_text()
        return
    r.start()
    for number in range(1, 6):
        r.insert(str(number))
        time.sleep(0.9)  # Past the end of a login.
    r.wait_confirmed()
    seen = r.values(5)
    assert list(dict.fromkeys(seen)) == ["1", "2", "3", "4", "5"], seen


@pytest.mark.parametrize("way", ["mutual TLS", "PLAIN", "token"])
def test_verify_logs_in_as_the_relay_does(rig, secure_kafka, tmp_path, way):
    (tmp_path / "token").write_text(unsigned_token())
    by_token = {**secure_kafka.reach("TOKEN", sasl_mechanism="OAUTHBEARER"),
                "oauth": {"token_file": str(tmp_path / "token")}}
    r = rig(kafka=secure_kafka, over={"kafka": {**ways(secure_kafka), "token": by_token}[way]})
    r.start().insert("1")
    r.wait_confirmed(60)
    assert Verification(r.relay, 0).summary["delivered"] == 1


def wrong(broker):
    """{case: (kafka section, what /readyz and the log have to say)}."""
    other = Authority("somebody else")
    certificate, key = other.issue("relay")
    own, own_key = broker.authority.issue("relay")
    old, old_key = broker.authority.issue("relay", seconds=-60)
    by_name = broker.reach("TLS")
    by_name["bootstrap_servers"] = by_name["bootstrap_servers"].replace("127.0.0.1", "localhost")
    to_plain_port = broker.reach("TLS")
    to_plain_port["bootstrap_servers"] = broker.bootstrap_servers
    return {
        "TLS, wrong authority": (
            broker.reach("TLS", ssl_ca_location=other.path, security_protocol=None),
            "certificate verify failed"),
        "TLS, wrong host name": (by_name, "ertificate"),
        "TLS to a plain port": (to_plain_port, "SSL"),
        "plain to a TLS port": (broker.reach("TLS", security_protocol="plaintext"),
                                "no broker answers"),
        "mutual TLS, no certificate": (broker.reach("MTLS"), "ertificate"),
        "mutual TLS, wrong authority": (
            broker.reach("MTLS", ssl_certificate_location=certificate, ssl_key_location=key),
            "ertificate"),
        "mutual TLS, expired": (
            broker.reach("MTLS", ssl_certificate_location=old, ssl_key_location=old_key),
            "ertificate"),
        "PLAIN": (broker.login("PLAIN", "Wrong-Secret"), "uthentication"),
        "SCRAM-SHA-256": (broker.login("SCRAM-SHA-256", "Wrong-Secret"), "uthentication"),
        "SCRAM-SHA-512": (broker.login("SCRAM-SHA-512", "Wrong-Secret"), "uthentication"),
        "SCRAM, no such mechanism": (
            broker.login("SCRAM-SHA-256", way="BOTH", ssl_certificate_location=own,
                         ssl_key_location=own_key), "echanism"),
    }


WRONG = ("TLS, wrong authority", "TLS, wrong host name", "TLS to a plain port",
         "plain to a TLS port", "mutual TLS, no certificate", "mutual TLS, wrong authority",
         "mutual TLS, expired", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512",
         "SCRAM, no such mechanism")
# Where the client itself knows that it is the login.
MUST_END = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "TLS, wrong authority",
            "TLS, wrong host name")


class Watched:
    """One relay that is refused, behind a proxy that counts its attempts."""

    def __init__(self, cluster, broker, kafka, cause):
        self.cause = cause
        self.ready, self.reason, self.attempts = 0, "", 0
        host, port = kafka["bootstrap_servers"].split(":")
        self.proxy = TcpProxy(int(port))
        kafka = {**kafka, "bootstrap_servers": f"{host}:{self.proxy.port}"}
        self.rig = Rig(cluster, broker, over={"kafka": kafka})

    def look(self):
        status, reason = self.rig.relay.get("/readyz")
        if status and self.cause not in self.reason:
            self.ready, self.reason = status, reason

    def close(self):
        self.code = self.rig.relay.exit_code()
        self.log = self.rig.relay.log_text()
        self.rig.close()
        self.proxy.close()


@pytest.fixture(scope="module")
def refused(secure_kafka, _victim_postgres):
    """Every wrong login at once, each watched for ten seconds."""
    _victim_postgres.start()
    watched = {case: Watched(_victim_postgres, secure_kafka, kafka, cause)
               for case, (kafka, cause) in wrong(secure_kafka).items()}
    for each in watched.values():
        each.began = time.monotonic()
        each.rig.relay.start(wait_ready=False)
    end = time.monotonic() + WATCHED_S
    while time.monotonic() < end:
        for each in watched.values():
            each.look()
        time.sleep(0.5)
    for each in watched.values():
        each.attempts = each.proxy.accepted
        each.watched_s = time.monotonic() - each.began
    end = time.monotonic() + 30
    while time.monotonic() < end and any(
            watched[case].rig.relay.exit_code() is None for case in MUST_END):
        for each in watched.values():
            each.look()
        time.sleep(0.2)
    for each in watched.values():
        each.close()
    return watched


@pytest.mark.parametrize("case", WRONG)
def test_kafka_refused(refused, case):
    seen = refused[case]
    cause = seen.cause
    print(f"{case}: {seen.attempts} attempts, exit code {seen.code}\n{seen.reason}\n{seen.log}")
    assert seen.ready == 503 and "kafka" in seen.reason.lower()
    assert cause in seen.reason, seen.reason
    assert cause in seen.log, seen.log
    most = ATTEMPTS_PER_S_MAX * seen.watched_s
    assert 0 < seen.attempts <= most, f"{seen.attempts} attempts in {seen.watched_s:.1f} s"
    assert seen.code in (None, EXIT_CONFIGURATION)
    assert "Wrong-Secret" not in seen.log + seen.reason


def test_what_no_waiting_can_mend_ends_the_relay(refused):
    """Refused for ten seconds from the start on."""
    for case in MUST_END:
        assert refused[case].code == EXIT_CONFIGURATION, (case, refused[case].code)


# Tokens ----------------------------------------------------------------------------------------

def token_rig(rig, broker, path, **over):
    return rig(kafka=broker, over={"kafka": {
        **broker.reach("TOKEN", sasl_mechanism="OAUTHBEARER"),
        "oauth": {"token_file": str(path), **over}}})


def test_token_from_a_file_is_read_again_before_it_ends(rig, secure_kafka, tmp_path):
    token = tmp_path / "token"
    r = token_rig(rig, secure_kafka, token, extensions={"traceId": "one"})
    token.write_text(unsigned_token(seconds=8) + "\n")
    r.start()
    r.insert("1")
    r.expect([1])
    fresh = tmp_path / "fresh"
    fresh.write_text(unsigned_token(seconds=3600))
    put_in_place(str(fresh), str(token))
    time.sleep(10)  # The first one and every login made with it are over.
    r.insert("2")
    r.wait_confirmed()
    assert list(dict.fromkeys(r.values(2))) == ["1", "2"]
    wait_until(r.relay.ready, 10, "ready")


def test_token_that_is_missing_or_over_is_told(rig, secure_kafka, tmp_path):
    token = tmp_path / "token"
    over = unsigned_token(seconds=-30)
    for content, cause in ((None, "cannot read the secret file"), (over, "expired")):
        if content:
            token.write_text(content)
        r = token_rig(rig, secure_kafka, token)
        r.relay.start(wait_ready=False)
        wait_until(lambda: cause in r.relay.get("/readyz")[1], 15, cause)
        assert r.relay.wait(20) == EXIT_CONFIGURATION
        assert cause in r.relay.log_text()
        assert over not in r.relay.log_text()


def test_token_that_comes_late_lets_the_relay_in(rig, secure_kafka, tmp_path):
    token = tmp_path / "token"
    r = token_rig(rig, secure_kafka, token)
    r.relay.start(wait_ready=False)
    wait_until(lambda: "cannot read" in r.relay.get("/readyz")[1], 15, "the refusal")
    token.write_text(unsigned_token())
    r.relay.wait_ready(10)
    r.insert("1")
    r.expect([1])
