"""Polled tables that get nothing but what init gives, and relays with the role that init makes."""

import json
import subprocess

from support.cleanup import wait_until
from support.rigs.control import socket_in
from support.rigs.installation import leaving_older_rows
from support.rigs.relay import binary, environment
from support.rigs.rig import Rig, merged
from support.rigs.sink_rig import SinkRig

ROLE = "init_poller"
PATIENCE_S = 60
#: More than the topic of limit_size() takes, also when it is compressed.
TOO_LARGE = "(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 400))"
#: The columns from which a record is made.
EVENT = """
  aggregate_type text DEFAULT 'order', aggregate_id text DEFAULT 'k',
  event_type text DEFAULT 'made', payload text"""
UUID_EVENT = "id uuid PRIMARY KEY DEFAULT gen_random_uuid()," + EVENT
BOOKKEEPING = """
  created_at timestamptz NOT NULL DEFAULT now(), attempts integer NOT NULL DEFAULT 0,
  processed_at timestamptz, retry_after timestamptz, last_error text"""
NUMBERED = f"CREATE TABLE outbox ({UUID_EVENT}, {BOOKKEEPING}, number bigserial)"
_BASE = {
    "source": {"mode": "polling", "polling": {"interval_ms": 100}},
    "dead_letters": {"max_attempts": 2, "retry_first_ms": 100, "retry_max_ms": 200},
}


class _ByInit:
    """`ddl` runs before init; without it init makes the table."""

    runs_init = True

    def __init__(self, cluster, broker, ddl=None, *, init=(), over=None, **options):
        over = merged(_BASE, over or {})
        super().__init__(cluster, broker, table=None, tell=True, over=over, **options)
        self.pipeline["source"]["dsn"] = cluster.dsn(self.dbname, user=ROLE)
        socket_in(self.relay)
        if ddl:
            self.sql(ddl)
        if init is not None:
            done = self.init(*init)
            assert done.returncode == 0, done.stdout + done.stderr

    def outrider(self, *words):
        return subprocess.run(
            [binary(), *words, "-c", self.relay.config_path],
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
            env=environment(),
        )

    def init(self, *words):
        admin = self.cluster.dsn(self.dbname)
        words = (*leaving_older_rows(self.pipeline), *words)
        return self.outrider("init", "--dsn", admin, "--role", ROLE, "--apply", *words)

    def doctor_failures(self, name="test"):
        checks = json.loads(self.outrider("doctor", "--json", "--pipeline", name).stdout)["checks"]
        return [check for check in checks if check["verdict"] == "fail"]

    def polling_check(self):
        checks = json.loads(self.outrider("doctor", "--json").stdout)["checks"]
        return next(check for check in checks if check["number"] == 43)

    def follow_doctor(self, finding):
        """Run the statement that doctor advises for this finding."""
        check = self.polling_check()
        assert finding in check["found"], check
        self.sql(check["fix"]["text"])

    def logs(self, words):
        wait_until(lambda: words in self.relay.log_text(), PATIENCE_S, f"the log to say {words}")

    def until(self, query, wanted):
        """Wait until the query gives these rows."""
        wait_until(lambda: self.sql(query) == wanted, PATIENCE_S, f"{query} to give {wanted}")

    def drained(self, table="outbox", waiting="processed_at IS NULL"):
        self.until(f"SELECT count(*) FROM {table} WHERE {waiting}", [(0,)])

    def holders(self, also="true"):
        """The relays' sessions that hold a batch, as [(pid,)]."""
        return self.sql(
            "SELECT DISTINCT pid FROM pg_stat_activity JOIN pg_locks USING (pid) WHERE"
            f" datname = current_database() AND locktype = 'advisory' AND {also}"
        )


class InitRig(_ByInit, Rig):
    def limit_size(self, size=5_000):
        """From the relay's next start on, the topic refuses TOO_LARGE."""
        self.kafka.admin.alter_topic(self.topic, {"max.message.bytes": size})


class InitSinkRig(_ByInit, SinkRig):
    pass
