"""Two relays of one pipeline, with the role that `init` gives. Each has its own way to Kafka."""

import contextlib

from support.cleanup import wait_until
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.control import socket_in
from support.rigs.positions import committed
from support.rigs.published import InitRig, plain
from support.rigs.relay import Relay
from support.rigs.rig import merged

PATIENCE_S = 90
EXIT_FENCED = 76
ADMIN = "the-token-of-the-pairs-admin"
#: The topic refuses a payload that ends with this, until mend().
TOO_LARGE = " " + "x" * 9_000
PARKING = {"dead_letters": {"on_poison": "park_key"}}
_BASE = {
    "kafka": {"properties": {"compression.codec": "none", "reconnect.backoff.max.ms": "300"}},
    "dead_letters": {"automatic_retry": "off", "burst": 10_000},
}


class PairedRelay(Relay):
    def __init__(self, pipeline):
        self.proxy = KafkaProxy(pipeline["kafka"]["bootstrap_servers"])
        own_way = {"kafka": {"bootstrap_servers": self.proxy.bootstrap_servers}}
        super().__init__(merged(pipeline, own_way))
        self.config["http"]["admin_token"] = ADMIN
        socket_in(self)

    def cut_off(self):
        self.proxy.script = lambda _request: Action(drop_request=True)
        self.proxy.cut()

    def reconnect(self):
        self.proxy.script = None

    def supervise(self):
        """Under exactly once a relay that returns may be fenced, and has to be started again."""
        if self.exit_code() == EXIT_FENCED:
            self.start(wait_ready=False)

    def wait_role(self, role):
        def has_it():
            self.supervise()
            assert self.exit_code() in (None, EXIT_FENCED), self.log_text()[-3000:]
            with contextlib.suppress(RuntimeError):  # It does not listen yet.
                return self.role() == role

        wait_until(has_it, PATIENCE_S, f"the role {role}", 0.05)

    def close(self):
        super().close()
        self.proxy.close()


class PairRig(InitRig):
    """After start(), `first` is active and `second` is the standby."""

    def __init__(self, cluster, kafka, *overs, plugin="pgoutput"):
        over = _BASE
        for more in overs:
            over = merged(over, more)
        super().__init__(cluster, kafka, plain(), over=over, plugin=plugin)
        self.init().refuse()
        self.first, self.second = self.relays = [PairedRelay(self.pipeline) for _ in range(2)]

    def start(self):
        self.first.start(timeout_s=PATIENCE_S)
        self.insert("0")
        self.wait_confirmed(PATIENCE_S)
        self.second.start(timeout_s=PATIENCE_S)
        return self

    def print_logs(self):
        for relay in self.relays:
            with contextlib.suppress(FileNotFoundError):
                print(relay.log_text())

    def close(self):
        for relay in self.relays:
            relay.close()
        super().close()

    def refuse(self):
        self.kafka.admin.alter_topic(self.topic, {"max.message.bytes": 5_000})

    def mend(self):
        self.kafka.admin.alter_topic(self.topic, {"max.message.bytes": 1_000_000})

    def end_wal_sender(self):
        self.cluster.query(
            "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots"
            " WHERE slot_name = %s",
            (self.slot,),
        )

    def depose_first(self):
        """The first relay stays frozen, and has not heard that the second one holds the slot."""
        self.first.freeze()
        self.end_wal_sender()
        self.second.wait_role("active")

    def letters(self):
        """{number: payload up to a blank}, read from the table."""
        rows = self.cluster.query(
            "SELECT d.number, split_part(o.payload, ' ', 1) FROM outrider.dead_letters d JOIN"
            " outbox o ON o.id = convert_from(d.event_id, 'UTF8')::uuid ORDER BY 1",
            dbname=self.dbname,
        )
        return dict(rows)

    def make_letters(self, *payloads):
        self.insert(*(f"{payload}{TOO_LARGE}" for payload in payloads))
        self.wait_confirmed(PATIENCE_S)
        assert set(map(str, payloads)) <= set(self.letters().values())

    def read(self):
        """The payloads that a `read_committed` consumer gets, up to a blank."""
        return [record.value.split(b" ")[0].decode() for record in committed(self)]

    def read_through(self, payload):
        """Writes one more event, of a key of its own, and reads when that has arrived."""

        def has_arrived():
            for relay in self.relays:
                relay.supervise()
            return payload in self.read()

        self.insert(payload, key=payload)
        wait_until(has_arrived, PATIENCE_S, f"the event {payload}", 0.1)
        return self.read()
