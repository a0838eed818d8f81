"""Stores an order and its event in one transaction: producer.py TOTAL TRACEPARENT."""
# mypy: disable-error-code="import-untyped, import-not-found"

import os
import sys

import psycopg2
from psycopg2.extras import Json

total, traceparent = int(sys.argv[1]), sys.argv[2]
database = psycopg2.connect(os.environ["DATABASE_URL"])
with database, database.cursor() as sql:
    sql.execute("INSERT INTO orders (total) VALUES (%s) RETURNING id", (total,))
    (order,) = sql.fetchone()
    sql.execute(
        "SELECT outrider.emit('OrderPlaced', %s, %s, headers => %s)",
        (order, Json({"total": total}), Json({"traceparent": traceparent})),
    )
database.close()
