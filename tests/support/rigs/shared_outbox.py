"""One outbox that `init` has prepared for several filtered pipelines; the first cleans up."""

from support.cleanup import wait_until
from support.rigs.control import socket_in
from support.rigs.published import InitRig, plain
from support.rigs.relay import Relay
from support.rigs.rig import merged


class SharedOutbox(InitRig):
    """The rig's own pipeline selects `Order*`. add() makes others, each with a slot and a topic."""

    def __init__(self, cluster, kafka, sql=None, *, over=None, **options):
        self.others = {}
        self._apart = []
        own = {
            "filter": {"include": ["Order*"]},
            "cleanup": {"retention_ms": 1_000, "other_slots": []},
        }
        super().__init__(cluster, kafka, sql or plain(), over=merged(own, over or {}), **options)

    def configure(self, over):
        super().configure(over)
        self.relay.config["pipelines"] += self.others.values()
        self.relay.write_config()
        return self

    def slot_of(self, name):
        return f"{self.slot}_{name}"

    def name_slots(self, *names):
        return self.configure({"cleanup": {"other_slots": [self.slot_of(x) for x in names]}})

    def another(self, name, over):
        """The settings of a pipeline that does not clean up."""
        base = {key: self.pipeline[key] for key in self.pipeline.keys() - {"cleanup", "filter"}}
        own = {"source": {"slot": self.slot_of(name)}, "route": {"topic": f"{self.topic}-{name}"}}
        return merged(merged(base, {"name": name, **own}), over)

    def add(self, name, over):
        """To the same file, and to cleanup.other_slots."""
        self.others[name] = self.another(name, over)
        return self.name_slots(*self.others)

    def relay_apart(self, pipeline):
        """A process with a file of its own."""
        self._apart.append(Relay(pipeline))
        socket_in(self._apart[-1])
        return self._apart[-1]

    def emit(self, *types):
        """A row for each, whose payload is its type."""
        for each in types:
            self.write(each, event_type=f"'{each}'")

    def sent_by(self, name, count):
        topic = f"{self.topic}-{name}"
        return [record.value.decode() for record in self.consumer.read_until(topic, count, 60)]

    def wait_cleaned(self, table="outbox", **columns):
        super().wait_cleaned(table, **{"event_type": "'OrderMarker'", **columns})

    def wait_left(self, *payloads):
        wait_until(lambda: self.left() == sorted(payloads), 40, f"only {payloads} to be left", 0.2)

    def wait_held(self, words):
        """Until the status says that another slot holds the clean-up back for this reason."""
        wait_until(lambda: words in self.obstacles().get("other_slot", ""), 40, words, 0.2)

    def wait_free(self, name):
        wait_until(lambda: not self.cluster.slot(self.slot_of(name))["active"], 30, "a free slot")

    def close(self):
        for relay in [*self._apart, self.relay]:
            relay.kill()
        ours = "FROM pg_replication_slots WHERE database = %s"
        active = f"SELECT pg_terminate_backend(active_pid) {ours} AND active"
        wait_until(lambda: not self.cluster.query(active, (self.dbname,)), 30, "free slots")
        self.cluster.query(f"SELECT pg_drop_replication_slot(slot_name) {ours}", (self.dbname,))
        for relay in self._apart:
            relay.close()
        super().close()
