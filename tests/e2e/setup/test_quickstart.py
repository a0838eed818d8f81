"""The README's quickstart as it is written: an empty directory, the binary, no root."""

import pathlib

from support.cleanup import wait_until
from support.rigs.quickstart import PASSWORD, Terminal, first_terminal, quickstart_blocks
from support.servers.postgres_cluster import PostgresCluster


def test_the_quickstart_needs_no_checkout_and_no_root(kafka, consumer, tmp_path):
    first, second = quickstart_blocks()
    with PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster:
        cluster.create_database("shop")
        terminal = Terminal(cluster, kafka)
        with first_terminal(terminal, first, tmp_path / "log"):
            wait_until(
                lambda: "streaming" in terminal.run("outrider status -c outrider.yaml"),
                120,
                "the relay to stream",
                0.2,
            )
            assert "shop" in terminal.run(second)
            event = cluster.scalar("SELECT id::text FROM outbox", dbname="shop").encode()
            (record,) = consumer.read_until(terminal.topic, 1)
            assert (record.key, record.value) == (b"17", b'{"total": 4990}')
            assert record.header("id") == event

            cluster.query(
                "INSERT INTO outbox (aggregate_type, aggregate_id, event_type)"
                " VALUES ('order', '18', 'no topic')",
                dbname="shop",
            )
            wait_until(
                lambda: "unroutable" in terminal.run("outrider dead-letters list -c outrider.yaml"),
                120,
                "the dead letter",
                0.2,
            )
        written = pathlib.Path(terminal.folder, "outrider.yaml").read_text(encoding="utf-8")
        assert PASSWORD not in written and cluster.password not in written
