"""One polling pipeline over a table for each tenant, with the role and grants that init gives."""

import json
import re
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import command, obeyed, socket_in
from support.rigs.footprint import NO_MATCH_YET
from support.rigs.relay import binary, environment
from support.rigs.rig import Rig, first_appearances, merged
from support.servers.pgbouncer import PgBouncer
from support.servers.postgres_majors import MajorCluster, each

ROLE = "tenant_poller"
TABLE = """
CREATE SCHEMA {0};
CREATE TABLE {0}.outbox (
  id uuid PRIMARY KEY DEFAULT md5(random()::text)::uuid, aggregate_type text DEFAULT 'order',
  aggregate_id text, event_type text DEFAULT 'made', payload text,
  created_at timestamptz NOT NULL DEFAULT now(), attempts integer NOT NULL DEFAULT 0,
  processed_at timestamptz, number bigint GENERATED ALWAYS AS IDENTITY (CACHE 1),
  retry_after timestamptz, last_error text);
"""
INDEXES = """
CREATE INDEX outbox_pending ON {0}.outbox (number) WHERE processed_at IS NULL;
CREATE INDEX outbox_refused ON {0}.outbox (aggregate_id)
  WHERE processed_at IS NULL AND attempts > 0;
"""
GRANTS = f"GRANT USAGE ON SCHEMA {{0}} TO {ROLE}; GRANT SELECT, UPDATE ON {{0}}.outbox TO {ROLE};"


class Tenants(Rig):
    """The tenants that are `present` get only their table, and the rest from init."""

    def __init__(self, cluster, kafka, present=(), *, helpers=(), over=None, **options):
        base = {
            "source": {"mode": "polling", "polling": {"interval_ms": 100}},
            "outbox": {"tables": ["tenant_*.outbox"], "exclude_tables": ["tenant_no.outbox"]},
        }
        super().__init__(
            cluster, kafka, table=None, tell=True, over=merged(base, over or {}), **options
        )
        self.pipeline["source"]["dsn"] = cluster.dsn(self.dbname, user=ROLE)
        socket_in(self.relay)
        for tenant in present:
            self.sql(TABLE.format(tenant))
        self.told_by_init = self.init("--apply", *helpers)

    def outrider(self, *words):
        return subprocess.run(
            [binary(), *words, "-c", self.relay.config_path],
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
            env=environment(),
        )

    def init(self, *words):
        done = self.outrider("init", "--dsn", self.cluster.dsn(self.dbname), "--role", ROLE, *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def migrate(self, tenant):
        self.sql((TABLE + INDEXES + GRANTS).format(tenant))

    def write(self, tenant, count, start=1, keys=1):
        """Rows with the payloads tenant:number; returns these."""
        self.sql(
            f"INSERT INTO {tenant}.outbox (aggregate_id, payload) SELECT 'k' || i % {keys},"
            f" '{tenant}:' || i FROM generate_series({start}, {start + count - 1}) AS i"
        )
        return [f"{tenant}:{number}" for number in range(start, start + count)]

    def drain(self, *tenants):
        """Waits by the query that docs/guides/polling.md gives."""
        for tenant in tenants:
            query = f"SELECT count(*) FROM {tenant}.outbox WHERE processed_at IS NULL"
            wait_until(lambda sql=query: self.sql(sql) == [(0,)], 60, f"{tenant} to be drained")

    def problems(self, count):
        def counted():
            found = json.loads(self.relay.get("/status", 10)[1])["pipelines"][0]["table_problems"]
            return found if found["count"] == count else None

        return wait_until(counted, 60, f"{count} table problems")["first"]

    def warnings(self):
        """Without those that a new broker causes, or a start before the first tenant."""
        lines = re.findall(r".* (?:warn|error) .*", self.relay.log_text())
        return [line for line in lines if "librdkafka" not in line and NO_MATCH_YET not in line]

    def doctor(self):
        checks = json.loads(self.outrider("doctor", "--json").stdout)["checks"]
        return {check["number"]: check for check in checks}


@pytest.fixture
def tenants(victim_postgres, victim_kafka):
    made = []

    def make(*present, **options):
        made.append(Tenants(victim_postgres, victim_kafka, present, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()


def of_tenant(values, tenant):
    return [value for value in values if value.startswith(tenant + ":")]


def come_and_go(r):
    r.start()
    written = {}
    for tenant in ("tenant_a", "tenant_b", "tenant_no", "other"):
        r.migrate(tenant)
        written[tenant] = r.write(tenant, 250)
    r.drain("tenant_a", "tenant_b")
    r.sql("DROP SCHEMA tenant_a CASCADE")
    r.sql("ALTER SCHEMA tenant_b RENAME TO left_b")
    r.write("left_b", 1)
    r.sql("ALTER SCHEMA other RENAME TO tenant_c")
    r.drain("tenant_c")
    r.migrate("tenant_a")
    written["tenant_a"] += r.write("tenant_a", 5, start=251)
    r.drain("tenant_a")
    r.relay.wait_for_log("no longer polled")

    values = r.values()
    for tenant in ("tenant_a", "tenant_b", "other"):
        assert of_tenant(values, tenant) == written[tenant]
    assert len(values) == 755
    assert r.relay.metric("outbox_source_losses_total") == 0
    assert r.problems(0) == [] and r.warnings() == []
    assert r.relay.stop() == 0


def test_tenants_come_and_go(tenants):
    come_and_go(tenants())


@pytest.mark.parametrize("version", each([12, 18], usual=[12]))
def test_tenants_come_and_go_on_the_oldest_and_newest_server(version, victim_kafka):
    with MajorCluster(version) as cluster:
        r = Tenants(cluster, victim_kafka)
        try:
            come_and_go(r)
        finally:
            r.close()


# The schema's rename commits with the marks, so the relay gets no further look at the table.
LEAVE_WITH_THE_MARKS = """
CREATE FUNCTION leave() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
  IF (SELECT count(*) FROM tenant_a.outbox WHERE processed_at IS NULL) <= {waiting} THEN
    ALTER SCHEMA tenant_a RENAME TO left_a;
  END IF;
  RETURN NULL;
END $$;
CREATE TRIGGER leave AFTER UPDATE ON tenant_a.outbox EXECUTE FUNCTION leave();
"""


# The first batch has 200 rows. The second may have 800, if the broker has answered quickly.
@pytest.mark.parametrize(
    ("ordering", "rows", "waiting"),
    [("per_key", 450, 0), ("per_key", 1_000, 0), ("none", 450, 0), ("per_key", 1_001, 800)],
)
def test_a_table_that_leaves_after_a_backlog_is_reported_only_if_rows_were_left(
    tenants, ordering, rows, waiting
):
    r = tenants("tenant_a", "tenant_b", over={"source": {"polling": {"ordering": ordering}}})
    r.sql(LEAVE_WITH_THE_MARKS.format(waiting=waiting))
    r.start()
    r.write("tenant_b", 1)
    r.drain("tenant_b")
    r.write("tenant_a", rows)
    r.relay.wait_for_log("no longer polled")
    ((unsent,),) = r.sql("SELECT count(*) FROM left_a.outbox WHERE processed_at IS NULL")
    assert len(of_tenant(r.values(), "tenant_a")) == rows - unsent
    assert (unsent > 0) == (waiting > 0)
    assert ("had unpublished rows" in r.relay.log_text()) == (unsent > 0)


def test_the_migration_that_init_prints_is_all_that_a_tenant_needs(tenants):
    r = tenants()
    printed = r.told_by_init.split("(in psql's syntax):\n")[1]
    migration = "".join(re.findall(r"^    .*\n", printed.split("\n\n")[0] + "\n", re.MULTILINE))
    r.start()
    r.sql("CREATE SCHEMA tenant_a;" + migration.replace(':"schema"', "tenant_a"))
    r.sql(
        "INSERT INTO tenant_a.outbox (aggregate_type, aggregate_id, event_type, payload)"
        " VALUES ('order', 'k', 'made', '1')"
    )
    r.expect([1])
    assert r.warnings() == [] and r.doctor()[43]["verdict"] == "pass"
    r.init("--apply")
    assert r.sql("SELECT count(*) FROM pg_indexes WHERE schemaname = 'tenant_a'") == [(3,)]


def test_faulty_tables_are_named_with_their_remedy_while_the_others_flow(tenants):
    r = tenants("tenant_good")
    r.sql("CREATE SCHEMA tenant_alien; CREATE TABLE tenant_alien.outbox (letter text)")
    r.init("--apply")
    r.sql("DROP SCHEMA tenant_alien CASCADE")
    assert r.doctor()[43]["verdict"] == "pass"
    r.start()
    r.sql((TABLE + INDEXES).format("tenant_closed"))
    r.sql(
        (TABLE + INDEXES + GRANTS).format("tenant_odd")
        + "ALTER TABLE tenant_odd.outbox DROP retry_after"
    )
    waiting = r.write("tenant_closed", 3) + r.write("tenant_odd", 3)
    closed, odd = r.problems(2)
    good = r.write("tenant_good", 3)
    r.expect(good)

    code, line = r.relay.get("/readyz", 10)
    assert code == 200 and line.count("\n") == 1
    status = r.outrider("status").stdout
    for problem, name in ((closed, "tenant_closed.outbox"), (odd, "tenant_odd.outbox")):
        assert name in problem["message"]
        for text in (line, status):
            assert problem["message"] in text and problem["hint"] in text
    assert r.relay.metric("outbox_table_problems") == 2
    check = r.doctor()[43]
    assert check["verdict"] == "fail"
    assert closed["hint"].removeprefix("run ") in json.dumps(check)
    assert odd["message"] in json.dumps(check)

    for problem in (closed, odd):
        r.sql(problem["hint"].removeprefix("run "))
    assert sorted(r.values(9)) == sorted(good + waiting)
    assert r.problems(0) == []
    assert len(r.warnings()) == 2


def test_the_status_page_shows_a_table_problem(tenants, browser):
    r = tenants()
    r.sql(TABLE.format("tenant_closed"))
    r.start()
    browser.open(f"http://127.0.0.1:{r.relay.http_port}/")
    browser.wait_text("#problems", f"GRANT USAGE ON SCHEMA tenant_closed TO {ROLE}", 60)


@pytest.mark.parametrize("mode", ["ACCESS EXCLUSIVE", "SHARE"])
def test_a_locked_table_holds_up_no_other_and_repeats_nothing(tenants, mode):
    """SHARE, as CREATE INDEX takes it, would let rows be read but not marked."""
    r = tenants("tenant_a", "tenant_b", over={"source": {"lock_timeout_ms": 1_000}})
    locked = r.write("tenant_a", 3)
    with r.cluster.connect(r.dbname) as other, other.cursor() as cursor:
        cursor.execute(f"BEGIN; LOCK tenant_a.outbox IN {mode} MODE")
        r.start()
        free = r.write("tenant_b", 3)
        assert "tenant_a.outbox" in r.problems(1)[0]["message"]
        r.expect(free)
        cursor.execute("COMMIT")
    r.expect(free + locked)
    assert r.problems(0) == []


def test_marks_that_are_refused_stop_that_table_alone(tenants):
    r = tenants("tenant_a", "tenant_b")
    r.sql(
        "CREATE FUNCTION no() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not here''; END';"
        " CREATE TRIGGER no BEFORE UPDATE ON tenant_a.outbox FOR EACH ROW EXECUTE FUNCTION no()"
    )
    unmarked = r.write("tenant_a", 2)
    r.start()
    assert "cannot be marked: not here" in r.problems(1)[0]["message"]
    published = unmarked + r.write("tenant_b", 2)
    r.expect(published)
    r.sql("DROP TRIGGER no ON tenant_a.outbox")
    r.sql(GRANTS.format("tenant_a"))
    r.drain("tenant_a")
    # Nothing records that the unmarked rows were sent, and the warning announces their repeat.
    r.expect(published + unmarked)


def test_a_listed_child_of_a_polled_table_is_polled_once(tenants):
    r = tenants("tenant_a")
    r.sql("CREATE TABLE tenant_a.child () INHERITS (tenant_a.outbox)")
    r.pipeline["outbox"]["tables"].append("tenant_a.child")
    r.relay.write_config()
    r.sql("INSERT INTO tenant_a.child (id, number, payload) VALUES (gen_random_uuid(), 1, 'once')")
    r.start()
    assert "child of outbox table tenant_a.outbox" in r.problems(1)[0]["message"]
    r.expect(["once"])


def test_a_notification_wakes_its_table_alone(tenants):
    r = tenants(
        "tenant_a",
        "tenant_b",
        helpers=["--with", "outbox_notify"],
        over={"source": {"polling": {"interval_ms": 3_600_000}}},
    )
    r.start()
    wait_until(
        lambda: '"caught_up"' in r.outrider("status", "--json").stdout, 30, "the first looks"
    )
    r.sql("ALTER TABLE tenant_a.outbox DISABLE TRIGGER outrider_wake")
    unheard = r.write("tenant_a", 1)
    heard = r.write("tenant_b", 1)
    r.expect(heard)
    r.sql("NOTIFY outrider")
    r.expect(heard + unheard)


def test_two_relays_behind_a_pooler_keep_the_order_over_a_kill(tenants, victim_postgres):
    names = [f"tenant_{number}" for number in range(6)]
    rows, keys = 0, 7
    with PgBouncer(victim_postgres) as pooler:
        r = tenants(*names, over={"source": {"polling": {"batch_rows_max": 20}}})
        dsn = r.cluster.dsn(r.dbname).replace(f"port={r.cluster.port}", f"port={pooler.port}")
        with r.another_relay() as other:
            other.config["pipelines"] = [merged(r.pipeline, {"source": {"dsn": dsn}})]
            other.write_config()
            r.start()
            other.start()

            def both_have_published():
                """Writes another backlog whenever one relay has drained the last one alone."""
                nonlocal rows
                shares = [one.metric("outbox_events_published_total") for one in (r.relay, other)]
                if sum(shares) >= rows * len(names):
                    for tenant in names:
                        r.write(tenant, 600, start=rows + 1, keys=keys)
                    rows += 600
                return min(shares)

            wait_until(both_have_published, 60, "both relays to publish")
            r.relay.kill()
            r.drain(*names)
    values = first_appearances(r.values())
    for tenant in names:
        numbers = [int(value.split(":")[1]) for value in of_tenant(values, tenant)]
        assert sorted(numbers) == list(range(1, rows + 1))
        for key in range(keys):
            of_key = [number for number in numbers if number % keys == key]
            assert of_key == sorted(of_key)


def test_dead_letters_of_two_tables_are_told_apart(tenants, victim_kafka):
    r = tenants(
        "tenant_a",
        "tenant_b",
        create_topic=False,
        over={
            "kafka": {"properties": {"compression.codec": "none"}},
            "dead_letters": {"max_attempts": 1},
        },
    )
    victim_kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    behind = {}
    for tenant in ("tenant_a", "tenant_b"):
        r.sql(
            f"INSERT INTO {tenant}.outbox (aggregate_id, payload) VALUES ('k0', repeat('x', 9000))"
        )
        behind[tenant] = r.write(tenant, 1)
    r.start()
    wait_until(lambda: r.relay.metric("outbox_dead_letters_stored") == 2, 60, "two dead rows")
    letters = {one["table"]: one["number"] for one in command(r.relay, "dead-letters", "list")[1]}
    assert letters.keys() == {"tenant_a.outbox", "tenant_b.outbox"}

    obeyed(r.relay, "dead-letters", "discard", "--number", str(letters["tenant_b.outbox"]))
    r.expect(behind["tenant_b"])
    r.sql("UPDATE tenant_a.outbox SET payload = 'mended' WHERE number = 1")
    obeyed(r.relay, "dead-letters", "retry", "--all")
    r.expect([*behind["tenant_b"], "mended", *behind["tenant_a"]])


def test_change_over_takes_several_names_and_refuses_a_pattern(tenants):
    r = tenants("tenant_a", "tenant_b")
    refusal = r.outrider("change-over", "--to", "wal")
    assert refusal.returncode == 78 and "names each outbox table" in refusal.stderr
    assert r.slot_state() is None

    r.pipeline["outbox"] = {"tables": ["tenant_a.outbox", "tenant_b.outbox"]}
    r.pipeline["source"].update(dsn=r.cluster.dsn(r.dbname), mode="wal")
    r.relay.write_config()
    r.init("--apply", "--only", "dead_letters")
    written = []
    # Without receipts, only the operator can say that the slot has sent every row.
    for start, words in ((1, ["wal"]), (4, ["polling", "--gap-is-filled"])):
        written += r.write("tenant_a", 3, start) + r.write("tenant_b", 3, start)
        done = r.outrider("change-over", "--to", *words)
        assert done.returncode == 0, done.stdout + done.stderr
        assert sorted(r.values()) == sorted(written)
    r.drain("tenant_a", "tenant_b")
