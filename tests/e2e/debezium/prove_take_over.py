"""From the running Debezium to Outrider, back and forth, under load: nothing lost, order kept.

Debezium begins on a decoderbufs slot, and each row is deleted in its own transaction. The
steps are those of docs/guides/migrating.md, and its commands are run word for word. Rows may come
twice only if Debezium had sent them after its last flush, that is: if they lie behind the position
of the slot when Outrider takes over. The way back repeats nothing.
"""

import json
import os
import re
import signal
import subprocess

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.debezium.debezium_connect import DebeziumConnect, connector
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import EVENT_TYPES, SteadyLoad, audit_topics, say, sleep_with_progress
from support.rigs.relay import ROOT, binary, environment
from support.debezium.take_over import allow_decoderbufs

RATE = 500
FLUSH_MS = 5_000
TOPICS = [f"outbox.event.{event}" for event in ("OrderPlaced", "OrderPaid", "OrderShipped")]
# The columns of the table that the load writes.
ROUTER = {"table.field.event.key": "aggregate_id", "route.by.field": "event_type"}


@pytest.mark.full
def prove(short):
    _under_load()
    _idle()


def _idle():
    """The two ways that the guide gives to make an idle connector confirm."""
    with KafkaBroker(auto_create=True) as kafka, PostgresCluster() as cluster:
        allow_decoderbufs(cluster)
        SteadyLoad(cluster)
        options = connector(cluster, router=ROUTER, plugin_name="decoderbufs")
        worker = {"offset.flush.interval.ms": "1000"}
        with DebeziumConnect(kafka.bootstrap_servers, options, worker=worker) as debezium:
            debezium.start()
            guide = _Guide(kafka, cluster, debezium)
            writer = cluster.connect()
            _emit(writer, "key-1")

            def two_events():
                _emit(writer, "key-1")
                _emit(writer, "key-1")

            def heartbeats():
                url = f"http://127.0.0.1:{debezium.rest_port}/connectors/{debezium.name}/config"
                subprocess.run(["curl", "-fsS", "-X", "PATCH", url,
                                "-H", "Content-Type: application/json",
                                "--data", '{"heartbeat.interval.ms": "500"}'],
                               check=True, capture_output=True)

            for remedy in (two_events, heartbeats):
                cluster.query("DROP PUBLICATION IF EXISTS outbox")
                preparing = guide.begin("Prepare the slot")
                sleep_with_progress(8, "Debezium is idle")
                assert preparing.poll() is None, guide.log_end()
                remedy()
                assert preparing.wait(60) == 0, guide.log_end()
                say(f"the idle connector has confirmed, by {remedy.__name__.replace('_', ' ')}")
            writer.close()


def _under_load():
    with KafkaBroker(auto_create=True) as kafka, PostgresCluster() as cluster:
        allow_decoderbufs(cluster)
        load = SteadyLoad(cluster, deleted=1.0)
        options = connector(cluster, router=ROUTER)
        del options["plugin.name"]
        worker = {"offset.flush.interval.ms": str(FLUSH_MS)}
        with DebeziumConnect(kafka.bootstrap_servers, options, worker=worker) as debezium:
            debezium.start()
            assert cluster.slot("debezium")["plugin"] == "decoderbufs"
            guide = _Guide(kafka, cluster, debezium)
            load.start(10_000_000, writers=4, rate=RATE)
            sleep_with_progress(2 * FLUSH_MS / 1000, "Debezium relays")
            guide.run("See what will differ")
            _prepare_beside_long_transactions(guide, cluster, debezium)
            across = _long_transaction(cluster, "across the switch")
            relay = _take_over(guide, cluster, load)
            _commit(across, "across the switch")
            sleep_with_progress(3, "Outrider relays")
            assert "may be missing" not in guide.log_end(), guide.log_end()
            _stop(guide, relay)
            guide.run("Start the connector again")
            wait_until(lambda: debezium.state() == "RUNNING" and cluster.slot("debezium")["active"],
                       180, "Debezium to read again")
            sleep_with_progress(3 * FLUSH_MS / 1000, "Debezium relays again, with pgoutput")
            assert debezium.state() == "RUNNING", debezium.failure()
            debezium.rest(f"/connectors/{debezium.name}/stop", "PUT", 60)
            wait_until(lambda: not cluster.slot("debezium")["active"], 60, "the slot to be free")
            guide.run("Return to Outrider")
            relay = _take_over(guide, cluster, load)
            load.stop()
            _audit(kafka, cluster, guide)
            _stop(guide, relay)


def _emit(connection, key):
    with connection.cursor() as cursor:
        cursor.execute("SELECT workload.emit(%s, 100, 'deleted', %s)", (key, list(EVENT_TYPES)))


def _long_transaction(cluster, key, writes_outbox=True):
    """Open, with a key of its own, so that the load does not wait for it."""
    connection = cluster.connect(autocommit=False)
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO workload.keys VALUES (%s)", (key,))
    if writes_outbox:
        _emit(connection, key)
    return connection


def _commit(connection, key):
    _emit(connection, key)
    connection.commit()
    connection.close()
    say(f'the long transaction "{key}" has committed')


def _prepare_beside_long_transactions(guide, cluster, debezium):
    """Both have written before the publication; one is in the way of the lock, and one is not."""
    in_outbox = _long_transaction(cluster, "in the outbox")
    elsewhere = _long_transaction(cluster, "elsewhere", writes_outbox=False)
    preparing = guide.begin("Prepare the slot")
    wait_until(lambda: "writers of the outbox" in guide.log_end(), 60, "it to wait for the lock")
    _commit(in_outbox, "in the outbox")
    wait_until(lambda: "before the publication" in guide.log_end(), 60, "it to wait again")
    holder = cluster.slot("debezium")["active_pid"]
    debezium.rest(f"/connectors/{debezium.name}/tasks/0/restart", "POST", 60)
    wait_until(lambda: cluster.slot("debezium")["active_pid"] not in (None, holder), 120,
               "Debezium to restart")
    sleep_with_progress(2 * FLUSH_MS / 1000, "Debezium has restarted, and confirms")
    assert preparing.poll() is None, guide.log_end()
    _commit(elsewhere, "elsewhere")
    assert preparing.wait(180) == 0, guide.log_end()


def _take_over(guide, cluster, load):
    """From Debezium to Outrider; returns its process after a while."""
    guide.run("Stop the connector")
    behind = _behind_the_slot(cluster)
    guide.may_repeat |= behind
    say(f"Debezium is stopped at {load.committed():,} rows; {len(behind):,} of them lie behind its "
        "last flush")
    relay = guide.begin("Start Outrider")
    wait_until(lambda: cluster.slot("debezium")["active"] or relay.poll() is not None, 30,
               "Outrider to read")
    sleep_with_progress(5, "Outrider relays")
    assert relay.poll() is None, f"Outrider ended with {relay.returncode}\n{guide.log_end()}"
    return relay


def _stop(guide, relay):
    relay.send_signal(signal.SIGTERM)
    assert relay.wait(40) == 0, f"Outrider ended with {relay.returncode}\n{guide.log_end()}"
    say("Outrider is stopped: exit code 0")


def _behind_the_slot(cluster):
    """Ids of the rows that whoever reads the slot next will get, as of now."""
    cluster.query("SELECT pg_copy_logical_replication_slot('debezium', 'look')")
    rows = cluster.query(
        "SELECT data FROM pg_logical_slot_peek_binary_changes('look', pg_current_wal_lsn(), NULL,"
        " 'proto_version', '1', 'publication_names', 'outbox')")
    cluster.query("SELECT pg_drop_replication_slot('look')")
    found = (re.search(rb"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", bytes(data))
             for (data,) in rows if bytes(data[:1]) == b"I")
    return {match.group().decode() for match in found if match}


def _audit(kafka, cluster, guide):
    count = cluster.scalar("SELECT count(*) FROM workload.oracle")
    assert cluster.scalar("SELECT count(*) FROM outbox") == 0
    wait_until(lambda: kafka.count(*TOPICS) >= count, 60, f"{count:,} records")
    sleep_with_progress(3, "nothing more may come")
    result = audit_topics(cluster, kafka.bootstrap_servers, TOPICS, title="there and back",
                          duplicates_max=len(guide.may_repeat))
    strange = set(result.repeated) - guide.may_repeat
    assert not strange, f"{len(strange)} rows came twice though Debezium had flushed them"
    say(f"{result.duplicates:,} rows came twice, all from after Debezium's last flush")


class _Guide:
    """docs/guides/migrating.md as a script: the shell block under a heading is run as it is."""

    def __init__(self, kafka, cluster, debezium):
        with open(os.path.join(ROOT, "docs/guides/migrating.md"), encoding="utf-8") as page:
            self._page = page.read()
        self.may_repeat = set()
        self._directory = cleanup.temporary_directory("outrider-migrating-")
        self._log_path = os.path.join(self._directory, "log")
        with open(os.path.join(self._directory, "connector.json"), "w", encoding="utf-8") as out:
            json.dump(debezium.connector, out)
        programs = os.path.join(self._directory, "bin")
        os.mkdir(programs)
        os.symlink(binary(), os.path.join(programs, "outrider"))
        self._environment = {
            **environment(), "PATH": f"{programs}:{os.environ['PATH']}",
            "CONNECT": f"http://127.0.0.1:{debezium.rest_port}",
            "KAFKA": kafka.bootstrap_servers, "DATABASE_PASSWORD": cluster.password}

    def run(self, heading):
        """Returns when the commands are done; AssertionError with what they said if one fails."""
        process = self.begin(heading)
        assert process.wait(180) == 0, f"{heading}: {process.returncode}\n{self.log_end()}"

    def begin(self, heading):
        part = self._page.partition(f" {heading}\n")[2]
        block = re.search(r"^```sh\n(.*?)^```", part, flags=re.M | re.S).group(1)
        for line in block.splitlines():
            say(f"$ {line}")
        with open(self._log_path, "ab") as log:
            # One command alone takes the shell's place, so that a signal reaches it.
            return subprocess.Popen(["bash", "-euc", block], cwd=self._directory, stdout=log,
                                    stderr=log, stdin=subprocess.DEVNULL, env=self._environment,
                                    preexec_fn=cleanup.child_setup())

    def log_end(self):
        with open(self._log_path, encoding="utf-8", errors="replace") as log:
            return log.read()[-3000:]
