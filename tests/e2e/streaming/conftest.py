import pytest

from support.clients.consumer import Consumer
from support.rigs.large_transactions import TABLES


@pytest.fixture
def site(init_rig):
    """Makes a running rig, and the execute() of a second session."""

    def make(memory="64kB", tables=TABLES, **options):
        rig = init_rig(tables, **options).init()
        rig.sql(f"ALTER ROLE {rig.slot} SET logical_decoding_work_mem = '{memory}'")
        rig.consumer = Consumer(rig.kafka.bootstrap_servers, read_committed=True)
        return rig.start(), rig.cluster.connect(rig.dbname).cursor().execute

    return make
