"""The gaps that a relay has open, and an outbox without receipts in which to cause them."""

import json

from support.cleanup import wait_until
from support.rigs.control import socket_in
from support.rigs.footprint import COLUMNS, Installed
from support.rigs.positions import stored_position
from support.rigs.rig import merged
from support.rigs.timers import SHORT_TIMERS

CLEANING = {"cleanup": {"retention_ms": 1_000}}


def open_gaps(relay):
    """As the status has them. That of 0.3.0 has none."""
    code, status = relay.get("/status", timeout_s=20)
    assert code == 200, f"the relay has ended\n{relay.log_text()[-3000:]}"
    (pipeline,) = json.loads(status)["pipelines"]
    return pipeline.get("gaps", [])


def wait_gaps(relay):
    return wait_until(lambda: open_gaps(relay), 20, "a gap in the status", 0.1)


class WatchedOutbox(Installed):
    """An installation as 0.3.0 left it: without receipts, only the catalog watch finds a gap."""

    def __init__(
        self,
        cluster,
        kafka,
        layout=f"CREATE TABLE outbox {COLUMNS}",
        tables=("public.outbox",),
        *,
        over=None,
        **options,
    ):
        over = merged(SHORT_TIMERS, over or {})
        super().__init__(cluster, kafka, layout, tables, over=over, **options)
        for table in ("receipts", "receipt_tables", "receipt_pipelines"):
            self.sql(f"DROP TABLE IF EXISTS outrider.{table} CASCADE")
        socket_in(self.relay)
        self.unpublish = f"ALTER PUBLICATION {self.slot} DROP TABLE outbox"
        self.publish = f"ALTER PUBLICATION {self.slot} ADD TABLE outbox"

    def begin(self):
        """Starts the relay, which sends the row "first" and stores its check of the catalog."""
        self.start().insert("first")
        self.wait_confirmed(60)
        wait_until(lambda: stored_position(self).get("catalog"), 30, "a stored check")
        return self

    def hide(self, deleted=False):
        """Writes the row "hidden" while the table is out of the publication."""
        deletion = "DELETE FROM outbox;" if deleted else ""
        self.sql(
            f"{self.unpublish}; INSERT INTO outbox (payload) VALUES ('hidden');"
            f" {deletion} {self.publish}"
        )

    def left(self):
        return {payload for (payload,) in self.sql("SELECT payload FROM outbox")}

    def wait_judged(self):
        """Until the clean-up has looked at all present rows, and has kept them."""
        rows = self.sql("SELECT count(*) FROM outbox")[0][0]
        kept = "outbox_cleanup_kept_rows"
        wait_until(lambda: self.relay.metric(kept) >= rows, 60, "the clean-up's verdict", 0.3)
