"""Two ways to make Kafka slow, a link and a quota, and a backlog that compression does not shrink.

Both have limit(bytes_per_s), where None lifts the limit, and client(), the relay's kafka section.
"""

import socket
import threading
import time

from support.clients.consumer import Consumer
from support.proxies import kafka_wire
from support.proxies.kafka_proxy import KafkaProxy
from support.rigs.rig import difference, first_appearances

ROW_BYTES = 1_000
_DISTINCT_ROWS = 2_000
_SLICE_BYTES = 2_048


class SlowLink(KafkaProxy):
    """All connections share one rate towards the broker. What was cut off halfway is lost."""

    def __init__(self, kafka):
        self._rate = None
        self._free_at = 0.0
        self._turn = threading.Lock()
        super().__init__(kafka.bootstrap_servers)

    def limit(self, bytes_per_s):
        self._rate = bytes_per_s

    def client(self):
        return {"bootstrap_servers": self.bootstrap_servers}

    def receive(self, connection, size):
        rate = self._rate
        if rate is None:
            return connection.recv(size)
        data = connection.recv(min(size, _SLICE_BYTES))
        with self._turn:
            # A link that has been idle for a moment makes up for the lateness of sleep().
            self._free_at = max(self._free_at, time.monotonic() - 0.02) + len(data) / rate
            arrival = self._free_at
        time.sleep(max(0, arrival - time.monotonic()))
        return data

    def _accept(self, listener, broker_port):
        # Loopback would buffer megabytes behind the narrow place.
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16_384)
        super()._accept(listener, broker_port)

    def _forward(self, link, broker_port):
        link.client = _SlowEnd(link.client, self)
        super()._forward(link, broker_port)


class _SlowEnd:
    def __init__(self, connection, link):
        self._connection = connection
        self._link = link

    def recv(self, size):
        return self._link.receive(self._connection, size)

    def __getattr__(self, name):
        return getattr(self._connection, name)


class Quota:
    """The broker's own producer_byte_rate for one client id."""

    def __init__(self, kafka, client_id):
        self._kafka = kafka
        self._client_id = client_id

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.limit(None)

    def limit(self, bytes_per_s):
        entry = {
            "Entity": [{"EntityType": "client-id", "EntityName": self._client_id}],
            "Ops": [
                {
                    "Key": "producer_byte_rate",
                    "Value": float(bytes_per_s or 0),
                    "Remove": bytes_per_s is None,
                }
            ],
        }
        answer = kafka_wire.call(self._kafka.port, "AlterClientQuotas", 0, Entries=[entry])
        assert answer["Entries"][0]["ErrorCode"] == 0, answer

    def client(self):
        return {"properties": {"client.id": self._client_id}}


class Backlog:
    """Writes numbered rows of ROW_BYTES random characters into a rig's outbox."""

    def __init__(self, rig, keys=1):
        self._rig = rig
        self._keys = keys
        self.rows = 0
        self.transaction_ends = set()
        rig.sql(
            "CREATE TABLE noise AS SELECT n, (SELECT string_agg(md5(n || '.' || i), '')"
            f" FROM generate_series(1, 32) AS i) AS text FROM generate_series(0, {_DISTINCT_ROWS})"
            " AS n; ALTER TABLE noise ADD PRIMARY KEY (n)"
        )

    def write(self, rows, per_transaction):
        for first in range(self.rows + 1, self.rows + rows + 1, per_transaction):
            self.rows = first + per_transaction - 1
            self._rig.sql(
                f"INSERT INTO outbox (aggregate_id, payload) SELECT 'k' || i % {self._keys},"
                f" left(i || ' ' || text, {ROW_BYTES}) FROM generate_series({first}, {self.rows})"
                f" AS i JOIN noise ON n = i % {_DISTINCT_ROWS} ORDER BY i"
            )
            self.transaction_ends.add(self.rows)

    def audit(self):
        """Every row has arrived, in its key's order. Returns the records, with any repeats."""
        reader = Consumer(self._rig.kafka.bootstrap_servers, read_committed=True)
        records = reader.read(self._rig.topic)
        by_key = {}
        for record in records:
            by_key.setdefault(record.key, []).append(number_of(record))
        for key in range(self._keys):
            seen = first_appearances(by_key.get(f"k{key}".encode(), []))
            wanted = list(range(key or self._keys, self.rows + 1, self._keys))
            assert seen == wanted, f"key {key}: {difference(seen, wanted)}"
        return records

    def splits(self, records):
        """Rows of a single partition after which a Kafka transaction ended too early."""
        ends = {
            number_of(record)
            for record, following in zip(records, records[1:], strict=False)
            if following.offset != record.offset + 1
        }
        return ends - self.transaction_ends


def number_of(record):
    return int(record.value.split(b" ")[0])
