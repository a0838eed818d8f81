"""A packaged relay sends to each sink but Kafka: what the packaging proofs share."""

import contextlib
import shlex
import shutil
import ssl
import subprocess
from pathlib import Path

from support.packaging import clean_root
from support.proofs import say, stop_cleanly
from support.rigs.relay import environment
from support.rigs.sink_rig import SinkRig
from support.servers.certificates import Authority
from support.servers.elasticmq import CREDENTIALS, ElasticMq, SqsDestination
from support.servers.nats import NatsServer
from support.servers.postgres_cluster import PostgresCluster
from support.servers.rabbitmq import RabbitNode
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

EVENTS = 200


def check_program(program):
    """On this machine; RabbitMQ and the webhook over TLS, which the bundled libcurl does."""
    _relay_to_each(lambda _relay: program, tls=True)
    _look_at_an_existing_outbox(program)


def _look_at_an_existing_outbox(program):
    """The commands' texts and SQL go through the packages' fmt, which is newer than Debian's."""
    with PostgresCluster() as postgres:
        postgres.query(
            "CREATE TABLE outbox AS SELECT 1 AS id, 'order' AS aggregate_type,"
            " '17' AS aggregate_id, 'Placed' AS event_type, '{}' AS payload"
        )
        words = [program, "init", "--dsn", postgres.dsn(), "--apply"]
        done = subprocess.run(words, capture_output=True, text=True, env=environment(), check=False)
    assert done.returncode == 78 and "rows from before the slot" in done.stderr, done.stderr
    say("init asks about the row that waits in an existing outbox")


def check_root(root, program, uid, gid):
    """`program` is a path in the root."""

    def launcher(relay):
        shutil.copyfile(relay.config_path, Path(root, "opt/sinks.yaml"))
        Path(root, "opt/sinks.yaml").chmod(0o644)
        as_user = ["setpriv", f"--reuid={uid}", f"--regid={gid}", "--clear-groups"]
        words = [*as_user, "--no-new-privs", program, "run", "-c", "/opt/sinks.yaml"]
        command = clean_root.inside(str(root), *words, environment=CREDENTIALS)
        path = Path(relay.directory, "launcher")
        path.write_text(f"#!/bin/sh\nexec {shlex.join(command)}\n")
        path.chmod(0o755)
        return path

    _relay_to_each(launcher, tls=False)


def _relay_to_each(program_for, tls):
    context, trust = None, {}
    if tls:
        issuer, context = Authority(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*issuer.issue("endpoint", host="127.0.0.1"))
        trust = {"ca_file": issuer.path}
    with (
        PostgresCluster() as postgres,
        RabbitNode(tls=tls) as rabbit,
        ElasticMq() as sqs,
        WebhookReceiver(tls=context) as endpoint,
        NatsServer() as nats,
    ):
        secure = {}
        if tls:
            hosts, authority = f"localhost:{rabbit.tls_port}", str(rabbit.authority.path)
            secure = {"rabbitmq": {"hosts": hosts, "tls": True, "ca_file": authority}}
        for name, destination, over in (
            ("RabbitMQ" + " over TLS" * tls, rabbit, secure),
            ("SQS", SqsDestination(sqs), {}),
            ("NATS", nats, {}),
            ("a webhook" + " over TLS" * tls, WebhookDestination(endpoint, **trust), {}),
        ):
            with contextlib.closing(SinkRig(postgres, destination, over=over)) as rig:
                rig.start(program=program_for(rig.relay), timeout_s=120).numbers(EVENTS)
                rig.expect(range(1, EVENTS + 1))
                stop_cleanly(rig.relay)
            say(f"{EVENTS} events reach {name}, in order")
