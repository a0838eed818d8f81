"""A bank whose slot is copied to a standby as Patroni copies it: the state file, and no snapshot.

Its writers overlap, so nearly every position from which the slot restarts has an open transaction.
"""

import contextlib
import json
import shutil
import subprocess
from pathlib import Path

from support.cleanup import wait_until
from support.rigs.failovers import lsn_number, reported_gaps
from support.rigs.receipts import status_of
from support.rigs.recovering import PATIENCE_S, Bank
from support.servers.postgres_majors import MajorCluster, Standby

SKIPPED = "COMMITS_SKIPPED"
_DELETING = {"delivery": {"on_missed_rows": "report"}, "cleanup": {"retention_ms": 0}}
_NOTE_POSITIONS = """
ALTER TABLE ledger ADD lsn pg_lsn DEFAULT pg_current_wal_insert_lsn();
CREATE FUNCTION after_booking() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  DELETE FROM outbox WHERE id = NEW.id AND {deletes};
  PERFORM pg_sleep({linger_s});
  RETURN NULL;
END $$;
CREATE TRIGGER booked AFTER INSERT ON ledger FOR EACH ROW EXECUTE FUNCTION after_booking()"""
# The next event of a key is written after the commit of this one, which holds the key's lock.
_COMMIT_BOUNDS = """
SELECT token, lsn::text, coalesce(lead(lsn) OVER (PARTITION BY key ORDER BY version),
                                  pg_current_wal_insert_lsn())::text
FROM ledger"""


class SwitchingBank(Bank):
    """With `deletes`, each event's transaction deletes its row, and the relays only report."""

    def __init__(self, server, destination, *overs, deletes=False, linger_s=0, **options):
        self.deletes = deletes
        super().__init__(server, destination, _DELETING if deletes else {}, *overs, **options)
        for relay in self.relays:
            Path(relay.log_path).touch()
        self.sql(_NOTE_POSITIONS.format(deletes=deletes, linger_s=linger_s))

    def stop(self):
        for relay in self.relays:
            if relay.running():
                relay.stop()
        return self

    def log(self):
        return "".join(relay.log_text() for relay in self.relays)

    def slot(self, column):
        where = f"slot_name = '{self.name}'"
        return self.sql(f"SELECT {column}::text FROM pg_replication_slots WHERE {where}")[0][0]

    def check(self, number):
        checks = json.loads(self.run("doctor", "--json", code=None).stdout)["checks"]
        return next(check for check in checks if check["number"] == number)

    def status(self):
        return self.run("status", code=None).stdout

    def stops(self):
        """Whether the relays end, rather than deliver an event that is booked now."""
        self.sql(self.burst(1))
        owed = self.booked()

        def decided():
            return len(self.exit_codes()) == len(self.relays) or max(owed) in self.arrived()

        wait_until(decided, PATIENCE_S, "the relays to stop or to deliver", 0.2)
        return bool(self.exit_codes())

    def give_up_gap(self):
        """Follows the manual after a stop. Returns the events that never arrive."""
        self.stop_writers()
        self.run("repair", "--apply", code=3)
        assert not self.start().stops(), "the repair has not ended the stop"
        for relay in self.relays:
            wait_until(lambda r=relay: status_of(r)["gaps"], PATIENCE_S, "the open gap", 0.2)
        return self.lost()

    def lost(self):
        """The events that have not arrived, each of which must lie in a reported gap."""
        self.stop_writers()
        end = lsn_number(self.sql("SELECT pg_current_wal_lsn()::text")[0][0])
        wait_until(lambda: lsn_number(self.slot("confirmed_flush_lsn")) >= end, PATIENCE_S, "slot")
        lost = self.booked() - self.arrived().keys()
        gaps = reported_gaps(self.log())
        for token, written, committed_by in self.sql(_COMMIT_BOUNDS):
            assert token not in lost or any(
                begin < lsn_number(committed_by) and lsn_number(written) < end
                for begin, end in gaps
            ), f"event {token} of {written} is lost outside the reported gaps {gaps}"
        return lost


@contextlib.contextmanager
def open_transaction(connection, sql="SELECT txid_current()"):
    """Commits at the end, unless its server is gone by then."""
    with contextlib.closing(connection):
        connection.autocommit = True
        connection.cursor().execute(f"BEGIN; {sql}")
        yield connection
        with contextlib.suppress(connection.Error):
            connection.cursor().execute("COMMIT")


class CopyingPair:
    """A primary and its standby. `server` leads to the one that takes writes."""

    def __init__(self, major, **options):
        self._stack = contextlib.ExitStack()
        self.primary = self._stack.enter_context(MajorCluster(major, dead_letters=False, **options))
        self.standby = self._stack.enter_context(Standby(self.primary, **options))
        ports = f"{self.primary.port},{self.standby.port}"
        self.server = f"host=127.0.0.1,127.0.0.1 port={ports} target_session_attrs=read-write"

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self._stack.close()

    def bank(self, destination, *overs, **options):
        replayed = self._wait_replayed
        bank = SwitchingBank(self.server, destination, *overs, wait_for_replay=replayed, **options)
        return self._stack.enter_context(bank)

    def restart_within_a_transaction(self, bank):
        """Until the running relays' slot restarts at a position where a transaction is open."""
        with open_transaction(self.primary.connect()):
            opened = lsn_number(self.primary.scalar("SELECT pg_current_wal_insert_lsn()::text"))

            def has_moved():
                bank.sql(bank.burst(1))
                self.primary.query("CHECKPOINT")
                bank.catch_up()
                return lsn_number(bank.slot("restart_lsn")) >= opened

            wait_until(has_moved, PATIENCE_S, "the slot's restart position", 0.3)

    def copy_slot(self, bank):
        self._wait_replayed()
        self.standby.stop()
        self.copy(f"pg_replslot/{bank.name}")
        self.standby.start()

    def copy_snapshots(self, since):
        """Of those that the primary has saved at this position or later."""
        for path in Path(self.primary.data_dir, "pg_logical/snapshots").glob("*.snap"):
            if lsn_number(path.stem.replace("-", "/")) >= since:
                self.copy(f"pg_logical/snapshots/{path.name}")

    def switch_over(self):
        self._wait_replayed()
        self.primary.stop()
        self.standby.promote()

    def swap_roles(self):
        """A switchover after which the former primary, with all its slots, is the standby."""
        self.switch_over()
        self.primary, self.standby = self.standby, self.primary
        Path(self.standby.data_dir, "standby.signal").touch()
        self.standby.append_settings(
            {"primary_conninfo": self.primary.dsn(), "primary_slot_name": ""}
        )
        self.standby.start()
        self._wait_replayed()

    def _wait_replayed(self):
        end = self.primary.scalar("SELECT pg_current_wal_lsn()::text")
        replayed = "SELECT pg_last_wal_replay_lsn() >= %s::pg_lsn"
        wait_until(lambda: self.standby.scalar(replayed, (end,)), PATIENCE_S, "the standby")

    def copy(self, path):
        """From the primary's data directory to the standby's."""
        target = Path(self.standby.data_dir, path)
        shutil.rmtree(target, ignore_errors=True)
        subprocess.run(["cp", "-a", Path(self.primary.data_dir, path), target], check=True)
