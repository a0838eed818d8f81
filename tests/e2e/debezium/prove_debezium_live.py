"""50 rows of many kinds through the real Debezium and through Outrider: equal byte for byte.

Three connector files, each with a table, converters and router options of its own. Debezium relays
the rows first; then its slot is put back to where it was, and Outrider relays them from the same
file. Compared are topic, partition, key, value, all headers and their order, and the timestamp
where a column gives it. Only the run id that Debezium draws at each start is left out.
"""

import dataclasses
import json
import os
import re
import signal
import subprocess

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.debezium.debezium_connect import DebeziumConnect, connector
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import say
from support.rigs.relay import binary, environment

JSON = "org.apache.kafka.connect.json.JsonConverter"
RUN_ID = re.compile(rb"(__debezium\.context\.runId=)[0-9a-f-]{36}")
SHOWN, SHOWN_LENGTH = 20, 2_000
ID = "0de1d000-0000-4000-8000-{:012d}"


@dataclasses.dataclass(frozen=True)
class Case:
    """columns: SQL behind the five usual ones; rows: SQL values behind the id."""

    name: str
    columns: str
    rows: tuple
    router: dict
    options: dict = dataclasses.field(default_factory=dict)
    timed: bool = False


PLAIN = Case(
    "plain", "payload jsonb, tenant text", (
        """'order', '17', 'Placed', '{"a": 1}', 'acme'""",
        """'order', '17', 'Paid', '{"b":1,  "a":[1, 2.50], "a": 3}', 'Zażółć 😀'""",
        """'order', '', 'Placed', '{}', ''""",
        """'order', 'a,b=c', 'Placed', '[]', 'x,y'""",
        """'order', 'é€😀', 'Placed', '"text"', 'acme'""",
        """'order', '17', 'Placed', '12345678901234567890.10', 'acme'""",
        """'order', '18', 'Placed', 'null', 'acme'""",
        """'order', '19', 'Placed', 'true', 'acme'""",
        """'customer', '1', 'Moved', '{"s": "line\\nbreak \\"quoted\\" \\\\ /"}', 'acme'""",
        """'customer', '1', 'Moved', '{"u": "\\u0041\\ud83d\\ude00"}', 'acme'""",
        """'Customer', '2', 'Moved', '{"deep": {"er": {"x": [null, {"y": []}]}}}', 'acme'""",
        """'order', '20', 'Placed', '{"n": 1e3, "m": 1E-5, "z": -0.0}', 'acme'""",
        """'order', '21', 'Placed', jsonb_build_object('long', repeat('é', 5000)), 'acme'""",
        """'order', '22', 'Placed', '[[1, 2], [3]]', 'acme'""",
        """'order', '23', 'Placed', '{"": 0}', 'acme'""",
        """'order', repeat('k', 255), 'Placed', '{}', repeat('t', 1000)""",
    ), {"table.fields.additional.placement": "type:header:eventType,tenant:header"})

TYPED = Case(
    "typed", "payload text, i int, big bigint, small smallint, price numeric(12,2), ok boolean,"
    " at timestamptz, day date, ref uuid, ratio float8, raw bytea", tuple(
        "'order', '{}', 'Placed', {}".format(number, values) for number, values in enumerate((
            "'plain', 1, 2, 3, 4.50, true, '2026-01-02 03:04:05.678+00', '2026-01-02',"
            " 'da8d6de6-3b77-45ff-8f44-57db55a7a06c', 0.5, '\\x00ff10'",
            "'', 0, 0, 0, 0, false, '1970-01-01 00:00:00+00', '1970-01-01', NULL, 0, ''",
            "NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL",
            "'{\"a\": 1}', -1, -1, -1, -0.01, true, '1969-12-31 23:59:59.999999+00',"
            " '1969-12-31', NULL, -1.25, '\\x7f'",
            "'é€😀', 2147483647, 9223372036854775807, 32767, 9999999999.99, true,"
            " '2026-06-30 12:00:00+02', '9999-12-31', NULL, 1e100, '\\x80'",
            "'x', -2147483648, -9223372036854775808, -32768, -9999999999.99, false,"
            " '2026-01-02 03:04:05+00', '0001-01-01', NULL, 123456.789, NULL",
            "' ', 10, 100, 7, 1.10, true, '2026-01-02 03:04:05.6+00', '2000-02-29', NULL, 3,"
            " '\\x616263'",
            "E'a\\nb\\tc', 1, 1, 1, 1, true, '2000-01-01 00:00:00+00', '2000-01-01', NULL, 0.1,"
            " NULL",
            "'\"', 5, 5, 5, 0.05, NULL, NULL, NULL, NULL, 1000000, NULL",
            "'last', 5, 5, 5, 100, NULL, NULL, NULL, NULL, 10000000, NULL",
        ))),
    {"table.fields.additional.placement":
         "i:envelope,big:envelope:total,price:envelope,ok:envelope,at:envelope,day:envelope,"
         "ref:envelope,ratio:envelope,raw:envelope,small:header"},
    {"value.converter": JSON, "value.converter.schemas.enable": "true",
     "key.converter": JSON, "key.converter.schemas.enable": "false"})

EXPANDED = Case(
    "expanded", "payload jsonb, part int, happened timestamp", tuple(
        f"'order', '{number % 4}', 'Placed', {payload}, {number % 6},"
        f" '2026-01-02 03:04:{number:02d}.123456'" for number, payload in enumerate((
            """'{"a": 1}'""", """'{"b": 1, "a": 2.5}'""", """'{"s": "é😀/", "t": true}'""",
            """'{"big": 2147483648, "small": -1}'""", """'{"list": [1, 2, 3]}'""",
            """'{"list": ["x", null]}'""", """'{"o": {"p": {"q": "r"}}}'""",
            """'{"gone": null, "kept": 1}'""", """'{"e": [], "f": 1}'""", "NULL",
            """'{"objects": [{"x": 1}, {"x": 2}]}'""", """'{"mixed": [1, 2.5]}'""",
            """'"only text"'""", """'{"x": 1e2}'""", """'{"money": 12.30}'""",
            """'{"under_score": "yes", "Camel": false}'""", """'{"o": {}}'""",
            """'{"ten": 12345678.9}'""", """'{"tiny": 0.0001}'""", """'5'""",
            """'{"t": "2026-01-02T03:04:05Z"}'""", """'{"a": [[1, 2], [3]]}'""",
            """'{"z": 0}'""", """'{"last": "row"}'"""))),
    {"table.expand.json.payload": "true", "route.tombstone.on.empty.payload": "true",
     "table.field.event.timestamp": "happened",
     "table.fields.additional.placement": "part:partition,type:header"},
    {"value.converter": JSON, "value.converter.schemas.enable": "false"}, timed=True)

CASES = (PLAIN, TYPED, EXPANDED)


@pytest.mark.full
def prove(short):
    rows = sum(len(case.rows) for case in CASES)
    assert rows == 50, rows
    differences = []
    with KafkaBroker(auto_create=True) as kafka, PostgresCluster() as cluster:
        for case in CASES:
            differences += _compare(kafka, cluster, case)
    assert not differences, (f"{len(differences)} differences, the first of them:\n"
                             + "\n".join(differences[:SHOWN]))
    say(f"{rows} rows, {len(CASES)} connector files: no difference")


def _compare(kafka, cluster, case):
    table, slot = f"{case.name}_outbox", case.name
    cluster.query(f"CREATE TABLE {table} (id uuid PRIMARY KEY, aggregatetype varchar(255) NOT NULL,"
                  f" aggregateid varchar(255) NOT NULL, type varchar(255) NOT NULL, {case.columns})")
    cluster.query(f"CREATE PUBLICATION {case.name} FOR TABLE {table} WITH (publish = 'insert')")
    cluster.query("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (slot,))
    cluster.query("SELECT pg_copy_logical_replication_slot(%s, 'before')", (slot,))
    for number, values in enumerate(case.rows, 1):
        cluster.query(f"INSERT INTO {table} VALUES ('{ID.format(number)}', {values})")
    options = connector(
        cluster, slot=slot, publication=case.name, table=f"public.{table}", prefix=case.name,
        router={**case.router, "route.topic.replacement": case.name + ".${routedByValue}"})
    options.update(case.options)
    with DebeziumConnect(kafka.bootstrap_servers, options) as debezium:
        debezium.start()
        theirs = _records(kafka, case, len(case.rows), {}, debezium.failure)
    ends = {topic: kafka.end_offsets(topic) for topic in _topics(kafka, case)}
    _put_back(cluster, slot)
    with _Outrider(kafka, options) as relay:
        ours = _records(kafka, case, len(case.rows), ends, relay.failure)
    found = list(_differences(case, theirs, ours))
    say(f"{case.name}: {len(theirs)} rows, {len(found)} differences")
    return found


def _put_back(cluster, slot):
    """The slot is again where it was before the rows."""
    wait_until(lambda: not cluster.slot(slot)["active"], 30, "Debezium to leave its slot")
    cluster.query("SELECT pg_drop_replication_slot(%s)", (slot,))
    cluster.query("SELECT pg_copy_logical_replication_slot('before', %s)", (slot,))
    cluster.query("SELECT pg_drop_replication_slot('before')")


def _topics(kafka, case):
    return sorted(name for name in kafka.topics() if name.startswith(case.name + "."))


def _records(kafka, case, count, after, failure):
    """{id: record} of what came behind the offsets `after`, once there are so many."""
    consumer = Consumer(kafka.bootstrap_servers)

    def arrived():
        found = [record for topic in _topics(kafka, case) for record in consumer.read(topic)
                 if record.offset >= after.get(topic, {}).get(record.partition, 0)]
        if len(found) < count and (reason := failure()):
            raise AssertionError(f"{case.name}: {len(found)} of {count} records, then\n{reason}")
        return found if len(found) >= count else None

    found = wait_until(arrived, 60, f"{count} records of {case.name}", 0.5)
    assert len(found) == count, f"{case.name}: {len(found)} records of {count} rows"
    return {record.header("id").strip(b'"'): record for record in found}


def _differences(case, theirs, ours):
    for event_id, real in theirs.items():
        other = ours.get(event_id)
        for name, value in _shown(case, real).items():
            found = _shown(case, other)[name] if other else "no record"
            if found != value:
                yield (f"{case.name}, {event_id.decode()}, {name}:\n"
                       f"    Debezium {str(value)[:SHOWN_LENGTH]}\n"
                       f"    Outrider {str(found)[:SHOWN_LENGTH]}")


def _shown(case, record):
    return {"topic": record.topic, "partition": record.partition, "key": record.key,
            "value": record.value, "headers": RUN_ID.sub(rb"\1", record.headers_raw),
            **({"timestamp": record.timestamp_ms} if case.timed else {})}


class _Outrider:
    """`outrider run` with a connector file; stopped at the end of the with statement."""

    def __init__(self, kafka, options):
        directory = cleanup.temporary_directory("outrider-imported-")
        self._log_path = os.path.join(directory, "log")
        path = os.path.join(directory, "connector.json")
        with open(path, "w", encoding="utf-8") as out:
            json.dump(options, out)
        with open(self._log_path, "wb") as log:
            self._process = subprocess.Popen(
                [binary(), "run", "--debezium", path, "--bootstrap-servers",
                 kafka.bootstrap_servers, "--set", "http.listen="],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=environment(), preexec_fn=cleanup.child_setup())

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self._process.send_signal(signal.SIGTERM)
        try:
            self._process.wait(40)
        finally:
            self._process.kill()

    def failure(self):
        """The end of the log of a relay that has ended, else nothing."""
        if self._process.poll() is None:
            return ""
        with open(self._log_path, encoding="utf-8", errors="replace") as log:
            return f"exit code {self._process.returncode}\n{log.read()[-3000:]}"
