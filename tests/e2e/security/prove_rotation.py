"""Passwords and certificates of both sides change under load: nothing lost, no restart.

PostgreSQL lets the relay in over TLS with SCRAM, Kafka over mutual TLS with PLAIN and ends each
login after two seconds, so that the old password is really used again, and refused, while rows
flow. What changes at Kafka changes there first; the database's password changes in every other
round first at the server, and in its file once the old one was refused.
"""

import time

import pytest

from support import audit as audits
from support.servers.certificates import Authority, put_in_place
from support.cleanup import wait_until
from support.proofs import EVENT_TYPES, SteadyLoad, audit_topics, say, stop_cleanly, wait_caught_up
from support.rigs.rig import Rig
from support.servers.secure_kafka import SecureKafka
from support.servers.secure_postgres import SecurePostgres

PREFIX = "rotation."
TOPICS = [PREFIX + event for event in EVENT_TYPES]
ROLE = "relay"
RECOVERY_MAX_S = 15
CERTIFICATE_S = 6


@pytest.mark.full
@pytest.mark.alone
def prove(short):
    rounds, rate = (1, 200) if short else (4, 400)
    with SecurePostgres(Authority("database authority")) as cluster, \
            SecureKafka(relogin_ms=2_000) as kafka:
        stage = _Stage(cluster, kafka)
        try:
            stage.rig.start()
            stage.load.start(10_000_000, writers=2, rate=rate)
            # The first certificate expires within seconds, which would spoil any step before this.
            stage.kafka_certificate()
            for number in range(1, rounds + 1):
                say(f"round {number} of {rounds}")
                stage.database_password(number)
                stage.database_certificate()
                stage.kafka_password(number)
            stage.finish(rounds)
        finally:
            stage.load.stop()
            stage.rig.close()


class _Stage:
    """The relay with its secrets in files, and the load on its database."""

    def __init__(self, cluster, kafka):
        self.cluster, self.kafka = cluster, kafka
        self.rig = Rig(cluster, kafka, table=None, create_topic=False, over={
            "route": {"topic": "", "replacement": PREFIX + "${routedByValue}"},
            "kafka": {"topics": {"create": False}}})
        self.dsn_secret, self.kafka_secret = self._file("dsn"), self._file("sasl")
        self.certificate, self.key = self._file("client.pem"), self._file("client.key")
        self._write(self.dsn_secret, "first")
        self._write(self.kafka_secret, "right")
        cluster.query(f"CREATE ROLE {ROLE} LOGIN SUPERUSER PASSWORD 'first'")
        self.rig.pipeline["source"]["dsn"] = cluster.encrypted_dsn(
            self.rig.dbname, ROLE, "${file:" + self.dsn_secret + "}")
        self.rig.pipeline["kafka"].update(kafka.login(
            "PLAIN", "${file:" + self.kafka_secret + "}", way="BOTH",
            ssl_certificate_location=self.certificate, ssl_key_location=self.key))
        self.rig.relay.write_config()
        kafka.create_topics(*TOPICS)
        self.load = SteadyLoad(cluster, self.rig.dbname)
        self._issue(CERTIFICATE_S + 4)

    def database_password(self, number):
        password = f"database{number}"
        at_server = f"ALTER ROLE {ROLE} PASSWORD '{password}'"
        if number % 2:
            self.cluster.query(at_server)
            self._end_connections()
            wait_until(lambda: "(28P01)" in self.rig.relay.get("/readyz")[1],
                       20, "the old password to be refused")
            self._write(self.dsn_secret, password)
        else:
            self._write(self.dsn_secret, password)
            self.cluster.query(at_server)
            self._end_connections()
        self._flows_again("database password")

    def database_certificate(self):
        self.cluster.renew_certificate()
        self.cluster.reload()
        self._end_connections()
        self._flows_again("certificate of the database")

    def kafka_password(self, number):
        password = f"kafka{number}"
        mark = len(self.rig.relay.log_text())
        self.kafka.set_plain_password(password)
        wait_until(lambda: "uthentication" in self.rig.relay.get("/readyz")[1], 20,
                   "the old password to be refused")
        self._write(self.kafka_secret, password)
        self._flows_again("Kafka password")
        assert "the Kafka login has changed" in self.rig.relay.log_text()[mark:]

    def kafka_certificate(self):
        """The old one has come to its end by itself."""
        # A recent librdkafka renews its login without a new TLS handshake, so one is forced.
        time.sleep(max(0, self._expired_at - time.monotonic()))
        self.kafka.stop()
        self.kafka.start()
        wait_until(lambda: "certificate" in self.rig.relay.get("/readyz")[1], CERTIFICATE_S + 20,
                   "the old certificate to be refused")
        say(f"refused: {self.rig.relay.get('/readyz')[1].strip()[:160]}")
        mark = len(self.rig.relay.log_text())
        certificate, key = self.kafka.authority.issue("relay", seconds=3_600)
        put_in_place(key, self.key)
        time.sleep(2.5)  # The key alone fits no certificate, and must not end the relay.
        assert self.rig.relay.running(), self.rig.relay.log_text()[-3000:]
        began = time.monotonic()
        put_in_place(certificate, self.certificate)
        self._flows_again("certificate of the relay", began)
        assert "certificates have changed" in self.rig.relay.log_text()[mark:]

    def finish(self, rounds):
        self.load.stop()
        pid = self.rig.relay.pid
        wait_caught_up(self.cluster, self.rig.slot, 60, self.rig.relay)
        assert self.rig.relay.running() and self.rig.relay.pid == pid
        losses = int(self.rig.relay.metric("outbox_producer_restarts_total"))
        say(f"{self.load.events():,} events, one process from the first to the last; "
            f"{losses} producers were replaced in {rounds} rounds")
        # What was under way with a replaced producer may come twice: never more than was in flight.
        result = audit_topics(
            self.cluster, self.kafka.bootstrap_servers, TOPICS, title="everything",
            oracle=audits.load_oracle(self.cluster, self.rig.dbname),
            topic_of=audits.by_event_type(PREFIX), duplicates_max=2_000)
        say(f"{result.duplicates} of {result.committed:,} came twice")
        stop_cleanly(self.rig.relay)

    # Inside -----------------------------------------------------------------------------------

    def _file(self, name):
        return f"{self.rig.relay.directory}/{name}"

    def _write(self, path, text):
        with open(path + ".text", "w", encoding="ascii") as out:
            out.write(text + "\n")
        put_in_place(path + ".text", path)

    def _issue(self, seconds):
        certificate, key = self.kafka.authority.issue("relay", seconds=seconds)
        self._expired_at = time.monotonic() + seconds + 1
        put_in_place(key, self.key)
        put_in_place(certificate, self.certificate)

    def _end_connections(self):
        self.cluster.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                           " WHERE usename = %s", (ROLE,))

    def _flows_again(self, what, began=None):
        """Rows written after the change are acknowledged."""
        began = began or time.monotonic()
        before = self.rig.relay.metric("outbox_events_published_total")
        wait_until(lambda: self._published() > before + 50, RECOVERY_MAX_S + 10,
                   f"rows to flow after the {what} changed")
        took = time.monotonic() - began
        say(f"{what} changed: rows flow again after {took:.1f} s,"
            f" {self.load.committed():,} written")
        assert took <= RECOVERY_MAX_S, f"{took:.1f} s without rows"

    def _published(self):
        if not self.rig.relay.running():
            raise AssertionError(f"the relay ended with {self.rig.relay.exit_code()}\n"
                                 + self.rig.relay.log_text()[-3000:])
        return self.rig.relay.metric("outbox_events_published_total")
