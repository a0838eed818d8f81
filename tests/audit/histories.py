"""One seeded history in which a procedure of the manual meets a lost slot.

A ledger notes each event in its own transaction, and each procedure notes the rows that it has
removed. The judge reads that ledger, the table and the topic.
"""

import collections
import contextlib
import datetime
import itertools
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from audit.procedures import LAYOUTS, PROCEDURES, STATEMENTS, Operator
from support.cleanup import wait_until
from support.proofs import PLUGINS
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.published import CLEANING
from support.rigs.recovering import PATIENCE_S, drop_sql
from support.rigs.relay import EXIT_FATAL
from support.rigs.sending import REPORTING, SendingRig

EXIT_DECISION = 3
MOMENTS = ("before", "during", "after")

_EMIT = """WITH event AS (
  INSERT INTO {table} (aggregate_type, aggregate_id, event_type, payload)
  VALUES ('order', 'k' || %(token)s::int %% 3, 'made', %(token)s) RETURNING created_at)
INSERT INTO ledger SELECT %(token)s, created_at FROM event"""
_DELETE_AT_ONCE = """; DELETE FROM {table} WHERE payload = %(token)s;
UPDATE ledger SET was_removed = true WHERE token = %(token)s"""


class History:
    """Consecutive seeds go through each procedure at each moment of the loss."""

    def __init__(self, seed):
        chance = random.Random(seed)
        self.procedure = PROCEDURES[seed // len(MOMENTS) % len(PROCEDURES)]
        self.moment = MOMENTS[seed % len(MOMENTS)]
        self.plugin = chance.choice(PLUGINS)
        self.rows = chance.choice(["kept", "kept", "cleaned", "cleaned", "deleted"])
        self.is_busy, self.is_exact = chance.random() < 0.4, chance.random() < 0.5
        self.sends = chance.random() < 0.8
        self.name = f"seed {seed}: {vars(self)}"
        self.counts = collections.Counter(histories=1)
        self._tokens = map(str, itertools.count())
        self._settled = set()
        self.r = self._operator = None

    def run(self, cluster, kafka):
        overs = [
            CLEANING if self.rows == "cleaned" else {},
            EXACTLY_ONCE if self.is_exact else {},
            {} if self.sends else REPORTING,
        ]
        sql = LAYOUTS.get(self.procedure, "SELECT")
        r = self.r = SendingRig(cluster, kafka, *overs, sql=sql, plugin=self.plugin)
        with (
            contextlib.ExitStack() as servers,
            contextlib.closing(r),
            contextlib.ExitStack() as stack,
        ):
            self._operator = Operator(r, self.procedure, servers)
            stack.push(self._keep_evidence)
            r.sql("CREATE TABLE ledger (token text, at timestamptz, was_removed bool)")
            r.init().start(timeout_s=PATIENCE_S)
            self._emit(6)
            r.wait_verified()
            if self.rows == "cleaned":
                wait_until(lambda: not self._in_table(), PATIENCE_S, "the clean-up", 0.2)
            with self._writer():
                self._meet()
                has_started = self._start()
            if has_started or self._repair():
                self._judge()
            self._judge_repeats()
        self.counts["procedures refused"] += self._operator.was_refused
        return self.counts

    def _keep_evidence(self, _kind, failure, _traceback):
        if failure and os.path.exists(self.r.relay.log_path):
            failure.add_note(self._operator.transcript + self.r.relay.log_text()[-3000:])

    def _emit(self, count):
        sql = _EMIT + (_DELETE_AT_ONCE if self.rows == "deleted" else "")
        for token in itertools.islice(self._tokens, count):
            with self._operator.writers:
                statement = sql.format(table=self._operator.tables[-1])
                self.r.cluster.query(statement, {"token": token}, dbname=self.r.dbname)

    @contextlib.contextmanager
    def _writer(self):
        def write():
            while self.is_busy and not is_over.wait(0.05):
                self._emit(1)

        is_over = threading.Event()
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                is_over.set()
            writer.result()

    def _meet(self):
        """At the moment "during", events wait in the slot while the procedure runs."""
        r = self.r
        if self.moment == "after":
            self._operator.follow_procedure()
            assert not self._operator.was_refused, "a healthy pipeline was refused"
            self._emit(3)
            r.wait_verified()
        self._settled = {token for (token,) in r.sql("SELECT token FROM ledger")}
        r.stop()
        if self.moment == "before":
            r.sql(drop_sql(r.slot))
        self._emit(6)
        if self.moment != "after":
            self._operator.follow_procedure()
        r.sql(drop_sql(r.slot))
        self._emit(3)

    def _start(self):
        relay = self.r.relay.start(wait_ready=False)
        wait_until(lambda: not relay.running() or relay.ready(), PATIENCE_S, "an outcome")
        return relay.running()

    def _repair(self):
        """Returns whether the relay runs again."""
        assert self.r.relay.exit_code() == EXIT_FATAL
        assert not (self.moment == "after" and self.sends and self.rows != "deleted"), "a stop"
        code = self._operator.command("repair", "--apply")
        assert code in (0, EXIT_DECISION)
        is_whole = self._in_table() <= set(self.r.read())
        assert is_whole or code == EXIT_DECISION, "the repair has left rows out"
        self.counts["stops"] += 1
        self.counts["repairs that sent every row in the outbox"] += is_whole
        self.counts["repairs that named a decision"] += code == EXIT_DECISION
        has_started = self._start()
        assert has_started or code == EXIT_DECISION
        return has_started

    def _in_table(self):
        return {token for (token,) in self.r.sql(self._operator.tokens_sql())}

    def _judge(self):
        """Later events give the relay every reason to close its gaps, and to clean up."""
        r = self.r
        r.wait_confirmed(PATIENCE_S)
        self._emit(3)
        ledger = r.wait_verified().sql("TABLE ledger")
        if self.rows == "cleaned":
            newest = r.sql("SELECT max(token::int)::text FROM ledger")[0][0]
            wait_until(lambda: newest not in self._in_table(), PATIENCE_S, "the clean-up", 0.2)
        kept, gaps, arrived = self._in_table(), r.gaps(), set(r.read())
        # The manual lists this loss: a DELETE takes unsent rows, and no sent row with them.
        has_left_no_trace = STATEMENTS.get(self.procedure, "").startswith("DELETE") and (
            self.rows == "cleaned" and self.moment != "after"
        )
        for token, time, was_removed in ledger:
            self.counts["events"] += 1
            if token in arrived:
                continue
            assert was_removed or token in kept, f"event {token} was cleaned up unsent"
            is_reported = any(_covers(gap, time) for gap in gaps)
            assert is_reported or (was_removed and has_left_no_trace), f"{token} is lost: {gaps}"
            self.counts["events in an open gap" if is_reported else "events deleted unnoticed"] += 1

    def _judge_repeats(self):
        """Every stop of the relay was clean, so no event has a reason to come twice."""
        arrivals = collections.Counter(self.r.read())
        assert not [token for token, count in arrivals.items() if count > 1]
        assert self._settled <= arrivals.keys()


def _covers(gap, time):
    """The span of missing rows is in whole seconds."""
    first, last = (
        datetime.datetime.fromisoformat(gap[end]) if gap[end] else time for end in ("from", "until")
    )
    second = datetime.timedelta(seconds=1)
    return first - second <= time <= last + second
