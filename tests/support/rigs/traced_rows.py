"""Rows that carry a trace context, for a rig whose table has the column `headers`."""

import json

from support.servers.span_collector import traceparent

HEADERS = {"outbox": {"columns": {"headers": "headers"}}}


def write_traced(rig, number, payload=None, *, headers=None, **columns):
    """One row with traceparent(number), whose payload is that number unless another is given."""
    values = {
        "payload": payload or str(number),
        "headers": json.dumps({"traceparent": traceparent(number), **(headers or {})}),
        **columns,
    }
    places = ", ".join(["%s"] * len(values))
    rig.sql(f"INSERT INTO outbox ({', '.join(values)}) VALUES ({places})", tuple(values.values()))
