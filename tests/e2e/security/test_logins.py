"""SCRAM and OIDC against Kafka 4, with the packages' librdkafka and with an old one."""

import concurrent.futures
import contextlib
import ctypes
import subprocess
import time

import pytest
import yaml

from support import audit
from support.cleanup import TIME_SCALE, wait_until
from support.clients.consumer import Consumer
from support.downloads import shipped_librdkafka
from support.proofs import EVENT_TYPES, SteadyLoad, audit_topics, stop_cleanly, wait_caught_up
from support.rigs.quickstart import Terminal, blocks, first_terminal, quickstart_blocks
from support.rigs.reader import Reader
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK, binary, environment
from support.rigs.rig import Rig
from support.servers.certificates import Authority, put_in_place
from support.servers.login_endpoints import TokenEndpoint, server_tls
from support.servers.postgres_cluster import PostgresCluster
from support.servers.secure_kafka import SecureKafka

LIFETIME_S = 6
OUTAGE = "no token from the OIDC token endpoint"


@pytest.fixture(scope="module")
def broker():
    # A login ends with its token, and then the broker wants a new one or closes the connection.
    with SecureKafka(relogin_ms=3_600_000) as started:
        yield started


@pytest.fixture(scope="module")
def shipped():
    return shipped_librdkafka.environment()


@pytest.fixture
def login_rig(_victim_postgres, broker):
    """As `rig`, without starting the usual broker."""
    _victim_postgres.start()
    with contextlib.ExitStack() as stack:

        def make(kafka, env=None, over=None, **options):
            over = {"kafka": kafka, **(over or {})}
            made = Rig(_victim_postgres, broker, over=over, env=env, tell=True, **options)
            return stack.enter_context(contextlib.closing(made))

        yield make


def command(rig, env, *words):
    """(exit code, everything printed)"""
    done = subprocess.run(
        [binary(), *words, "-c", rig.relay.config_path],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env={**environment(), **env},
        timeout=180,
        check=False,
    )
    return done.returncode, " ".join(done.stdout.split())


def readiness(rig):
    assert rig.relay.running(), rig.relay.log_text()[-3000:]
    return rig.relay.get("/readyz")[1]


def own_library_version():
    return ctypes.CDLL("librdkafka.so.1").rd_kafka_version()


def test_scram_on_kafka_4(login_rig, broker, shipped):
    r = login_rig(broker.login("SCRAM-SHA-512"), shipped).start(timeout_s=90)
    r.insert("1")
    r.expect([1])
    assert "as User:relay" in command(r, shipped, "doctor", "--all")[1]


@pytest.fixture
def reader(broker, shipped):
    """(cluster, terminal) of someone who follows the manual, with a login by SCRAM over TLS."""
    with PostgresCluster(auth="scram-sha-256", dead_letters=False) as cluster:
        cluster.create_database("shop")
        env = {"LD_LIBRARY_PATH": str(shipped_librdkafka.for_every_program())}
        yield cluster, Terminal(cluster, broker, ("kcat",), broker.login("SCRAM-SHA-512"), env)


def test_the_readmes_quickstart_with_the_guides_login(reader, broker, tmp_path):
    _cluster, terminal = reader
    first, second, _read = quickstart_blocks()
    section = ("docs/guides/security.md", "Logging in to Kafka")
    check, read = blocks(*section)
    config = yaml.safe_load(quickstart_blocks(language="yaml")[0])
    config["pipelines"][0] |= yaml.safe_load(blocks(*section, "yaml")[0])
    terminal.save_configuration(yaml.safe_dump(config, width=200))
    export, doctor = check.splitlines()
    assert doctor in first
    commands = f"{export}\n{first}"
    with first_terminal(terminal, commands, tmp_path / "log"):
        terminal.wait_for_status("ready, streaming")
        terminal.run(second)
        Consumer(broker.bootstrap_servers).read_until(terminal.topic, 1, 120)
        assert [terminal.run(read)] == quickstart_blocks(language="text")


@pytest.mark.parametrize("snapshot", [True, False], ids=["every row", "only waiting rows"])
def test_the_guide_sends_the_rows_of_an_existing_outbox(reader, broker, tmp_path, snapshot):
    cluster, terminal = reader
    guide = "docs/manual/setting-up.md"
    row = f"INSERT INTO outbox_events VALUES (DEFAULT, 17, '{terminal.event_type}', '%d', %s);"
    cluster.psql(
        "CREATE TABLE outbox_events (id bigserial PRIMARY KEY, order_id integer, event_type text,"
        " body json, processed_at timestamptz, created_at timestamptz DEFAULT now());"
        + "".join(row % each for each in [(1, "now()"), (2, "NULL"), (3, "NULL")]),
        "shop",
    )
    cluster.psql("CREATE ROLE app")
    config = yaml.safe_load(blocks(guide, "Write the configuration", "yaml")[0])
    (pipeline,) = config["pipelines"]
    pipeline |= yaml.safe_load(blocks(guide, "An existing outbox", "yaml")[0])
    pipeline["source"]["snapshot"] = "initial" if snapshot else "never"
    terminal.save_configuration(yaml.safe_dump(config, width=200))
    manual = Reader(terminal, guide)
    manual.run("Prepare PostgreSQL")
    manual.run("Prepare the database", replace={"--with emit ": ""})
    with manual.start("Start the relay", tmp_path / "log"):
        manual.repeat("Start the relay")
        if not snapshot:
            Reader(terminal, "docs/guides/snapshots.md").run("Sending only some of the old rows")
        cluster.psql(row % (4, "NULL"), "shop")
        expected = [(b"17", b"%d" % number) for number in range(1 if snapshot else 2, 5)]
        records = Consumer(broker.bootstrap_servers).read_until(terminal.topic, len(expected), 120)
        assert [(record.key, record.value) for record in records] == expected
        if snapshot:
            manual.run("Start the relay")  # The last block there verifies the table.


@pytest.mark.parametrize("words", ["doctor", "verify"])
def test_commands_name_a_librdkafka_that_is_too_old_for_scram(login_rig, broker, words):
    if own_library_version() >= 0x02060100:
        pytest.skip("this librdkafka logs in")
    r = login_rig(broker.login("SCRAM-SHA-512"))
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (r.slot,))
    code, printed = command(r, {}, words)
    assert code != EXIT_OK and "librdkafka before 2.6.1 cannot log in to Kafka 4" in printed


def test_a_librdkafka_without_oidc_is_named(login_rig, broker):
    with TokenEndpoint() as endpoint:
        r = login_rig(endpoint.login(broker))
        if command(r, {}, "check-config")[0] == EXIT_OK:
            assert own_library_version() > 0x020002FF, "Debian 12's has no OIDC"
            pytest.skip("this librdkafka has OIDC")
        for words in ("check-config", "run", "doctor", "forget-position"):
            code, printed = command(r, {}, words)
            assert code != EXIT_OK and "was built without it" in printed, (words, printed)
        assert endpoint.requests == 0


class Loaded:
    """A relay that logs in by OIDC, and rows for it without a pause."""

    def __init__(self, make, login, env, guarantee):
        self.guarantee = guarantee
        self.prefix = f"oidc.{time.monotonic_ns()}."
        self.topics = [self.prefix + event for event in EVENT_TYPES]
        over = {
            "route": {"topic": "", "replacement": self.prefix + "${routedByValue}"},
            "delivery": {"guarantee": guarantee, "position_topic": self.prefix + "positions"},
            "dead_letters": {"on_topic_error": "stop"},  # A refused login is none.
        }
        self.rig = make(login, env, over, table=None, create_topic=False, log_level="debug")
        self.rig.kafka.create_topics(*self.topics)
        self.load = SteadyLoad(self.rig.cluster, self.rig.dbname)
        self.rig.start(timeout_s=90)
        self.load.start(10_000_000, writers=2, rate=300)

    def flows(self):
        def published():
            return self.rig.relay.metric("outbox_events_published_total")

        before = published()
        wait_until(lambda: readiness(self.rig) and published() > before + 50, 120, "rows to flow")

    def audit(self):
        r = self.rig
        self.load.stop()
        wait_caught_up(r.cluster, r.slot, 120, r.relay)
        stop_cleanly(r.relay)
        exactly_once = self.guarantee == "exactly_once"
        audit_topics(
            r.cluster,
            r.kafka.bootstrap_servers,
            self.topics,
            title=self.guarantee,
            oracle=audit.load_oracle(r.cluster, r.dbname),
            topic_of=audit.by_event_type(self.prefix),
            read_committed=exactly_once,
            duplicates_max=0 if exactly_once else 2_000,
        )


@pytest.mark.parametrize("outage", [False, pytest.param(True, marks=pytest.mark.full)])
def test_oidc_loses_nothing_across_expiry(login_rig, broker, shipped, outage):
    with TokenEndpoint(LIFETIME_S) as endpoint, contextlib.ExitStack() as stack:
        relays = []
        for guarantee in ("at_least_once", "exactly_once"):
            relays.append(Loaded(login_rig, endpoint.login(broker), shipped, guarantee))
            stack.callback(relays[-1].load.stop)
        # Every token of the start has expired when each relay has fetched two more.
        at_start = len(endpoint.tokens)
        wait_until(lambda: len(endpoint.tokens) >= at_start + 4, 120, "renewals")
        for each in relays:
            each.flows()

        if outage:
            endpoint.fault = "drop"
            for each in relays:
                wait_until(lambda r=each.rig: OUTAGE in readiness(r), 120, "the outage's cause")
            endpoint.fault = None
            for each in relays:
                each.flows()
        print(f"{len(endpoint.tokens)} tokens of {LIFETIME_S} s")
        for each in relays:
            each.audit()
            log = each.rig.relay.log_text()
            assert not any(secret in log for secret in [endpoint.secret, *endpoint.tokens])


def test_every_command_logs_in_by_oidc_over_https(login_rig, broker, shipped):
    authority = Authority("identity provider")
    with TokenEndpoint(tls=server_tls(authority, "127.0.0.1")) as endpoint:
        r = login_rig(endpoint.login(broker), shipped)
        assert "name the endpoint's CA" in command(r, shipped, "doctor")[1]

        r.pipeline["kafka"]["properties"]["https.ca.location"] = authority.path
        r.relay.write_config()
        r.start(timeout_s=90).insert("1")
        r.wait_confirmed(60)
        assert ", by token" in command(r, shipped, "doctor", "--all")[1]
        code, printed = command(r, shipped, "verify", "--json")
        assert code == EXIT_OK and '"delivered":1' in printed.replace(" ", ""), printed
        stop_cleanly(r.relay)
        r.drop_slot()
        code, printed = command(r, shipped, "forget-position")
        assert code == EXIT_OK, printed


def test_a_wrong_secret_ends_the_first_start_and_an_outage_does_not(login_rig, broker, shipped):
    with TokenEndpoint() as endpoint, TokenEndpoint() as down:
        down.fault = "drop"
        waiting = login_rig(down.login(broker), shipped).start(wait_ready=False)
        wait_until(lambda: OUTAGE in readiness(waiting), 60, "the outage's cause")
        wrong = login_rig(endpoint.login(broker, "Wrong-Secret"), shipped).start(wait_ready=False)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            doctors = list(pool.map(lambda r: command(r, shipped, "doctor")[1], (wrong, waiting)))
        assert wrong.relay.wait(90) == EXIT_CONFIGURATION
        for printed in (wrong.relay.log_text(), doctors[0]):
            assert "HTTP 401" in printed and "invalid_client" in printed
            assert "Wrong-Secret" not in printed
        assert OUTAGE in doctors[1]

        assert OUTAGE in readiness(waiting)
        down.fault = None
        waiting.relay.wait_ready(90)
        waiting.insert("1")
        waiting.expect([1])


@pytest.mark.full
def test_a_client_secret_is_rotated_without_a_restart(login_rig, broker, shipped, tmp_path):
    secret, fresh = tmp_path / "secret", tmp_path / "fresh"
    with TokenEndpoint(LIFETIME_S) as endpoint:
        secret.write_text(endpoint.secret)
        r = login_rig(endpoint.login(broker, f"${{file:{secret}}}"), shipped).start(timeout_s=90)
        r.insert("1")
        r.wait_confirmed(60)
        endpoint.secret = "Second-Secret"
        r.relay.wait_for_log("HTTP 401", 60)
        wait_until(lambda: "invalid_token" in r.relay.log_text(), 60, "the old token's end")
        r.insert("2")
        fresh.write_text(endpoint.secret)
        put_in_place(str(fresh), str(secret))
        r.wait_confirmed(90)
        assert list(dict.fromkeys(r.values(2))) == ["1", "2"]


@pytest.mark.full
@pytest.mark.parametrize("fault", [503, "hang"])
def test_an_endpoint_that_is_busy_or_hangs_holds_up_no_stop(login_rig, broker, shipped, fault):
    with TokenEndpoint() as endpoint:
        endpoint.fault = fault
        r = login_rig(endpoint.login(broker), shipped).start(wait_ready=False)
        wait_until(lambda: "OIDC token endpoint" in readiness(r), 30, "a word on the endpoint")
        wait_until(lambda: OUTAGE in readiness(r), 120, "the outage's cause", 0.5)
        asked = endpoint.requests
        wait_until(lambda: endpoint.requests > asked, 60, "the next attempt")
        began = time.monotonic()
        assert r.relay.stop() == EXIT_OK
        assert time.monotonic() - began < 10 * TIME_SCALE
