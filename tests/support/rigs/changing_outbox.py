"""An outbox whose schema changes, with the clean-up on, and the gaps that its relay reports."""

import json
import re
import time
from dataclasses import dataclass

from support.cleanup import wait_until
from support.rigs.rig import Rig, merged
from support.rigs.shipped_sql import run_file
from support.rigs.timers import SHORT_TIMERS

# Rows are older than the retention from the start, so only being unpublished protects them.
COLUMNS = """(id uuid NOT NULL DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
  aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload text,
  part int NOT NULL DEFAULT 0, PRIMARY KEY (id, part),
  created_at timestamptz NOT NULL DEFAULT clock_timestamp() - interval '1 hour')"""
PLAIN = f"CREATE TABLE outbox {COLUMNS}"
PARTITIONED = f"{PLAIN} PARTITION BY LIST (part); CREATE TABLE child PARTITION OF outbox DEFAULT"
INHERITED = f"{PLAIN}; CREATE TABLE child () INHERITS (outbox)"
CREATE_PUBLICATION = (
    "CREATE PUBLICATION {slot} FOR {members}"
    " WITH (publish = 'insert', publish_via_partition_root = true)"
)
_CLEANING = {"cleanup": {"retention_ms": 1_000}, **SHORT_TIMERS}


def lsn_number(text: str) -> int:
    high, low = text.split("/")
    return (int(high, 16) << 32) + int(low, 16)


@dataclass(frozen=True)
class Row:
    payload: str
    lsn: int
    xid: int


@dataclass(frozen=True)
class Gap:
    """The positions that a report names, and the transactions that its repair statement selects."""

    lsns: range
    xids: range

    def covers(self, row: Row) -> bool:
        return row.lsn in self.lsns and row.xid in self.xids


def write_row(connection, payload: str, table: str = "outbox", part: int = 0) -> Row:
    with connection.cursor() as cursor:
        cursor.execute(
            f"INSERT INTO {table} (payload, part) VALUES (%s, %s)"
            " RETURNING pg_current_wal_insert_lsn()::text, pg_current_xact_id()::text",
            (payload, part),
        )
        lsn, xid = cursor.fetchone()
    return Row(payload, lsn_number(lsn), int(xid))


class ChangingOutbox(Rig):
    """The table is app.outbox, and the connection's search_path leads to it."""

    def __init__(
        self, cluster, kafka, layout, *, trigger, members="TABLE outbox", over=None, **options
    ):
        over = merged({**_CLEANING, "outbox": {"tables": ["app.outbox"]}}, over or {})
        super().__init__(cluster, kafka, table=None, over=over, log_format="json", **options)
        self.sql(f"CREATE SCHEMA app; SET search_path = app; {layout}")
        self.sql(CREATE_PUBLICATION.format(slot=self.slot, members=members))
        if trigger:
            names = {"slot": self.slot, "publication": self.slot, "schema": "app"}
            run_file(cluster, self.dbname, "event_trigger.sql", **names)

    def write(self, payload: str, table: str = "outbox") -> Row:
        return write_row(self.connection, payload, table)

    def left(self) -> set[str]:
        return {payload for (payload,) in self.sql("SELECT payload FROM outbox")} - {"marker"}

    def arrived(self) -> list[str]:
        return [value for value in self.values() if value != "marker"]

    def wait_cleaned(self) -> None:
        """Until a round of the clean-up that judged every row written so far has ended."""
        since = self.sql("SELECT clock_timestamp() - interval '1 hour'")[0][0]
        checks = [time.monotonic()]

        def a_marker_is_gone():
            assert self.relay.running(), self.relay.log_text()[-3000:]
            self.write("marker")
            checks.append(time.monotonic())
            markers = "SELECT count(*) FROM outbox WHERE payload = 'marker' AND created_at > %s"
            return self.sql(markers, (since,))[0][0] < len(checks) - 1

        wait_until(a_marker_is_gone, 60, "the clean-up to delete a marker", 0.2)
        wait_until(lambda: self.round_ended_after(checks[-2]), 60, "the round to end", 0.1)

    def round_ended_after(self, moment: float) -> bool:
        asked = time.monotonic()
        metrics = self.relay.get("/metrics", timeout_s=20)[1]
        age = re.search(r"^outbox_cleanup_age_seconds\S* (\S+)", metrics, re.M)
        return age is not None and asked - float(age[1]) > moment

    def complaints(self) -> list[str]:
        lines = [json.loads(line) for line in self.relay.log_text().splitlines()]
        return [json.dumps(line) for line in lines if line["level"] in ("warn", "error")]

    def gaps(self) -> list[Gap]:
        """Only reports with both ends count: an open one would cover every later row."""
        gaps = []
        for line in self.complaints():
            if lsns := re.search(r"rows written after (\S+) and before (\S+) may", line):
                after, before = map(lsn_number, lsns.groups())
                # Without a statement the repair is `verify`, which reads every row.
                first, end = map(int, re.findall(r"age\('(\d+)'::xid\)", line)[:2] or (0, 2**32))
                gaps.append(Gap(range(after, before + 1), range(first, end)))
        return gaps
