"""The recorded cases in which Debezium 3.7 differs from 3.6."""

import pytest

from support.debezium import debezium_cases
from support.debezium.debezium_judge import judge
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

# The short form of prove_debezium_cases.py has these too, on a broker that it runs anyway.
pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def lane():
    with PostgresCluster() as cluster, KafkaBroker(auto_create=True) as kafka:
        made = debezium_cases.Lane(cluster, kafka, "cases")
        yield made
        made.close()


@pytest.mark.parametrize("name", debezium_cases.CHANGED_IN_3_7)
def test_records_are_equal(lane, name):
    (case,) = (case for case in debezium_cases.load() if case["id"] == name)
    assert not judge(case, lane.run(case))
