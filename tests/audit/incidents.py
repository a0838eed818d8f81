"""Ten staged incidents, each of which leaves the event "missed" unsent in the outbox."""

import contextlib
import json

from support.cleanup import wait_until
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.receipts import PLAIN
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import Relay
from support.rigs.sending import REPORTING, SendingRig
from support.servers import successors
from support.servers.postgres_cluster import PostgresCluster

INCIDENTS = (
    "dropped_slot",
    "advanced_slot_under_exactly_once",
    "invalidated_slot",
    "hiding_migration",
    "backdated_row",
    "erasure_in_the_gap",
    "lost_slot_without_receipts",
    "new_server",
    "connector_with_a_dropped_slot",
    "connector_with_an_advanced_slot",
)
_DEBEZIUM_COLUMNS = (
    "ALTER TABLE outbox ADD aggregatetype text DEFAULT 'order', ADD aggregateid text DEFAULT 'k'"
)


class Incident(contextlib.ExitStack):
    """`flags` name the relay's file for any command. The relay has just been started."""

    def __init__(self, cluster, kafka):
        super().__init__()
        self._cluster, self._kafka = cluster, kafka
        self.r = self.flags = None

    def stage(self, name):
        getattr(self, f"_{name}")()
        self.restart()
        wait_until(lambda: not self.is_healthy(), PATIENCE_S, "an alarm", 0.2)
        return self

    def restart(self):
        relay = self.r.relay
        if not relay.running():
            relay.start(wait_ready=False)
        wait_until(lambda: not relay.running() or relay.ready(), PATIENCE_S, "an outcome")

    def is_healthy(self):
        status = outrider("status", "--json", *self.flags, code=None)
        pipelines = json.loads(status.stdout or "{}").get("pipelines", [])
        return any(each["ready"] and not each["gaps"] for each in pipelines)

    def assert_mended(self):
        wait_until(self.is_healthy, 30, "a ready relay without a gap", 0.2)
        assert self.r.read_all() == ["before", "missed"]

    def _rig(self, *overs, **options):
        rig = SendingRig(self._cluster, self._kafka, *overs, **options)
        self.r = self.enter_context(contextlib.closing(rig))
        self.flags = ["-c", rig.relay.config_path]
        return rig

    def _connector(self):
        r = self._rig(sql=f"{PLAIN}; {_DEBEZIUM_COLUMNS}")
        settings = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": "127.0.0.1",
            "database.port": str(r.cluster.port),
            "database.user": "postgres",
            "database.dbname": r.dbname,
            "topic.prefix": "shop",
            "plugin.name": "pgoutput",
            "slot.name": r.slot,
            "table.include.list": "public.outbox",
            "transforms": "outbox",
            "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
            "transforms.outbox.route.topic.replacement": r.topic,
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "org.apache.kafka.connect.storage.StringConverter",
        }
        brokers = ["--bootstrap-servers", r.kafka.bootstrap_servers]
        r.relay.close()
        r.relay = Relay(connector=settings, arguments=brokers)
        self.flags = ["--debezium", r.relay.config_path, *brokers]
        r.start(timeout_s=PATIENCE_S).write("before")
        return r

    def _skip_an_event(self):
        self.r.stop()
        self.r.write("missed")
        self.r.advance_slot()

    def _dropped_slot(self):
        self._rig(REPORTING).begin().lose()

    def _advanced_slot_under_exactly_once(self):
        self._rig(REPORTING, EXACTLY_ONCE).begin()
        self._skip_an_event()

    def _invalidated_slot(self):
        self._cluster = self.enter_context(PostgresCluster())
        r = self._rig(REPORTING, plugin="wal2json").begin()
        r.stop()
        r.write("missed")
        r.cluster.set("max_slot_wal_keep_size", "0")

        def is_lost():
            r.sql("SELECT pg_logical_emit_message(true, 'noise', ''), pg_switch_wal(); CHECKPOINT")
            return r.sql("SELECT 1 FROM pg_replication_slots WHERE wal_status = 'lost'")

        wait_until(is_lost, PATIENCE_S, "the slot to be invalidated")
        r.cluster.set("max_slot_wal_keep_size", "1GB")

    def _hiding_migration(self):
        r = self._rig(REPORTING).begin()
        r.stop()
        r.sql(f"ALTER PUBLICATION {r.slot} DROP TABLE outbox")
        r.write("missed")
        r.sql(f"ALTER PUBLICATION {r.slot} ADD TABLE outbox")

    def _backdated_row(self):
        self._rig().begin().lose("SELECT").write("missed", created_at="now() - interval '1 day'")

    def _erasure_in_the_gap(self):
        self._rig().begin().lose().sql("DELETE FROM outbox WHERE payload = 'before'")

    def _lost_slot_without_receipts(self):
        self._rig(REPORTING, receipts=False).begin().lose()

    def _new_server(self):
        r = self._rig(REPORTING).begin().lose()
        r.cluster = self.enter_context(successors.restored_dump(r.cluster, r.dbname, r.slot))
        r.reconnect()
        r.configure({"source": {"dsn": r.cluster.dsn(r.dbname, r.slot)}})

    def _connector_with_a_dropped_slot(self):
        self._connector().lose()

    def _connector_with_an_advanced_slot(self):
        self._connector()
        self._skip_an_event()
