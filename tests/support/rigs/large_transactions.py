"""Seeded workloads of interleaved large transactions, and the events that each must produce."""

import itertools
import json
import random

from support.rigs.published import plain

#: A few hundred rows then make a transaction large.
SETTINGS = {
    "max_slot_wal_keep_size": "10GB",
    "logical_decoding_work_mem": "64kB",
    "max_prepared_transactions": 5,
}
OUTBOXES = ("outbox", "second")
TABLES = f"""{plain()}; {plain(table="second")}; CREATE TABLE bulk (filler text);
  ALTER TABLE bulk ALTER filler SET STORAGE EXTERNAL;
  ALTER TABLE outbox ALTER payload SET STORAGE EXTERNAL"""
TOASTED = "INSERT INTO bulk VALUES (repeat('x', 100000))"
SUSPENSIONS = "outbox_streaming_suspensions_total"


def events(first, last=None, part=0):
    payloads = f"generate_series({first}, {last or first})"
    return f"INSERT INTO outbox (part, payload) SELECT {part}, {payloads}"


def expect(rig, values):
    rig.wait_confirmed(60)
    rig.expect(values)


def bulk(rows):
    return f"INSERT INTO bulk SELECT 'x' FROM generate_series(1, {rows})"


def message(payload):
    event = {"id": payload, "aggregate_id": "k", "event_type": "made", "payload": payload}
    return f"SELECT pg_logical_emit_message(true, 'outrider', '{json.dumps(event)}')"


class _Transaction:
    def __init__(self, cursor):
        self.run = cursor.execute
        self.events = []
        self.savepoints = []  # How many events there were at each.
        self.written = set()
        self.altered = set()
        self.prepared = None
        self.run("BEGIN; SET LOCAL lock_timeout = '60s'")


class Workloads:
    """One thread drives all sessions, so `expected` has the payloads in commit order."""

    def __init__(self, cluster, dbname):
        self.expected = []
        self._cursors = [cluster.connect(dbname).cursor() for _ in range(3)]
        self._numbers = itertools.count(1)
        self._open = {}
        self._chance = random.Random()

    def run(self, seed, kill):
        """Every fourth seed has messages, and every third calls kill() in its middle."""
        self._chance.seed(seed)
        steps = {self._events: 6, self._bulk: 5, self._savepoint: 4, self._leave_savepoint: 4}
        steps |= {self._ddl: 1, self._end: 2, self._message: int(seed % 4 == 0)}
        kill_at = self._chance.randrange(10, 50) if seed % 3 == 0 else None
        for number in range(60):
            cursor = self._chance.choice(self._cursors)
            if cursor not in self._open:
                self._open[cursor] = _Transaction(cursor)
            one = self._open[cursor]
            (step,) = self._chance.choices(list(steps), list(steps.values()))
            (self._end if one.prepared else step)(one)
            if number == kill_at:
                kill()
        while self._open:
            self._end(self._chance.choice(list(self._open.values())))

    def _others(self, one):
        return [other for other in self._open.values() if other is not one]

    def _events(self, one):
        table = self._chance.choice(OUTBOXES)
        if any(table in other.altered for other in self._others(one)):
            return
        count, filler = self._chance.choice([(1, 0), (3, 0), (40, 0), (2, 9_000)])
        payloads = [str(next(self._numbers)) for _ in range(count)]
        one.run(
            f"INSERT INTO {table} (payload) SELECT unnest(%s) || repeat(' ', {filler})", (payloads,)
        )
        one.events += payloads
        one.written.add(table)

    def _message(self, one):
        payload = next(self._numbers)
        one.run(message(payload))
        one.events.append(str(payload))

    def _bulk(self, one):
        one.run(self._chance.choices([bulk(600), TOASTED, bulk(4_200)], [8, 2, 1])[0])

    def _savepoint(self, one):
        one.run(f"SAVEPOINT s{len(one.savepoints)}")
        one.savepoints.append(len(one.events))

    def _leave_savepoint(self, one):
        if not one.savepoints:
            return
        depth = self._chance.randrange(len(one.savepoints))
        if self._chance.random() < 0.6:
            one.run(f"ROLLBACK TO s{depth}")
            del one.events[one.savepoints[depth] :]
        one.run(f"RELEASE s{depth}")
        del one.savepoints[depth:]

    def _ddl(self, one):
        table = self._chance.choice(OUTBOXES)
        if any(table in other.written | other.altered for other in self._others(one)):
            name = f"scratch_{next(self._numbers)}"
            one.run(f"CREATE TABLE {name} AS SELECT generate_series(1, 600); DROP TABLE {name}")
            return
        change = self._chance.choice(["ADD IF NOT EXISTS extra int", "DROP IF EXISTS extra"])
        one.run(f"ALTER TABLE {table} {change}")
        one.altered.add(table)

    def _end(self, one):
        if not one.prepared and self._chance.random() < 0.2:
            one.prepared = f"'p{next(self._numbers)}'"
            one.run(f"PREPARE TRANSACTION {one.prepared}")
            return
        verb = "COMMIT" if self._chance.random() < 0.8 else "ROLLBACK"
        one.run(f"{verb} PREPARED {one.prepared}" if one.prepared else verb)
        if verb == "COMMIT":
            self.expected += one.events
        self._open = {cursor: other for cursor, other in self._open.items() if other is not one}
