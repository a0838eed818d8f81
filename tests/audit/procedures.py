"""The manual's procedures on the table, the slot or the configuration, as an operator runs them.

The relay may be running or not, and the slot may be lost. An operator whom a command refuses goes
no further. Each procedure notes in the ledger which rows it has removed.
"""

import contextlib
import threading

from support.rigs.neighbours import outrider
from support.rigs.procedures import BY_TIME, partition, swap_sql
from support.rigs.published import plain
from support.rigs.receipts import PLAIN
from support.rigs.recovering import PATIENCE_S, drop_sql
from support.servers import successors

STATEMENTS = {
    "add a column": "ALTER TABLE outbox ADD note text",
    "rewrite": "ALTER TABLE outbox ADD salt float8 DEFAULT random()",
    "truncate": "TRUNCATE outbox",
    "erase a customer": "DELETE FROM outbox WHERE aggregate_id = 'k1'",
    "purge": "DELETE FROM outbox",
    "drop an old partition": "DROP TABLE past",
    "detach the present partition": "ALTER TABLE outbox DETACH PARTITION present",
}
_ON_TENANTS = ("add_a_tenant", "rename_a_tenant", "drop_a_tenant", "exclude_a_tenant")
PROCEDURES = (
    *STATEMENTS,
    "swap",
    "vacuum_full",
    "publish_again",
    "convert_the_key",
    "change_the_filter",
    "add_a_table",
    "change_the_guarantee",
    "change_the_broker",
    "run_init",
    "partition",
    "rename",
    "add_a_child",
    "convert_the_time",
    "change_the_plugin",
    "turn_receipts_off_and_on",
    "reinstall",
    "poll_and_return",
    "move_to_a_new_server",
    "replay_elsewhere",
    *_ON_TENANTS,
)
#: The other procedures get the table that `init` makes.
LAYOUTS = {
    "drop an old partition": BY_TIME,
    "detach the present partition": BY_TIME,
    "poll_and_return": PLAIN,
    **dict.fromkeys(_ON_TENANTS, f"{PLAIN}; CREATE SCHEMA t_a; {plain(table='t_a.outbox')}"),
}

_NOTING_REMOVED_ROWS = """LOCK outbox;
CREATE TEMP TABLE had ON COMMIT DROP AS {before}; {statement};
UPDATE ledger SET was_removed = true WHERE token IN (TABLE had EXCEPT ({after}))"""


def _settings(*settings):
    return [word for setting in settings for word in ("--set", setting)]


class Operator:
    """Writers insert into the last of `tables`, and hold `writers` for each transaction."""

    def __init__(self, r, procedure, servers):
        self.r, self._procedure, self._servers = r, procedure, servers
        self.tables = ["outbox"]
        self.writers = threading.Lock()
        self.was_refused = False
        self.transcript = ""
        if procedure in _ON_TENANTS:
            r.configure({"outbox": {"tables": ["public.outbox", "t_*.outbox"]}})
            self.tables.append("t_a.outbox")

    def follow_procedure(self):
        if self._procedure in STATEMENTS:
            self._migrate(STATEMENTS[self._procedure])
        else:
            getattr(self, f"_{self._procedure}")()

    def tokens_sql(self):
        return " UNION ".join(f"SELECT payload::text FROM {table}" for table in self.tables)

    def command(self, *words):
        done = outrider(*words, "-c", self.r.relay.config_path, code=None)
        self.transcript += f"$ outrider {' '.join(words)}\n{done.stdout}{done.stderr}"
        return done.returncode

    def _succeeds(self, *words):
        self.was_refused = self.command(*words) != 0
        return not self.was_refused

    def _as_administrator(self):
        return "--dsn", self.r.cluster.dsn(self.r.dbname)

    def _migrate(self, statement, tables=None):
        before = self.tokens_sql()
        self.tables = tables or self.tables
        self.r.sql(
            _NOTING_REMOVED_ROWS.format(before=before, statement=statement, after=self.tokens_sql())
        )

    @contextlib.contextmanager
    def _stopped(self):
        was_running = self.r.relay.running()
        if was_running:
            self.r.stop()
        yield self.r
        if was_running:
            self.r.start(timeout_s=PATIENCE_S)

    def _swap(self):
        self._migrate(swap_sql(self.r))

    def _vacuum_full(self):
        self.r.sql("VACUUM FULL outbox")

    def _publish_again(self):
        for (name,) in self.r.sql("SELECT pubname FROM pg_publication"):
            alter = f"ALTER PUBLICATION {name}"
            self._migrate(f"{alter} DROP TABLE outbox; {alter} ADD TABLE outbox")

    def _convert_the_key(self):
        with self._stopped():
            self._migrate("ALTER TABLE outbox ALTER id TYPE text USING replace(id::text, '-', '')")

    def _change_the_filter(self):
        with self._stopped() as r:
            r.configure({"filter": {"exclude": ["audit"]}, "cleanup": {"other_slots": []}})

    def _add_a_table(self):
        with self._stopped() as r:
            r.sql("CREATE TABLE second (LIKE outbox INCLUDING ALL)")
            r.configure({"outbox": {"tables": ["public.outbox", "public.second"]}})
            self._run_init()

    def _change_the_guarantee(self):
        with self._stopped() as r:
            was_exact = r.pipeline["delivery"].get("guarantee") == "exactly_once"
            guarantee = "at_least_once" if was_exact else "exactly_once"
            r.configure({"delivery": {"guarantee": guarantee}})

    def _change_the_broker(self):
        with self._stopped() as r:
            if self._succeeds("forget-position"):
                r.configure({"delivery": {"position_topic": f"{r.topic}.positions"}})

    def _run_init(self):
        self.r.init()

    def _partition(self):
        partition(self.r)

    def _rename(self):
        with self.writers, self._stopped() as r:
            self._migrate("ALTER TABLE outbox RENAME TO events", ["events"])
            r.configure({"outbox": {"tables": ["public.events"]}}).init()

    def _add_a_child(self):
        self.r.sql(
            "CREATE TABLE child (LIKE outbox INCLUDING ALL); ALTER TABLE child INHERIT outbox"
        )
        self.tables = ["outbox", "child"]

    def _convert_the_time(self):
        with self._stopped():
            self._migrate("ALTER TABLE outbox ALTER created_at TYPE timestamptz(3)")

    def _change_the_plugin(self):
        former = self.r.pipeline["source"]["plugin"]
        other = {"pgoutput": "wal2json", "wal2json": "pgoutput"}[former]
        take_over = (
            "take-over",
            "--set",
            f"source.plugin={other}",
            "--settle",
            "0",
            *self._as_administrator(),
        )
        # Without a running relay the slot never reaches the new publication.
        patience = PATIENCE_S if self.r.relay.running() else 10
        if self._succeeds(*take_over, "--prepare", "--timeout", str(patience)):
            with self._stopped() as r:
                assert self._succeeds(*take_over, "--apply")
                r.configure({"source": {"plugin": other}})

    def _turn_receipts_off_and_on(self):
        usual = self.r.pipeline["delivery"]["on_missed_rows"]
        for receipts, on_missed_rows in (("off", "report"), ("auto", usual)):
            with self._stopped() as r:
                r.configure({"delivery": {"receipts": receipts, "on_missed_rows": on_missed_rows}})
                r.init()

    def _reinstall(self):
        """These are the steps for a new name of the slot or the database."""
        with self.writers, self._stopped() as r:
            if self._succeeds("run", "--until-idle") and self._succeeds("forget-position"):
                assert self._succeeds("teardown", "--yes", *self._as_administrator())
                r.init()

    def _poll_and_return(self):
        with self.writers, self._stopped() as r:
            r.init(
                *_settings(
                    "source.mode=polling",
                    "delivery.on_missed_rows=report",
                    "delivery.guarantee=at_least_once",
                )
            )
            if self._succeeds("change-over", "--to", "polling"):
                r.init()
                assert self._succeeds("change-over", "--to", "wal")

    def _move_to_a_new_server(self):
        was_running = self.r.relay.running()
        with self.writers, self._stopped() as r:
            # The manual demands a drain where rows are deleted at once, and then --force.
            deletes = r.sql("SELECT 1 FROM ledger WHERE was_removed")
            if deletes and not self._succeeds("run", "--until-idle"):
                return
            new = successors.restored_dump(r.cluster, r.dbname, r.slot)
            r.sql(drop_sql(r.slot))
            r.cluster = self._servers.enter_context(new)
            r.reconnect()
            r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot)}})
            force = ["--force"] if deletes else []
            assert self._succeeds("adopt", "--apply", *force, *self._as_administrator())
            if was_running or deletes:
                self.command("repair", "--apply")

    def _replay_elsewhere(self):
        """A second destination gets a slot and a snapshot, and is removed again."""
        r = self.r
        r.kafka.create_topics(f"{r.topic}-other", partitions=1)
        other = _settings(
            f"source.slot={r.slot}_other",
            f"route.topic={r.topic}-other",
            "source.snapshot=only",
            "source.create_slot=true",
            "delivery.on_missed_rows=report",
            "http.listen=",
            "control.socket=",
            "cleanup.retention_ms=0",
        )
        r.init(*other)
        assert self._succeeds("run", *other)
        assert self._succeeds("teardown", "--yes", *other, *self._as_administrator())

    def _add_a_tenant(self):
        self.r.sql("CREATE SCHEMA t_b; CREATE TABLE t_b.outbox (LIKE outbox INCLUDING ALL)")
        self.tables = [*self.tables, "t_b.outbox"]

    def _rename_a_tenant(self):
        with self.writers:
            self._migrate("ALTER SCHEMA t_a RENAME TO t_b", ["outbox", "t_b.outbox"])

    def _drop_a_tenant(self):
        with self.writers:
            self._migrate("DROP SCHEMA t_a CASCADE", ["outbox"])

    def _exclude_a_tenant(self):
        with self.writers, self._stopped() as r:
            if self._succeeds("run", "--until-idle"):
                self.tables = ["outbox"]
                r.configure({"outbox": {"exclude_tables": ["t_a.outbox"]}}).init()
