"""init grants what the configuration needs and no more, and doctor notices what is missing."""

import pytest

from support.cleanup import wait_until
from support.rigs.matrix_setups import Setup
from support.rigs.matrix_site import PATIENCE_S
from support.rigs.matrix_tables import quoted
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.shipped_sql import run_file

FEATURES = {
    "stream": ({}, {"SELECT"}),
    "snapshot": ({"source": "snapshot"}, {"SELECT"}),
    "polling": ({"source": "polling"}, {"SELECT", "UPDATE"}),
    "cleanup": ({"cleanup": "rows"}, {"SELECT", "DELETE"}),
}
PRIVILEGES = ["SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER"]
BY_DAY = {"shape": "range", "cleanup": "drop_partitions"}


def held(s, role, table):
    rows = s.sql(
        "SELECT p FROM unnest(%s) p WHERE has_table_privilege(%s, %s, p)",
        (PRIVILEGES, role, str(table)),
    )
    return {privilege for (privilege,) in rows}


def owner_of(s, table):
    query = "SELECT pg_get_userbyid(relowner) FROM pg_class WHERE oid = %s::regclass"
    return s.sql(query, (str(table),))[0][0]


@pytest.mark.parametrize("schema", ["other_schema", "public"])
@pytest.mark.parametrize("feature", ["snapshot", "polling", "cleanup"])
def test_the_role_may_use_the_schema_of_the_outbox(site, feature, schema):
    s = site(Setup.having(schema=schema, creator="init", **FEATURES[feature][0]))
    s.init("--app-role", s.app)
    assert s.sql_as(s.role, f"SELECT count(*) FROM {s.tables[0]}") == [(0,)]
    s.write(3, is_ordered=False)
    s.start()
    s.expect_arrival()
    assert s.denials() == []


@pytest.mark.parametrize("feature", FEATURES)
def test_doctor_names_each_missing_grant_with_its_remedy(site, feature):
    values, needed = FEATURES[feature]
    s = site(Setup.having(schema="other_schema", names="quoted", shape="hash", **values))
    s.install()
    (table,) = s.tables
    assert held(s, s.role, table) == needed
    assert held(s, s.role, table.member(0)) == held(s, s.role, "public.orders") == set()
    assert 48 not in s.doctor()
    grants = [f"USAGE ON SCHEMA {quoted(table.schema)}", *(f"{each} ON {table}" for each in needed)]
    for grant in grants:
        s.sql(f"REVOKE {grant} FROM {quoted(s.role)}")
        # A plain stream runs without any, so only verify and republish are at stake.
        check = s.doctor(code=0 if feature == "stream" else 1)[48]
        s.sql(check["fix"]["text"])
    assert 48 not in s.doctor()
    assert "init adds nothing" in s.init().stdout


def test_doctor_fails_if_the_snapshot_cannot_read_the_table(site):
    s = site(Setup.having(source="snapshot"))
    s.install()
    s.sql("ALTER TABLE outbox ENABLE ROW LEVEL SECURITY")
    s.sql(s.doctor(code=1)[48]["fix"]["text"])
    s.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey")
    assert "no primary key" in s.doctor(code=1)[48]["found"]


@pytest.mark.parametrize("creator", ["init", "migration"])
def test_ending_partitions_takes_the_ownership_of_the_outbox_alone(site, creator):
    s = site(Setup.having(creator=creator, **BY_DAY))
    s.install()
    assert 49 not in s.doctor()
    assert held(s, s.role, "public.orders") == set()
    roles = s.sql("SELECT rolname FROM pg_roles WHERE pg_has_role(%s, oid, 'MEMBER')", (s.role,))
    former = s.owner if creator == "migration" else s.cluster.superuser
    assert sorted(roles) == sorted([(s.role,), (f"outrider_for_{former}",)])
    # The former owner can still migrate the table, but the relay may not drop what it adds.
    s.sql_as(former, s.layout.old_partition(s.tables[0], former))
    assert "outrider init" in s.doctor(code=1)[49]["fix"]["text"]
    s.init()
    assert 49 not in s.doctor()
    s.start()
    old = str(s.tables[0].member("old"))
    wait_until(lambda: s.sql("SELECT to_regclass(%s)", (old,)) == [(None,)], PATIENCE_S, "the drop")


def test_an_owner_keeps_the_outbox_if_it_is_shared_already_or_cannot_be(site):
    s = site(Setup.having(**BY_DAY))
    s.sql(f"ALTER ROLE {s.owner} NOINHERIT")
    assert "NOINHERIT" in s.init(code=EXIT_CONFIGURATION).stderr
    s.sql(f"CREATE ROLE {s.role} LOGIN IN ROLE {s.owner}")
    s.init()
    assert 49 not in s.doctor()
    assert owner_of(s, s.tables[0]) == s.owner


def test_a_time_column_that_is_missing_is_refused(site):
    s = site(Setup.having(cleanup="rows"))
    s.install()
    s.configure({"cleanup": {"time_column": "made_at"}})
    assert "made_at" in s.init(code=EXIT_CONFIGURATION).stderr
    assert "made_at" in s.run("check-config", "--connect", code=EXIT_CONFIGURATION).stderr
    assert "made_at" in s.doctor(code=1)[49]["found"]


def test_polled_rows_need_processed_at_for_the_clean_up_and_no_other_time(site):
    s = site(Setup.having(source="polling", cleanup="rows"))
    s.sql("ALTER TABLE outbox DROP created_at")
    s.install()
    assert 49 not in s.doctor()
    s.sql("ALTER TABLE outbox DROP processed_at CASCADE, ADD processed_at boolean")
    assert "processed_at" in s.init(code=EXIT_CONFIGURATION).stderr
    assert "processed_at" in s.doctor(code=1)[49]["found"]


def test_the_printed_way_to_let_the_application_write_works_for_a_pattern(site):
    s = site(Setup.having(listing="pattern", key="serial", shape="inheritance"))
    assert "write events: run init again with --app-role" in s.init().stdout
    s.init("--app-role", s.app)
    s.write(4)
    for table in (s.tables[0], s.tables[0].member("child")):
        assert held(s, s.app, table) == {"SELECT", "INSERT"}


@pytest.mark.parametrize("feature", ["stream", "cleanup"])
def test_minimal_grants_are_enough_to_relay(site, feature):
    values, needed = FEATURES[feature]
    s = site(Setup.having(listing="pattern", key="serial", shape="inheritance", **values))
    s.init("--app-role", s.app, "--minimal-grants")
    assert held(s, s.app, s.tables[0]) == held(s, s.app, s.tables[0].member("child")) == {"INSERT"}
    assert held(s, s.role, s.tables[0]) == (set() if feature == "stream" else needed)
    s.write(4)
    s.start()
    s.expect_arrival()
    assert s.denials() == []


def test_init_leaves_the_slot_of_polled_tenants_to_change_over(site):
    s = site(Setup.having(source="polling", listing="pattern"))
    s.install()
    s.use_source("pgoutput")
    assert "change-over --to wal" in s.install().stdout
    assert s.slot_state() is None


def test_uninstall_removes_a_role_with_grants_on_tenants(site):
    s = site(Setup.having(listing="pattern", schema="other_schema", **BY_DAY))
    s.install()
    run_file(s.cluster, s.dbname, "uninstall.sql", slot=s.slot, publication=s.slot, role=s.role)
    assert s.sql("SELECT 1 FROM pg_roles WHERE rolname = %s", (s.role,)) == []
    s.write(1)
