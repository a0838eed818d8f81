"""Cases of the real Debezium connector, run through `outrider run --debezium` and compared.

tests/debezium/connector_cases.jsonl has one case a line: the table, the statements, the connector's
options, and the records (or the failure) that Debezium 3.6.1 made of them. A Lane runs cases one
after the other on a database and a broker of its own; several lanes run side by side.
"""

import json
import os
import re
import subprocess
import time

from support import cleanup
from support.cleanup import wait_until
from support.exact_consumer import ExactConsumer
from support.relay import binary, environment

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
CASES = os.path.join(ROOT, "debezium", "connector_cases.jsonl")
DIFFERENCES = os.path.join(ROOT, "debezium", "differences.json")

HEADING = "## Compared with the real connector"

TIMEOUT_S = 60
HANG_S = 4
# Exit codes of a relay that refuses its configuration, and of one that met a row it cannot send.
START_CODES = (64, 78)
ROW_CODES = (65, 69, 78)
RUN_ID = "__debezium.context.runId"
_OPTIONS = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "tasks.max": "1",
    "topic.prefix": "srv",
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
    """{case id: kind} and {kind: why it is allowed}."""
    with open(DIFFERENCES, encoding="utf-8") as source:
        listed = json.load(source)
    return {case: kind for kind, entry in listed.items() for case in entry["cases"]}, listed


def markdown():
    """The part of docs/DEBEZIUM.md that the cases and the listed differences make."""
    total, (by_case, listed) = len(load()), differences()
    lines = [HEADING, "",
             f"{total} cases hold what Debezium 3.6.1.Final made of real rows: column types in "
             "key, header,", "envelope, timestamp and partition, defaults, expansion, converters, "
             "operations, messages, failures.",
             "`./dev prove debezium-cases` gives each connector's file to the relay and compares "
             "byte for byte:",
             f"{total - len(by_case)} are equal, {len(by_case)} differ for a reason below.", "",
             "| what | why | cases |", "|---|---|---|"]
    for what, entry in listed.items():
        cases = ", ".join(f"`{case}`" for case in entry["cases"])
        lines.append(f"| {what} | {entry['why']} | {cases} |")
    return "\n".join(lines) + "\n"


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
        """What differs from the case, as text; nothing when all is equal."""
        self._runs += 1
        slot = f"{self._name}_{self._runs}"
        self._prepare(case)
        began_ms = int(time.time() * 1000) - 1_000
        # A slot that is there spares the relay its look for a lost one, which takes seconds here.
        snapshot = case.get("options", {}).get("snapshot.mode", "no_data") != "no_data"
        if not snapshot:
            self._execute(f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')")
        relay = self._start(case, slot, snapshot)
        try:
            told = self._carry_out(case, relay, slot)
            code = self._end(relay)
        finally:
            if relay.poll() is None:
                relay.kill()
            relay.wait()
            self._drop_slot(slot)
        records = self._new_records()
        return self._judge(case, code, told, records, began_ms)

    # Before -----------------------------------------------------------------------------------

    def _execute(self, sql):
        with self._sql.cursor() as cursor:
            for statement in statements(sql):
                if statement:
                    cursor.execute(statement)

    def _prepare(self, case):
        self._execute('DROP PUBLICATION IF EXISTS golden_pub; DROP SCHEMA IF EXISTS "My-Schema" '
                      "CASCADE; DROP SCHEMA public CASCADE; CREATE SCHEMA public; "
                      "GRANT ALL ON SCHEMA public TO public")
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
        mine = {record["topic"] for record in case["records"]}
        taken = {plain(topic) for topic in mine}
        old = [topic for topic in there if plain(topic) in taken and topic not in mine]
        if old and "hang" not in case:
            self._kafka.delete_topics(*old)

    def _start(self, case, slot, witness):
        options = {**_OPTIONS, **case.get("options", {})}
        options = {key: value for key, value in options.items() if value is not None}
        options.update({
            "database.hostname": self._cluster.host, "database.port": str(self._cluster.port),
            "database.user": self._cluster.superuser, "database.password": "postgres",
            "database.dbname": self._name, "slot.name": slot})
        path = os.path.join(self._directory, "connector.json")
        with open(path, "w", encoding="utf-8") as out:
            json.dump(options, out)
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
            return relay.poll() is not None or self._slot(slot) is not None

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

    def _slot(self, slot):
        rows = self._cluster.observe("SELECT confirmed_flush_lsn FROM pg_replication_slots "
                                     "WHERE slot_name = %s AND active", (slot,))
        return rows[0][0] if rows else None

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
                return "stopped"
            return "stopped"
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
        return [one for one in records if not one.topic.startswith("outrider.")]

    # Afterwards -------------------------------------------------------------------------------

    def _judge(self, case, code, told, records, began_ms):
        found = compare(case, records, began_ms)
        failure = case.get("failure")
        if failure:
            codes = ROW_CODES if failure["stage"] == "task" else START_CODES
            if code not in codes:
                found.append(f"failure expected ({failure['message']}), exit code {code}")
        elif code != "stopped":
            found.append(f"the relay ended with exit code {code}: {self._last_words()}")
        if ("hang" in case) != (told == "hangs"):
            found.append(f"{told}, expected " + ("to hang" if "hang" in case else "to go on"))
        return "; ".join(found)

    def _last_words(self):
        with open(self._log, encoding="utf-8", errors="replace") as log:
            lines = log.read().strip().splitlines()
        return " | ".join(lines[-2:])


def compare(case, records, began_ms):
    """Each expected record has its own among those found, in order; nothing else came."""
    left = list(records)
    run_ids = set()
    last = {}
    found = []
    for number, expected in enumerate(case["records"]):
        faults = None
        for record in left:
            faults = _faults(case, expected, record, began_ms, run_ids)
            if not faults:
                break
        if faults is None:
            found.append(f"record {number} to {expected['topic']} is missing")
            continue
        if faults:
            alike = next((one for one in left if one.topic == expected["topic"]), left[0])
            found.append(f"record {number}: "
                         + ", ".join(_faults(case, expected, alike, began_ms, run_ids)))
            left.remove(alike)
            continue
        place = (record.topic, record.partition)
        if "partition" not in expected.get("variable", ()) and record.offset < last.get(place, 0):
            found.append(f"record {number} is out of order")
        last[place] = record.offset
        left.remove(record)
    if left:
        found.append(f"{len(left)} more records, the first to {left[0].topic} "
                     f"with key {left[0].key!r}")
    return found


def _faults(case, expected, record, began_ms, run_ids):
    variable = set(expected.get("variable", ()))
    faults = []

    def check(what, wanted, got):
        if what not in variable and wanted != got:
            faults.append(f"{what} {got!r:.300} instead of {wanted!r:.300}")

    check("topic", expected["topic"], record.topic)
    check("partition", expected["partition"], record.partition)
    check("key", _bytes(expected["key"]), record.key)
    check("value", _bytes(expected["value"]), record.value)
    if expected["timestamp"] is not None:
        check("timestamp", expected["timestamp"], record.timestamp_ms)
    elif not began_ms <= record.timestamp_ms <= time.time() * 1000 + 1_000:
        faults.append(f"timestamp {record.timestamp_ms} is not of this run")
    headers = _headers(case, expected)
    check("header names", [name for name, _value in headers],
          [name for name, _value in record.headers])
    for (name, wanted), (_name, got) in zip(headers, record.headers):
        if name == RUN_ID:
            run_ids.add(got)
            if not re.search(rb"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-"
                             rb"[0-9a-f]{12}", got or b"") or len(run_ids) > 1:
                faults.append(f"run id {got!r}")
        else:
            check(f"header {name}", _bytes(wanted), got)
    return faults


def _headers(case, expected):
    """With the four context headers that the word "context" stands for."""
    headers = []
    for header in expected["headers"]:
        if header != "context":
            headers.append(tuple(header))
            continue
        prefix = case.get("options", {}).get("topic.prefix", _OPTIONS["topic.prefix"])
        headers += [("__debezium.context.connectorLogicalName", prefix),
                    ("__debezium.context.taskId", "0"),
                    ("__debezium.context.connectorName", "postgresql"), (RUN_ID, None)]
    return headers


def _bytes(value):
    if value is None:
        return None
    return bytes.fromhex(value["hex"]) if isinstance(value, dict) else value.encode()


def write_page():
    """Bring docs/DEBEZIUM.md up to date with the data."""
    path = os.path.join(os.path.dirname(ROOT), "docs", "DEBEZIUM.md")
    with open(path, encoding="utf-8") as page:
        before = page.read().partition(HEADING)[0].rstrip("\n")
    with open(path, "w", encoding="utf-8") as page:
        page.write(before + "\n\n" + markdown())


if __name__ == "__main__":
    write_page()
