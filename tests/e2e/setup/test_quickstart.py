"""The README's quickstart as it is written: an empty directory, the binary, no root."""

import uuid

from support.cleanup import wait_until
from support.rigs.quickstart import Terminal, blocks, first_terminal, quickstart_blocks
from support.servers.postgres_cluster import PostgresCluster

COLUMNS = """SELECT column_name, data_type, is_nullable, column_default
  FROM information_schema.columns WHERE table_schema = %s AND table_name = 'outbox'"""


def test_the_quickstart_needs_no_checkout_and_no_root(kafka, consumer, tmp_path):
    first, second, read = quickstart_blocks()
    with PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster:
        cluster.create_database("shop")
        terminal = Terminal(cluster, kafka, tools=("kcat",))
        terminal.save_configuration()
        with first_terminal(terminal, first, tmp_path / "log"):
            terminal.wait_for_status("ready, streaming")
            assert "shop" in terminal.run(second)
            event = cluster.scalar("SELECT id::text FROM outbox", dbname="shop").encode()
            (record,) = consumer.read_until(terminal.topic, 1)
            assert (record.key, record.value) == (b"17", b'{"total": 4990}')
            assert record.header("id") == event
            assert [terminal.run(read)] == quickstart_blocks(language="text")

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
        (table,) = blocks("docs/manual/writing-and-consuming.md", "The outbox table", "sql")
        cluster.psql(f"CREATE SCHEMA shown; SET search_path = shown; {table}", "shop")
        shown, made = (set(cluster.query(COLUMNS, (name,), "shop")) for name in ("shown", "public"))
        # The manual shortens the id's default, and says that init makes a UUIDv7.
        assert len(shown) == 8 and shown - made == {("id", "uuid", "NO", "gen_random_uuid()")}
        assert ("id", "uuid", "NO") in {column[:3] for column in made}
        assert uuid.UUID(event.decode()).version == 7
