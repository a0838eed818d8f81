"""One relay with `on_missed_rows: send`, and the verbs of tests about a single lost slot."""

import contextlib

from support.cleanup import wait_until
from support.rigs.failovers import refused_start
from support.rigs.positions import committed
from support.rigs.receipts import PLAIN, ReceiptRig
from support.rigs.recovering import PATIENCE_S, SENDING, Bank, EveryRequest, drop_sql
from support.rigs.rig import merged
from support.servers.webhook_receiver import WebhookReceiver

REPORTING = {"delivery": {"on_missed_rows": "report"}}
COMPLETE = "the recovery is complete"


@contextlib.contextmanager
def receipts_held(r):
    """No receipt for a sent row can be written, but a recovery can begin."""
    r.sql("ALTER TABLE outrider.receipts ADD CONSTRAINT held CHECK (kind <> 's') NOT VALID")
    yield
    r.sql("ALTER TABLE outrider.receipts DROP CONSTRAINT held")


@contextlib.contextmanager
def webhook_bank(server, *overs):
    """A bank that only reports missed rows and keeps all rows, with a sink that cannot be read."""
    address, kept = f"host=127.0.0.1 port={server.port}", {"cleanup": {"retention_ms": 0}}
    with (
        WebhookReceiver() as receiver,
        Bank(address, EveryRequest(receiver), REPORTING, kept, *overs) as bank,
    ):
        yield bank


class SendingRig(ReceiptRig):
    def __init__(self, cluster, kafka, *overs, sql=PLAIN, base=SENDING, **options):
        over = base
        for more in overs:
            over = merged(over, more)
        super().__init__(cluster, kafka, sql, over=over, **options)

    def begin(self):
        self.init().start(timeout_s=PATIENCE_S).write("before")
        self.wait_confirmed(PATIENCE_S)
        return self

    def lose(self, statement=""):
        """Stops the relay, drops its slot, and runs the statement in the gap."""
        self.stop()
        self.drop_slot()
        self.sql(statement or "INSERT INTO outbox (payload) VALUES ('missed')")
        return self

    def lose_under_relay(self, statement):
        self.relay.freeze()
        self.sql(drop_sql(self.slot))
        self.sql(statement)
        self.relay.thaw()

    def read(self):
        return [record.value.split(b" ")[0].decode() for record in committed(self)]

    def read_all(self):
        """What a `read_committed` consumer gets before an event that is written now."""
        self.write("last", aggregate_id="'last'")

        def has_arrived():
            assert self.relay.running(), self.relay.log_text()[-3000:]
            return "last" in self.read()

        wait_until(has_arrived, PATIENCE_S, "the last event", 0.2)
        *earlier, last = self.read()
        assert last == "last"
        return earlier

    def assert_stops(self, *words):
        """Each start ends with 69 and these words, and sends nothing."""
        before = self.read()
        for _start in range(2):
            log = refused_start(self.relay)
            assert all(each in log for each in words), log
            wait_until(lambda: not (self.slot_state() or {}).get("active"), 30, "a free slot")
        assert self.read() == before
