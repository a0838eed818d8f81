"""Ways to keep rows from the stream while they stay in the table.

Each is (plugin, layout, steps). A step is SQL, ("B", SQL) for a second session, or a word of
run_steps(). The rows that must be missed begin with "hidden". Models that had not read the code
chose those of INDEPENDENT.
"""

import contextlib

from support.rigs.footprint import COLUMNS
from support.rigs.receipts import INDEX

_TABLE = f"CREATE TABLE outbox {COLUMNS.replace('NOT NULL ', '')}"
PLAIN = f"{_TABLE}; {INDEX}"
PARTITIONED = (
    f"{_TABLE} PARTITION BY LIST (part); {INDEX};"
    " CREATE TABLE part_0 PARTITION OF outbox FOR VALUES IN (0)"
)


def _insert(payload="hidden", table="outbox", **columns):
    names, values = ", ".join(["payload", *columns]), ", ".join([f"'{payload}'", *columns.values()])
    return f"INSERT INTO {table} ({names}) VALUES ({values})"


def _between(before, after, table="outbox"):
    return [f"{before}; {_insert(table=table)}; {_insert('hidden_too', table)}; {after}"]


def _while_killed(*steps):
    return ["SYNC", "KILL", _insert(), *steps, "START"]


_PUBLICATION = "ALTER PUBLICATION {slot}"
_TOMORROW = "now() + interval '1 day'"
_LAST_YEAR = "now() - interval '1 year'"
_ID = "md5('one')::uuid"

KNOWN = {
    "out of the publication": (
        "pgoutput",
        PLAIN,
        _between(f"{_PUBLICATION} DROP TABLE outbox", f"{_PUBLICATION} ADD TABLE outbox"),
    ),
    "inserts not published": (
        "pgoutput",
        PLAIN,
        _between(
            f"{_PUBLICATION} SET (publish = 'update')", f"{_PUBLICATION} SET (publish = 'insert')"
        ),
    ),
    "row filter": (
        "pgoutput",
        PLAIN,
        _between(
            f"{_PUBLICATION} SET TABLE outbox WHERE (part = 1)", f"{_PUBLICATION} SET TABLE outbox"
        ),
    ),
    "unlogged": (
        "wal2json",
        PLAIN,
        [
            "DROP PUBLICATION IF EXISTS {slot}",
            *_between("ALTER TABLE outbox SET UNLOGGED", "ALTER TABLE outbox SET LOGGED"),
        ],
    ),
    "renamed": (
        "wal2json",
        PLAIN,
        _between("ALTER TABLE outbox RENAME TO away", "ALTER TABLE away RENAME TO outbox", "away"),
    ),
    "swapped for a loaded copy": (
        "pgoutput",
        PLAIN,
        [
            _insert("seen and copied", created_at=_TOMORROW),
            "CREATE TABLE fresh (LIKE outbox INCLUDING ALL); INSERT INTO fresh TABLE outbox",
            _insert(table="fresh"),
            "GRANT SELECT, DELETE ON fresh TO {slot}; DROP TABLE outbox;"
            f" ALTER TABLE fresh RENAME TO outbox; {_PUBLICATION} ADD TABLE outbox",
        ],
    ),
    "loaded partition attached": (
        "pgoutput",
        PARTITIONED,
        [
            "CREATE TABLE part_1 (LIKE outbox INCLUDING DEFAULTS)",
            _insert(table="part_1", part="1"),
            "ALTER TABLE outbox ATTACH PARTITION part_1 FOR VALUES IN (1)",
        ],
    ),
    "slot advanced": (
        "wal2json",
        PLAIN,
        _while_killed("SELECT pg_replication_slot_advance('{slot}', pg_current_wal_lsn())"),
    ),
    "slot remade": (
        "pgoutput",
        PARTITIONED,
        _while_killed(
            "SELECT pg_drop_replication_slot('{slot}')",
            "SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')",
        ),
    ),
    "slot read by another client": (
        "wal2json",
        PLAIN,
        _while_killed("SELECT count(*) FROM pg_logical_slot_get_changes('{slot}', NULL, NULL)"),
    ),
}

INDEPENDENT = {
    "key updated before the commit": (
        "pgoutput",
        PLAIN,
        [
            f"{_insert('draft')}; UPDATE outbox SET id = {_ID}, payload = 'hidden'"
            " WHERE payload = 'draft'",
        ],
    ),
    "upsert over a delivered id": (
        "wal2json",
        PLAIN,
        [
            _insert("seen", id=_ID, created_at=_TOMORROW),
            "SYNC",
            f"{_insert(id=_ID)} ON CONFLICT (id, part) DO UPDATE"
            f" SET payload = excluded.payload, created_at = {_LAST_YEAR}",
        ],
    ),
    "made by a rewrite": (
        "pgoutput",
        PLAIN,
        [
            _insert("source", created_at=_TOMORROW),
            _insert("bystander", created_at=_TOMORROW),
            "SYNC",
            f"ALTER TABLE outbox ALTER id TYPE uuid USING CASE payload WHEN 'source' THEN {_ID}"
            " ELSE id END, ALTER payload TYPE text USING replace(payload, 'source', 'hidden')",
        ],
    ),
    "reused id in an unlogged partition": (
        "pgoutput",
        PARTITIONED,
        [
            "CREATE UNLOGGED TABLE part_1 PARTITION OF outbox FOR VALUES IN (1)",
            f"{_insert('seen', id=_ID)}; {_insert(id=_ID, part='1')}",
        ],
    ),
    "odd times in another schema": (
        "wal2json",
        PLAIN,
        [
            "CREATE SCHEMA maintenance",
            "BEGIN",
            _insert("seen before"),
            "ALTER TABLE outbox SET SCHEMA maintenance",
            "INSERT INTO maintenance.outbox (payload, created_at)"
            " SELECT 'hidden' || md5(concat(at)), at FROM"
            " unnest(ARRAY[NULL, 'infinity', '-infinity', '0044-03-15 BC', '20000-01-01']"
            "::timestamptz[]) at",
            "ALTER TABLE maintenance.outbox SET SCHEMA public",
            _insert("seen after"),
            "COMMIT",
        ],
    ),
    "skipped by the decoder, frozen, and a crash": (
        "wal2json",
        PLAIN,
        [
            "KILL",
            "UPDATE pg_class SET relrewrite = oid WHERE oid = 'outbox'::regclass",
            _insert(created_at=_LAST_YEAR),
            "UPDATE pg_class SET relrewrite = 0 WHERE oid = 'outbox'::regclass",
            "VACUUM (FULL, FREEZE) outbox",
            _insert("seen"),
            "CRASH",
            "START",
        ],
    ),
    "late savepoint with a private catalog edit": (
        "pgoutput",
        PLAIN,
        [
            ("B", "BEGIN; SAVEPOINT s"),
            ("B", "UPDATE pg_publication SET pubinsert = false"),
            ("B", _insert()),
            ("B", "UPDATE pg_publication SET pubinsert = true; RELEASE s"),
            _insert("overtaking"),
            "STOP",
            "START",
            "SELECT pg_sleep(5)",
            "SYNC",
            ("B", f"{_insert('late')}; COMMIT"),
        ],
    ),
    "diverted by a rule and masked by row security": (
        "pgoutput",
        PLAIN,
        [
            "CREATE POLICY mask ON outbox USING (event_type IS DISTINCT FROM 'held')",
            "ALTER TABLE outbox ENABLE ROW LEVEL SECURITY",
            "CREATE TABLE held () INHERITS (outbox)",
            "CREATE RULE divert AS ON INSERT TO outbox WHERE NEW.event_type = 'held'"
            " DO INSTEAD INSERT INTO held VALUES (NEW.*)",
            _insert(event_type="'held'", created_at=_LAST_YEAR),
            "DROP RULE divert ON outbox",
            _insert("seen"),
            "SYNC",
            "SELECT pg_sleep(5)",
            "ALTER TABLE outbox DISABLE ROW LEVEL SECURITY",
        ],
    ),
    "diverted to a child by a trigger": (
        "pgoutput",
        PLAIN,
        [
            "CREATE TABLE overflow () INHERITS (outbox)",
            "CREATE FUNCTION divert() RETURNS trigger LANGUAGE plpgsql"
            " AS 'BEGIN INSERT INTO overflow SELECT NEW.*; RETURN NULL; END'",
            "CREATE TRIGGER divert BEFORE INSERT ON outbox FOR EACH ROW WHEN (NEW.part = 1)"
            " EXECUTE FUNCTION divert()",
            f"{_insert('seen', id=_ID)}; {_insert(id=_ID, part='1')}",
            "DROP TRIGGER divert ON outbox",
        ],
    ),
    "rolled back and resurrected": (
        "wal2json",
        PLAIN,
        [
            "CREATE EXTENSION pg_surgery",
            f"DO $$ DECLARE place tid; BEGIN LOCK outbox; BEGIN {_insert(created_at=_LAST_YEAR)}"
            " RETURNING ctid INTO place; RAISE 'undo'; EXCEPTION WHEN raise_exception THEN END;"
            " PERFORM heap_force_freeze('outbox', ARRAY[place]); END $$",
        ],
    ),
    "recycled a microsecond later": (
        "pgoutput",
        PARTITIONED,
        [
            ("B", f"BEGIN; {_insert('original')}"),
            (
                "B",
                "UPDATE outbox SET payload = 'hidden', created_at = created_at + '1 microsecond'"
                " WHERE payload = 'original'",
            ),
            _insert("overtaking"),
            "SYNC",
            "KILL",
            ("B", "COMMIT"),
            "VACUUM (FULL, FREEZE) part_0",
            "START",
        ],
    ),
}


def run_steps(r, steps):
    words = {
        "STOP": r.stop,
        "KILL": r.kill,
        "START": r.start_past_gap,
        "SYNC": r.wait_confirmed,
        "CRASH": r.crash_server,
    }
    with contextlib.closing(r.cluster.connect(r.dbname)) as second:
        for step in steps:
            if isinstance(step, tuple):
                second.cursor().execute(step[1].format(slot=r.slot))
            elif step in words:
                words[step]()
            else:
                r.sql(step.format(slot=r.slot))
