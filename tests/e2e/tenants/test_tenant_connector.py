"""A Debezium connector's file whose lists match tables that are created later."""

import pytest

from support.cleanup import wait_until
from support.debezium.debezium_connect import connector
from support.debezium.take_over import allow_decoderbufs
from support.rigs.tenant_database import outrider, published, tenant_sql

TENANTS = r"tenant_.*\.outbox"


def rows_sql(tenant, count):
    """Rows that are deleted in their own transaction, so that only the WAL has them."""
    return (
        f"INSERT INTO tenant_{tenant}.outbox (payload) SELECT '{tenant}' || n FROM"
        f" generate_series(1, {count}) n; DELETE FROM tenant_{tenant}.outbox;"
    )


@pytest.fixture
def prepared(postgres, database, kafka, relay_factory, topic):
    """prepared(lists, **keys): a relay whose role has only what init gives it."""
    name = topic.replace("-", "_")
    relays = []

    def make(lists, init=True, **keys):
        settings = connector(
            postgres,
            dbname=database,
            slot=name,
            publication=name,
            table=lists,
            router={"route.topic.replacement": topic},
            **keys,
        )
        relay = relay_factory(
            connector=settings, arguments=["--bootstrap-servers", kafka.bootstrap_servers]
        )
        relays.append(relay)
        relay.name = name
        if init:
            flags = ["--dsn", postgres.dsn(database), "--role", name, "--no-event-trigger"]
            outrider("init", "--debezium", relay.config_path, "--apply", *flags)
            relay.config["database.user"] = name
            relay.write_config()
        return relay

    make.publish_all = lambda: postgres.psql(f"CREATE PUBLICATION {name} FOR ALL TABLES", database)
    yield make
    for relay in relays:
        relay.close()
    if postgres.query("SELECT FROM pg_roles WHERE rolname = %s", (name,)):
        postgres.psql(f"DROP OWNED BY {name}; DROP ROLE {name}", database)


def test_a_tenant_that_is_created_later_is_relayed(postgres, database, prepared, consumer, topic):
    postgres.psql(tenant_sql("a"), database)
    prepared.publish_all()
    relay = prepared(TENANTS)
    relay.start()
    postgres.psql(f"BEGIN; {tenant_sql('b')} {rows_sql('b', 5)} COMMIT", database)
    postgres.psql(f"BEGIN; {rows_sql('a', 1)} COMMIT", database)

    def sent():
        values = [record.value.decode() for record in consumer.read(topic)]
        return values if "a1" in values else None

    consumer.wait_for(topic, 1)
    assert wait_until(sent, 30, "the last row") == ["b1", "b2", "b3", "b4", "b5", "a1"]
    assert relay.ready()


def test_a_listed_table_that_is_created_later_is_relayed(
    postgres, database, prepared, consumer, topic
):
    postgres.psql(tenant_sql("a"), database)
    prepared.publish_all()
    relay = prepared("tenant_a.outbox", init=True)
    relay.config["table.include.list"] += ",tenant_b.outbox"
    relay.write_config()
    relay.start()
    postgres.psql(f"BEGIN; {tenant_sql('b')} {rows_sql('b', 1)} COMMIT", database)
    consumer.wait_for(topic, 1)
    assert [record.value for record in consumer.read(topic)] == [b"b1"]


def test_a_damaged_outbox_gives_dead_letters_and_other_tables_nothing(
    postgres, database, prepared, consumer, topic
):
    postgres.psql(
        tenant_sql("a")
        + tenant_sql("b", "id serial PRIMARY KEY, payload text")
        + "CREATE TABLE tenant_a.orders (id int)",
        database,
    )
    prepared.publish_all()
    relay = prepared("tenant_.*", errors_tolerance="all")
    relay.start()
    postgres.psql("CREATE TABLE tenant_a.later AS SELECT 1 AS id", database)
    postgres.psql(
        f"INSERT INTO tenant_a.orders VALUES (1); {rows_sql('b', 2)} {rows_sql('a', 1)}", database
    )
    consumer.wait_for(topic, 1)
    letters = "SELECT convert_from(table_name, 'UTF8') FROM outrider.dead_letters"
    wait_until(lambda: len(postgres.query(letters, None, database)) >= 2, 30, "two dead letters")
    assert postgres.query(letters, None, database) == [("tenant_b.outbox",)] * 2
    assert "tenant_b.outbox lacks a column" in relay.log_text()
    assert "created later is relayed only if its name contains" in relay.log_text()


def test_the_relay_publishes_the_present_matches(postgres, database, prepared, consumer, topic):
    postgres.psql(tenant_sql("a") + tenant_sql("b") + "CREATE TABLE orders (id int)", database)
    relay = prepared(TENANTS, init=False, publication_autocreate_mode="filtered")
    relay.start()
    assert published(postgres, database, relay.name) == {"tenant_a.outbox", "tenant_b.outbox"}
    postgres.psql(rows_sql("b", 1), database)
    consumer.wait_for(topic, 1)


def test_the_first_snapshot_has_every_match(postgres, database, prepared, consumer, topic):
    for tenant in "ab":
        insert = f"INSERT INTO tenant_{tenant}.outbox (payload) VALUES ('{tenant}')"
        postgres.psql(tenant_sql(tenant) + insert, database)
    prepared(TENANTS, snapshot_mode="initial").start()
    assert sorted(record.value for record in consumer.read_until(topic, 2)) == [b"a", b"b"]


def test_check_config_warns_of_faulty_matches(postgres, database, prepared):
    postgres.psql(tenant_sql("a") + tenant_sql("b"), database)
    relay = prepared(TENANTS)
    postgres.psql(tenant_sql("c"), database)
    relay.config["column.exclude.list"] = "tenant_b.outbox.payload"
    relay.write_config()
    told = outrider("check-config", "--debezium", relay.config_path, "--bootstrap-servers", "k:1")
    assert "lacks tenant_c.outbox" in told and "leaves out tenant_b.outbox.payload" in told, told
    assert "tenant_a" not in told, told


def test_take_over_refuses_a_publication_that_lacks_a_match(postgres, database, kafka, prepared):
    postgres.psql(tenant_sql("a") + tenant_sql("b"), database)
    allow_decoderbufs(postgres)
    relay = prepared(TENANTS, init=False)
    create = "SELECT pg_create_logical_replication_slot(%s, 'decoderbufs')"
    postgres.query(create, (relay.name,), database)
    postgres.psql(f"CREATE PUBLICATION {relay.name} FOR TABLE tenant_a.outbox", database)
    words = ["take-over", "--debezium", relay.config_path]
    words += ["--bootstrap-servers", kafka.bootstrap_servers]
    assert "lacks tenant_b.outbox" in outrider(*words, code=78)
