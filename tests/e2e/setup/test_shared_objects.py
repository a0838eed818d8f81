"""Commands that remove something leave alone what another reader of the database may use."""

import contextlib
from concurrent.futures import ThreadPoolExecutor, wait

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.neighbours import Subscriber, outrider
from support.rigs.relay import pipeline
from support.rigs.rig import merged
from support.rigs.shipped_sql import run_file
from support.servers.postgres_majors import MajorCluster, Standby

POLLS = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}
MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"]}}}
FEEDBACK = {"wal_receiver_status_interval": "1s"}
OBJECTS = """
SELECT pubname::text FROM pg_publication
UNION SELECT oid::regclass::text FROM pg_class WHERE relkind IN ('r', 'p')
  AND relnamespace::regnamespace::text IN ('public', 'outrider')
UNION SELECT proname FROM pg_proc WHERE proname = 'emit_message'
UNION SELECT nspname FROM pg_namespace WHERE nspname = 'outrider_ddl'
UNION SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE database = current_database()
"""
RELAY_TABLES = ("pauses", "discards", "active_relays", "requests", "owners")


class Site:
    """Pipelines as `init` prepares them. Unless told otherwise they share role and publication."""

    def __init__(self, cluster, database, kafka, consumer, relay_factory, prefix):
        self.cluster, self.database, self.prefix = cluster, database, prefix
        self.admin = cluster.dsn(database)
        self.file = relay_factory
        self._kafka, self._consumer = kafka, consumer
        self._written = {}

    def pipeline(self, name, *over, table=None, role="relay", database=None):
        own = f"{self.prefix}_{name}"
        made = pipeline(
            self.cluster.dsn(database or self.database, f"{self.prefix}_{role}"),
            self._kafka.bootstrap_servers,
            name=name,
            slot=own,
            topic=own,
            tables=[table or name],
            source={"create_slot": False, "create_publication": False, "publication": "outrider"},
        )
        for each in over:
            made = merged(made, each)
        return made

    def prepared(self, *pipelines, flags=(), role="relay", admin=None):
        relay = self.file(*pipelines)
        login = ("--dsn", admin or self.admin, "--role", f"{self.prefix}_{role}")
        outrider("init", "-c", relay.config_path, "--apply", *login, *flags)
        return relay

    def teardown(self, relay, *flags, code=0):
        words = ("teardown", "-c", relay.config_path, "--dsn", self.admin, "--yes", *flags)
        done = outrider(*words, code=code)
        return done.stdout + done.stderr

    def objects(self):
        return {name for (name,) in self.cluster.query(OBJECTS, dbname=self.database)}

    def write(self, name, table=None):
        keys = self._written.setdefault(name, [])
        keys.append(str(len(keys)))
        self.cluster.query(
            f"INSERT INTO {table or name} (aggregate_type, aggregate_id, event_type, payload)"
            " VALUES ('a', 'k', 'e', %s)",
            (keys[-1],),
            self.database,
        )

    def expect_arrival(self, name):
        keys = self._written[name]
        records = self._consumer.read_until(f"{self.prefix}_{name}", len(keys))
        assert [record.value.decode() for record in records] == keys

    def stop(self, relay):
        assert relay.stop() == 0
        sessions = "SELECT 1 FROM pg_stat_activity WHERE starts_with(usename, %s)"
        wait_until(lambda: not self.cluster.query(sessions, (self.prefix,)), 30, "the sessions")


@pytest.fixture
def site(postgres, make_database, kafka, consumer, relay_factory, unique):
    name = f"shared_{unique}"
    return Site(postgres, make_database(name), kafka, consumer, relay_factory, name)


@pytest.mark.parametrize("runs", [True, False], ids=["running", "stopped"])
@pytest.mark.parametrize("known", ["same_file", "other_file", "no_trigger"])
def test_a_neighbour_goes_on_and_the_last_teardown_removes_all(site, known, runs):
    pgoutput = {"source": {"plugin": "pgoutput"}}
    orders, bills = (site.pipeline(name, MESSAGES, pgoutput) for name in ("orders", "bills"))
    if known == "same_file":
        leaving = last = site.prepared(orders, bills)
    else:
        flags = ["--no-event-trigger"] * (known == "no_trigger")
        leaving, last = (site.prepared(each, flags=flags) for each in (orders, bills))
    neighbour = site.file(bills)
    if runs:
        neighbour.start()
    site.write("bills")
    before = site.objects()
    told = site.teardown(leaving, "--pipeline", "orders", "--tables")
    # Only the file can show that a reader of the same publication leaves a table alone.
    gone = {f"slot {site.prefix}_orders"} | ({"orders"} if known == "same_file" else set())
    assert site.objects() == before - gone
    assert "publication outrider: may be used by" in told and "bills" in told
    site.write("bills")
    if not runs:
        neighbour.start()
    site.expect_arrival("bills")
    site.stop(neighbour)
    # Without the trigger, a first start after the first event cannot rule out a gap.
    has_gap = known == "no_trigger" and not runs
    site.teardown(last, "--pipeline", "bills", "--tables", *["--accept-loss"] * has_gap)
    assert site.objects() <= {"orders"}
    site.teardown(leaving, "--pipeline", "orders", "--tables")
    assert site.objects() == set()


@pytest.mark.parametrize("trigger", [True, False], ids=["registered", "seen_reading"])
def test_what_a_neighbour_is_known_not_to_read_goes(site, trigger):
    flags = ["--no-event-trigger"] * (not trigger)
    leaving = site.prepared(site.pipeline("orders"), flags=flags)
    own = {"source": {"publication": "outrider_bills", "plugin": "pgoutput"}}
    neighbour = site.prepared(site.pipeline("bills", own), flags=flags)
    if not trigger:
        neighbour.start()
    before = site.objects()
    site.teardown(leaving, "--tables")
    assert site.objects() == before - {"orders", "outrider", f"slot {site.prefix}_orders"}


def test_a_wal2json_slot_keeps_the_table_and_needs_no_publication(site):
    flags = ["--no-event-trigger"]
    leaving = site.prepared(site.pipeline("orders"), flags=flags)
    audit = site.pipeline("audit", {"source": {"plugin": "wal2json"}}, table="orders")
    neighbour = site.prepared(audit, flags=flags).start()
    site.teardown(leaving, "--tables")
    assert "outrider" not in site.objects()
    site.write("audit", "orders")
    site.expect_arrival("audit")
    site.stop(neighbour)


def test_a_pipeline_that_has_yet_to_make_its_slot_keeps_its_rows(site):
    leaving = site.prepared(site.pipeline("orders"))
    late = site.pipeline("late", {"source": {"snapshot": "initial"}}, table="orders")
    neighbour = site.prepared(late)
    site.write("late", "orders")
    site.teardown(leaving, "--tables", "--accept-loss")
    assert {"orders", "outrider"} <= site.objects()
    neighbour.start()
    site.expect_arrival("late")
    site.stop(neighbour)


def test_a_subscription_keeps_its_publication_and_table(site):
    table = "CREATE TABLE orders (id uuid, aggregate_type text, aggregate_id text,"
    table += " event_type text, payload jsonb)"
    site.cluster.psql(table, site.database)
    with Subscriber(site.cluster, site.database, "FOR ALL TABLES", table) as subscriber:
        orders = site.pipeline("orders", {"source": {"publication": "everything"}})
        leaving = site.prepared(orders, flags=["--no-event-trigger"])
        # Whether the slot is read or not.
        for state in ("ENABLE", "DISABLE"):
            subscriber.run(f"ALTER SUBSCRIPTION {subscriber.name} {state}")
            told = site.teardown(leaving, "--tables", "--publication", "everything")
            assert subscriber.name in told and {"orders", "everything"} <= site.objects()
        subscriber.run(f"ALTER SUBSCRIPTION {subscriber.name} ENABLE")
        site.write("orders")
        subscriber.catch_up()
        assert site.cluster.scalar("SELECT count(*) FROM orders", dbname=subscriber.name) == 1


@pytest.mark.parametrize("known", ["same_file", "own_role", "running"])
def test_a_polled_table_stays(site, known):
    role = "poller" if known == "own_role" else "relay"
    polls = site.pipeline("polls", POLLS, table="orders", role=role)
    neighbour = site.prepared(polls, role=role)
    orders = site.pipeline("orders")
    site.prepared(orders)
    leaving = site.file(orders, *[polls] * (known == "same_file"))
    if known == "running":
        neighbour.start()
    told = site.teardown(leaving, "--pipeline", "orders", "--tables")
    # A poller that has run is on record as the table's owner.
    of_owner = RELAY_TABLES if known == "running" else ()
    assert site.objects() == {"orders", *(f"outrider.{name}" for name in of_owner)}
    assert "table public.orders: may be used by" in told
    site.write("polls", "orders")
    if known != "running":
        neighbour.start()
    site.expect_arrival("polls")
    site.stop(neighbour)
    site.teardown(neighbour, "--tables")
    assert site.objects() == set()


def test_a_session_that_a_pooler_has_kept_is_no_poller(site):
    """Its last scans reach the statistics late; here another session's stand in for them."""
    leaving = site.prepared(site.pipeline("orders", POLLS))
    kept = site.cluster.connect(site.database, f"{site.prefix}_relay")
    kept.cursor().execute("SET application_name = 'outrider_polling'")
    with contextlib.closing(kept), ThreadPoolExecutor() as pool:
        teardown = pool.submit(site.teardown, leaving, "--tables")
        while not wait([teardown], 0.3).done:
            with contextlib.suppress(psycopg2.errors.UndefinedTable):
                site.cluster.query("TABLE orders", dbname=site.database)
    assert "orders" not in site.objects(), teardown.result()


@pytest.mark.parametrize("known", ["other_file", "no_trigger"])
def test_a_polling_pipeline_leaves_the_slot_that_it_only_names(site, known):
    bills = site.pipeline("bills", {"source": {"plugin": "pgoutput"}})
    neighbour = site.prepared(bills, flags=["--no-event-trigger"] * (known == "no_trigger"))
    # Both have the same name for the slot, as when both leave it at its default.
    polls = site.pipeline("orders", POLLS, {"source": {"slot": bills["source"]["slot"]}})
    leaving = site.prepared(polls)
    site.write("bills")
    before = site.objects()
    for words in ("change-over --to polling", "change-over --to wal", "forget-position"):
        flags = ("-c", leaving.config_path, "--pipeline", "orders")
        assert "source.slot of its own" in outrider(*words.split(), *flags, code=78).stderr
    assert "this pipeline polls" in site.teardown(leaving, "--pipeline", "orders", "--tables")
    assert site.objects() == before - {"orders"}
    neighbour.start()
    site.expect_arrival("bills")
    site.stop(neighbour)


def test_the_teardown_of_a_polling_pipeline_drops_no_slot_of_another(site):
    bills = site.pipeline("bills")
    site.prepared(bills)
    same_name = {"source": {"slot": bills["source"]["slot"]}}
    leaving = site.prepared(site.pipeline("orders", POLLS, same_name))
    before = site.objects()
    site.teardown(leaving)
    assert site.objects() == before


def test_a_child_that_is_another_pipelines_outbox_keeps_its_parent(site):
    site.cluster.psql(
        "CREATE TABLE orders (id uuid, aggregate_id text, event_type text, payload jsonb)"
        "; CREATE TABLE bills () INHERITS (orders)",
        site.database,
    )
    own = {"source": {"publication": "bills"}}
    both = site.prepared(site.pipeline("orders"), site.pipeline("bills", own))
    for name in ("orders", "bills"):
        assert {"orders", "bills"} <= site.objects()
        site.teardown(both, "--pipeline", name, "--tables")
    assert site.objects() == {"orders"}


def test_another_database_keeps_its_objects_its_dead_letter_table_and_the_role(site, make_database):
    other = make_database(f"{site.database}_other")
    orders = site.pipeline("orders")
    leaving = site.prepared(orders)
    letters_here = {"dead_letters": {"dsn": orders["source"]["dsn"]}}
    guest = site.pipeline("guest", letters_here, table="orders", database=other)
    visitor = site.prepared(guest, admin=site.cluster.dsn(other))
    site.teardown(site.file(orders, guest), "--pipeline", "orders", "--tables")
    kept = ("dead_letters", "schema_version", *RELAY_TABLES)
    assert site.objects() == {f"outrider.{name}" for name in kept}
    visitor.start()
    site.teardown(leaving, "--tables")
    assert "outrider.dead_letters" in site.objects()
    site.stop(visitor)

    wrong = ("teardown", "-c", leaving.config_path, "--dsn", site.cluster.dsn(other))
    assert "leads to database" in outrider(*wrong, "--yes", "--tables", code=78).stderr
    role = f"{site.prefix}_relay"
    assert f"kept: role {role}" in run_file(site.cluster, site.database, "uninstall.sql", role=role)
    assert site.objects() == set()


def test_uninstall_removes_only_the_slot_while_another_is_there(site):
    orders, bills = site.pipeline("orders"), site.pipeline("bills")
    site.prepared(orders, bills)
    before = site.objects()

    def uninstall(name):
        names = {"slot": f"{site.prefix}_{name}", "role": f"{site.prefix}_relay", "table": "bills"}
        return run_file(site.cluster, site.database, "uninstall.sql", drop_table="on", **names)

    assert f'slot "{site.prefix}_bills"' in uninstall("orders")
    assert site.objects() == before - {f"slot {site.prefix}_orders"}
    site.write("bills")
    neighbour = site.file(bills).start()
    site.expect_arrival("bills")
    site.stop(neighbour)
    uninstall("bills")
    assert site.objects() == {"orders"}


@pytest.mark.full
def test_a_slot_on_a_standby_keeps_the_publication():
    with MajorCluster(17) as primary, Standby(primary, settings=FEEDBACK) as standby:
        outrider("init", "--apply", "--dsn", primary.dsn())
        primary.query("SELECT pg_log_standby_snapshot()")
        standby.wait_replayed()
        standby.query("SELECT pg_create_logical_replication_slot('there', 'pgoutput')")
        held = (
            "SELECT 1 FROM pg_replication_slots WHERE plugin IS NULL AND catalog_xmin IS NOT NULL"
        )
        wait_until(lambda: primary.query(held), 60, "the standby's feedback")
        assert "on standby" in outrider("teardown", "--yes", "--dsn", primary.dsn()).stdout
        assert primary.query("SELECT pubname FROM pg_publication") == [("outrider",)]
