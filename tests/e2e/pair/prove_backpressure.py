"""Backpressure causes no new stream and no repeat, however long it lasts.

A pair with the default timeouts is paused with a full socket, and then sits behind a broker that
takes two seconds for each answer. Each stage lasts five minutes, and five seconds in the short
form. The server's log tells how many streams were started.
"""

import time

from support.proofs import Progress, say
from support.proxies.kafka_proxy import Action
from support.rigs.waiting import PATIENCE_S, WaitingRelays, address_of
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster


def prove(short):
    seconds = 5 if short else 300
    with (
        shared_broker() as kafka,
        PostgresCluster(dead_letters=False) as cluster,
        WaitingRelays(address_of(cluster), kafka) as pair,
    ):
        pair.init()
        for relay in pair.relays:
            relay.start(timeout_s=PATIENCE_S)
        pair.run("pause", "--keep")
        _keep_socket_full(pair, seconds, "paused")
        assert not pair.arrived()

        pair.proxy.script = lambda request: Action(hold=2) if request.topic == pair.name else None
        pair.run("resume")
        _keep_socket_full(pair, seconds, "behind a slow broker")
        assert 0 < len(pair.arrived()) < pair.written

        pair.release()
        repeats = pair.wait_delivered()
        streams = cluster.log_text().count("replication command: START_REPLICATION")
        say(f"{pair.written:,} events, {repeats} repeats, {streams} stream")
        assert (repeats, streams) == (0, 1)


def _keep_socket_full(pair, seconds, stage):
    progress = Progress(f"seconds {stage}", seconds)
    pair.fill_socket()
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < seconds:
        progress(int(elapsed))
        time.sleep(2)
        pair.fill_socket()
