"""init, doctor, teardown and the start with a pattern in outbox.tables."""

import json
import re

import pytest

from support.rigs.relay import pipeline
from support.rigs.tenant_database import (
    COLUMNS,
    PATTERN,
    coming_and_going,
    outrider,
    published,
    tenant_sql,
)
from support.servers import postgres_majors

DOCTOR_FAILS = 1


class Shop:
    """A pipeline over tenant_*.outbox whose role has only what init gives it."""

    def __init__(self, cluster, database, kafka, relay_factory, name):
        self.cluster, self.database, self.name = cluster, database, name
        line = pipeline(
            cluster.dsn(database, name),
            kafka.bootstrap_servers,
            slot=name,
            plugin="pgoutput",
            topic=name,
            tables=[PATTERN],
        )
        line["cleanup"] = {"retention_ms": 86_400_000}
        self.relay = relay_factory(line)

    def sql(self, text):
        return self.cluster.psql(text, self.database)

    def command(self, word, *flags):
        admin = self.cluster.dsn(self.database)
        return outrider(word, "-c", self.relay.config_path, "--dsn", admin, *flags)

    def init(self, *flags):
        return self.command("init", "--role", self.name, "--no-event-trigger", *flags)

    def published(self):
        return published(self.cluster, self.database, self.name)

    def matches(self, code=0):
        """Doctor's check of the matching tables."""
        report = outrider("doctor", "-c", self.relay.config_path, "--json", code=code)
        assert len(report) < 20_000
        return next(one for one in json.loads(report)["checks"] if one["number"] == 47)


@pytest.fixture
def shop(postgres, database, kafka, relay_factory, topic):
    made = Shop(postgres, database, kafka, relay_factory, topic.replace("-", "_"))
    yield made
    made.relay.close()
    if postgres.query("SELECT FROM pg_roles WHERE rolname = %s", (made.name,)):
        made.sql(f"DROP OWNED BY {made.name}; DROP ROLE {made.name}")


def test_init_publishes_and_grants_the_matches_and_creates_no_table(shop):
    shop.sql(
        tenant_sql("a")
        + tenant_sql("unlogged", kind="UNLOGGED TABLE")
        + f'CREATE SCHEMA "tenant_\'B"; CREATE TABLE "tenant_\'B".outbox ({COLUMNS});'
        "CREATE TABLE tenant_a.child () INHERITS (tenant_a.outbox);"
        "CREATE TABLE tenant_a.orders (id int)"
    )
    shop.init("--apply")
    assert shop.published() == {"tenant_a.outbox", "tenant_a.child", "tenant_'B.outbox"}
    assert shop.sql("SELECT count(*) FROM pg_class WHERE relname = 'outbox'") == "3\n"
    shop.cluster.psql('DELETE FROM "tenant_\'B".outbox WHERE id IS NULL', shop.database, shop.name)
    may_read = f"SELECT has_table_privilege('{shop.name}', 'tenant_a.orders', 'SELECT')"
    assert shop.sql(may_read) == "f\n"
    assert "init adds nothing" in shop.init("--apply")


def test_the_printed_script_and_migration_prepare_a_tenant(shop):
    shop.sql(tenant_sql("a"))
    script = shop.init()
    shop.sql(script)
    migration = re.findall(r"^--     (.*)", script[script.index("No table is created") :], re.M)
    shop.sql("\\set schema tenant_b\nCREATE SCHEMA tenant_b;\n" + "\n".join(migration))
    assert shop.published() == {"tenant_a.outbox", "tenant_b.outbox"}
    assert shop.matches()["verdict"] == "pass"


def test_with_the_event_trigger_a_new_tenant_gets_what_init_gives(shop):
    shop.command("init", "--role", shop.name, "--apply")
    shop.sql(tenant_sql("a"))
    assert shop.published() == {"tenant_a.outbox"}
    shop.cluster.psql("DELETE FROM tenant_a.outbox WHERE id IS NULL", shop.database, shop.name)
    assert "init adds nothing" in shop.command("init", "--role", shop.name, "--apply")


def test_doctor_names_each_faulty_match_with_its_remedy(shop):
    shop.init("--apply")
    waiting = shop.matches()
    assert waiting["verdict"] == "warn" and PATTERN in waiting["found"]
    shop.sql(tenant_sql("unpublished") + tenant_sql("odd", "id int"))
    check = shop.matches(DOCTOR_FAILS)
    for words in (
        "lacks tenant_unpublished.outbox",
        "outbox table tenant_odd.outbox: ",
        "needs SELECT, DELETE on tenant_unpublished.outbox",
    ):
        assert words in check["found"], check
    shop.sql(check["fix"]["text"] + "; DROP SCHEMA tenant_odd CASCADE")
    assert shop.matches()["verdict"] == "pass"
    shop.sql("".join(tenant_sql(number) for number in range(150)))
    assert "and 295 more" in shop.matches(DOCTOR_FAILS)["found"]


def test_a_faulty_match_does_not_refuse_the_start(shop, consumer):
    shop.sql(tenant_sql("a"))
    shop.init("--apply")
    shop.sql(
        tenant_sql("unpublished")
        + tenant_sql("odd", "id int")
        + tenant_sql("unlogged", kind="UNLOGGED TABLE")
        + "INSERT INTO tenant_a.outbox (payload) VALUES ('sent')"
    )
    del shop.relay.config["pipelines"][0]["cleanup"]
    shop.relay.write_config()
    shop.relay.start()
    consumer.wait_for(shop.name, 1)
    assert [record.value for record in consumer.read(shop.name)] == [b"sent"]


def test_commands_survive_tenants_that_come_and_go(shop):
    shop.sql(tenant_sql("a"))
    with coming_and_going(shop.cluster, shop.database):
        shop.init("--apply")
    shop.init("--apply")
    migration = (
        f"ALTER PUBLICATION {shop.name} ADD TABLE {{0}}.outbox; GRANT USAGE ON SCHEMA {{0}} TO"
        f" {shop.name}; GRANT SELECT, DELETE ON {{0}}.outbox TO {shop.name}"
    )
    with coming_and_going(shop.cluster, shop.database, migration):
        for _ in range(3):
            check = shop.matches()
            assert check["verdict"] == "pass", check


def test_doctor_locks_no_tenant(shop):
    shop.sql(tenant_sql("a"))
    shop.init("--apply")
    holder = shop.cluster.connect(shop.database, autocommit=False)
    try:
        holder.cursor().execute("LOCK TABLE tenant_a.outbox")
        assert shop.matches()["verdict"] == "pass"
    finally:
        holder.close()


def test_teardown_drops_no_table_by_a_pattern(shop):
    shop.sql(tenant_sql("a"))
    shop.init("--apply")
    assert "only match a pattern stay too (1)" in shop.command("teardown", "--tables", "--yes")
    assert shop.cluster.slot(shop.name) is None
    assert shop.sql("SELECT count(*) FROM tenant_a.outbox") == "0\n"


@pytest.mark.parametrize("major", postgres_majors.each([postgres_majors.INSTALLED, 17, 18]))
def test_the_publication_is_read_as_the_server_reads_it(major, kafka, relay_factory, topic):
    with postgres_majors.MajorCluster(major) as cluster:
        shop = Shop(cluster, "postgres", kafka, relay_factory, topic.replace("-", "_"))
        shop.sql(
            "".join(map(tenant_sql, ["schema", "filter", "list", "wide"]))
            + f"CREATE PUBLICATION {shop.name} FOR TABLE tenant_filter.outbox WHERE (type = 'a'),"
            " tenant_list.outbox (id, aggregatetype, aggregateid, type), tenant_wide.outbox"
            " (id, aggregatetype, aggregateid, type, payload) WITH (publish = 'insert')"
        )
        shop.init("--apply")
        found = shop.matches(DOCTOR_FAILS)["found"]
        assert "row filter for tenant_filter.outbox" in found
        assert 'without column "payload" of tenant_list.outbox' in found
        assert "tenant_schema" not in found and "tenant_wide" not in found
        shop.sql(
            f"ALTER PUBLICATION {shop.name} SET TABLE tenant_filter.outbox WHERE (type = 'a'),"
            " TABLES IN SCHEMA tenant_schema, tenant_filter, tenant_list, tenant_wide"
        )
        assert shop.matches()["verdict"] == "pass"
        assert "init adds nothing" in shop.init("--apply")
