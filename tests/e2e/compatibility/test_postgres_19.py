"""PostgreSQL 19 decodes with wal_level = replica, while it has a valid logical slot."""

import contextlib
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.proxies.tcp_proxy import TcpProxy
from support.rigs.neighbours import outrider
from support.rigs.quickstart import Terminal, first_terminal, quickstart_blocks
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.sending import REPORTING, SendingRig
from support.servers.postgres_majors import MajorCluster, Standby

#: PostgreSQL 19 comes from a suite of Debian that changes daily, on which CI should not depend.
full = pytest.mark.full
DEFAULTS = dict.fromkeys(
    "wal_level max_replication_slots max_wal_senders max_connections max_wal_size fsync"
    " output_plugin_libraries".split()
)


def server(**settings):
    return MajorCluster(19, settings={"wal_level": "replica", **settings})


def check(r, number):
    r.relay.write_config()
    report = outrider("doctor", "--json", "-c", r.relay.config_path, code=None).stdout
    return next(each for each in json.loads(report)["checks"] if each["number"] == number)


def wait_for_level(cluster, level):
    wait_until(lambda: cluster.scalar("SHOW effective_wal_level") == level, 60, f"level {level}")


@full
def test_the_quickstart_needs_no_setting_and_no_restart(kafka, consumer, tmp_path):
    first, second, read = quickstart_blocks()
    with MajorCluster(19, settings=DEFAULTS, auth="scram-sha-256", dead_letters=False) as cluster:
        cluster.create_database("shop")
        assert "on this server. First" not in outrider("init", "--dsn", cluster.dsn("shop")).stdout
        terminal = Terminal(cluster, kafka, tools=("kcat",))
        terminal.save_configuration()
        with first_terminal(terminal, first, tmp_path / "log"):
            terminal.wait_for_status("ready, streaming")
            terminal.run(second)
            consumer.read_until(terminal.topic, 1)
            assert [terminal.run(read)] == quickstart_blocks(language="text")
        assert cluster.scalar("SHOW wal_level") == "replica"
        assert not re.search("wal_level|newer than", (tmp_path / "log").read_text())


@full
def test_a_minimal_server_is_advised_the_lowest_level_that_serves():
    with server(wal_level="minimal", max_wal_senders=0) as cluster:
        done = outrider("init", "--dsn", cluster.dsn(), "--apply", code=EXIT_CONFIGURATION)
        assert "SET wal_level = 'replica'" in done.stderr


def invalidate_slot(r):
    def is_lost():
        r.sql("SELECT pg_current_xact_id(), pg_switch_wal()")
        r.sql("CHECKPOINT")
        return r.sql("SELECT wal_status FROM pg_replication_slots") == [("lost",)]

    r.cluster.set("max_slot_wal_keep_size", 0)
    wait_until(is_lost, 60, "the slot to be invalidated")
    r.cluster.set("max_slot_wal_keep_size", None)


@full
@pytest.mark.parametrize("lose", [SendingRig.drop_slot, invalidate_slot])
def test_rows_from_while_decoding_was_off_are_reported_and_recovered(kafka, lose):
    with server() as cluster, contextlib.closing(SendingRig(cluster, kafka)) as r:
        r.begin().stop()
        lose(r)
        wait_for_level(cluster, "replica")
        r.write("missed")
        r.configure(REPORTING).assert_stops("may be missing")
        r.configure({"delivery": {"on_missed_rows": "send"}})
        # A transaction that has begun without decoding logs nothing for it, to its very end.
        with contextlib.closing(cluster.connect(r.dbname, autocommit=False)) as writer:
            writer.cursor().execute("INSERT INTO outbox (payload) VALUES ('early')")
            r.start(wait_ready=False)
            wait_for_level(cluster, "logical")
            writer.cursor().execute("INSERT INTO outbox (payload) VALUES ('late')")
            writer.commit()
        r.relay.wait_ready(120)
        assert r.read_all() == ["before", "missed", "early", "late"]


@full
@pytest.mark.parametrize("own_level", ["replica", "logical"])
def test_a_standby_decodes_only_if_its_primary_does(rig, own_level):
    with server() as primary:
        r = rig(cluster=primary)
        with Standby(primary, settings={"wal_level": own_level}, may_decode=False) as standby:
            r.pipeline["source"]["dsn"] = standby.dsn(r.dbname)
            assert "off on its primary" in check(r, 12)["found"]
            primary.query("SELECT pg_create_logical_replication_slot('other', 'pgoutput')")
            wait_for_level(standby, "logical")
            assert check(r, 12)["verdict"] == "pass"


@full
def test_the_slot_of_a_repack_takes_no_room(rig):
    with server(wal_level="logical", max_replication_slots=1) as cluster:
        r = rig(cluster=cluster)
        r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox")
        writer = cluster.connect(r.dbname, autocommit=False)
        with ThreadPoolExecutor() as pool, contextlib.closing(writer):
            writer.cursor().execute("SELECT pg_current_xact_id()")  # REPACK's slot waits for it.
            repack = pool.submit(cluster.query, "REPACK (CONCURRENTLY) outbox", dbname=r.dbname)
            slots = "SELECT plugin FROM pg_replication_slots WHERE plugin <> ''"
            wait_until(lambda: r.sql(slots), 60, "the slot of REPACK")
            assert check(r, 16)["found"] == "0 of 1 replication slots are in use"
            r.start(wait_ready=False)
            wait_until(r.slot_state, 60, "the relay's slot beside it")
        repack.result()
        r.relay.wait_ready(60)
        r.insert("1")
        r.sql("REPACK (CONCURRENTLY) outbox")
        r.insert("2")
        r.expect([1, 2])


class FutureServer(TcpProxy):
    """Makes PostgreSQL 18 give 99 as its major version."""

    def _pass(self, link, data, from_server):
        if from_server:
            data = re.sub(rb"(?<=\0\0\0\x06)18(?=00\d\d)", b"99", data)
        return super()._pass(link, data, from_server)


def test_run_warns_once_of_a_major_version_that_is_newer_than_it_knows(rig):
    with MajorCluster(18) as cluster, contextlib.closing(FutureServer(cluster.port)) as proxy:
        r = rig(cluster=cluster, port=proxy.port).start()
        proxy.cut()
        r.insert("1")
        assert r.values(1)[0] == "1"
        assert r.relay.stop() == 0
        assert r.relay.log_text().count("PostgreSQL 99 is newer") == 1
