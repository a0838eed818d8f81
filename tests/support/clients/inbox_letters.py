"""A database whose inbox has dead letters. They are stored by SQL, so no consumer has to run."""

import json
import subprocess

from support.rigs.relay import binary, environment

_STORE = """
WITH known AS (
  INSERT INTO outrider.processed_events
  VALUES (gen_random_uuid(), %(consumer)s, now() - %(age)s::interval)
  RETURNING *)
INSERT INTO outrider.inbox_dead_letters (
  event_id, consumer, event_type, topic, partition, record_offset, key, payload, header_names,
  header_values, stored_at, attempts, error, failed_at, retry_at, in_order, behind)
SELECT event_id, consumer, %(type)s, %(topic)s, 0, 7, %(key)s, %(payload)s, '{}', '{}',
  processed_at, CASE WHEN failed THEN 3 ELSE 0 END, CASE WHEN failed THEN %(error)s END,
  CASE WHEN failed THEN now() END, CASE WHEN NOT failed THEN now() END, %(in_order)s, %(behind)s
FROM known, (SELECT %(behind)s::bigint IS NULL AS failed) AS how
RETURNING number
"""
_USUAL = {
    "consumer": "emails",
    "type": b"OrderPaid",
    "topic": "orders",
    "key": b"order-17",
    "payload": b"top secret",
    "error": b"no such account",
    "age": "0",
    "in_order": True,
    "behind": None,
}


class InboxLetters:
    """Acts as `role`, which is the superuser by default."""

    def __init__(self, cluster, database, role=None):
        self.cluster, self.database, self.role = cluster, database, role
        self.dsn = cluster.dsn(database, role)

    def connect(self, autocommit=True):
        return self.cluster.connect(self.database, self.role, autocommit=autocommit)

    def sql(self, text, parameters=None):
        connection = self.connect()
        try:
            connection.set_client_encoding("UTF8")
            cursor = connection.cursor()
            cursor.execute(text, parameters)
            return cursor.fetchall() if cursor.description else []
        finally:
            connection.close()

    def store(self, **fields):
        """Returns the number of a new letter. It has failed, unless it is `behind` another."""
        return self.sql(_STORE, {**_USUAL, **fields})[0][0]

    def states(self):
        return dict(self.sql("SELECT number, state FROM outrider.list_inbox_letters()"))

    def words(self, *words):
        return [binary(), "inbox", *map(str, words), "--dsn", self.dsn]

    def run(self, *words, code=0):
        """Runs `outrider inbox` without a terminal, and returns all that it has printed."""
        done = subprocess.run(
            self.words(*words),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=300,
            env=environment(),
            check=False,
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def json(self, *words):
        return [json.loads(line) for line in self.run(*words, "--json").splitlines()]
