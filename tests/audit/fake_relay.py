#!/usr/bin/env python3
"""A small relay, right or wrong on purpose: shows that the audit can fail (test_audit.py).

It peeks at the slot by SQL, produces through confluent-kafka, and advances the slot after the
acknowledgements. `--wrong MODE` makes one mistake at the so-manieth row of a process:
drop it, repeat it, corrupt its payload, send it a second time under a foreign id (phantom), or with
a wrong key; or always: send what one look brings in reverse, or advance before producing (early).
"""

import argparse
import json
import signal
import sys
import time
import uuid

import psycopg2
from confluent_kafka import Producer

MODES = ("none", "drop", "repeat", "reverse", "corrupt", "phantom", "key", "early")
# A kill repeats one pass, so its size must not grow with the backlog of a slow machine.
_PASS_ROWS = 200
_PEEK = ("SELECT lsn::text, data FROM pg_logical_slot_peek_changes(%s, NULL, 1000,"
         " 'format-version', '2', 'add-tables', %s)")


class FakeRelay:
    """One pass takes whole transactions, until it has _PASS_ROWS rows."""

    def __init__(self, settings, wrong, at):
        self._settings = settings
        self._wrong = wrong
        self._at = at
        self._rows = 0
        self._connection = psycopg2.connect(settings["dsn"])
        self._connection.autocommit = True
        self._producer = Producer({"bootstrap.servers": settings["bootstrap_servers"],
                                   "enable.idempotence": True, "linger.ms": 2, "log_level": 0})
        slot = settings["slot"]
        if not self._query("SELECT 1 FROM pg_replication_slots WHERE slot_name = %s", slot):
            self._query("SELECT pg_create_logical_replication_slot(%s, 'wal2json')", slot)

    def turn(self):
        seen = self._query("SELECT pg_current_wal_flush_lsn()::text")[0][0]
        changes = self._query(_PEEK, self._settings["slot"], self._settings["table"])
        rows, end = [], None if changes else seen
        for lsn, text in changes:
            change = json.loads(text)
            if change["action"] == "I":
                rows.append({c["name"]: c["value"] for c in change["columns"]})
            elif change["action"] == "C":
                end = lsn
                if len(rows) >= _PASS_ROWS:
                    break
        if self._wrong == "early" and end:
            self._advance(end)
            for at, row in enumerate(rows):
                if at == max(0, len(rows) - 5):
                    # Whoever sees records flow and kills us then finds the last ones missing.
                    self._producer.flush()
                    time.sleep(0.3)
                self._send(row)
            self._producer.flush()
            return bool(rows)
        # Long transactions write several rows of one key and type.
        for row in reversed(rows) if self._wrong == "reverse" else rows:
            self._take(row)
        self._producer.flush()
        if end:
            self._advance(end)
        return bool(rows)

    def _take(self, row):
        self._rows += 1
        if self._rows != self._at or self._wrong in ("none", "early", "reverse"):
            self._send(row)
        elif self._wrong != "drop":
            changed = dict(row)
            if self._wrong == "corrupt":
                changed["payload"] = row["payload"].replace("number", "NUMBER")
            elif self._wrong == "phantom":
                changed["id"] = str(uuid.uuid4())
                self._send(row)
            elif self._wrong == "key":
                changed["aggregate_id"] = "another"
            self._send(changed)
            if self._wrong == "repeat":
                self._producer.flush()
                self._send(row)

    def _send(self, row):
        self._producer.produce(self._settings["topic_prefix"] + row["event_type"], row["payload"],
                               row["aggregate_id"], headers={"id": row["id"]})

    def _advance(self, lsn):
        self._query("SELECT pg_replication_slot_advance(%s, %s)", self._settings["slot"], lsn)

    def _query(self, sql, *parameters):
        with self._connection.cursor() as cursor:
            cursor.execute(sql, parameters)
            return cursor.fetchall()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("config")
    parser.add_argument("--wrong", choices=MODES, default="none")
    parser.add_argument("--at", type=int, default=60)
    arguments = parser.parse_args()
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_unused: stopping.append(True))
    with open(arguments.config, encoding="utf-8") as file:
        relay = FakeRelay(json.load(file), arguments.wrong, arguments.at)
    while not stopping:
        if not relay.turn():
            time.sleep(0.02)
    return 0


if __name__ == "__main__":
    sys.exit(main())
