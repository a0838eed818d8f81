"""An active relay and a standby outlast 30 minutes of ordinary operations without a person.

The operations of support/rigs/ordinary_operations.py come in shuffled rounds, under load, on three
brokers and with no supervisor. After each, both relays must be ready and every slot must catch up.
No process may exit or warn of missing rows, no pipeline may stop unless the other relay has taken
over, and an independent consumer must find every committed event, in order per key, and under
exactly once only once. OPERATIONS_SEED=7 picks another order. The short form runs one round on one
broker.
"""

import os
import random
import re
import time

import psycopg2
import pytest

from support import audit as audits
from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proofs import say
from support.rigs.deployment import DATABASE, Deployment
from support.rigs.ordinary_operations import OPERATIONS
from support.servers.kafka_broker import KafkaBroker
from support.servers.kafka_cluster import KafkaCluster

pytestmark = pytest.mark.full

_SECONDS = 30 * 60
_ROUNDS = 4
_RECOVERY_MAX_S = 120
_LOSS_WARNING = re.compile("may be missing|missing rows|never arrive|are not relayed|phantom")


def prove(short):
    seed = int(os.environ.get("OPERATIONS_SEED", "1"))
    chance = random.Random(seed)
    plan = []
    for _ in range(1 if short else _ROUNDS):
        plan += chance.sample(OPERATIONS, len(OPERATIONS))
    assert short or len(plan) >= 100
    say(f"seed {seed}: {len(plan)} operations of {len(OPERATIONS)} kinds")
    with (
        KafkaBroker() if short else KafkaCluster() as kafka,
        Deployment(kafka, replicas=1 if short else 3) as deployment,
    ):
        deployment.start()
        run = _Run(deployment)
        for number, operation in enumerate(plan, 1):
            run.carry_out(number, operation, 1.5 if short else chance.uniform(2, 8))
            if not short:
                time.sleep(max(0, _SECONDS * number / len(plan) - run.elapsed()))
        run.audit()
    assert not run.findings, f"seed {seed}:\n" + "\n".join(run.findings)


class _Run:
    """Collects findings and goes on: a relay that has exited is counted, then started again."""

    def __init__(self, deployment):
        self._deployment = deployment
        self._began = time.monotonic()
        self._step = "the start"
        self._lines_read = [0] * len(deployment.relays)
        self._exits = self._loss_warnings = self._fenced = 0
        self._slowest_s = 0.0
        self.findings = []

    def elapsed(self):
        return time.monotonic() - self._began

    def carry_out(self, number, operation, spell_s):
        self._read_logs()
        self._step = f"{number} {operation.__name__.replace('_', ' ')}"
        began = self.elapsed()
        try:
            operation(self._deployment, lambda: time.sleep(spell_s))
        except (psycopg2.Error, AssertionError) as error:
            self._find(f"the operation failed: {error}")
        ended = self.elapsed()
        self._wait_recovered()
        recovery_s = self.elapsed() - ended
        self._slowest_s = max(self._slowest_s, recovery_s)
        say(f"{began:6.0f} s  {self._step}: {ended - began:.1f} s, recovery {recovery_s:.1f} s")

    def audit(self):
        deployment = self._deployment
        deployment.stop_load()
        self._wait_recovered()
        seconds = self.elapsed()
        self._read_logs()
        self._step = "the audit"
        first, second = deployment.relays
        self._stop(first)
        # A relay that is stopped in the middle of a takeover rightly exits with 75.
        wait_until(
            lambda: "standby" not in (answer := second.get("/readyz"))[1] and answer[0] == 200,
            _RECOVERY_MAX_S,
            "the second relay to take over",
        )
        self._stop(second)
        consumer = Consumer(deployment.kafka.bootstrap_servers, read_committed=True)
        for outbox in deployment.outboxes:
            oracle = audits.load_oracle(
                deployment.cluster, DATABASE, f"event_type = '{outbox.name}'"
            )
            result = audits.audit(oracle, consumer.stream(outbox.name))
            say(
                f"{outbox.plugin}, {outbox.guarantee}: {result.committed:,} events, {result.lost}"
                f" lost, {result.inversions} out of order, {result.duplicates} duplicates"
            )
            duplicates_max = 0 if outbox.guarantee == "exactly_once" else result.committed
            # The load writes five events a second to each outbox while the database lets it.
            if not result.ok(duplicates_max) or result.committed < seconds:
                self._find(f"{outbox.name}\n{result.table()}")
        say(
            f"{seconds:.0f} s: {self._exits} exits, {self._loss_warnings} warnings of loss,"
            f" {self._fenced} fenced pipelines became standbys,"
            f" slowest recovery {self._slowest_s:.1f} s"
        )

    def _stop(self, relay):
        if (code := relay.stop()) != 0:
            self._find(f"exit code {code} after SIGTERM: {relay.log_text()[-2000:]}")

    def _find(self, text):
        self.findings.append(f"{self._step}: {text}")
        say(f"FINDING at {self.findings[-1]}")

    def _wait_recovered(self):
        deployment = self._deployment
        ((target,),) = deployment.sql("SELECT pg_logical_emit_message(true, 'test', '')")
        behind = "SELECT slot_name FROM pg_replication_slots WHERE confirmed_flush_lsn < %s"
        deadline = time.monotonic() + _RECOVERY_MAX_S

        def obstacles():
            found = [slot for (slot,) in deployment.cluster.observe(behind, (target,))]
            for relay in deployment.relays:
                status, text = relay.get("/readyz")
                found += [] if status == 200 else [text]
            return found

        while True:
            self._restart_exited()
            if not (found := obstacles()):
                return
            if time.monotonic() > deadline:
                self._find(f"after {_RECOVERY_MAX_S} s still behind or not ready: {found}")
                return
            time.sleep(0.25)

    def _restart_exited(self):
        for relay in self._deployment.relays:
            if not relay.running():
                self._exits += 1
                errors = [line for line in relay.log_text().splitlines() if '"error"' in line]
                self._find(f"exit code {relay.exit_code()}: {errors[-2:]}")
                assert self._exits < 30, "\n".join(self.findings)
                relay.start(wait_ready=False)

    def _read_logs(self):
        for index, relay in enumerate(self._deployment.relays):
            lines = relay.log_text().split("\n")[self._lines_read[index] : -1]
            self._lines_read[index] += len(lines)
            for line in lines:
                if _LOSS_WARNING.search(line):
                    self._loss_warnings += 1
                    self._find(line[:800])
                elif '"pipeline stops"' in line and '"_FENCED"' in line:
                    self._fenced += 1
                elif '"pipeline stops"' in line:
                    self._find(line[:800])
