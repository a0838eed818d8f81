"""Cases of the real Debezium connector, run through `outrider run --debezium` and compared.

tests/debezium/connector_cases.jsonl has one case a line: the table, the statements, the connector's
options, and the records (or the failure) that Debezium 3.8.0 made of them. A Lane runs cases one
after the other on a database and a broker of its own; several lanes run side by side.
"""

import json
import os
import re
import subprocess
import time

from support import cleanup
from support.cleanup import wait_until
from support.debezium.debezium_judge import TOPIC_PREFIX, Outcome
from support.clients.exact_consumer import ExactConsumer
from support.rigs.relay import binary, environment
from support.paths import CHECKOUT

ROOT = str(CHECKOUT / "tests")
CASES = os.path.join(ROOT, "debezium", "connector_cases.jsonl")
DIFFERENCES = os.path.join(ROOT, "debezium", "differences.json")

HEADING = "## Compared with the real connector"
_PUBLIC_FILES = """
The cases with heartbeats or OpenTelemetry, the public files and Debezium Server are of 3.6.1.

### Public connector files

`DEBEZIUM_FILES=FOLDER ./dev prove debezium-files` compares both programs on made-up events for each
file of a folder. Of 31 public files, Debezium ran 24. With 23 the events were equal, and one was
refused for `slot.drop.on.stop`. None was for Debezium Server or had Confluent's Avro converter.
"""

TIMEOUT_S = 60
HANG_S = 4
_OPTIONS = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "tasks.max": "1",
    "topic.prefix": TOPIC_PREFIX,
    "plugin.name": "pgoutput",
    "publication.name": "golden_pub",
    "publication.autocreate.mode": "disabled",
    "table.include.list": "public\\.outbox",
    "snapshot.mode": "no_data",
    "poll.interval.ms": "50",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    "transforms": "outbox",
    "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
}
_LEFT_OVERS = """
    SELECT format('DROP PUBLICATION %I;', pubname) FROM pg_publication UNION ALL
    SELECT format('DROP SCHEMA %I CASCADE;', nspname) FROM pg_namespace
    WHERE nspname !~ '^(pg_|information_schema|outrider)'"""


def load():
    """All cases, in the order of the file; its first line has the abbreviations of the others."""
    with open(CASES, encoding="utf-8") as lines:
        words = json.loads(next(lines))["words"]
        cases = []
        for line in lines:
            for short, long in words.items():
                line = line.replace(short, json.dumps(long, ensure_ascii=False)[1:-1])
            cases.append(json.loads(line))
    return cases


def differences():
    """{case id: its edits}, and {kind: why it is allowed, and its cases}."""
    with open(DIFFERENCES, encoding="utf-8") as source:
        listed = json.load(source)
    return {case: edits for entry in listed.values()
            for case, edits in entry["cases"].items()}, listed


def markdown():
    """The part of docs/reference/debezium.md that the cases and the listed differences make."""
    total, (by_case, listed) = len(load()), differences()
    lines = [HEADING, "",
             f"`./dev prove debezium-cases` compares the relay with Debezium 3.8.0.Final in "
             f"{total} recorded cases,",
             f"byte for byte. {total - len(by_case)} are equal; where Debezium fails, the relay "
             "stops for the same cause.",
             f"The other {len(by_case)} differ only in these ways:", "",
             "| what | why |", "|---|---|"]
    lines += [f"| {what} | {entry['why']} |" for what, entry in listed.items()]
    return "\n".join(lines) + "\n" + _PUBLIC_FILES


def statements(sql):
    """Split a script where psql would: not within quotes, nor between dollar quotes."""
    pattern = re.compile(r"(\$\w*\$).*?\1|'(?:[^']|'')*'|\"[^\"]*\"|;", re.DOTALL)
    begin = 0
    for found in pattern.finditer(sql):
        if found.group() == ";":
            yield sql[begin:found.start()].strip()
            begin = found.end()
    yield sql[begin:].strip()


class Lane:
    """One case at a time: a database, a broker, and a reader that knows what was there before."""

    def __init__(self, cluster, kafka, name):
        self._cluster, self._kafka, self._name = cluster, kafka, name
        self._reader = ExactConsumer(kafka.bootstrap_servers)
        self._directory = cleanup.temporary_directory("outrider-cases-")
        self._runs = 0
        self._seen = {}
        cluster.query(f'CREATE DATABASE "{name}"')
        self._sql = cluster.connect(name)

    def close(self):
        self._sql.close()
        self._reader.close()

    def run(self, case):
        """The relay's Outcome. With "file", a function of the options, the case makes its own."""
        slot = self._next_slot()
        self._prepare(case)
        began_ms = int(time.time() * 1000) - 1_000
        # A slot that is there spares the relay its look for a lost one, which takes seconds here.
        fresh = "file" in case or self._options(case, slot).get("snapshot.mode") != "no_data"
        if not fresh:
            self._execute(f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')")
        relay = self._start(case, slot, fresh)
        try:
            hangs = self._carry_out(case, relay, slot) == "hangs"
            code = self._end(relay)
        finally:
            if relay.poll() is None:
                relay.kill()
            relay.wait()
            self._drop_slot(slot)
        with open(self._log, encoding="utf-8", errors="replace") as log:
            return Outcome(self._new_records(), (began_ms, time.time() * 1000 + 1_000), code, hangs,
                           log.read())

    # Before -----------------------------------------------------------------------------------

    def _next_slot(self):
        self._runs += 1
        return f"{self._name}_{self._runs}"

    def _execute(self, sql):
        with self._sql.cursor() as cursor:
            for statement in statements(sql):
                if statement:
                    cursor.execute(statement)

    def _prepare(self, case):
        with self._sql.cursor() as cursor:
            cursor.execute(_LEFT_OVERS)
            self._execute("".join(drop for drop, in cursor.fetchall()))
        self._execute("CREATE SCHEMA public; GRANT ALL ON SCHEMA public TO public")
        self._execute(case["ddl"])
        self._execute(case.get("before", ""))
        for topic, (partitions, config) in case.get("topics", {}).items():
            self._kafka.create_topics(topic, partitions=partitions, config=config)
        self._forget_collisions(case)

    def _forget_collisions(self, case):
        """Topics of earlier cases whose names differ only by "." and "_" from one of this case."""
        def plain(topic):
            return topic.replace(".", "_")

        there = self._reader.admin.topics()
        mine = {record["topic"] for record in case.get("records", ())}
        taken = {plain(topic) for topic in mine}
        old = [topic for topic in there if plain(topic) in taken and topic not in mine]
        if old and "hang" not in case:
            self._kafka.delete_topics(*old)

    def _options(self, case, slot):
        options = {**({} if "file" in case else _OPTIONS), **case.get("options", {})}
        return {**{key: value for key, value in options.items() if value is not None},
                "database.hostname": self._cluster.host, "database.port": str(self._cluster.port),
                "database.user": self._cluster.superuser, "database.password": "postgres",
                "database.dbname": self._name, "slot.name": slot}

    def _start(self, case, slot, witness):
        options = self._options(case, slot)
        name, text = case["file"](options) if "file" in case else ("c.json", json.dumps(options))
        path = os.path.join(self._directory, name)
        with open(path, "w", encoding="utf-8") as out:
            out.write(text)
        self._log = os.path.join(self._directory, "relay.log")
        with open(self._log, "wb") as log:
            return subprocess.Popen(
                [binary(), "run", "--debezium", path, "--bootstrap-servers",
                 self._kafka.bootstrap_servers, "--set", "http.listen=",
                 "--set", f"pipelines.0.delivery.witness={str(witness).lower()}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self._directory,
                env=environment())

    # While it runs ----------------------------------------------------------------------------

    def _carry_out(self, case, relay, slot):
        """Run the statements beside the relay; says "hangs" when it neither ends nor goes on."""
        def streams():
            return relay.poll() is not None or self._is_read(slot)

        wait_until(streams, TIMEOUT_S, f"{case['id']}: the slot", 0.01)
        if relay.poll() is not None:
            return "refused"
        changes_tables = re.search(r"\balter table\b", case["sql"], re.IGNORECASE)
        for statement in statements(case["sql"]):
            if statement:
                self._execute(statement)
                # The connector read the catalogue as it was when the row came.
                if changes_tables:
                    self._caught_up(relay, slot, TIMEOUT_S)
        if self._caught_up(relay, slot, HANG_S if "hang" in case else TIMEOUT_S):
            return "done"
        return "hangs"

    def _is_read(self, slot):
        return bool(self._cluster.observe(
            "SELECT FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid "
            "WHERE slot_name = %s AND state IN ('catchup', 'streaming')", (slot,)))

    def _caught_up(self, relay, slot, timeout_s):
        # What a transaction that was rolled back has left is in the log before it is on the disk.
        target = self._cluster.scalar("SELECT pg_current_wal_insert_lsn()")

        def reached():
            rows = self._cluster.observe(
                "SELECT confirmed_flush_lsn >= %s::pg_lsn FROM pg_replication_slots "
                "WHERE slot_name = %s", (target, slot))
            return relay.poll() is not None or (rows and rows[0][0])

        try:
            wait_until(reached, timeout_s, "the slot to be confirmed", 0.01)
        except TimeoutError:
            return False
        return True

    @staticmethod
    def _end(relay):
        if relay.poll() is None:
            relay.terminate()
            try:
                relay.wait(5)
            except subprocess.TimeoutExpired:
                relay.kill()
            return None
        return relay.returncode

    def _drop_slot(self, slot):
        def gone():
            self._cluster.query("SELECT pg_drop_replication_slot(slot_name) FROM "
                                "pg_replication_slots WHERE slot_name = %s AND NOT active",
                                (slot,))
            return not self._cluster.query(
                "SELECT FROM pg_replication_slots WHERE slot_name = %s", (slot,))

        wait_until(gone, TIMEOUT_S, f"slot {slot} to go", 0.01)

    def _new_records(self):
        end = self._reader.end_offsets()
        records = self._reader.read(self._seen, end)
        self._seen.update(end)
        # Beside a running producer the reader may pass `end`; those are for the next call.
        return [one for one in records if one.offset < end[one.topic, one.partition]
                and not one.topic.startswith("outrider.")]


def write_page():
    """Bring docs/reference/debezium.md up to date with the data."""
    path = os.path.join(os.path.dirname(ROOT), "docs/reference/debezium.md")
    with open(path, encoding="utf-8") as page:
        before = page.read().partition(HEADING)[0].rstrip("\n")
    with open(path, "w", encoding="utf-8") as page:
        page.write(before + "\n\n" + markdown())


if __name__ == "__main__":
    write_page()
