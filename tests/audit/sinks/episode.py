"""The set-up with a sink other than Kafka: a database, a destination and a relay under load.

A fault strikes when the broker's proxy holds unanswered messages, and counts only if its effect was
seen. It is a method, here or of the broker, that takes the step and returns the effect's size.
A broker gives its messages() to the common judge, or has a judge(oracle) that adds `figures` and
`failures` of its own.
"""

import dataclasses
import importlib
import itertools
import time

from audit.cluster_load import ClusterLoad
from audit.episode import CannotRun, Episode
from audit.faults import NotPossible
from audit.relays import OutriderRelay
from audit.sinks import verdict
from support.rigs.relay import pipeline
from support.rigs.shipped_sql import run_file
from support.servers.postgres_cluster import PostgresCluster

PATIENCE_S = 90
_EFFECT_S = 10
_EXITS_MAX = 3
_FLOWING = 25  # More than the load has keys, so more than were in flight before the fault.
_SOURCE = {"reconnect_first_ms": 20, "reconnect_max_ms": 500}
_numbers = itertools.count(1)


class Stalled(Exception):
    """The relay does not deliver any more."""


@dataclasses.dataclass
class Fault:
    kind: str
    in_flight: int
    effect: int
    recovery_s: float


class SinkStage:
    """Owns the servers of one worker."""

    def __init__(self, sink):
        # The import is late, so that each audit needs only its own client library.
        self.broker = importlib.import_module(f"audit.sinks.{sink}").Broker()
        self.cluster = PostgresCluster()

    def new_name(self):
        return f"audit_{next(_numbers)}"

    def close(self):
        self.cluster.close()
        self.broker.close()


class SinkEpisode(Episode):
    tries = 3
    patience_s = PATIENCE_S
    poll_s = 0.02

    def __init__(self, stage, plan, options, progress):
        super().__init__(stage, plan, options, progress)
        self._broker = stage.broker
        self._sent_before = stage.broker.sent()
        self._kills_within = 0
        self._bad_exits = []

    def run(self):
        """Only Stalled counts against the relay, because a broker's own waits also time out."""
        try:
            result = super().run()
        except Stalled as error:
            result = self._result({"stuck": f"{error}; see {self._log}"})
        except TimeoutError as error:
            raise CannotRun(error) from error
        broker = {"broker": self._broker.version, "deduplicates": self._broker.deduplicates}
        return {**result, **broker, "bad_exits": self._bad_exits}

    def note_exit(self, code, asked=False):
        if code != 0 or not asked:
            self._bad_exits.append(code)

    # For the broker's faults ------------------------------------------------------------------

    def wait(self, condition, what, interval_s=None):
        """For something that the relay owes."""
        try:
            return super().wait(condition, what, interval_s=interval_s)
        except TimeoutError as error:
            raise Stalled(error) from None

    def effect(self, condition):
        """What condition() gives once that is not 0, or 0 if it stays so."""
        try:
            return super().wait(condition, "an effect", _EFFECT_S, 0.01)
        except TimeoutError:
            return 0

    def hold(self, step):
        """Let the fault last; in some the relay is killed meanwhile."""
        time.sleep(step.hold_s / 2)
        if step.relay_too:
            self._kills_within += self.relay_kill(step)
        time.sleep(step.hold_s / 2)

    def log_text(self):
        return self._log.read_text(errors="replace")

    # Faults of relay and database -------------------------------------------------------------

    def relay_kill(self, _step):
        self._note_peak()
        self.relay.kill()
        code = self.relay.exit_code()
        if code != -9:
            self.note_exit(code)
        self.relay.start()
        return int(code == -9)

    def relay_stop(self, _step):
        code = self._stop_relay()
        self.relay.start()
        return int(code == 0)

    def postgres_restart(self, _step):
        return self._restart_postgres("fast")

    def postgres_crash(self, _step):
        return self._restart_postgres("immediate")

    # Inside -----------------------------------------------------------------------------------

    def _set_up(self):
        cluster = self.stage.cluster
        self._create_database()
        run_file(cluster, self.name, "checkpoints.sql")
        self.load = ClusterLoad(
            cluster, self.name, self._broker.rate, self._polling, self.options.setup
        )
        source = {**_SOURCE, **({"mode": "polling"} if self._polling else {})}
        plugin = "auto" if self._polling else self.plan.plugin
        dsn, sink = cluster.dsn(self.name), self._broker.begin(self)
        config = pipeline(dsn, None, slot=self.name, plugin=plugin, source=source, sink=sink)
        log = self._open_log(f"{self.options.sink}-{self.name}")
        self.relay = self._own(OutriderRelay(config, log, self._broker.env))
        self.relay.start()
        self.relay.wait_ready(PATIENCE_S)

    def _strike(self, step, _attempt):
        self._broker.prepare(step)
        if step.settle:
            self.catch_up()
        self._mark_log(step)
        self.load.bulk(step.burst)
        time.sleep(step.aim_s)
        in_flight = self.wait(self._broker.in_flight, "messages in flight", 0.001)
        effect = getattr(self if hasattr(self, step.kind) else self._broker, step.kind)(step)
        over = time.monotonic()
        self._wait_flowing(f" after {step.kind}")
        if not effect:
            raise NotPossible("no effect")
        return Fault(step.kind, in_flight, effect, time.monotonic() - over)

    def _before_restart(self):
        if len(self._bad_exits) > _EXITS_MAX:
            raise Stalled("the relay ends again and again")

    def _wait_flowing(self, when=""):
        enough = self._broker.accepted() + _FLOWING
        self.wait(lambda: self._broker.accepted() >= enough, f"messages to flow{when}")

    def _restart_postgres(self, mode):
        ((sessions,),) = self.stage.cluster.observe(
            "SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'outrider%'"
        )
        self.stage.cluster.restart(mode, PATIENCE_S)
        return sessions

    def _judge(self, oracle):
        sent = self._broker.sent() - self._sent_before
        if hasattr(self._broker, "judge"):
            counts = self._broker.judge(oracle)
        else:
            counts = verdict.judge(oracle, self._broker.messages())
        return {**counts, "sent": sent, "kills_within": self._kills_within}

    def _remove(self):
        self.stage.cluster.query(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
        )
