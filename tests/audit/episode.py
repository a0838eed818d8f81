"""One episode: load on a fresh database, the plan's faults one after another, then the comparison.

The relay has a supervisor here: one that ends by itself is started again, and its exit code noted.
A fault counts only when records were flowing at the blow.
"""

import collections
import contextlib
import dataclasses
import os
import time

import psycopg2

from audit.faults import NotPossible
from audit.plan import ALL_KINDS, POLLING
from audit.stage import PATIENCE_S
from support.audit import load_oracle
from support.cleanup import wait_until
from support.paths import BUILD
from support.rigs.installation import INIT, NO_RECEIPTS, count_receipts, prepare_receipts

_STARTS_MAX = 100
_FIRST_STARTS_MAX = 5
# Signals and abort codes of a program that broke; our own SIGKILL is never looked at.
_CRASH_CODES = (134, 135, 136, 139)


@dataclasses.dataclass
class Options:
    """What is the same for all episodes of a run."""

    sink: str = ""  # The sink is Kafka unless this names another.
    setup: str = INIT
    relay_command: str = ""
    rate: int = 1_000
    partitions: int | None = None
    id_header: str = "id"
    disk: bool = True
    walsender: bool = True
    settle_s: float = 20  # How long to wait for a confirmed position before a blow.


class CannotRun(RuntimeError):
    """The episode could not be carried out; this says nothing about the relay's guarantee."""


class Episode:
    """Runs one EpisodePlan on a stage. run() gives the result as a dict.

    Each set-up derives from this class and adds five methods:
    _set_up()               creates the database and the load, and starts the relay;
    _wait_flowing()         waits until more records reach the broker;
    _strike(step, attempt)  injects a fault and returns its record, or raises NotPossible;
    _judge(oracle)          reads the broker and returns the counts as a dict;
    _remove()               drops what the episode has left on the stage.
    """

    tries = 1  # A fault that has no effect is attempted this often.
    patience_s = PATIENCE_S
    poll_s = 0.1

    def __init__(self, stage, plan, options, progress):
        self.stage = stage
        self.plan = plan
        self.options = options
        self.name = stage.new_name()
        self.faults = []
        self.exits = collections.Counter()
        self.skipped = collections.Counter()
        self.crashes = 0
        self.load = None
        self.relay = None
        self._progress = progress
        self._polling = plan.plugin == POLLING
        self._has_receipts = not (
            self._polling or options.relay_command or options.setup == NO_RECEIPTS)
        self._starts = 0
        self._streaming = False
        self._peak_kb = 0
        self._made = []
        self._resources = contextlib.ExitStack()

    def run(self):
        self._began = time.monotonic()
        try:
            self._set_up()
            self.load.start_load()
            self._wait_flowing()
            self._streaming = True
            for step in self.plan.steps:
                self._step(step)
            self.load.stop()
            self._drain()
            self._stop_relay()
            counts = self._judge(load_oracle(self.stage.cluster, self.name))
            counts["receipts"] = self._count_receipts()
        except TimeoutError as error:
            log = self.relay.log_end() if self.relay else ""
            raise TimeoutError(f"{error}\n{log}") from error
        finally:
            for relay in self._made:
                relay.close()
            if self.load is not None:
                self.load.stop()
            self._resources.close()
        self._remove()
        return self._result(counts)

    # For the faults ---------------------------------------------------------------------------

    def note_exit(self, code, asked=False):
        """Count an exit code; asked: we had told it to end."""
        if code is not None and code != -9:
            self.exits[f"{code} after SIGTERM" if asked else f"{code} by itself"] += 1
            if code < 0 or code in _CRASH_CODES:
                self.crashes += 1

    def wait(self, condition, what, timeout_s=None, interval_s=None):
        """Like wait_until, and restarts a relay that exits meanwhile."""
        def supervised():
            self._look()
            return condition()

        return wait_until(supervised, timeout_s or self.patience_s, what, interval_s or self.poll_s)

    def catch_up(self):
        """Wait until the relay has confirmed, or marked, every row committed so far."""
        if self._polling:
            (newest,) = self.load.sql("SELECT max(number) FROM outbox")
            pending = "SELECT 1 FROM outbox WHERE processed_at IS NULL AND number <= %s LIMIT 1"
            self.wait(lambda: not self.load.sql(pending, newest), "the relay to mark its rows",
                      interval_s=0.1)
        else:
            target = self.stage.cluster.current_lsn()
            self.load.sql("SELECT pg_logical_emit_message(true, 'audit', 'end')")
            self.wait(lambda: self._confirmed(target), f"the relay to confirm {target}")

    # Inside -----------------------------------------------------------------------------------

    def _create_database(self):
        self.stage.cluster.create_database(self.name)
        if self._has_receipts:
            prepare_receipts(self.stage.cluster, self.name, self.name)

    def _count_receipts(self):
        count = count_receipts(self.stage.cluster, self.name, self.name)
        if self._has_receipts and not count:
            raise CannotRun(f"the relay wrote no receipts\n{self.relay.log_end()}")
        return count

    def _look(self):
        """Supervise: called while waiting for whatever the relay has to do."""
        self.load.check()
        if self.relay is None or self.relay.is_up():
            return
        self.note_exit(self.relay.exit_code())
        self._before_restart()
        self.relay.start()

    def _before_restart(self):
        self._starts += 1
        if self._starts > (_STARTS_MAX if self._streaming else _FIRST_STARTS_MAX):
            text = f"the relay ends again and again ({dict(self.exits)})\n{self.relay.log_end()[-700:]}"
            raise TimeoutError(text) if self._streaming else CannotRun(text)
        time.sleep(0.3)

    def _confirmed(self, target):
        try:
            return bool(self.stage.cluster.observe(
                "SELECT 1 FROM pg_replication_slots"
                " WHERE confirmed_flush_lsn >= %s::pg_lsn AND slot_name = %s", (target, self.name)))
        except psycopg2.Error:
            return False

    def _step(self, step):
        for attempt in range(self.tries):
            try:
                self.faults.append(self._strike(step, attempt))
            except NotPossible as reason:
                self.skipped[f"{step.kind}: {reason}"] += 1
            else:
                self._progress(self.faults[-1])
                return

    def _own(self, relay):
        """The episode measures this relay's memory and closes it at the end."""
        self._made.append(relay)
        return relay

    def _open_log(self, name):
        """Returns the path of an empty log for the relay, which outlives the episode."""
        self._log = BUILD / "audit" / f"{name}.log"
        self._log.parent.mkdir(parents=True, exist_ok=True)
        self._log.write_text("")
        return self._log

    def _mark_log(self, text):
        with self._log.open("a") as log:
            log.write(f"--- audit {time.strftime('%T', time.gmtime())}: {text}\n")

    def _note_peak(self):
        self._peak_kb = max([self._peak_kb] + [relay.peak_kb() for relay in self._made])

    def _drain(self):
        self.catch_up()

    def _stop_relay(self):
        self._note_peak()
        code = self.relay.stop(self.patience_s)
        self.note_exit(code, asked=True)
        return code

    def _result(self, counts):
        return {
            "index": self.plan.index, "plugin": self.plan.plugin,
            "guarantee": self.plan.guarantee, "seconds": round(time.monotonic() - self._began, 1),
            **counts, "crashes": self.crashes, "exits": dict(self.exits),
            "skipped": dict(self.skipped), "peak_kb": self._peak_kb,
            "load_per_core": round(os.getloadavg()[0] / os.cpu_count(), 1),
            "faults": [dataclasses.asdict(fault) for fault in self.faults],
        }


def kills_of(result):
    """Forced ends and freezes in a result, the relay's within an outage of others included."""
    return sum(ALL_KINDS[fault["kind"]].kill + fault["relay_too"] for fault in result["faults"])
