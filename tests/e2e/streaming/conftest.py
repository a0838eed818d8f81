import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.large_transactions import TABLES

SLOT_IS_NEWER_THAN_THE_SCHEMA = """
SELECT FROM pg_replication_slots
WHERE slot_name = %s AND age(catalog_xmin) < ALL (
  SELECT age(xmin) FROM pg_publication
  UNION ALL SELECT age(xmin) FROM pg_class WHERE relnamespace = 'public'::regnamespace)"""


def wait_until_the_schema_is_old(rig):
    """Another slot or an open transaction gives a new slot an older catalog_xmin. Until that has
    moved on, the relay takes the set-up for a change of the outbox during each transaction."""

    def is_old():
        if rig.sql(SLOT_IS_NEWER_THAN_THE_SCHEMA, (rig.slot,)):
            return True
        rig.sql("CHECKPOINT")
        return False

    wait_until(is_old, 60, "catalog_xmin to move", 0.2)


@pytest.fixture
def site(init_rig):
    """Makes a running rig, and the execute() of a second session."""

    def make(memory="64kB", tables=TABLES, **options):
        rig = init_rig(tables, **options).init()
        rig.sql(f"ALTER ROLE {rig.slot} SET logical_decoding_work_mem = '{memory}'")
        rig.consumer = Consumer(rig.kafka.bootstrap_servers, read_committed=True)
        wait_until_the_schema_is_old(rig.start())
        return rig, rig.cluster.connect(rig.dbname).cursor().execute

    return make
