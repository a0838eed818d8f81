"""Writes one invoice for each order, however often its event arrives: consumer.py TOPIC GROUP."""
# mypy: disable-error-code="import-untyped, import-not-found"

import json
import os
import sys

import psycopg2
from confluent_kafka import Consumer, Message

topic, group = sys.argv[1:]
database = psycopg2.connect(os.environ["DATABASE_URL"])
kafka = Consumer(
    {
        "bootstrap.servers": os.environ["KAFKA_BROKERS"],
        "group.id": group,
        "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
        "isolation.level": "read_committed",
    }
)


def process(record: Message) -> None:
    headers = {name: value.decode() for name, value in record.headers() if value is not None}
    with database, database.cursor() as sql:
        sql.execute(
            "SELECT outrider.claim_event(%s, %s, %s, %s, %s)",
            (group, headers["id"], record.topic(), record.key(), record.value()),
        )
        if sql.fetchone()[0]:
            total = int(json.loads(record.value())["total"])
            sql.execute(
                "INSERT INTO invoices VALUES (%s, %s, %s)",
                (int(record.key()), total, headers.get("traceparent")),
            )


def reject(record: Message, reason: str) -> None:
    place = f"{record.topic()}/{record.partition()}/{record.offset()}"
    with database, database.cursor() as sql:
        sql.execute(
            "INSERT INTO rejected_events VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING",
            (place, record.key(), record.value(), reason),
        )
    print(f"{place} is set aside in rejected_events: {reason}", file=sys.stderr)


kafka.subscribe([topic])
while True:
    record = kafka.poll(1)
    if record is None:
        continue
    if record.error():
        print(record.error(), file=sys.stderr)
        continue
    try:
        process(record)
    # Only the event's own faults are caught. An outage ends the process, to be restarted.
    except (ValueError, KeyError, TypeError, psycopg2.DataError, psycopg2.IntegrityError) as error:
        reject(record, type(error).__name__)
    # The offset follows the database's commit, so a crash repeats an event and never loses one.
    kafka.store_offsets(record)
