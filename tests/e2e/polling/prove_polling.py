"""Polling: three relays share a table, 20 kills: nothing lost, no key out of order, few repeats.

Eight writers lock the aggregate's row first, some hold their transaction open for up to half a
second, so rows with low numbers commit late. A kill may repeat the batch that the relay had at hand
and no more; a broker that is away for a minute loses and repeats no more than one batch a relay. Throughput
and latency beside those of the log: polling-cost.
"""

import random
import threading
import time

from support import audit as audits
from support.cleanup import wait_until
from support.servers.kafka_broker import shared_broker
from support.rigs.polled import PolledRig, loaded
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import EVENT_TYPES, Progress, audit_topics, say, stop_cleanly

RELAYS = 3
BATCH = 200  # Batches that grow: polling-backlog.


def prove(short):
    with PostgresCluster() as cluster, shared_broker() as kafka:
        _Shared(cluster, kafka, *((1_500, 2, 0) if short else (200_000, 20, 60))).run()


class LongTransactions:
    """Writers that take a number early and commit late."""

    def __init__(self, rig, writers=2, keys=500):
        self._rig, self._keys, self._stop = rig, keys, threading.Event()
        self.committed = 0
        self._threads = [threading.Thread(target=self._write, args=(number,), daemon=True)
                         for number in range(writers)]
        for thread in self._threads:
            thread.start()

    def _write(self, seed):
        dice = random.Random(seed)
        connection = self._rig.cluster.connect(self._rig.dbname)
        with connection.cursor() as cursor:
            while not self._stop.is_set():
                cursor.execute("BEGIN; SELECT workload.emit(%s, 100, 'long', %s)",
                               (f"key-{dice.randint(1, self._keys)}", list(EVENT_TYPES)))
                time.sleep(dice.uniform(0.05, 0.5))
                cursor.execute("COMMIT")
                self.committed += 1
        connection.close()

    def stop(self):
        self._stop.set()
        for thread in self._threads:
            thread.join(10)


class _Shared:
    def __init__(self, cluster, kafka, rows, kills, outage_s):
        self.kafka, self.rows, self.kills, self.outage_s = kafka, rows, kills, outage_s
        self.r = PolledRig(cluster, kafka, partitions=6,
                           over={"source": {"polling": {"batch_rows_max": BATCH}}})
        self.relays = [self.r.relay] + [self.r.another_relay() for _ in range(RELAYS - 1)]

    def run(self):
        load = loaded(self.r)
        long = LongTransactions(self.r)
        try:
            for relay in self.relays:
                relay.start()
            load.start(self.rows, writers=8)
            self._kill(load)
            load.join()
            long.stop()
            self._drain("after the kills")
            self._audit(f"{RELAYS} relays, {self.kills} kills", self.kills * BATCH)
            say(f"{long.committed:,} transactions stayed open for 50 to 500 ms meanwhile")
            if self.outage_s:
                self._outage(load)
            for relay in self.relays:
                stop_cleanly(relay)
        finally:
            load.stop()
            long.stop()
            for relay in self.relays[1:]:
                relay.close()
            self.r.close()

    def _kill(self, load):
        dice = random.Random(20_26)
        for number in range(1, self.kills + 1):
            time.sleep(dice.uniform(0.2, 1.5))
            victim = dice.choice(self.relays)
            victim.kill()
            victim.start(wait_ready=False)
            if number % 5 == 0 or number == self.kills:
                say(f"… kill {number} of {self.kills}, {load.committed():,} rows written, "
                    f"{self.r.pending():,} wait")

    def _drain(self, when):
        progress = Progress("rows that wait")

        def drained():
            left = self.r.pending()
            progress(left)
            for relay in self.relays:
                assert relay.running(), relay.log_text()[-3000:]
            return left == 0

        wait_until(drained, 400, f"all rows to be processed {when}", 0.1)

    def _audit(self, title, duplicates_max):
        return audit_topics(self.r.cluster, self.kafka.bootstrap_servers, [self.r.topic],
                            title=title, duplicates_max=duplicates_max,
                            oracle=audits.load_oracle(self.r.cluster, self.r.dbname))

    def _outage(self, load):
        before = self._audit("before the outage", self.kills * BATCH).duplicates
        load.start(10_000_000, writers=4, rate=500)
        time.sleep(2)
        self.kafka.kill()
        say(f"the broker is away for {self.outage_s} s")
        longest = 0.0
        end = time.monotonic() + self.outage_s
        while time.monotonic() < end:
            longest = max(longest, float(self.r.sql(
                "SELECT coalesce(max(extract(epoch FROM now() - xact_start)), 0)"
                " FROM pg_stat_activity WHERE application_name = 'outrider_polling'"
                " AND state = 'idle in transaction'")[0][0]))
            time.sleep(0.5)
        self.kafka.start()
        load.stop()
        self._drain("after the outage")
        result = self._audit("with the outage", self.kills * BATCH + RELAYS * BATCH)
        attempts = self.r.sql("SELECT count(*) FROM outbox WHERE attempts > 0")[0][0]
        say(f"the outage repeated {result.duplicates - before:,} records and burnt {attempts} "
            f"attempts; rows were locked for at most {longest:.1f} s at a time")
        assert attempts == 0 and longest < 12
