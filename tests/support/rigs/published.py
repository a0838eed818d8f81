"""An outbox that `init` has prepared, whose relay has only the role and grants that `init` gave."""

import re

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.installation import leaving_older_rows
from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_OK
from support.rigs.rig import Rig, merged
from support.rigs.timers import SHORT_TIMERS

#: The table can be polled too.
COLUMNS = """(
  id uuid NOT NULL DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload text,
  created_at {time}, part int NOT NULL DEFAULT 0, PRIMARY KEY (id, part),
  number bigint NOT NULL GENERATED ALWAYS AS IDENTITY, attempts int NOT NULL DEFAULT 0,
  processed_at timestamptz, retry_after timestamptz, last_error text)"""
NOW = "timestamptz DEFAULT clock_timestamp()"
CLEANING = {"cleanup": {"retention_ms": 1_000}}
MARKER = "marker"


def plain(time=NOW, table="outbox"):
    return f"CREATE TABLE {table} {COLUMNS.format(time=time)}"


def partitioned(time=NOW):
    return f"{plain(time)} PARTITION BY LIST (part); CREATE TABLE child PARTITION OF outbox DEFAULT"


class InitRig(Rig):
    """`sql` runs as the superuser, before `init`. The role has the name of the slot."""

    runs_init = True

    def __init__(self, cluster, kafka, sql, *, over=None, trigger=True, receipts=True, **options):
        own = {"create_slot": False, "create_publication": False}
        over = merged(merged(SHORT_TIMERS, {"source": own}), over or {})
        super().__init__(cluster, kafka, table=None, over=over, tell=True, **options)
        self._trigger = trigger
        self._receipts = receipts
        self.sql(f"DROP SCHEMA IF EXISTS outrider CASCADE; {sql}")
        self.configure({"source": {"dsn": cluster.dsn(self.dbname, self.slot)}})

    def configure(self, over):
        """From the next start on."""
        self.pipeline = merged(self.pipeline, over)
        self.relay.config["pipelines"] = [self.pipeline]
        socket_in(self.relay)
        return self

    def init(self, *more):
        flags = ["--apply", "--role", self.slot, "--dsn", self.cluster.dsn(self.dbname), *more]
        flags += [] if self._trigger else ["--no-event-trigger"]
        outrider("init", "-c", self.relay.config_path, *leaving_older_rows(self.pipeline), *flags)
        if not self._receipts:  # As after the `init` of a release that knew none.
            tables = "outrider.receipts, outrider.receipt_tables, outrider.receipt_pipelines"
            self.sql(f"DROP TABLE IF EXISTS {tables}")
        return self

    def close(self):
        super().close()
        if self.cluster.running():
            self.cluster.query(f"DROP ROLE IF EXISTS {self.slot}")

    def write(self, *payloads, table="outbox", **columns):
        """One transaction for each. The values of `columns` are SQL."""
        for payload in payloads:
            names, values = ", ".join(["payload", *columns]), ", ".join(["%s", *columns.values()])
            self.sql(f"INSERT INTO {table} ({names}) VALUES ({values})", (payload,))

    def left(self, table="outbox", where="true"):
        rows = self.sql(f"SELECT left(payload, 40) FROM {table} WHERE {where} ORDER BY 1")
        return [payload for (payload,) in rows if payload != MARKER]

    def arrived(self):
        return [value for value in self.values() if value != MARKER]

    def stop(self):
        self.wait_confirmed(60)
        assert self.relay.stop() == EXIT_OK
        wait_until(lambda: not self.slot_state()["active"], 30, "the slot to be free")

    def wait_first_round(self):
        """Until the first clean-up round has ended, which may be before start() returns."""

        def ended():
            return "\noutbox_cleanup_age_seconds" in self.relay.get("/metrics", timeout_s=20)[1]

        wait_until(ended, 60, "a round of the clean-up", 0.1)

    def wait_cleaned(self, table="outbox", **columns):
        """Until the clean-up has removed a row that is newer than all others."""
        ((last,),) = self.sql(f"SELECT coalesce(max(number), 0) FROM {table}")
        markers = f"SELECT count(*) FROM {table} WHERE number > {last}"
        written = []

        def one_is_gone():
            assert self.relay.running(), self.relay.log_text()[-3000:]
            written.append(self.write(MARKER, table=table, **columns))
            return self.sql(markers)[0][0] < len(written)

        wait_until(one_is_gone, 40, "the clean-up to remove a new row", 0.3)

    def obstacles(self):
        """{reason: message and remedy}, as the status has them."""
        status = obeyed(self.relay, "status")["pipelines"][0]
        found = status["cleanup_blocked"]["first"]
        return {each["reason"]: f"{each['message']}; {each['hint']}" for each in found}

    def blocked(self):
        """The reasons that the metrics give."""
        return {
            re.search(r'reason="(\w+)"', sample)[1]
            for sample, value in self.relay.metrics().items()
            if sample.startswith("outbox_cleanup_blocked{") and value > 0
        }

    def wait_blocked(self, *reasons):
        """Until the metrics give just these reasons and the status agrees; returns its texts."""

        def told():
            texts = self.obstacles() if self.blocked() == set(reasons) else None
            return [texts] if texts is not None and set(texts) == set(reasons) else None

        return wait_until(told, 40, f"the clean-up to report {reasons}", 0.2)[0]
