"""An outbox with the receipts that `init` prepares, and the verbs of tests about missed rows."""

import contextlib

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.published import InitRig, partitioned, plain
from support.rigs.relay import EXIT_FATAL

INDEX = "CREATE INDEX ON outbox (created_at)"
PLAIN = f"{plain()}; {INDEX}"
PARTITIONED = f"{partitioned()}; {INDEX}"
ACCEPTING = {"delivery": {"on_slot_lost": "recreate"}}


def status_of(relay):
    return obeyed(relay, "status")["pipelines"][0]


def missing_rows(relay):
    """{table: rows} of the gaps that the status calls missing."""
    gaps = status_of(relay)["gaps"]
    return {gap["table"]: gap["rows"] for gap in gaps if gap["kind"] == "missing"}


def active_of(*relays):
    """The relay that holds the slot and writes receipts, once there is one."""

    def find():
        return [each for each in relays if each.ready() and status_of(each)["receipts"]]

    return wait_until(find, 60, "an active relay", 0.1)[0]


class ReceiptRig(InitRig):
    def gaps(self):
        return status_of(self.relay)["gaps"]

    def wait_missing(self, rows, table="public.outbox", timeout_s=60):
        try:
            wait_until(lambda: missing_rows(self.relay) == {table: rows}, timeout_s, "a gap", 0.2)
        except TimeoutError as error:
            raise AssertionError(f"{rows} rows are missing, and the gaps: {self.gaps()}") from error

    def wait_no_gap(self):
        try:
            wait_until(lambda: not self.gaps(), 30, "the gaps to end", 0.2)
        except TimeoutError as error:
            raise AssertionError(f"gaps stay open: {self.gaps()}") from error

    def count_missing(self):
        """The answer of an audit that begins now."""
        return obeyed(self.relay, "republish", "--missing", "--dry-run")["matched"]

    def wait_verified(self):
        """Until each table has a verified point that is newer than all that was written so far."""
        for _round in range(2):  # The first may follow a point that is being replaced.
            self.wait_confirmed(60)
            self.count_missing()
        self.wait_confirmed(60)
        self.count_missing()
        return self

    def send_missing(self):
        return obeyed(self.relay, "republish", "--missing")["delivered"]

    def wait_left(self, payloads, table="outbox"):
        """Until the clean-up has left just these rows."""
        with contextlib.suppress(TimeoutError):
            wait_until(lambda: set(self.left(table)) <= set(payloads), 30, "the clean-up", 0.2)
        assert self.left(table) == sorted(payloads)

    def receipted(self):
        """How many different rows have a receipt for being sent."""
        hashes = "SELECT DISTINCT unnest(hashes) FROM outrider.receipts WHERE kind = 's'"
        return self.sql(f"SELECT count(*) FROM ({hashes}) h")[0][0]

    def hide(self, statement):
        """Runs a statement whose rows the stream lacks. The catalog shows nothing of it."""
        self.stop()
        self.sql(statement)
        self.advance_slot()
        self.configure(ACCEPTING).start()

    def kill(self):
        self.relay.kill()
        wait_until(lambda: not self.slot_state()["active"], 30, "the slot to be free")

    def crash_server(self):
        self.cluster.kill()
        self.cluster.start()
        self.reconnect()

    def advance_slot(self):
        self.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (self.slot,))

    def start_past_gap(self):
        """Starts the relay, and accepts a gap in the slot if that stops it."""
        self.relay.start(wait_ready=False)
        wait_until(lambda: not self.relay.running() or self.relay.ready(), 60, "an outcome")
        if self.relay.exit_code() == EXIT_FATAL:
            self.configure(ACCEPTING).start()


def rows_sql(count, prefix="hidden", created_at="clock_timestamp()", table="outbox"):
    """An INSERT of so many rows, whose payloads are the prefix and a number `n`."""
    return (
        f"INSERT INTO {table} (payload, created_at) SELECT '{prefix}' || n, {created_at}"
        f" FROM generate_series(1, {count}) n"
    )


def payloads(count, prefix="hidden"):
    return [f"{prefix}{n}" for n in range(1, count + 1)]
