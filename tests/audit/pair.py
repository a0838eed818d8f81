"""One seeded run of faults and an operator's commands on a PairRig, judged by a consumer.

The topic has one partition, so its end offset tells what had arrived at a certain moment.
"""

import collections
import contextlib
import json
import math
import os
import random
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from support.cleanup import wait_until
from support.clients.kafka_admin import KafkaAdmin
from support.rigs.pair import EXIT_FENCED, PATIENCE_S, TOO_LARGE
from support.rigs.positions import committed
from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK, binary, environment

KEYS = 20
COMMAND_S = 3
#: A supervisor starts a relay again after these, and nobody has to look.
_ORDINARY_ENDS = (EXIT_OK, EXIT_DUPLICATES_POSSIBLE, EXIT_FENCED, -signal.SIGKILL, -signal.SIGTERM)


class PairAudit:
    def __init__(self, rig, seed, exactly_once):
        self._rig = rig
        self._random = random.Random(seed)
        self._exactly_once = exactly_once
        self._admin = KafkaAdmin(rig.kafka.bootstrap_servers)
        self._counts = collections.Counter()
        self._breaches = []
        self._done = threading.Event()
        self._begun = 0  # The newest event whose transaction has begun.
        self._frozen = set()
        self._repairs = []  # [(the step before which it is due, function)]
        self._step = 0
        self._paused_after = None
        self._pauses = []  # [(the last event before it, the end offset before the resume)]
        self._discards = {}  # {event: the end offset at the return, or infinity without one}

    def run(self, faults, settling_s=PATIENCE_S):
        """Returns the counts and the breaches."""
        with self._admin, ThreadPoolExecutor(1) as pool:
            writer = pool.submit(self._write)
            try:
                for step in range(faults):
                    self._take_step(step)
            finally:
                self._done.set()
                self._repair(math.inf)
            writer.result()
            try:
                wait_until(self._is_settled, settling_s, "the last events and dead letters", 0.5)
            except TimeoutError as error:
                self._breaches.append(str(error))
        self._judge()
        return self._counts, self._breaches

    def _write(self):
        rig = self._rig
        while not self._done.wait(0.05):
            with (
                contextlib.suppress(psycopg2.OperationalError),
                contextlib.closing(psycopg2.connect(rig.cluster.dsn(rig.dbname))) as connection,
            ):
                connection.autocommit = True
                while not self._done.wait(0.03):
                    self._begun += 1
                    self._insert(connection.cursor(), self._begun)

    def _insert(self, cursor, number):
        cursor.execute(
            "INSERT INTO outbox (aggregate_id, payload) VALUES (%s, %s)",
            (number % KEYS, f"{number}{TOO_LARGE if number % 97 == 0 else ''}"),
        )

    def _take_step(self, step):
        self._step = step
        self._repair(step)
        self._inflict(self._random.choice(self._faults()))
        act = self._random.choice([self._pause, self._retry, self._discard, self._discard])
        # An operator who is refused by one relay asks the other.
        any(map(act, self._random.sample(self._rig.relays, 2)))

    def _faults(self):
        faults = [self.kill, self.terminate, self.reload, self.cut_off, self.freeze, self.freeze]
        return [*faults, self.end_wal_sender, self.restart_database, self.crash_database]

    def _inflict(self, fault):
        fault(self._random.choice(self._rig.relays))
        self._counts.update(["faults", fault.__name__])
        time.sleep(self._random.uniform(0.2, 2.5))
        self._supervise()

    def _later(self, repair):
        self._repairs.append((self._step + self._random.randint(1, 3), repair))

    def _repair(self, step):
        for due, repair in self._repairs:
            if due <= step:
                repair()
        self._repairs = [each for each in self._repairs if each[0] > step]
        self._supervise()

    def _supervise(self):
        for relay in self._rig.relays:
            if not relay.running():
                if relay.exit_code() not in _ORDINARY_ENDS:
                    self._breaches.append(f"exit {relay.exit_code()}: {relay.log_text()[-600:]}")
                self._frozen.discard(relay)
                relay.start(wait_ready=False)

    # The faults -----------------------------------------------------------------------------------

    def kill(self, relay):
        relay.kill()

    def terminate(self, relay):
        os.kill(relay.pid, signal.SIGTERM)

    def reload(self, relay):
        self._ask(relay, "reload", "--restart", relay.config["pipelines"][0]["name"])

    def cut_off(self, relay):
        relay.cut_off()
        self._later(relay.reconnect)

    def freeze(self, relay):
        def thaw():
            self._frozen.discard(relay)
            if relay.running():
                relay.thaw()

        os.kill(relay.pid, signal.SIGSTOP)
        self._frozen.add(relay)
        self._later(thaw)

    def end_wal_sender(self, _relay):
        self._rig.end_wal_sender()

    def restart_database(self, _relay):
        self._rig.cluster.restart()

    def crash_database(self, _relay):
        self._rig.cluster.restart("immediate")

    # The operator ---------------------------------------------------------------------------------

    def _ask(self, relay, *words):
        """The result of a command that has succeeded, or None."""
        if relay in self._frozen:
            return None
        words = [binary(), *words, "--json", "-c", relay.config_path]
        with contextlib.suppress(subprocess.SubprocessError):
            done = subprocess.run(
                words, capture_output=True, timeout=COMMAND_S, check=True, env=environment()
            )
            return json.loads(done.stdout.splitlines()[-1])
        return None

    def _end_offset(self):
        return self._admin.count([self._rig.topic])

    def _limit_size(self, size):
        self._admin.alter_topic(self._rig.topic, {"max.message.bytes": size})

    def _pause(self, relay):
        if self._paused_after is not None:
            return True
        self._repairs.append((self._step + 3, self._resume))
        if self._ask(relay, "pause", "--keep"):
            self._paused_after = self._begun
            self._counts["pauses"] += 1
        return self._paused_after is not None

    def _resume(self):
        if self._paused_after is not None:
            self._pauses.append((self._paused_after, self._end_offset()))
            self._counts["held by a pause"] += self._begun - self._paused_after
            self._paused_after = None
        any(self._ask(relay, "resume") for relay in self._rig.relays)

    def _retry(self, relay):
        self._limit_size(1_000_000)
        result = self._ask(relay, "dead-letters", "retry", "--all") or {}
        self._counts["retried"] += result.get("delivered", 0)
        if not self._done.is_set():
            self._limit_size(5_000)
        return bool(result)

    def _discard(self, relay):
        for number, event in list(self._rig.letters().items())[:2]:
            result = self._ask(relay, "dead-letters", "discard", "--number", str(number))
            if result is None:
                self._discards.setdefault(int(event), math.inf)
                return False
            if result["discarded"]:
                self._discards[int(event)] = self._end_offset()
                self._counts["discarded"] += 1
        return True

    # The verdict ----------------------------------------------------------------------------------

    def _numbers(self, where="true"):
        query = f"SELECT split_part(payload, ' ', 1)::int FROM outbox WHERE {where}"
        return {number for (number,) in self._rig.cluster.query(query, dbname=self._rig.dbname)}

    def _discarded(self):
        """A command without an answer counts only if the table shows that it took effect."""
        stored = "id IN (SELECT convert_from(event_id, 'UTF8')::uuid FROM outrider.discards)"
        return self._numbers(stored) & self._discards.keys()

    def _missing(self):
        return self._numbers() - self._discarded() - set(map(int, self._rig.read()))

    def _is_settled(self):
        self._supervise()
        self._resume()
        any(map(self._retry, self._rig.relays))
        return not self._rig.letters() and not self._missing()

    def _records(self):
        return [(int(record.value.split(b" ")[0]), record) for record in committed(self._rig)]

    def _judge(self):
        self._breaches += [f"event {number} is lost" for number in sorted(self._missing())]
        seen, newest = set(), {}
        for number, record in self._records():
            wrongs = {
                "repeats": number in seen and self._exactly_once,
                "is out of order": number not in seen and number < newest.get(record.key, 0),
                "follows its discard": record.offset >= self._discards.get(number, math.inf),
                "passed a pause": any(
                    n < number and record.offset < end for n, end in self._pauses
                ),
            }
            self._breaches += [f"event {number} {what}" for what, found in wrongs.items() if found]
            self._counts["repeats" if number in seen else "events"] += 1
            newest[record.key] = max(number, newest.get(record.key, 0))
            seen.add(number)
