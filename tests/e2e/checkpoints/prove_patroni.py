"""Under Patroni, switchovers and failovers lose no event, need nobody, and flow resumes in 10 s.

Three nodes are set up as docs/guides/failover.md says,
with the command that `outrider init`
prints. Two relays, one for each guarantee, stream one outbox without a supervisor while a writer
commits about 50 rows a second. First Patroni restarts the primary, which drops a slot that it was
not told of (A1). Then the primary changes, each time once the copies of the slots are usable, and
mostly while a large transaction is being relayed. A failover is a SIGKILL of Patroni and
PostgreSQL; in some the replicas are cut off first, so that WAL which was relayed is lost.

Kafka is compared with the table on the last primary. The time to resume runs from the writer's
first commit on a new primary until a consumer has that row, backlog included. The short form
deletes the dead primary's leader key instead of waiting 20 s for it to expire.
"""

import collections
import contextlib
import json
import os
import queue
import re
import subprocess
import threading
import time

import psycopg2

from support.cleanup import wait_until
from support.clients.consumer import Consumer, Tail
from support.process import freeze
from support.proofs import say, stop_cleanly
from support.rigs.relay import Relay, binary, environment
from support.servers.kafka_broker import shared_broker
from support.servers.patroni import PatroniCluster

RESUME_S_MAX = 10
_DATABASE = "shop"
_INSERT = (
    "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
    " SELECT 'order', 'k' || n %% 16, 'made', to_jsonb(n) FROM generate_series(%s, %s) n"
)


def prove(short):
    large = 2_000 if short else 30_000
    with contextlib.ExitStack() as stack:
        kafka = stack.enter_context(shared_broker())
        cluster = stack.enter_context(PatroniCluster())
        cluster.primary().query(f"CREATE DATABASE {_DATABASE}")
        cluster.wait_for_replay()
        # Unless it is paused, Patroni may drop a new slot before it has been told of it.
        cluster.shell("patronictl pause --wait")
        lanes = [
            _Lane(stack, cluster, kafka, "at_least_once", "wal2json"),
            _Lane(stack, cluster, kafka, "exactly_once", "pgoutput"),
        ]
        writer = stack.enter_context(_Writer(cluster.dsn(_DATABASE)))
        run = _Run(cluster, lanes, writer, expire_key=bool(short))
        run.configure()
        run.restart()
        if short:
            run.switchover(large)
            run.failover(large, lose_wal=True)
        else:
            for number in range(5):
                run.switchover(large)
                run.switchover(0 if number % 2 else large)
                run.failover(0 if number == 3 else large, lose_wal=number % 2 == 0)
        run.audit()
        # The short form shares the machine with other tests, so its times say nothing.
        assert short or run.slowest_s() <= RESUME_S_MAX, "flow resumed too late"


class _Lane:
    """One pipeline: its slot, its relay, and a consumer that follows its topic."""

    def __init__(self, stack, cluster, kafka, guarantee, plugin):
        self.guarantee = self.slot = guarantee
        self.topic = f"patroni-{os.getpid()}-{guarantee}"
        self.consumer = Consumer(kafka.bootstrap_servers, read_committed=True)
        kafka.create_topics(self.topic, partitions=3)
        self._tail = stack.enter_context(Tail(kafka.bootstrap_servers, self.topic))
        self._arrived = {}
        self._taken = 0
        pipeline = {
            "name": guarantee,
            "source": {
                "dsn": cluster.dsn(_DATABASE, "outrider_relay"),
                "slot": self.slot,
                "plugin": plugin,
            },
            "route": {"topic": self.topic},
            "kafka": {"bootstrap_servers": kafka.bootstrap_servers},
            "delivery": {"guarantee": guarantee, "position_topic": f"{self.topic}.positions"},
        }
        self.relay = stack.enter_context(Relay(pipeline))
        printed = self._outrider("init", "--apply", "--dsn", cluster.dsn(_DATABASE))
        command = re.search(r"patronictl edit-config .*", printed)
        assert command, f"init does not say how Patroni keeps the slot:\n{printed}"
        self.keep_slot = command.group()
        cluster.wait_for_replay()

    def checks(self):
        checks = json.loads(self._outrider("doctor", "--json", codes=(0, 1)))["checks"]
        return {check["number"]: check for check in checks}

    def doctor(self):
        checks = self.checks()
        failed = [check for check in checks.values() if check["verdict"] == "fail"]
        assert not failed, json.dumps(failed)
        return checks

    def arrival(self, number, timeout_s=120):
        """When a consumer first saw that row."""

        def arrived():
            assert self.relay.running(), f"exit {self.relay.exit_code()}\n{self.log_end()}"
            fresh = self._tail.arrivals()[self._taken :]
            self._taken += len(fresh)
            for record, at in fresh:
                self._arrived.setdefault(int(record.value), at)
            return self._arrived.get(number)

        try:
            return wait_until(arrived, timeout_s, f"row {number} in {self.topic}", 0.1)
        except TimeoutError as error:
            raise AssertionError(f"{error}\n{self.log_end()}") from None

    def log_end(self):
        return self.relay.log_text()[-4000:]

    def _outrider(self, *arguments, codes=(0,)):
        done = subprocess.run(
            [binary(), *arguments, "-c", self.relay.config_path],
            capture_output=True,
            text=True,
            timeout=120,
            env=environment(),
        )
        assert done.returncode in codes, done.stdout + done.stderr
        return done.stdout


class _Writer:
    """The only writer, so that commit order is the order of its numbers. None is used twice."""

    def __init__(self, dsn):
        self._dsn = dsn + " connect_timeout=5"
        self._requests = queue.SimpleQueue()
        self._ending = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._next = 1
        self.last = 0
        #: (number, time) of the first commit of each connection.
        self.first_commits = []

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.stop()

    def start(self):
        self._thread.start()

    def stop(self):
        self._ending.set()
        if self._thread.is_alive():
            self._thread.join(60)

    def commit(self, rows):
        """One transaction of that many rows; returns the last number once it is committed."""
        answer = queue.SimpleQueue()
        self._requests.put((rows, answer))
        return answer.get(timeout=120)

    def _write(self):
        while not self._ending.wait(0.1):
            with contextlib.suppress(psycopg2.Error):
                with contextlib.closing(psycopg2.connect(self._dsn)) as connection:
                    connection.autocommit = True
                    self._write_on(connection.cursor())

    def _write_on(self, cursor):
        self._insert(cursor, 1)
        self.first_commits.append((self.last, time.monotonic()))
        while not self._ending.wait(0.02):
            rows, answer = (1, None) if self._requests.empty() else self._requests.get()
            self._insert(cursor, rows)
            if answer:
                answer.put(self.last)

    def _insert(self, cursor, rows):
        first, self._next = self._next, self._next + rows
        cursor.execute(_INSERT, (first, self._next - 1))
        self.last = self._next - 1


class _Run:
    """The operations, each of which returns once events flow again."""

    def __init__(self, cluster, lanes, writer, expire_key):
        self._cluster = cluster
        self._lanes = lanes
        self._writer = writer
        self._expire_key = expire_key
        self._counts = collections.Counter()
        self._slowest = dict.fromkeys(lanes, 0.0)
        self._lost_wal = False

    def configure(self):
        first = self._lanes[0]
        warning = first.doctor()[36]
        assert (warning["verdict"], warning["fix"]["text"]) == ("warn", first.keep_slot), warning
        for lane in self._lanes:
            say(lane.keep_slot)
        self._cluster.shell(" && ".join(lane.keep_slot for lane in self._lanes))
        self._cluster.shell("patronictl resume --wait")
        for lane in self._lanes:
            lane.relay.start()
        self._writer.start()
        self._wait_for_copies()
        assert first.doctor()[36]["verdict"] == "pass"

    def restart(self):
        with self._operation("restart", 0):
            self._cluster.restart(self._cluster.primary())

    def switchover(self, large):
        with self._operation("switchover", large):
            replicas = self._cluster.replicas()
            self._commit(large)
            self._cluster.switchover(replicas[self._counts["switchover"] % 2])

    def failover(self, large, lose_wal):
        with self._operation("failover", large, ", relayed WAL lost" if lose_wal else ""):
            primary = self._cluster.primary()
            if lose_wal:
                self._relay_what_replicas_lack(primary)
            self._commit(large)
            primary.kill()
            if self._expire_key:
                self._cluster.expire_leader_key()
            self._cluster.primary()
        primary.start()

    def audit(self):
        self._writer.stop()
        rows = self._cluster.primary().query("SELECT payload FROM outbox", dbname=_DATABASE)
        history = {number for (number,) in rows}
        say(", ".join(f"{count} x {name}" for name, count in self._counts.items()))
        for lane in self._lanes:
            lane.arrival(max(history))
            stop_cleanly(lane.relay)
            self._audit_lane(lane, history)

    def slowest_s(self):
        return max(self._slowest.values())

    def _audit_lane(self, lane, history):
        seen, latest, records, reordered = set(), {}, 0, 0
        for record in lane.consumer.stream(lane.topic):
            number = int(record.value)
            records += 1
            if number not in seen:
                seen.add(number)
                reordered += number < latest.get(record.key, 0)
                latest[record.key] = number
        lost, phantoms, duplicates = sorted(history - seen), seen - history, records - len(seen)
        say(
            f"{lane.guarantee}: {len(history):,} events, {len(lost)} lost, {reordered} reordered,"
            f" {duplicates:,} duplicates, {len(phantoms):,} phantoms,"
            f" resumed within {self._slowest[lane]:.1f} s"
        )
        assert not lost, f"{len(lost)} lost, from {lost[0]} to {lost[-1]}\n{lane.log_end()}"
        assert not reordered, lane.log_end()
        assert not (duplicates and lane.guarantee == "exactly_once"), lane.log_end()
        assert phantoms or not self._lost_wal, "no failover lost WAL that was relayed"
        assert "phantom" in lane.relay.log_text() or not phantoms, "the log names no phantoms"

    @contextlib.contextmanager
    def _operation(self, name, large, remark=""):
        self._wait_for_copies()
        before = len(self._writer.first_commits)
        yield
        self._cluster.wait(lambda: len(self._writer.first_commits) > before, "a commit")
        number, committed = self._writer.first_commits[before]
        took = {lane: max(0.0, lane.arrival(number) - committed) for lane in self._lanes}
        for lane, seconds in took.items():
            self._slowest[lane] = max(self._slowest[lane], seconds)
        self._counts[name] += 1
        times = ", ".join(f"{lane.guarantee} {seconds:.1f} s" for lane, seconds in took.items())
        load = f" behind {large:,} rows" if large else ""
        say(f"{name} {self._counts[name]}{load}{remark}: resumed after {times}")

    def _commit(self, large):
        if large:
            self._writer.commit(large)

    def _relay_what_replicas_lack(self, primary):
        """Freezes the senders of the replicas, which end with their server."""
        end = primary.query("SELECT pg_current_wal_lsn()::text")[0][0]
        senders = (
            "SELECT pid, flush_lsn >= %s FROM pg_stat_replication WHERE usename = 'replicator'"
        )
        wait_until(lambda: all(has for _pid, has in primary.query(senders, (end,))), 60, "replicas")
        for pid, _has in primary.query(senders, (end,)):
            freeze(pid)
        number = self._writer.commit(100)
        for lane in self._lanes:
            lane.arrival(number)
        self._lost_wal = True

    def _wait_for_copies(self):
        self._cluster.wait_for_copies([lane.slot for lane in self._lanes])

        def are_safe():
            self._cluster.primary().query("CHECKPOINT")
            return all(lane.checks()[36]["verdict"] == "pass" for lane in self._lanes)

        self._cluster.wait(are_safe, "check 36 to pass")
        number = self._writer.commit(1)
        for lane in self._lanes:
            lane.arrival(number)
