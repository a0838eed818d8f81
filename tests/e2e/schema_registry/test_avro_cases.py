"""What Confluent's AvroConverter made of our cases (`./dev prove avro`), the relay makes too."""

from support.debezium import avro_cases as cases
from support.servers.mock_registry import MockRegistry
from support.servers.postgres_cluster import PostgresCluster


def test_bytes_schemas_and_subjects_are_the_real_converters(kafka):
    recorded = cases.recorded()
    assert list(recorded) == [case.name for case in cases.CASES]
    topics = [case.topic for case in cases.CASES]
    kafka.create_topics(*topics, partitions=1)
    try:
        with (
            MockRegistry() as registry,
            PostgresCluster(settings=cases.CLUSTER_SETTINGS, dead_letters=False) as cluster,
        ):
            cases.create_tables(cluster, cases.CASES)
            cases.create_slots(cluster, cases.CASES)
            cases.insert_rows(cluster, cases.CASES)
            ours = cases.run_relay(cluster, kafka, registry.url, cases.CASES)
    finally:
        kafka.delete_topics(*topics)
    for case in cases.CASES:
        assert cases.result_of(case, ours[case.name], registry.versions()) == recorded[case.name]
