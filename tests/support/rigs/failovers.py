"""A primary and its standby, a relay with the role that `init` gives, and the clean-up turned on.

Each event's transaction also writes its number to a ledger, which no clean-up touches. So the
ledger of the promoted standby says which events the new primary has had.
"""

import contextlib
import os
import re

import psycopg2.errors

from support.cleanup import wait_until
from support.rigs.published import CLEANING, MARKER, InitRig, plain
from support.rigs.relay import EXIT_FATAL, Relay
from support.rigs.rig import merged
from support.servers.postgres_majors import MajorCluster, Standby

PATIENCE_S = 90
KEYS = 5
_LSN = r"[0-9A-F]+/[0-9A-F]+"


def lsn_number(text):
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def reported_gaps(log):
    """[(from, to)] of the ranges in which the log says that rows may be missing."""
    found = re.findall(rf"rows committed between ({_LSN}) and ({_LSN}) may be missing", log)
    return [(lsn_number(begin), lsn_number(end)) for begin, end in found]


def refused_start(relay):
    """A start that has to end with 69; returns what it logged."""
    logged = len(relay.log_text()) if os.path.exists(relay.log_path) else 0
    relay.start(wait_ready=False)

    def decided():
        # Until the last run's walsender has ended, the relay is ready as a standby.
        code, body = relay.get("/readyz")
        return not relay.running() or (code == 200 and "standby" not in body)

    try:
        wait_until(decided, PATIENCE_S, "an outcome")
    except TimeoutError as error:
        log = relay.log_text()[logged:]
        raise TimeoutError(f"{error}; /readyz: {relay.get('/readyz')}\n{log[-3000:]}") from None
    log = relay.log_text()[logged:]
    assert relay.exit_code() == EXIT_FATAL, f"a start passed the gap:\n{log[-2000:]}"
    return log


@contextlib.contextmanager
def failover_rig(destination, major=17, **options):
    """`destination` is a KafkaDestination or a RabbitNode."""
    with (
        MajorCluster(major, dead_letters=False) as primary,
        Standby(primary) as standby,
        contextlib.closing(FailoverRig(primary, standby, destination, **options)) as rig,
    ):
        yield rig


class FailoverRig(InitRig):
    """`cluster` is the server that takes writes now."""

    def __init__(self, primary, standby, destination, *, over=None, receipts=False):
        self.primary, self.standby, self.destination = primary, standby, destination
        self.other_relays = []
        self._wal_of = {}
        self._received = []
        ledger = "CREATE TABLE ledger (number int PRIMARY KEY)"
        super().__init__(
            primary,
            None,
            f"{plain()}; {ledger}",
            over=merged(CLEANING, over or {}),
            receipts=receipts,
        )
        self.init(*(["--failover"] if primary.major >= 17 else []))
        self.connect_by(primary.port, standby.port)

    def _open_sink(self, _create_topic, _partitions):
        self.destination.declare(self.topic)
        return {"bootstrap_servers": None, "sink": self.destination.section(self.topic)}

    def connect_by(self, *ports):
        hosts = f"host={','.join(['127.0.0.1'] * len(ports))} port={','.join(map(str, ports))}"
        login = f"dbname={self.dbname} user={self.slot} target_session_attrs=read-write"
        self.configure({"source": {"dsn": f"{hosts} {login}"}})

    def close(self):
        self.relay.kill()
        self.connection.close()
        self.cluster.kill()  # The servers are thrown away, so nothing needs to be dropped.
        super().close()
        self.destination.delete(self.topic)

    def start_and_clean(self):
        """Until the clean-up removes rows, and the standby has the first checkpoint."""
        self.start(timeout_s=PATIENCE_S).wait_first_round()
        self.commit(5)
        self.wait_confirmed(PATIENCE_S)
        self.standby.wait_replayed(PATIENCE_S)
        return self

    def commit(self, count):
        """A transaction for each event; returns their numbers."""
        numbers = range(len(self._wal_of), len(self._wal_of) + count)
        position = "SELECT pg_current_wal_insert_lsn()::text"
        for number in numbers:
            ((before,),) = self.sql(
                "INSERT INTO outbox (aggregate_id, payload) VALUES (%s, %s);"
                f" INSERT INTO ledger VALUES (%s); {position}",
                (f"k{number % KEYS}", str(number), number),
            )
            self._wal_of[number] = lsn_number(before), lsn_number(self.sql(position)[0][0])
        return numbers

    # The servers ----------------------------------------------------------------------------------

    def sync_slot(self):
        """The copy becomes permanent once the slot has passed the point at which it was made."""
        self.standby.set("sync_replication_slots", "on")

        def synced():
            self.primary.query("SELECT pg_log_standby_snapshot(), pg_current_xact_id()")
            return self.standby.query("SELECT 1 FROM pg_replication_slots WHERE NOT temporary")

        wait_until(synced, PATIENCE_S, "the slot to be synced", 0.1)

    def cut_off_standby(self):
        self.standby.set("primary_conninfo", "")
        receiving = "SELECT 1 FROM pg_stat_wal_receiver"
        wait_until(lambda: not self.standby.query(receiving), PATIENCE_S, "the standby's cut")

    def promote(self):
        self.standby.promote()
        self.cluster = self.standby
        self.reconnect()

    def fail_over(self):
        self.primary.kill()
        self.promote()

    def remake_slot(self):
        """A running relay may have been faster."""
        with contextlib.suppress(psycopg2.errors.DuplicateObject):
            self.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (self.slot,))

    # The operator and the consumer ----------------------------------------------------------------

    def stops(self):
        """Whether the relay ends, rather than confirming all that the new primary has."""
        ((end,),) = self.sql("SELECT pg_current_wal_insert_lsn()::text")
        passed = "SELECT 1 FROM pg_replication_slots WHERE active AND confirmed_flush_lsn > %s"

        def decided():
            self.sql("SELECT pg_logical_emit_message(true, 'noise', '')")
            return not self.relay.running() or (self.sql(passed, (end,)) and self.relay.ready())

        wait_until(decided, PATIENCE_S, "the relay to stop or to catch up", 0.1)
        return not self.relay.running()

    def accept_gap(self):
        """Starts a relay as the manual says; returns the gaps that it reports."""
        self.relay.close()
        flag = ["--set", "pipelines.0.delivery.on_slot_lost=recreate"]
        self.relay = Relay(self.pipeline, arguments=flag)
        self.configure({}).start(timeout_s=PATIENCE_S)
        return reported_gaps(self.relay.log_text())

    def received(self):
        values = (message.value.decode() for message in self.destination.take(self.topic))
        self._received += [int(value) for value in values if value != MARKER]
        return self._received

    def audit(self, gaps):
        """Waits until the clean-up has passed all rows; returns the numbers of (all, missing)."""
        self.wait_confirmed(PATIENCE_S)
        if self._receipts:  # Without them it deletes nothing.
            self.wait_cleaned()
        committed = {number for (number,) in self.sql("SELECT number FROM ledger")}
        missing = committed - set(self.received())
        unreported = [n for n in sorted(missing) if not any(self._may_lie_in(n, g) for g in gaps)]
        assert not unreported, f"rows {unreported} are missing outside the reported gaps {gaps}"
        deleted = sorted(missing - {int(payload) for payload in self.left()})
        assert not deleted, f"the clean-up deleted rows {deleted}, which never arrived"
        latest = {}
        for number in dict.fromkeys(self._received):
            assert latest.get(number % KEYS, -1) < number, f"row {number} came late"
            latest[number % KEYS] = number
        return committed, missing

    def _may_lie_in(self, number, gap):
        """The commit record lies between the two positions that were read around it."""
        before, after = self._wal_of[number]
        return gap[0] < after and before < gap[1]


def freeze_and_free_the_slot(r):
    r.relay.freeze()
    r.sql("SELECT pg_terminate_backend(%s)", (r.slot_state()["active_pid"],))
    wait_until(lambda: not r.slot_state()["active"], 30, "the slot to be free")
