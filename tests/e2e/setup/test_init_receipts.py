"""How `init`, `doctor` and `teardown` prepare, judge and remove receipts."""

import json

import pytest

from support.rigs.neighbours import Subscriber, outrider, printed_sql
from support.servers.postgres_cluster import PostgresCluster

COLUMNS = "aggregate_type text, aggregate_id text, event_type text, payload jsonb"
OWN_TABLE = f"CREATE TABLE outbox (id uuid PRIMARY KEY, {COLUMNS}, created_at timestamptz)"
TIME_INDEXES = "SELECT FROM pg_indexes WHERE tablename = 'outbox' AND indexdef ~ '\\(created_at\\)'"


@pytest.fixture(scope="module")
def postgres():
    settings = {"wal_retrieve_retry_interval": "100ms", "max_replication_slots": 30}
    with PostgresCluster(dead_letters=False, settings=settings) as cluster:
        cluster.query("CREATE ROLE writer")
        yield cluster


class Shop:
    """A database whose slot has its name."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name

    def sql(self, text):
        return self.cluster.query(text, dbname=self.name)

    def psql(self, script):
        return self.cluster.psql(script, self.name)

    def run(self, command, *flags, slot=None):
        dsn = self.cluster.dsn(self.name)
        return outrider(command, "--dsn", dsn, "--slot", slot or self.name, *flags).stdout

    def registered(self):
        if self.sql("SELECT to_regclass('outrider.receipt_pipelines')") == [(None,)]:
            return None
        return [slot for (slot,) in self.sql("SELECT slot FROM outrider.receipt_pipelines")]

    def doctor(self, *more):
        sets = [
            "name=shop",
            f"source.dsn={self.cluster.dsn(self.name, user='outrider_relay')}",
            f"source.slot={self.name}",
            "webhook.url=http://127.0.0.1:1/",
            *more,
        ]
        words = [word for each in sets for word in ("--set", f"pipelines.0.{each}")]
        told = outrider("doctor", "--json", *words, code=None).stdout
        return {check["number"]: check for check in json.loads(told)["checks"]}

    def verdicts(self, *more):
        checks = self.doctor(*more)
        return [checks[number]["verdict"] for number in (120, 121, 122)]


@pytest.fixture
def shop(postgres, database):
    return Shop(postgres, database)


@pytest.mark.parametrize("how", ["apply", "script", "script_without_database"])
def test_init_prepares_receipts_and_can_be_run_again(shop, how):
    def init():
        if how == "apply":
            return shop.run("init", "--apply")
        blind = ("init", "--slot", shop.name)
        script = shop.run("init") if how == "script" else outrider(*blind).stdout
        shop.psql(script)
        return script

    said = " ".join(init().replace("\n-- ", " ").split())
    assert "gets SELECT on the outbox" in said and "8 bytes an event" in said
    assert "Your table" not in init()
    assert shop.registered() == [shop.name]
    assert len(shop.sql(TIME_INDEXES)) == 1
    assert shop.verdicts() == ["pass"] * 3


@pytest.mark.parametrize("partitioned", [False, True], ids=["plain", "partitioned"])
def test_a_new_table_takes_the_same_inserts_with_the_same_grants(shop, partitioned):
    shop.run("init", "--apply", *["--with=outbox_table_partitioned"] * partitioned)
    leaf = "outbox_default" if partitioned else "outbox"
    shop.psql(
        f"""GRANT SELECT, INSERT ON outbox, {leaf} TO writer; SET ROLE writer;
        INSERT INTO outbox (aggregate_type, aggregate_id, event_type) VALUES ('a', '1', 'named');
        INSERT INTO outbox VALUES (DEFAULT, 'a', '1', 'positional', '1', now(), 0, NULL, '{{}}');
        INSERT INTO {leaf} VALUES (DEFAULT, 'a', '1', 'direct', '1', '2001-01-01');
        CREATE TEMPORARY TABLE archive AS TABLE outbox ORDER BY number LIMIT 1;
        UPDATE archive SET id = gen_random_uuid(), event_type = 'copied';
        INSERT INTO outbox SELECT * FROM archive;
        ALTER TABLE archive DROP number;
        UPDATE archive SET id = gen_random_uuid(), event_type = 'former layout';
        INSERT INTO outbox SELECT * FROM archive;"""
    )
    numbers = {"named": 1, "positional": 2, "direct": 3, "copied": 1, "former layout": 4}
    assert dict(shop.sql("SELECT event_type, number FROM outbox")) == numbers


def test_for_the_users_table_init_only_prints_the_index_and_the_column(shop):
    shop.sql(f"{OWN_TABLE}; INSERT INTO outbox (id, created_at) SELECT gen_random_uuid(), now()")
    advice = printed_sql(
        shop.run("init", "--apply", "--set", "source.snapshot=never"), "Your table"
    )
    shop.psql(outrider("init", "--slot", shop.name).stdout)
    assert shop.sql(TIME_INDEXES) == [] and len(shop.sql("TABLE outbox")[0]) == 6
    receipts = "SELECT kind, cardinality(hashes) FROM outrider.receipts ORDER BY kind"
    assert shop.sql(receipts) == [("e", 1), ("m", 0)]
    assert shop.doctor()[122]["fix"]["text"] in advice
    shop.psql(advice)
    assert shop.sql("SELECT number FROM outbox") == [(1,)]
    assert shop.verdicts() == ["pass"] * 3


@pytest.mark.parametrize(
    ("table", "lack"),
    [
        (OWN_TABLE.replace(" PRIMARY KEY", ""), "no primary key"),
        (OWN_TABLE.replace("timestamptz", "date"), 'no column "created_at"'),
    ],
    ids=["key", "time"],
)
def test_a_table_without_a_key_or_a_time_gets_none(shop, table, lack):
    shop.sql(table)
    assert lack in " ".join(shop.run("init", "--apply").split())
    assert shop.registered() is None
    checks = shop.doctor()
    assert "is not found" in checks[120]["found"] and lack in checks[121]["found"]


@pytest.mark.parametrize(("number", "table"), [(120, "outrider.receipts"), (121, "outbox")])
def test_doctor_gives_the_grant_that_is_lacking(shop, number, table):
    shop.run("init", "--apply")
    shop.sql(f"REVOKE SELECT ON {table} FROM outrider_relay")
    check = shop.doctor()[number]
    assert check["verdict"] == "warn"
    shop.psql(check["fix"]["text"])
    assert shop.verdicts() == ["pass"] * 3


def test_minimal_grants_go_without_unless_receipts_are_asked_for(shop):
    assert "No receipts" in shop.run("init", "--apply", "--minimal-grants")
    assert shop.verdicts()[0] == "warn" and shop.verdicts("delivery.receipts=on")[0] == "fail"
    shop.run("init", "--apply", "--minimal-grants", "--with", "receipts")
    assert shop.verdicts() == ["pass"] * 3


@pytest.mark.parametrize("members", ["ALL TABLES", "TABLES IN SCHEMA outrider, public"])
def test_a_subscriber_gets_no_receipts_until_it_is_ready(shop, postgres, members):
    if "SCHEMA" in members and postgres.version < 15:
        pytest.skip("publications of schemas came with PostgreSQL 15")
    shop.sql("CREATE SCHEMA outrider")
    with Subscriber(postgres, shop.name, f"FOR {members}") as subscriber:
        assert "--with receipts" in " ".join(shop.run("init", "--apply").split())
        assert shop.registered() is None
        assert '"everything"' in shop.doctor()[120]["found"]
        shop.psql(outrider("init", "--slot", shop.name).stdout)
        assert shop.registered() == []
        subscriber.catch_up()
        subscriber.run(outrider("sql", "receipts").stdout)
        shop.run("init", "--apply", "--with", "receipts")
        assert shop.registered() == [shop.name]
        subscriber.catch_up()


def test_off_and_teardown_remove_only_the_pipelines_own_receipts(shop):
    second, third = f"{shop.name}_2", f"{shop.name}_3"
    for slot in (shop.name, second, third):
        shop.run("init", "--apply", slot=slot)
    shop.run("init", "--apply", "--set", "pipelines.0.delivery.receipts=off", slot=third)
    assert sorted(shop.registered()) == [shop.name, second]
    for slot in (second, third):
        shop.run("teardown", "--tables", "--yes", slot=slot)
    slots = shop.sql("SELECT slot FROM outrider.receipt_tables ORDER BY 1")
    assert slots == [(shop.name,), (f"{shop.name}/verified",)]
    shop.run("teardown", "--yes")
    assert shop.registered() == []
    shop.run("teardown", "--tables", "--yes")
    assert shop.sql("SELECT to_regnamespace('outrider')") == [(None,)]
