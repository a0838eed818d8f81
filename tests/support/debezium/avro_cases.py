"""Outbox tables, rows and connector options for Confluent's AvroConverter, and running them.

Each case has a schema, a topic and a slot of its own, so that all can run at once as pipelines of
one relay. `./dev prove avro` records what the real converter makes of them in
tests/debezium/avro_results.jsonl.
"""

import dataclasses
import json
import subprocess
from pathlib import Path

import yaml

from support import cleanup
from support.clients.exact_consumer import ExactConsumer
from support.debezium.debezium_connect import STRING, connector
from support.paths import CHECKOUT
from support.rigs.relay import Relay, binary, environment
from support.servers.real_registry import CONVERTER

RESULTS = CHECKOUT / "tests" / "debezium" / "avro_results.jsonl"
_ROUTER = "transforms.outbox."
_STRATEGY = "io.confluent.kafka.serializers.subject."
_EXPAND = {_ROUTER + "table.expand.json.payload": "true"}
_AVRO_KEY = {"key.converter": CONVERTER}


@dataclasses.dataclass
class Case:
    """`rows` are SQL values of key, payload and the `more` columns, which go into an envelope."""

    name: str
    rows: list
    payload: str = "jsonb"
    key: str = "text"
    more: tuple = ()
    options: dict = dataclasses.field(default_factory=dict)
    fails: str = ""  # The code of the relay's fault, where the real converter ends its task.

    @property
    def topic(self):
        return f"avro.{self.name}"

    @property
    def columns(self):
        return [column.split()[0] for column in self.more]


def _json(name, *payloads, options=None, **more):
    rows = ["'k', $j$" + payload + "$j$" for payload in payloads]
    return Case(name, rows, "text", options={**_EXPAND, **(options or {})}, **more)


def _envelope(name, more, *rows, **others):
    """The last row has NULL in each column that allows it."""
    nulls = ", ".join("DEFAULT" if "NOT NULL" in column else "NULL" for column in more)
    return Case(name, [f"'k', '{{}}', {row}" for row in (*rows, nulls)], more=more, **others)


_NUMBERS = ("a int2", "b int4", "c int8", "d float4", "e float8", "f bool")
_DECIMALS = ("a numeric(10,2)", "b numeric", "c numeric", "d money", "e numeric(30,0)")
_DECIMAL_ROW = "-12.30, 1234.5678, -0.001, 9.99, 123456789012345678901234567890"
_TIMES = ("a date", "b time(3)", "c timestamp(3)", "d timestamp", "e timestamptz", "f interval")
_TIME_ROW = (
    "'1969-12-31', '12:34:56.789', '2024-02-29 01:02:03.004', '1960-01-01 00:00:00.000001', "
    "'2024-06-01 12:00:00+02', '1 day 2 hours'"
)
_DEFAULTS = (
    "a int2 DEFAULT 7",
    "b int8 NOT NULL DEFAULT 5000000000",
    "c text DEFAULT 'né \"x\"'",
    "d bool NOT NULL DEFAULT true",
    "e float8 DEFAULT 1.5",
    "f float4 DEFAULT 1.1",
    "g numeric(6,2) DEFAULT 200.25",
    "h timestamp(3) NOT NULL DEFAULT '2020-01-02 03:04:05'",
    "i date DEFAULT '2020-01-02'",
)
_DEFAULT_ROW = "1, 2, 'c', false, 2.5, 0.5, 1.00, '2021-01-01', '2021-01-01'"
_CONNECT_TIME = {"time.precision.mode": "connect"}
_ONE = ("a int4",)


def _strategy(name):
    return {"value.converter.value.subject.name.strategy": _STRATEGY + name}


#: Debezium 3.8.0 has changed the schemas of these.
EVOLVED = [
    _envelope("enum_array", ("a mood[]",), "'{sad,NULL}'"),
    _envelope(
        "empty_array_defaults",
        ("a text[] DEFAULT '{}'", "b varchar[] NOT NULL DEFAULT '{}'"),
        "'{z}', '{z}'",
    ),
    _envelope("array_default", ("a text[] DEFAULT '{x,y}'",), "'{z}'"),
    _envelope("required_array_default", ("a text[] NOT NULL DEFAULT '{x}'",), "'{z}'"),
    Case("array_payload_default", ["'k', '{z}'", "'k', NULL"], "text[] DEFAULT '{x}'"),
    _json("json_merged", '{"a":[{"y":1,"o":{"p":1}},{"x":2,"o":{"q":2}}]}'),
]

CASES = [
    *EVOLVED,
    Case("jsonb", ["'k', '{\"a\": 1}'", "'k', '{}'", "'k', NULL"]),
    Case("jsonb_required", ["'k', '{\"a\": \"é\"}'"], "jsonb NOT NULL"),
    Case("text", ["'k', ''", "'k', 'grüß 😀'", "'k', repeat('x', 70)"], "text"),
    Case("text_required", ["'k', 'plain'"], "text NOT NULL"),
    Case("text_default", ["'k', 'given'", "'k', NULL"], "text DEFAULT 'none'"),
    Case("bytea", ["'k', '\\x0708'", "'k', ''", "'k', NULL"], "bytea"),
    Case("bytea_required", ["'k', '\\x0708ff'"], "bytea NOT NULL"),
    Case("bytea_hex", ["'k', '\\x0708'"], "bytea", options={"binary.handling.mode": "hex"}),
    Case("decimal_required", ["'k', -1.28"], "numeric(5,2) NOT NULL"),
    Case("array_payload", ["'k', '{a,NULL}'", "'k', '{}'"], "text[]"),
    Case("key_text", ["'k1', '{}'", "NULL, '{}'"], options=_AVRO_KEY),
    Case("key_required", ["'k1', '{}'"], key="varchar(20) NOT NULL", options=_AVRO_KEY),
    Case("key_bigint", ["-9223372036854775808, '{}'", "64, '{}'"], key="int8", options=_AVRO_KEY),
    Case("key_uuid", [f"'{'1' * 32}', '{{}}'"], key="uuid NOT NULL", options=_AVRO_KEY),
    Case(
        "key_only",
        ["7, '{}'"],
        key="int2 NOT NULL",
        options={**_AVRO_KEY, "value.converter": STRING},
    ),
    Case(
        "tombstone",
        ["'k', ' '", "'k', 'x'"],
        "text",
        options={_ROUTER + "route.tombstone.on.empty.payload": "true"},
    ),
    _envelope(
        "numbers",
        _NUMBERS,
        "-32768, 2147483647, 9223372036854775807, 1.5, -2.25e100, true",
        "0, -1, -64, 'NaN', '-Infinity', false",
    ),
    _envelope("decimals", _DECIMALS, _DECIMAL_ROW),
    _envelope(
        "decimals_double", _DECIMALS, _DECIMAL_ROW, options={"decimal.handling.mode": "double"}
    ),
    _envelope("times", _TIMES, _TIME_ROW),
    _envelope("times_connect", _TIMES, _TIME_ROW, options=_CONNECT_TIME),
    _envelope("defaults", _DEFAULTS, _DEFAULT_ROW),
    _envelope("defaults_connect", _DEFAULTS, _DEFAULT_ROW, options=_CONNECT_TIME),
    _envelope(
        "arrays",
        ("a int4[]", "b text[]", "c numeric(5,1)[]", "d uuid[]", "e bool[]"),
        f"'{{1,NULL,-3}}', '{{}}', '{{1.5}}', '{{{'2' * 32}}}', '{{t,f}}'",
    ),
    _envelope(
        "others",
        ("a point", "b bit(10)", "c xml", "d mood", "e inet", "f bytea", "g int4range"),
        "'(1,2)', B'1000000001', '<a/>', 'glad', '10.0.0.1', '\\x00ff', '[1,5)'",
    ),
    _envelope(
        "hstore_map",
        ("a hstore",),
        "'one=>1, two=>NULL, three=>3, zz=>4'",
        "''",
        options={"hstore.handling.mode": "map"},
    ),
    _envelope(
        "no_meta_data",
        (*_DECIMALS[:2], "c int2 DEFAULT 3", "d date"),
        "1.50, 2.5, 1, '2020-01-01'",
        options={"value.converter.connect.meta.data": "false", **_CONNECT_TIME},
    ),
    _envelope(
        "versioned",
        ("a int4 NOT NULL DEFAULT 2",),
        "3",
        options={_ROUTER + "table.field.event.schema.version": "a"},
    ),
    _envelope("record_name", _ONE, "1", options=_strategy("RecordNameStrategy")),
    _envelope("topic_record_name", _ONE, "1", options=_strategy("TopicRecordNameStrategy")),
    _envelope("dashed_prefix", _ONE, "1", options={"topic.prefix": "my-shop"}),
    _json("json_scalars", '{"s":"é\\ud800","i":-1,"l":5000000000,"d":0.1,"b":true,"n":null}'),
    _json("json_nested", '{"a":{"b":{"c":1},"payload":{"x":1}},"e":{},"z":{"b":{"c":"t"}}}'),
    _json("json_arrays", '{"a":[1,null,2],"e":[],"n":[[1],[2,3]],"o":[{"x":1},null,{"x":2}]}'),
    _json("json_nested_arrays", '{"a":[[{"x":1}]],"b":[[{"x":2}]]}'),
    _json("json_unnamed_records", '{"a":[[{"x":1}]],"b":[[{"y":"t"}]]}'),
    _json("json_evolves", '{"a":1}', '{"a":2,"b":"x"}', '{"a":3}', "no json"),
    _json("json_empty_array", "[]"),
    _json(
        "json_null_bytes",
        '{"a":null,"b":1}',
        options={_ROUTER + "table.json.payload.null.behavior": "optional_bytes"},
    ),
    _json(
        "json_scrubbed",
        '{"a-b":1,"2 é":{"c/d":true}}',
        options={"value.converter.scrub.invalid.names": "true"},
    ),
    _envelope("json_envelope", _ONE, "1", options=_EXPAND),
    Case(
        "json_envelope_nested",
        ['\'k\', \'{"o": {"p": [{"q": 1.5}]}}\', 1'],
        more=_ONE,
        options=_EXPAND,
    ),
    Case(
        "delegate",
        ["'k', 'text'"],
        "text",
        options={
            "value.converter": "io.debezium.converters.BinaryDataConverter",
            "value.converter.delegate.converter.type": CONVERTER,
        },
    ),
    _json("bad_field_name", '{"a-b":1}', fails="SCHEMA_INVALID"),
    _json("top_level_array", "[1]"),
    _json(
        "optional_record", '{"a":1}', options=_strategy("RecordNameStrategy"), fails="NO_SUBJECT"
    ),
    Case("no_record", ["'k', '{}'"], options=_strategy("RecordNameStrategy"), fails="NO_SUBJECT"),
    Case(
        "not_registered",
        ["'k', '{}'"],
        options={"value.converter.auto.register.schemas": "false"},
        fails="SCHEMA_NOT_REGISTERED",
    ),
]

CLUSTER_SETTINGS = {"max_replication_slots": 120, "max_wal_senders": 120, "max_connections": 300}


def connector_of(case, cluster, url, slot):
    options = {"value.converter": CONVERTER, **case.options}
    for key in [key for key, value in options.items() if value == CONVERTER]:
        options[f"{key}.schema.registry.url"] = url
    router = {"route.topic.replacement": case.topic}
    if case.more:
        placed = ",".join(f"{column}:envelope" for column in case.columns)
        router["table.fields.additional.placement"] = placed
    file = connector(
        cluster, slot=slot, publication=case.name, table=f"{case.name}.outbox", router=router
    )
    return {**file, **options, "name": case.name, "poll.interval.ms": "20"}


def create_tables(cluster, cases):
    cluster.query("CREATE EXTENSION hstore; CREATE TYPE mood AS ENUM ('sad', 'glad')")
    for case in cases:
        columns = ", ".join((f"aggregateid {case.key}", f"payload {case.payload}", *case.more))
        cluster.query(
            f"CREATE SCHEMA {case.name}; CREATE TABLE {case.name}.outbox (id serial PRIMARY KEY, "
            f"aggregatetype text NOT NULL, {columns}); "
            f"CREATE PUBLICATION {case.name} FOR TABLE {case.name}.outbox"
        )


def create_slots(cluster, cases):
    """The relay's, which have the names of their cases."""
    cluster.query(
        "SELECT pg_create_logical_replication_slot(name, 'pgoutput') FROM unnest(%s) AS name",
        ([case.name for case in cases],),
    )


def drop_slots(cluster, cases):
    names = ([case.name for case in cases],)
    slots = "FROM pg_replication_slots WHERE slot_name = ANY(%s)"
    cleanup.wait_until(lambda: not cluster.query(f"SELECT {slots} AND active", names), 30, "slots")
    cluster.query(f"SELECT pg_drop_replication_slot(slot_name) {slots}", names)


def insert_rows(cluster, cases):
    for case in cases:
        names = ", ".join(("aggregatetype", "aggregateid", "payload", *case.columns))
        rows = ", ".join(f"('order', {row})" for row in case.rows)
        cluster.query(f"INSERT INTO {case.name}.outbox ({names}) VALUES {rows}")


def _imported(file, bootstrap_servers):
    path = Path(cleanup.temporary_directory("outrider-avro-")) / "connector.json"
    path.write_text(json.dumps(file))
    done = subprocess.run(
        [binary(), "import-debezium", path, "--bootstrap-servers", bootstrap_servers],
        capture_output=True,
        text=True,
        env=environment(),
        check=False,
    )
    assert done.returncode == 0, f"{file['name']}: {done.stderr}"
    pipeline = yaml.safe_load(done.stdout)["pipelines"][0]
    pipeline.setdefault("delivery", {})["witness"] = False
    pipeline["dead_letters"] = {"on_poison": "stop", "on_topic_error": "stop"}
    return pipeline


def run_relay(cluster, kafka, url, cases):
    """Relays the cases' slots; returns {name: its new records}. Expected faults must happen."""
    begin = {(case.topic, 0): kafka.count(case.topic) for case in cases}
    pipelines = [
        _imported(connector_of(case, cluster, url, case.name), kafka.bootstrap_servers)
        for case in cases
    ]
    config = {"on_pipeline_failure": "isolate"}
    with Relay(*pipelines, config=config, env={"DATABASE_PASSWORD": cluster.password}) as relay:
        relay.start(wait_ready=False)
        left = list(cases)

        def ended(case):
            if case.fails:
                lines = relay.log_text().splitlines()
                return any(case.name in line and case.fails in line for line in lines)
            return kafka.count(case.topic) >= begin[case.topic, 0] + len(case.rows)

        def all_ended():
            runs = relay.running()
            left[:] = [case for case in left if not ended(case)]
            assert runs or not left, relay.log_text()[-3000:]
            return not left

        try:
            cleanup.wait_until(all_ended, 90, "the cases", 0.2)
        except TimeoutError:
            errors = [line for line in relay.log_text().splitlines() if " error " in line]
            raise TimeoutError("\n".join([str([case.name for case in left]), *errors])) from None
    return read_records(kafka, cases, begin)


def read_records(kafka, cases, begin):
    reader = ExactConsumer(kafka.bootstrap_servers)
    try:
        records = reader.read(begin, {(case.topic, 0): kafka.count(case.topic) for case in cases})
    finally:
        reader.close()
    return {case.name: [one for one in records if one.topic == case.topic] for case in cases}


def is_framed(data):
    return data is not None and len(data) >= 5 and data[0] == 0


def result_of(case, records, versions):
    """A case's records without the ids, which each registry gives out in its own way.

    `versions` is {(subject, id): schema}. A framed key or value is [index in "schemas", hex].
    """
    schemas = []

    def part(data, side):
        if not is_framed(data):
            return None if data is None else data.hex()
        number = int.from_bytes(data[1:5], "big")
        (found,) = [
            [subject, schema]
            for (subject, its_id), schema in versions.items()
            if its_id == number
            and case.name in subject.replace("-", ".").split(".")
            and subject.endswith("-key") == (side == "key")
        ]
        if found not in schemas:
            schemas.append(found)
        return [schemas.index(found), data[5:].hex()]

    parts = [[part(one.key, "key"), part(one.value, "value")] for one in records]
    return {"case": case.name, "records": parts, "schemas": schemas}


def recorded():
    lines = RESULTS.read_text(encoding="utf-8").splitlines()
    return {result["case"]: result for result in map(json.loads, lines)}


def record(results):
    known = recorded() | results
    lines = [json.dumps(known[c.name], ensure_ascii=False) for c in CASES if c.name in known]
    RESULTS.write_text("\n".join(lines) + "\n", encoding="utf-8")
