"""Loses a bank's slot again and again, and judges what its consumer reads."""

import collections
import contextlib
import random
import time

import psycopg2

from support.cleanup import wait_until
from support.rigs.recovering import PATIENCE_S, advance_sql, drop_sql
from support.rigs.relay import EXIT_FATAL

#: Under exactly once, only a kill can leave events in Kafka that have no receipt.
MAY_STOP = ("killed", "killed in the recovery")


class LostSlotAudit:
    """`outage` is a context in which the relays cannot reach the sink, or None."""

    def __init__(self, seed, exactly_once, burst_rows, outage=None):
        self.counts = collections.Counter()
        self._chance = random.Random(seed)
        self._exactly_once = exactly_once
        self._burst_rows = burst_rows
        self._outage = outage
        self._settled = {}

    def run(self, make_bank, losses):
        """A bank whose relays have stopped is judged as far as it came, and replaced."""
        while self.counts["losses"] < losses:
            with make_bank() as bank:
                self._settled = {}
                bank.start().start_writers().wait_booked(5)
                bank.catch_up()
                goes_on = True
                while goes_on and self.counts["losses"] < losses:
                    goes_on = self._round(bank)
                self._judge(bank, goes_on)
        return self.counts

    def _round(self, bank):
        kinds = ["running", "stopped", *MAY_STOP, "lost in the recovery"]
        kind = self._chance.choice(kinds + ["outage"] * bool(self._outage))
        self.counts[kind] += 1
        time.sleep(self._chance.random())
        for relay in bank.relays:
            if kind == "killed":
                relay.kill()
            elif kind == "stopped":
                relay.wait_ready(PATIENCE_S)
                relay.stop()
        with self._outage() if kind == "outage" else contextlib.nullcontext():
            self._lose(bank)
        bank.start()
        if kind.endswith("in the recovery"):
            self._disturb(bank, kind)
        owed = bank.booked()
        wait_until(
            lambda: bank.exit_codes() or owed <= bank.arrived().keys(), PATIENCE_S, kind, 0.3
        )
        if not bank.exit_codes():
            return True
        assert set(bank.exit_codes()) == {EXIT_FATAL}, f"{kind}: {bank.exit_codes()}"
        assert self._exactly_once and kind in MAY_STOP, f"a relay has stopped: {kind}"
        assert any("would be sent twice" in relay.log_text() for relay in bank.relays)
        self.counts["stops"] += 1
        return False

    def _lose(self, bank):
        how = self._chance.choice(["dropped", "remade", "advanced"])
        rows = bank.burst(self._chance.randint(1, self._burst_rows))
        self.counts.update([how, "losses"])
        receipted = bank.receipted()
        if how == "advanced":
            bank.sql(f"{rows}; {advance_sql(bank.name)}; COMMIT; {advance_sql(bank.name)}")
        else:
            plugin = bank.pipeline["source"]["plugin"]
            bank.sql(f"{rows}; {drop_sql(bank.name)}")
            with contextlib.suppress(psycopg2.errors.DuplicateObject):  # The relay was quicker.
                if how == "remade":
                    bank.sql(
                        f"SELECT pg_create_logical_replication_slot('{bank.name}', '{plugin}')"
                    )
        # No stream can replay these rows any more, so they must not arrive again.
        counts = bank.arrived()
        self._settled = {token: max(counts[token], 1) for token in receipted} | self._settled

    def _disturb(self, bank, kind):
        def recovers():
            with contextlib.suppress(RuntimeError):  # A relay does not listen yet.
                return any(relay.metric("outbox_recovery_running") for relay in bank.relays)

        finished = bank.recoveries()
        with contextlib.suppress(TimeoutError):
            wait_until(lambda: recovers() or bank.recoveries() > finished, 3, "a recovery", 0.02)
        time.sleep(self._chance.random() * 0.2)
        self.counts["disturbed recoveries"] += bool(recovers())
        if kind == "killed in the recovery":
            for relay in bank.relays:
                relay.kill()
        if kind == "lost in the recovery" or self._chance.random() < 0.5:
            self._lose(bank)
        bank.start()

    def _judge(self, bank, is_running):
        if is_running:
            bank.audit()
        else:
            bank.stop_writers()
            bank.assert_in_order()
            kept = {token for (token,) in bank.sql("SELECT payload FROM outbox")}
            assert bank.booked() <= kept | bank.arrived().keys(), "unsent rows were deleted"
        counts = bank.arrived()
        again = [token for token, count in self._settled.items() if counts[token] > count]
        assert not again, f"{len(again)} rows with a receipt were repeated, such as {again[:5]}"
        repeats = counts.total() - len(counts)
        assert not (self._exactly_once and repeats), f"{repeats} repeats under exactly once"
        self.counts.update(events=len(counts), repeats=repeats, recoveries=bank.recoveries())
