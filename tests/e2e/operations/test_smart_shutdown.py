"""A smart shutdown of PostgreSQL waits for every client, and relays leave as the last ones."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from support.cleanup import wait_until
from support.rigs.published import InitRig, plain
from support.rigs.rig import first_appearances
from support.servers.postgres_cluster import PostgresCluster


def refuses_logins(cluster):
    try:
        cluster.connect().close()
    except psycopg2.OperationalError:
        return True
    return False


def test_relays_serve_the_last_writer_and_then_let_the_server_stop(kafka):
    cleaning = {"cleanup": {"retention_ms": 3_600_000}}
    with (
        PostgresCluster(dead_letters=False) as cluster,
        contextlib.closing(InitRig(cluster, kafka, plain(), over=cleaning)) as r,
        r.another_relay() as standby,
        ThreadPoolExecutor() as pool,
    ):
        r.init().start().write("before")
        r.wait_confirmed(60)
        standby.start()
        stopped = pool.submit(cluster.stop, "smart", 90)
        wait_until(lambda: refuses_logins(cluster), 30, "the shutdown to begin")
        r.write("during")
        r.expect(["before", "during"])
        r.connection.close()
        stopped.result()

        cluster.start()
        r.reconnect()
        r.write("after")
        wait_until(lambda: "after" in r.values(), 90, "the next event", 0.2)
        assert first_appearances(r.values()) == ["before", "during", "after"]
        assert r.relay.running() and standby.running()
