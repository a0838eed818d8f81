"""A real registry accepts this build's schemas after those that release 0.4.0 has registered."""

import pytest

from support.debezium import avro_cases as cases
from support.downloads import released
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.servers.real_registry import RealRegistry, stock_consume

pytestmark = pytest.mark.full

ONE_BIT = cases.Case("one_bit", ["'k', '{}', B'1'"], more=("a varbit(1)",))


def test_events_flow_after_an_upgrade_under_backward_compatibility():
    wanted = [*cases.EVOLVED, ONE_BIT]
    earlier = released.binary(released.FIRST_WITH_RECEIPTS)
    with (
        RealRegistry() as registry,
        KafkaBroker() as kafka,
        PostgresCluster(settings=cases.CLUSTER_SETTINGS) as cluster,
    ):
        kafka.create_topics(*(case.topic for case in wanted), partitions=1)
        cases.create_tables(cluster, wanted)
        places = []
        for case in wanted:

            def send(program, case=case):
                cases.create_slots(cluster, [case])
                cases.insert_rows(cluster, [case])
                records = cases.run_relay(cluster, kafka, registry.url, [case], program)
                cases.drop_slots(cluster, [case])
                return records[case.name]

            send(earlier)
            registry.call(f"/config/{case.topic}-value", {"compatibility": "BACKWARD"}, "PUT")
            records = send(None)
            assert len(records) == len(case.rows)
            places += [[each.topic, each.offset, "value"] for each in records]
            versions = registry.call(f"/subjects/{case.topic}-value/versions")
            assert len(versions) == (1 if case is ONE_BIT else 2), case.name
        read = stock_consume(kafka.bootstrap_servers, registry.url, places)
        assert not [text for text in read if text.startswith("FAILED")]
