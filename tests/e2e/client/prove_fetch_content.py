"""A project outside the checkout gets the client by FetchContent, and its event reaches Kafka.

The git URL is that of a new repository with the working tree's files, so that the proof is of those
and not of the last commit.
"""

import os
import time

from support import cleanup
from support.clients.consumer import Consumer
from support.packaging.client_project import ClientProject, run, working_tree_repository
from support.proofs import say, stop_cleanly
from support.rigs.relay import ROOT, Relay, binary, environment, pipeline
from support.servers.kafka_broker import process_broker
from support.servers.postgres_cluster import PostgresCluster


def _build_writer():
    project = ClientProject(
        cleanup.temporary_directory("outrider-application-"),
        "include(FetchContent)\n"
        f"FetchContent_Declare(outrider GIT_REPOSITORY {working_tree_repository()} GIT_TAG main)\n"
        "FetchContent_MakeAvailable(outrider)",
    )
    began = time.monotonic()
    project.configure()
    writer = project.build()
    commands = project.commands()
    say(f"fetched and built in {time.monotonic() - began:.1f} s by {len(commands)} build commands")
    assert len(commands) == 2, commands
    assert not any("rdkafka" in command or f"{ROOT}/include" in command for command in commands)
    return writer


def prove(short):
    writer = _build_writer()
    servers = process_broker().bootstrap_servers
    topic = f"fetch-content-{os.getpid()}"
    with PostgresCluster(dead_letters=False) as cluster:
        init = [binary(), "init", "--dsn", cluster.dsn(), "--with", "emit", "--apply"]
        run(*init, env=environment())
        dsn = cluster.dsn(user="outrider_relay")
        with Relay(pipeline(dsn, servers, topic=topic)) as relay:
            relay.start(timeout_s=90)
            event = run(writer, cluster.dsn()).strip()
            records = Consumer(servers).read_until(topic, 1)
            stop_cleanly(relay)
    assert [(record.header("id").decode(), record.key, record.value) for record in records] == [
        (event, b"17", b'{"total": 4990}')
    ]
    say(f"1 event committed and 1 rolled back; kcat read {len(records)} record, with id {event}")
