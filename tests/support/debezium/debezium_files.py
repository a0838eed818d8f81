"""Somebody's connector file as a case: its options, a table that fits them, and rows.

Reads Connect's JSON and Strimzi's KafkaConnector. No host of the file survives: the lane puts in
its own database and slot, keys that name hosts are dropped, and URLs lead to a closed port on
loopback. A file NAME.sql beside NAME.json is run behind the table's DDL, for what else the
connector needs.
"""

import json
import os
import re

import yaml

SUFFIXES = (".json", ".yaml", ".yml")
_ROUTER = "io.debezium.transforms.outbox.EventRouter"
_DECODER = ".DecodeLogicalDecodingMessageContent"
_NAMES_A_HOST = re.compile(r"(host|hostname|servers|address|brokers|^database\.url)$", re.I)
_PAYLOADS = (
    '{"total": 12.30, "lines": [{"sku": "é😀", "n": 2}], "note": null, "paid": true}',
    '{"a": {"b": [1, 2.5]}, "empty": [], "text": "line\\nbreak \\"quoted\\""}',
    '{"big": 12345678901}',
    "{}",
)


def case_of(path):
    with open(path, encoding="utf-8") as source:
        document = (
            json.load(source)
            if path.endswith(".json")
            else next(
                one for one in yaml.safe_load_all(source) if one and one["kind"] == "KafkaConnector"
            )
        )
    holder = document.get("spec", document)
    options = {
        key: _on_loopback(value)
        for key, value in holder.get("config", holder).items()
        if not _NAMES_A_HOST.search(key)
    }
    if "spec" in document:
        options["connector.class"] = holder["class"]

    def file(local):
        """In the form that it came in."""
        if "spec" in document:
            config = {key: value for key, value in local.items() if key != "connector.class"}
            return "c.yaml", yaml.safe_dump({**document, "spec": {**holder, "config": config}})
        return "c.json", json.dumps({**document, "config": local} if "config" in holder else local)

    table, columns = _table(options), _columns(options)
    case = {
        "id": os.path.basename(path),
        "options": options,
        "file": file,
        "ddl": _ddl(table, columns, options) + _more_sql(path),
        "events": len(_PAYLOADS),
    }
    numbers = range(1, len(_PAYLOADS) + 1)
    if any(value.endswith(_DECODER) for value in options.values()):
        return {**case, "sql": "".join(_message(options, columns, number) for number in numbers)}
    case["events"] += options.get("snapshot.mode", "").strip().lower() not in ("no_data", "never")
    return {
        **case,
        "before": _insert(table, columns, 0),
        "sql": "".join(_insert(table, columns, number) for number in numbers),
    }


def _on_loopback(value):
    if not isinstance(value, str):
        return json.dumps(value)
    return re.sub(r"://[^/,\s]+", "://127.0.0.1:9", value)


def _table(options):
    listed = options.get("table.include.list") or options.get("table.whitelist") or "public.outbox"
    schema, _, name = re.sub(r"[\\^$]", "", listed.split(",")[0]).strip().partition(".")
    return f'"{schema}"."{name}"'


def _columns(options):
    """{name: type} of all that the router reads."""
    prefix = next(
        (key.removesuffix("type") for key, value in options.items() if value == _ROUTER), ""
    )

    def named(option, standard=None):
        return options.get(prefix + option, standard)

    columns = {
        named("table.field.event.key", "aggregateid"): "text",
        named("route.by.field", "aggregatetype"): "text",
        named("table.field.event.type", "type"): "text",
    }
    for placement in filter(None, named("table.fields.additional.placement", "").split(",")):
        name, where = (part.strip() for part in placement.split(":")[:2])
        is_time = re.search(r"_(at|on|utc)$|time", name)
        columns.setdefault(
            name, "int" if where == "partition" else "timestamptz" if is_time else "text"
        )
    is_binary = re.search("Byte|Binary", options.get("value.converter", ""))
    columns.update(
        {
            named("table.field.event.id", "id"): "uuid PRIMARY KEY",
            named("table.field.event.payload", "payload"): "bytea" if is_binary else "jsonb",
            named("table.field.event.timestamp"): "timestamp",
            named("table.field.event.schema.version"): "int",
        }
    )
    columns.pop(None, None)
    return columns


def _ddl(table, columns, options):
    listed = ", ".join(f'"{name}" {kind}' for name, kind in columns.items())
    ddl = f"CREATE SCHEMA IF NOT EXISTS {table.split('.')[0]}; CREATE TABLE {table} ({listed});"
    if options.get("publication.autocreate.mode", "").lower() == "disabled":
        name = options.get("publication.name", "dbz_publication")
        ddl += f'CREATE PUBLICATION "{name}" FOR TABLE {table};'
    return ddl


def _more_sql(path):
    try:
        with open(os.path.splitext(path)[0] + ".sql", encoding="utf-8") as source:
            return source.read()
    except FileNotFoundError:
        return ""


def _insert(table, columns, number):
    payload = f"'{_PAYLOADS[number % len(_PAYLOADS)]}'"
    time = f"'2020-01-02 03:04:0{number}.123456+00'"
    values = {
        "uuid PRIMARY KEY": f"'0de1d000-0000-4000-8000-{number:012d}'",
        "jsonb": payload,
        "bytea": f"convert_to({payload}, 'UTF8')",
        "timestamp": time,
        "timestamptz": time,
        "int": "1",
    }
    row = ", ".join(
        values.get(kind, f"'v{place}x{number % 2}'") for place, kind in enumerate(columns.values())
    )
    return f"INSERT INTO {table} VALUES ({row});"


def _message(options, columns, number):
    prefix = options.get("message.prefix.include.list", "outbox").split(",")[0]
    content = {
        name: _PAYLOADS[number % len(_PAYLOADS)] if kind == "jsonb" else f"v{place}x{number}"
        for place, (name, kind) in enumerate(columns.items())
    }
    return f"SELECT pg_logical_emit_message(true, '{prefix}', '{json.dumps(content)}');"
