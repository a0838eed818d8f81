"""An inbox renews its database password and its Kafka token without a restart."""

import base64
import contextlib
import json
import time

from support.cleanup import wait_until
from support.clients.inbox_service import Service
from support.servers.postgres_cluster import PostgresCluster
from support.servers.secure_kafka import SecureKafka


def test_each_connection_gets_the_present_password(kafka, topic, tmp_path):
    file = tmp_path / "password"
    with (
        PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster,
        contextlib.closing(Service(cluster, "postgres", kafka, topic)) as service,
    ):
        service.sql("CREATE ROLE mailer LOGIN SUPERUSER")
        service.start_with_metrics(dsn="user=mailer", password_file=file)
        service.reach_health("the secret's file is empty")
        for count, password in enumerate(("first-secret", "second'secret"), 1):
            cluster.query("ALTER ROLE mailer PASSWORD %s", (password,))
            file.write_text(password)
            service.sql(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'mailer'"
            )
            service.send("")
            service.reach(processed=count)
            assert password not in service.process.log_text()


def unsigned_token(seconds):
    now = time.time()
    parts = ({"alg": "none"}, {"sub": "inbox", "iat": now - 1, "exp": now + seconds})
    encoded = (base64.urlsafe_b64encode(json.dumps(part).encode()) for part in parts)
    return "".join(f"{part.decode().rstrip('=')}." for part in encoded)


def test_a_token_is_renewed_for_the_consumer_and_for_its_dead_letters(
    postgres, database, topic, tmp_path
):
    file = tmp_path / "token"
    with (
        SecureKafka(relogin_ms=2_000) as kafka,
        contextlib.closing(Service(postgres, database, kafka, topic)) as service,
    ):
        file.write_text(unsigned_token(-0.5))
        login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "OAUTHBEARER"}
        service.send("reject", "")
        service.start(brokers=f"{kafka.host}:{kafka.ports['TOKEN']}", token_file=file, **login)
        wait_until(lambda: "invalid_token" in service.process.log_text(), 30, "a refusal")
        (tmp_path / "new").write_text(unsigned_token(3_600))
        (tmp_path / "new").replace(file)
        service.reach(processed=1, dead_letters=1)
        assert file.read_text() not in service.process.log_text()
