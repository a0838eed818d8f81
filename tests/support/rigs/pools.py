"""Shows whether the sessions of a PgBouncer's pool stay as the application has them."""

import contextlib

import psycopg2

from support.servers.pgbouncer import POOL_SIZE

SESSION_STATE = """
SELECT name || ' = ' || setting FROM pg_settings
  WHERE name NOT LIKE 'plpgsql.%' AND name <> 'effective_wal_level'
UNION SELECT 'prepared ' || name FROM pg_prepared_statements
UNION SELECT 'cursor ' || name FROM pg_cursors
UNION SELECT 'listens to ' || pg_listening_channels()
UNION SELECT 'advisory lock' FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()
UNION SELECT 'temporary ' || relname FROM pg_class WHERE relnamespace = pg_my_temp_schema()
UNION SELECT 'temporary slot' FROM pg_replication_slots WHERE active_pid = pg_backend_pid()
UNION SELECT 'role ' || current_user"""


class Pool:
    """The pool of one database, whose settings differ from those that Outrider wants."""

    def __init__(self, cluster, pooler, dbname, role=None, size=POOL_SIZE):
        self._size = size
        for setting in ("statement_timeout = '5min'", "synchronous_commit = off"):
            cluster.query(f"ALTER DATABASE {dbname} SET {setting}")
        self.dsn = cluster.dsn(dbname, role, port=pooler.port)
        self._before = self._state()

    def _state(self):
        """Open transactions hold every session of the pool at once."""
        state = set()
        with contextlib.ExitStack() as stack:
            for _ in range(self._size):
                connection = psycopg2.connect(self.dsn, application_name="shop")
                stack.callback(connection.close)
                stack.callback(connection.rollback)
                cursor = connection.cursor()
                cursor.execute(SESSION_STATE)
                state |= {line for (line,) in cursor.fetchall()}
        return state

    def check(self, after):
        assert self._state() - self._before == set(), f"left in a pooled session by {after}"
