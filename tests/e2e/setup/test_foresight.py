"""What init and doctor say before it goes wrong, and that their advice works."""

import contextlib
import json

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.footprint import COLUMNS, Installed, counting_cluster
from support.rigs.neighbours import outrider
from support.rigs.rig import Rig
from support.rigs.tenants import Tenants
from support.rigs.verify import command, run
from support.servers import newest_postgres
from support.servers.postgres_majors import MajorCluster, Standby


@pytest.fixture(scope="module")
def cluster():
    with counting_cluster() as made:
        yield made


def checks(r):
    report = outrider("doctor", "--json", "-c", r.relay.config_path, code=None).stdout
    return {check["number"]: check for check in json.loads(report)["checks"]}


def test_doctor_names_the_standby_slots_that_hold_events_back(kafka):
    def fault():
        told = [one for one in checks(r).values() if "synchronized_standby_slots" in one["found"]]
        return next((one for one in told if one["verdict"] == "fail"), None)

    with MajorCluster(17, dead_letters=False) as primary, Standby(primary, slot="alive") as standby:
        r = Rig(primary, kafka, over={"source": {"failover_slot": True}})
        with contextlib.closing(r):
            r.pipeline["source"]["dsn"] = primary.dsn(r.dbname, r.slot)
            r.relay.write_config()
            admin = ["--dsn", primary.dsn(r.dbname), "--role", r.slot]
            outrider("init", "--apply", "-c", r.relay.config_path, *admin)
            for name in ("down", "dropped"):
                r.sql("SELECT pg_create_physical_replication_slot(%s, true)", (name,))
            standby.wait_replayed()
            primary.set("synchronized_standby_slots", "alive, down,dropped")
            r.sql("SELECT pg_drop_replication_slot('dropped')")
            check = fault()
            assert check and '"down" has no standby' in check["found"]
            assert '"dropped" does not exist' in check["found"] and "alive" not in check["found"]
            primary.psql(check["fix"]["text"])
            wait_until(lambda: not fault(), 30, "the setting to be reloaded")
            assert primary.scalar("SHOW synchronized_standby_slots") == "alive"

            r.start().insert("1")
            r.expect([1])
            standby.stop()
            r.insert("2")
            primary.psql(wait_until(fault, 30, "the standby to be missed")["fix"]["text"])
            r.expect([1, 2])


@pytest.mark.parametrize(
    "column, key, mark",
    [
        ("sent boolean DEFAULT false", "sent", "sent = true"),
        ("left_at timestamptz", "(left_at IS NULL)", "left_at = now()"),
    ],
    ids=["flag", "expression"],
)
def test_doctor_warns_of_an_outbox_that_is_partitioned_by_its_mark(
    cluster, kafka, column, key, mark
):
    layout = (
        f"CREATE TABLE plain {COLUMNS};"
        f"CREATE TABLE outbox (LIKE plain INCLUDING DEFAULTS, {column}) PARTITION BY LIST ({key});"
        "CREATE TABLE yes PARTITION OF outbox FOR VALUES IN (true);"
        "CREATE TABLE no PARTITION OF outbox FOR VALUES IN (false);"
        "CREATE TABLE by_day (LIKE plain) PARTITION BY RANGE (created_at)"
    )
    with contextlib.closing(Installed(cluster, kafka, layout, ["outbox", "by_day"])) as r:
        check = checks(r)[45]
        assert check["verdict"] == "warn" and "by_day" not in check["found"]
        assert f"public.outbox is partitioned by {column.split()[0]}" in check["found"]
        r.sql(check["fix"]["text"])
        assert checks(r)[45]["verdict"] == "pass"
        r.start().insert("1")
        with pytest.raises(psycopg2.errors.RaiseException):
            r.sql(f"UPDATE outbox SET {mark}")
        r.insert("2")
        r.expect([1, 2])


def follow(r, fix):
    if fix["kind"] == "sql":
        r.sql(fix["text"])
    if "outrider init --apply" in fix["text"] + fix["note"]:
        role = "" if "--role ''" in fix["text"] else r.role
        admin = ["--dsn", r.cluster.dsn(r.dbname), "--role", role]
        outrider("init", "--apply", "-c", r.relay.config_path, *admin)


def test_doctor_tells_why_the_trigger_cannot_work(cluster, kafka):
    earlier = (
        "DROP FUNCTION outrider_ddl.release_members; CREATE OR REPLACE FUNCTION"
        " outrider_ddl.release() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'"
    )
    damages = [
        ("ALTER EVENT TRIGGER outrider_ddl_end ENABLE REPLICA", "fail", "only for replicas"),
        ("DROP FUNCTION outrider_ddl.publish", "fail", "lacks outrider_ddl.publish"),
        ("DROP TABLE outrider_ddl.log CASCADE", "fail", "outrider_ddl.log"),
        ("DROP SEQUENCE outrider_ddl.unrecorded", "fail", "outrider_ddl.unrecorded"),
        (earlier, "warn", "not those of this release"),
    ]
    with contextlib.closing(Tenants(cluster, kafka)) as r:
        for number, (damage, verdict, words) in enumerate(damages):
            r.sql(damage)
            check = checks(r)[44]
            assert check["verdict"] == verdict and words in check["found"], check
            follow(r, check["fix"])
            r.sql(f"{r.creation(number)}; {r.event(number, number)}")
        assert [checks(r)[number]["verdict"] for number in (44, 47)] == ["pass", "pass"]
        r.start().expect(range(len(damages)))


@pytest.mark.parametrize("kind", ["NOSUPERUSER", "SUPERUSER"])
def test_doctor_tells_that_the_triggers_owner_has_lost_its_rights(cluster, kafka, kind):
    with contextlib.closing(Tenants(cluster, kafka, trigger=False)) as r:
        admin, app = f"admin_{r.slot}", f"app_{r.slot}"
        r.sql(f"CREATE ROLE {admin} LOGIN SUPERUSER; CREATE ROLE {app} {kind}")
        r.sql(f"GRANT CREATE ON DATABASE {r.dbname} TO {app}")
        r.sql(f"ALTER PUBLICATION {r.slot} OWNER TO {admin}")
        login = ["--dsn", cluster.dsn(r.dbname, admin), "--role", r.role]
        outrider("init", "--apply", "-c", r.relay.config_path, *login)
        sign_up = f"SET LOCAL ROLE {app}; CREATE SCHEMA {{0}}; CREATE TABLE {{0}}.outbox {COLUMNS}"
        r.sql(sign_up.format("tenant_a"))
        assert checks(r)[44]["verdict"] == "pass"
        r.sql(f"ALTER ROLE {admin} NOSUPERUSER")
        check = checks(r)[44]
        assert check["verdict"] == "fail" and admin in check["found"] and app in check["found"]
        follow(r, check["fix"])
        r.sql(f"{sign_up.format('tenant_b')}; {r.event('b', 1)}")
        assert [checks(r)[number]["verdict"] for number in (44, 47)] == ["pass", "pass"]
        r.start().expect([1])


@pytest.mark.parametrize("plugin", ["pgoutput", "wal2json"])
def test_init_names_the_plugin_that_it_chose_and_what_that_costs(cluster, kafka, plugin):
    newest_postgres.skip_without(plugin)
    with contextlib.closing(Rig(cluster, kafka, table=None, plugin="auto")) as r:
        r.sql(f"CREATE TABLE outbox {COLUMNS}")
        if plugin == "wal2json":
            r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox WITH (publish = 'update')")
        r.relay.write_config()
        words = ["init", "-c", r.relay.config_path, "--role", r.slot]
        script, applied = (outrider(*words, *flags).stdout for flags in ([], ["--apply"]))
        assert r.slot_state()["plugin"] == plugin and f"'{r.slot}', '{plugin}'" in script
        applied = " ".join(applied.split())
        told = ["-- Plugin: " in script, "bulk job" in applied, "not publish inserts" in applied]
        assert told == [plugin == "wal2json"] * 3


def test_verify_advises_to_send_rows_from_before_the_table_was_published(cluster, kafka):
    with contextlib.closing(Tenants(cluster, kafka, trigger=False)) as r:
        seed = "INSERT INTO tenant_a.outbox (payload) VALUES ('seed'); ALTER PUBLICATION"
        r.sql(r.creation("a").replace("ALTER PUBLICATION", seed))
        r.start().sql("INSERT INTO tenant_a.outbox (payload) VALUES ('1')")
        r.expect([1])
        r.wait_confirmed()

        def advice():
            lines = run(command(r.relay)).stdout.splitlines()
            return next((line for line in lines if "--since" in line), None)

        told = wait_until(advice, 60, "the row to count as missing", 0.5)
        assert 0 <= told.find("--republish-missing") < told.find("--since"), told
        assert run(command(r.relay, "--republish-missing")).returncode == 0
        r.expect([1, "seed"])
