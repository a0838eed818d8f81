"""`outrider take-over` as a process, and a stand-in for the connector whose slot it takes."""

import re
import select
import subprocess
import time
from pathlib import Path

import psycopg2
import psycopg2.extras

from support import cleanup
from support.cleanup import wait_until
from support.rigs.relay import binary, environment
from support.servers import newest_postgres


def allow_decoderbufs(cluster):
    newest_postgres.skip_without("decoderbufs")
    if not cluster.knows_plugin_list:
        return
    cluster.query(
        "ALTER SYSTEM SET output_plugin_libraries = pgoutput, test_decoding, wal2json, decoderbufs"
    )
    cluster.reload()
    wait_until(
        lambda: "decoderbufs" in cluster.scalar("SHOW output_plugin_libraries"), 30, "the reload"
    )


class TakeOver:
    """One run, with the file of this relay."""

    def __init__(self, relay, *flags):
        self._path = Path(relay.directory) / f"take-over-{time.monotonic_ns()}.log"
        source = "-c" if "pipelines" in relay.config else "--debezium"
        settle = [] if "--settle" in flags else ["--settle", "0"]
        with self._path.open("wb") as log:
            self.process = subprocess.Popen(
                [binary(), "take-over", source, relay.config_path, *settle, *flags],
                stdout=log,
                stderr=log,
                env=environment(),
                preexec_fn=cleanup.child_setup(),
            )

    def output(self):
        return self._path.read_text(encoding="utf-8")

    def says(self, words, times=1):
        def said():
            ended = self.process.poll() is not None
            found = self.output().count(words) >= times
            assert found or not ended, self.output()
            return found

        wait_until(said, 90, f'"{words}"')
        return self

    def ends(self, code=0):
        """Returns all that it said."""
        assert self.process.wait(90) == code, self.output()
        return self.output()

    def kill(self):
        self.process.kill()
        self.process.wait()


class StandIn:
    """Holds a slot as a connector does. What it "publishes" are payloads of the form event-NAME."""

    def __init__(self, rig):
        self._rig = rig
        self._connection = self._cursor = None
        self.published = []

    def start(self):
        self._connection = psycopg2.connect(
            self._rig.cluster.dsn(self._rig.dbname),
            connection_factory=psycopg2.extras.LogicalReplicationConnection,
        )
        self._cursor = self._connection.cursor()
        self._cursor.start_replication(self._rig.slot)
        return self

    def stop(self):
        self.close()
        wait_until(lambda: not self._rig.slot_state()["active"], 30, "the slot to be free")

    def close(self):
        if self._connection:
            self._connection.close()

    def confirm(self, name):
        """Writes an event, and publishes and confirms everything up to its commit."""
        self._rig.sql("INSERT INTO outbox (payload) VALUES (%s)", (name,))
        while name not in self.published:
            found = re.findall(rb"event-[a-z]+", self._next().payload)
            self.published += [each.decode() for each in found]
        end = self._next().data_start
        self._cursor.send_feedback(flush_lsn=end, force=True)
        wait_until(
            lambda: self._rig.sql(
                "SELECT 1 FROM pg_replication_slots WHERE slot_name = %s"
                " AND confirmed_flush_lsn - '0/0' >= %s",
                (self._rig.slot, end),
            ),
            30,
            "the confirmation",
        )

    def _next(self):
        deadline = time.monotonic() + 60
        while not (message := self._cursor.read_message()):
            assert time.monotonic() < deadline, "the slot sends nothing"
            select.select([self._cursor], [], [], 0.1)
        return message
