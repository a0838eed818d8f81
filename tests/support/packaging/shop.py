"""The database "shop" that the shipped deployment files name, and an audit of its events."""

import contextlib
import uuid

from support import audit, cleanup
from support.clients.consumer import Consumer
from support.clients.kafka_admin import KafkaAdmin
from support.clients.workload import Workload
from support.packaging import rendered
from support.packaging.container import Container

#: What a URI, a shell, Compose, psql or a template could take for syntax.
PASSWORD = "p@ss w:rd/$HOME%41'{{x}}"
ADMINISTRATOR = "host=postgres dbname=shop user=postgres"


class Shop(contextlib.ExitStack):
    """Owns the database and the containers; the SecurePostgres and the broker are the caller's."""

    def __init__(self, postgres, brokers):
        super().__init__()
        self.postgres, self.brokers = postgres, brokers
        self._event_type = f"Placed{uuid.uuid4().hex}"
        self.topic = f"outbox.event.{self._event_type}"
        postgres.create_database("shop")
        self.callback(self._drop)

    def container(self, launch):
        if any(name.startswith("OUTRIDER_PIPELINES__") for name in launch.environment) or any(
            "pipelines:" in text for text in launch.files.values()
        ):
            # Each test has a database of this name, and they share the broker.
            topic = f"positions.{self._event_type}"
            launch.environment["OUTRIDER_PIPELINES__0__DELIVERY__POSITION_TOPIC"] = topic
        container = Container(launch, self.postgres, self.brokers)
        self.callback(container.kill)
        return container

    def init(self):
        """As an administrator would, who has nothing but the image."""
        init = rendered.image(
            ["init", "--apply", "--dsn", ADMINISTRATOR], PGPASSWORD=self.postgres.password
        )
        self.container(init).run()

    def prepare(self, password=PASSWORD):
        self.init()
        self.postgres.query("ALTER ROLE outrider_relay PASSWORD %s", (password,))
        with KafkaAdmin(self.brokers) as admin:
            admin.create_topics([self.topic], partitions=3)

    def workload(self, **options):
        self.query("ALTER TABLE outbox ALTER aggregate_type SET DEFAULT 'order'")
        return Workload(
            self.postgres, "shop", create_outbox=False, event_types=[self._event_type], **options
        )

    def query(self, sql):
        return self.postgres.query(sql, dbname="shop")

    def wait_for_events(self):
        ((committed,),) = self.query("SELECT count(*) FROM workload.oracle")
        Consumer(self.brokers).wait_for(self.topic, committed, timeout_s=120)

    def audit(self):
        """Every committed event is in Kafka once, unchanged and in the order of its key."""
        self.wait_for_events()
        oracle = audit.load_oracle(self.postgres, "shop")
        assert oracle
        return audit.audit(oracle, Consumer(self.brokers).stream(self.topic)).check()

    def _drop(self):
        slots = "FROM pg_replication_slots WHERE database = 'shop'"
        cleanup.wait_until(lambda: not self.query(f"SELECT {slots} AND active"), 120, "free slots")
        self.query(f"SELECT pg_drop_replication_slot(slot_name) {slots}")
        self.postgres.drop_database("shop")
