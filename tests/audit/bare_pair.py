"""The pair's audit with a file that has only a name, a DSN, a broker and `topics.create`.

No operator takes part. Besides the pair's faults, the slot is lost, the topic refuses large events
until it is mended, and Kafka is away for longer than the topic's retention. Since Kafka deletes
records meanwhile, the judge is a consumer that follows the topic from the start.
"""

import contextlib
import time

import psycopg2

from audit.pair import KEYS, PairAudit
from support.cleanup import wait_until
from support.clients.consumer import Tail
from support.rigs.neighbours import outrider
from support.rigs.pair import PATIENCE_S, PairedRelay

RETENTION_S = 30
#: Hexadecimal digits, which the topic refuses even when they are compressed.
_NOISE = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 500) AS i)"


class BareRelay(PairedRelay):
    def __init__(self, pipeline):
        super().__init__(pipeline)
        # Two relays on one host cannot share the default port.
        self._arguments += ["--set", f"http.listen=127.0.0.1:{self.http_port}"]
        self.config = {"version": 1, "pipelines": self.config["pipelines"]}
        self.write_config()


class BarePair(contextlib.ExitStack):
    """Takes the slot `outrider` of the server, and the position topic of the broker."""

    dbname = "shop"
    topic = "outbox.event.Counted"

    def __init__(self, cluster, kafka):
        super().__init__()
        self.cluster, self.kafka = cluster, kafka
        cluster.create_database(self.dbname)
        pipeline = {
            "name": "shop",
            "source": {"dsn": cluster.dsn(self.dbname, "outrider_relay")},
            "kafka": {"bootstrap_servers": kafka.bootstrap_servers, "topics": {"create": True}},
        }
        self.relays = [self.enter_context(BareRelay(pipeline)) for _ in range(2)]
        admin = ("--dsn", cluster.dsn(self.dbname))
        outrider("init", "-c", self.relays[0].config_path, *admin, "--with", "emit", "--apply")
        for relay in self.relays:
            relay.start(timeout_s=PATIENCE_S)
        wait_until(self._has_topic, PATIENCE_S, "the relay to make the topic", 0.5)
        self.tail = self.enter_context(Tail(kafka.bootstrap_servers, self.topic))
        wait_until(lambda: self._probe() or self.tail.arrivals(), PATIENCE_S, "the consumer", 0.5)

    def _probe(self):
        self.sql("SELECT outrider.emit('Counted', 'probe', '[0]')")

    def _has_topic(self):
        self._probe()
        return self.topic in self.kafka.admin.topics()

    def sql(self, text):
        return self.cluster.query(text, dbname=self.dbname)

    def end_wal_sender(self):
        self.sql("SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots")

    def drop_slot(self):
        def is_dropped():
            with contextlib.suppress(psycopg2.errors.ObjectInUse, psycopg2.errors.UndefinedObject):
                return self.sql(
                    "SELECT pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots;"
                    " SELECT pg_drop_replication_slot('outrider')"
                )
            return not self.cluster.slot("outrider")

        wait_until(is_dropped, PATIENCE_S, "the slot to be dropped")

    def print_logs(self):
        for relay in self.relays:
            print(relay.log_text())


class BareAudit(PairAudit):
    def __init__(self, rig, seed):
        super().__init__(rig, seed, exactly_once=False)
        self._limit_size(5_000)

    def _insert(self, cursor, number):
        large = _NOISE if number % 97 == 0 else "''"
        cursor.execute(
            f"SELECT outrider.emit('Counted', %s::text, jsonb_build_array(%s, {large}))",
            (number % KEYS, number),
        )

    def _take_step(self, step):
        self._step = step
        self._repair(step)
        own = (self.lose_slot, self.mend_topic, self.lose_slot, self.outlast_retention)
        fault = own[step // 2 % len(own)] if step % 2 else self._random.choice(self._faults())
        self._inflict(fault)

    def lose_slot(self, _relay):
        self._rig.drop_slot()

    def mend_topic(self, _relay):
        self._limit_size(1_000_000)
        self._later(lambda: self._done.is_set() or self._limit_size(5_000))

    def outlast_retention(self, _relay):
        for relay in self._rig.relays:
            relay.cut_off()
        time.sleep(RETENTION_S + 5)
        for relay in self._rig.relays:
            relay.reconnect()

    def _limit_size(self, size):
        settings = {"retention.ms": RETENTION_S * 1_000, "segment.ms": 1_000}
        self._admin.alter_topic(self._rig.topic, {"max.message.bytes": size, **settings})

    def _arrivals(self):
        """(the event's number, its record, its age in seconds when it arrived)"""
        clock = time.time() - time.monotonic()
        return [
            (int(record.value[1:].split(b",")[0]), record, clock + at - record.timestamp_ms / 1e3)
            for record, at in self._rig.tail.arrivals()
            if record.key != b"probe"
        ]

    def _missing(self):
        rows = self._rig.sql("SELECT (payload->0)::int FROM outbox WHERE aggregate_id <> 'probe'")
        return {number for (number,) in rows} - {number for number, *_ in self._arrivals()}

    def _is_settled(self):
        self._supervise()
        self._limit_size(1_000_000)
        return not self._rig.sql("SELECT FROM outrider.dead_letters") and not self._missing()

    def _records(self):
        for number, record, age_s in self._arrivals():
            if age_s >= RETENTION_S:
                self._breaches.append(f"event {number} had expired when it arrived")
            self._counts["large events"] += number % 97 == 0
            yield number, record
