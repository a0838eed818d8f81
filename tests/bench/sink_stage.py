"""The servers of ./dev bench sinks, and how each contestant is started against them.

Both relays read a copy of one slot, and so the same log. The bare client makes its events up.
"""

import contextlib
import itertools
import re
import subprocess
import uuid
from pathlib import Path

from bench import run_receipts
from bench.stage import _ONE_BY_ONE, MASTER_SLOT, DataSet, create_tables, more_of
from support import cleanup
from support.debezium import debezium_server
from support.debezium.debezium_connect import TUNED_CONNECTOR
from support.process import OwnedProcess
from support.rigs.relay import Relay, binary, pipeline
from support.rigs.shipped_sql import run_file
from support.servers.elasticmq import CREDENTIALS, ElasticMq, fetch_libs, sqs_section
from support.servers.postgres_cluster import PostgresCluster
from support.servers.rabbitmq import RabbitNode

PUBLICATION = "outrider"


class RabbitBroker:
    rows = 40_000
    warm_ups = 1
    program = "rabbitmq_limit"
    windows, window_unit = (250, 1_000, 4_000), "unconfirmed"

    def __init__(self):
        self.server = RabbitNode(measured=True)
        self.title = f"RabbitMQ {self.server.version}, one node, a quorum queue"
        self.address = self._channel = None

    def close(self):
        self.server.close()

    @contextlib.contextmanager
    def fresh_queue(self):
        self.address = f"bench-{uuid.uuid4().hex[:8]}"
        self.server.declare(self.address)
        with self.server.channel() as self._channel:
            yield
        self.server.delete(self.address)

    def count(self):
        return self._channel.queue_declare(self.address, passive=True).method.message_count

    def bodies(self):
        return (message.value for message in self.server.stream(self.address))

    def section(self):
        return {"rabbitmq": {"hosts": self.server.address, "exchange": self.address}}

    def server_keys(self):
        keys = {"exchange": self.address, "routingKey.source": "topic"}
        return debezium_server.rabbitmq_sink(self.server, keys)


class SqsBroker:
    rows = 8_000  # Reading them back takes ElasticMQ the square of this.
    warm_ups = 4  # Until Java has compiled it.
    program = "sqs_limit"
    windows, window_unit = (4, 16, 64), "requests at once"

    def __init__(self):
        self.server = ElasticMq(measured=True)
        (jar,) = Path(fetch_libs()).glob("elasticmq-server*.jar")
        self.title = f"ElasticMQ {re.search(r'-([0-9.]+)[.]jar', jar.name).group(1)}, a FIFO queue"
        self.address = self._queue = None

    def close(self):
        self.server.kill()

    @contextlib.contextmanager
    def fresh_queue(self):
        # Debezium Server sends no deduplication id.
        self._queue = self.server.create_queue(ContentBasedDeduplication="true")
        self.address = self._queue.url
        yield
        self._queue.delete()

    def count(self):
        return self._queue.count()

    def bodies(self):
        return (message.value for message in self._queue.drain())

    def section(self):
        return {"sqs": sqs_section(self._queue)}

    def server_keys(self):
        return debezium_server.sqs_sink(self._queue)


class BareClient(OwnedProcess):
    def __init__(self, *command):
        self.log_path = Path(cleanup.temporary_directory("outrider-bench-"), "log")
        with open(self.log_path, "ab") as log:
            self._process = subprocess.Popen(
                [str(word) for word in command], stderr=log, preexec_fn=cleanup.child_setup()
            )
        self.pid = self._process.pid

    def __enter__(self):
        return self

    def __exit__(self, failure, *_unused):
        if failure:
            self.kill()
        elif self._process.wait(60) != 0:
            raise RuntimeError(f"the bare client failed: {self.log_text()}")


class SinkStage:
    def __init__(self, programs):
        self.programs = programs
        self._runs = itertools.count(1)
        self._rows = 0
        self._slot_name = None
        self._cluster = PostgresCluster(settings={"checkpoint_timeout": "1h"})
        create_tables(self._cluster)
        run_file(self._cluster, "postgres", "checkpoints.sql")
        run_file(self._cluster, "postgres", "dead_letters.sql")

    def close(self):
        self._cluster.close()

    def write(self, rows, per_transaction=1):
        """Events 1 to `rows`, for the runs from now on."""
        if self._rows:
            self._cluster.query("SELECT pg_drop_replication_slot(%s)", (MASTER_SLOT,))
            self._cluster.query("TRUNCATE outbox")
            run_receipts.forget(self._cluster, MASTER_SLOT)
        self._rows = rows
        run_receipts.create_slot(self._cluster, binary(), MASTER_SLOT)
        shape = {"per_transaction": per_transaction, "size": DataSet.payload_bytes, "others": 0}
        self._cluster.query(_ONE_BY_ONE.format(first=1, last=rows, **shape, **more_of(False)))

    def stream_starts(self):
        """How often the latest run has started its replication stream, by the server's log."""
        return self._cluster.log_text().count(f'logical decoding for slot "{self._slot_name}"')

    def dead_letters(self):
        """Of the latest run."""
        query = "SELECT count(*) FROM outrider.dead_letters WHERE slot = %s"
        return self._cluster.query(query, (self._slot_name,))[0][0]

    def bare_client(self, broker, window):
        program = self.programs / broker.program
        return BareClient(program, broker.server.port, broker.address, self._rows, window)

    @contextlib.contextmanager
    def outrider(self, broker):
        """As it ships: the configuration says only what is where."""
        with self._slot() as slot:
            configured = pipeline(
                self._cluster.dsn(),
                None,
                slot=slot,
                plugin="pgoutput",
                source={"publication": PUBLICATION},
                route={"replacement": "${routedByValue}"},
                sink=broker.section(),
            )
            with Relay(configured, env=CREDENTIALS) as relay:
                yield relay.start(wait_ready=False)

    @contextlib.contextmanager
    def debezium(self, broker):
        """Tuned as in the benchmark with Kafka, and with no more work than the plain payload."""
        with self._slot() as slot:
            keys = {
                **debezium_server.settings(self._cluster, slot=slot, publication=PUBLICATION),
                **{
                    f"debezium.source.{key}": value
                    for key, value in TUNED_CONNECTOR.items()
                    if not key.startswith("producer.")
                },
                "debezium.format.key": "simplestring",
                "debezium.format.value": "simplestring",
                "debezium.transforms.outbox.table.field.event.key": "aggregate_id",
                "debezium.transforms.outbox.route.by.field": "event_type",
                "debezium.transforms.outbox.route.topic.replacement": "$${routedByValue}",
                **broker.server_keys(),
            }
            with debezium_server.DebeziumServer(keys, env=CREDENTIALS) as server:
                yield server

    @contextlib.contextmanager
    def _slot(self):
        name = self._slot_name = f"run_{next(self._runs)}"
        self._cluster.query("SELECT pg_copy_logical_replication_slot(%s, %s)", (MASTER_SLOT, name))
        run_receipts.copy(self._cluster, MASTER_SLOT, name)
        yield name
        cleanup.wait_until(lambda: not self._cluster.slot(name)["active"], 60, "a free slot")
        self._cluster.query("SELECT pg_drop_replication_slot(%s)", (name,))
        run_receipts.forget(self._cluster, name)
