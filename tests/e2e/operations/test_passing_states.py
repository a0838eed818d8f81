"""States of a server that pass: the relay is not ready, says why, and resumes by itself."""

import os

import pytest

from support.cleanup import wait_until
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.relay import EXIT_FATAL, EXIT_OK
from support.rigs.rig import OUTBOX
from support.servers.certificates import put_in_place
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import MajorCluster, Standby

RECREATE = {"delivery": {"on_slot_lost": "recreate"}}
# Its record is larger than the producer allows.
POISON = "INSERT INTO outbox (payload) VALUES (repeat('x', 3000000))"


def flowing(r):
    r.start()
    r.insert("1")
    r.records(1)
    r.wait_confirmed()
    return r


def end_sessions(r):
    r.cluster.query(
        "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity"
        " WHERE datname = %s AND application_name LIKE 'outrider%%'",
        (r.dbname,),
    )


def not_ready_because(r, words):
    def says_so():
        assert r.relay.running(), r.relay.log_text()[-3000:]
        status, body = r.relay.get("/readyz")
        return status == 503 and words in body

    wait_until(says_so, 30, f"{words!r} in /readyz")


def resumes(r):
    r.expect([1, 2])
    r.relay.wait_ready()
    assert "may be missing" not in r.relay.log_text()
    assert r.relay.stop() == EXIT_OK


def wait_for_dead_letter(r):
    def stored():
        assert r.relay.running(), r.relay.log_text()[-3000:]
        return r.sql("SELECT count(*) FROM outrider.dead_letters") == [(1,)]

    wait_until(stored, 30, "the dead letter")


def as_role(r, role):
    """Gives the relay a role of its own, through a file."""
    r.sql(f"CREATE ROLE {role} LOGIN SUPERUSER")
    path = os.path.join(r.relay.directory, "dsn")
    with open(path + ".text", "w", encoding="ascii") as out:
        out.write(r.cluster.dsn(r.dbname, user=role))
    put_in_place(path + ".text", path)
    r.pipeline["source"]["dsn"] = "${file:" + path + "}"
    r.relay.write_config()


def test_database_that_allows_no_connections(rig):
    r = flowing(rig())
    r.cluster.query(f"ALTER DATABASE {r.dbname} ALLOW_CONNECTIONS false")
    end_sessions(r)
    r.insert("2")
    not_ready_because(r, "not currently accepting connections")
    r.cluster.query(f"ALTER DATABASE {r.dbname} ALLOW_CONNECTIONS true")
    resumes(r)


def test_role_that_may_not_replicate_for_a_while(rig):
    r = rig()
    role = f"relay_{r.slot}"
    as_role(r, role)
    flowing(r)
    r.sql(f"ALTER ROLE {role} NOSUPERUSER")
    end_sessions(r)
    r.insert("2")
    not_ready_because(r, "REPLICATION")
    r.sql(f"ALTER ROLE {role} SUPERUSER")
    resumes(r)


@pytest.mark.usefixtures("overtaking")
def test_new_role_in_the_file_and_the_old_one_dropped(rig):
    r = rig()
    as_role(r, f"old_{r.slot}")
    flowing(r)
    as_role(r, f"new_{r.slot}")
    r.sql(f"REASSIGN OWNED BY old_{r.slot} TO new_{r.slot}; DROP ROLE old_{r.slot}")
    r.sql(POISON)
    r.insert("2")
    wait_for_dead_letter(r)
    resumes(r)


def test_read_only_server_is_streamed_and_only_a_dead_letter_waits(rig):
    r = flowing(rig())
    assert r.relay.stop() == EXIT_OK
    r.sql("SET default_transaction_read_only = off")
    r.cluster.set("default_transaction_read_only", "on")
    try:
        r.insert("2")
        r.start()
        r.expect([1, 2])
        r.wait_confirmed()
        r.sql(POISON)
        behind = r.cluster.current_lsn()
        not_ready_because(r, "read-only")
        confirmed = r.slot_state()["confirmed_flush_lsn"]
        assert r.sql("SELECT %s::pg_lsn < %s::pg_lsn", (confirmed, behind)) == [(True,)]
    finally:
        r.cluster.set("default_transaction_read_only", None)
    wait_for_dead_letter(r)
    resumes(r)


def test_address_that_leads_to_a_standby_for_a_while(rig):
    with MajorCluster(18) as primary, Standby(primary) as standby, TcpProxy(primary.port) as proxy:
        r = flowing(rig(cluster=primary, port=proxy.port))
        standby.wait_replayed()
        proxy.lead_to(standby.port)
        r.insert("2")
        not_ready_because(r, "standby")
        proxy.lead_to(primary.port)
        resumes(r)


def test_timeline_history_file_that_was_removed(rig):
    with MajorCluster(18) as primary, Standby(primary) as promoted:
        promoted.promote()
        r = flowing(rig(cluster=promoted))
        assert r.relay.stop() == EXIT_OK
        os.remove(os.path.join(promoted.data_dir, "pg_wal", "00000002.history"))
        r.insert("2")
        r.start()
        resumes(r)


def test_database_that_is_reset_under_recreate(rig):
    r = flowing(rig(over=RECREATE))
    r.connection.close()
    r.cluster.query(f"ALTER DATABASE {r.dbname} ALLOW_CONNECTIONS false")
    end_sessions(r)
    r.cluster.drop_database(r.dbname)
    not_ready_because(r, "does not exist")
    r.cluster.create_database(r.dbname)
    r.reconnect()
    r.sql(OUTBOX.format(table="outbox", payload="text"))
    r.relay.wait_ready()
    r.insert("2")
    r.expect([1, 2])
    assert "may be missing" in r.relay.log_text()


@pytest.mark.parametrize(
    "delivery",
    [
        {"on_slot_lost": "recreate"},
        {"on_slot_lost": "recreate", "guarantee": "exactly_once"},
        {"on_slot_lost": "stop"},
    ],
    ids=["recreate", "recreate_exactly_once", "stop"],
)
def test_new_server_behind_the_address(rig, victim_postgres, delivery):
    with PostgresCluster() as new, TcpProxy(victim_postgres.port) as proxy:
        r = flowing(rig(port=proxy.port, over={"delivery": delivery}))
        new.create_database(r.dbname)
        new.query(OUTBOX.format(table="outbox", payload="text"), dbname=r.dbname)
        proxy.lead_to(new.port)
        if delivery["on_slot_lost"] == "stop":
            assert r.relay.wait() == EXIT_FATAL
            assert "OTHER_CLUSTER" in r.relay.log_text()
            assert new.slot(r.slot) is None
            return
        r.relay.wait_for_log("is of another server")
        r.relay.wait_ready()
        new.query("INSERT INTO outbox (payload) VALUES ('2')", dbname=r.dbname)
        r.expect([1, 2])
        assert r.relay.stop() == EXIT_OK
        new.query("INSERT INTO outbox (payload) VALUES ('3')", dbname=r.dbname)
        r.start()
        r.expect([1, 2, 3])
