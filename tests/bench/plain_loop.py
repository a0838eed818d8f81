"""The loop that a team writes to poll its outbox. It has no retries, and must run alone."""

import os
import time

import confluent_kafka
import psycopg2

BATCH = 2_000


def main() -> None:
    prefix = os.environ["BENCH_TOPIC_PREFIX"]
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": os.environ["BENCH_BROKERS"], "enable.idempotence": True}
    )
    connection = psycopg2.connect(os.environ["BENCH_DSN"])
    while True:
        with connection, connection.cursor() as cursor:
            cursor.execute(
                "SELECT ctid, id, event_type, aggregate_id, payload::text FROM outbox"
                f" WHERE processed_at IS NULL ORDER BY {os.environ['BENCH_ORDER_BY']}"
                f" LIMIT {BATCH} FOR UPDATE SKIP LOCKED"
            )
            rows = cursor.fetchall()
            for _place, event_id, event_type, key, payload in rows:
                producer.produce(prefix + event_type, payload, key, headers={"id": event_id})
            producer.flush()
            cursor.execute(
                "UPDATE outbox SET processed_at = now() WHERE ctid = ANY (%s::tid[])",
                ([row[0] for row in rows],),
            )
        if not rows:
            time.sleep(1)


if __name__ == "__main__":
    main()
