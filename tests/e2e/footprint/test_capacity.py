"""Doctor adds up what a file's pipelines need of a server, and the status shows their share."""

import contextlib
import json
import re

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed, socket_in
from support.rigs.neighbours import outrider
from support.rigs.published import InitRig, plain
from support.rigs.relay import Relay
from support.rigs.rig import merged
from support.servers.postgres_cluster import PostgresCluster
from support.servers.webhook_receiver import WebhookDestination, WebhookReceiver

SENDERS, SLOTS, CONNECTIONS = 15, 16, 23
POLLING = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}
CLEANING = {"cleanup": {"retention_ms": 1_000}}
LASTING = """SELECT pid FROM pg_stat_activity
  WHERE usename = %s AND backend_type = 'client backend'"""


def checks_of(relay, pipeline="test"):
    done = outrider("doctor", "--json", "-c", relay.config_path, "--pipeline", pipeline, code=None)
    return {check["number"]: check for check in json.loads(done.stdout)["checks"]}


def counted(check):
    return int(re.search(r"needs? (\d+) lasting", check["found"]).group(1))


def assert_doctor_counts_what_the_server_sees(rig):
    check = checks_of(rig.relay)[CONNECTIONS]
    assert check["verdict"] == "pass", check
    seen = []

    def lasting():
        """Those that all samples of about a second have."""
        seen.append({pid for (pid,) in rig.sql(LASTING, (rig.slot,))})
        return len(set.intersection(*seen[-10:])) if len(seen) >= 10 else None

    wait_until(lambda: lasting() == counted(check), 30, check["found"], 0.1)


@pytest.mark.parametrize(
    ("over", "receipts"),
    [
        (CLEANING, True),
        (POLLING, True),
        pytest.param({}, False, marks=pytest.mark.full),
        pytest.param({**POLLING, **CLEANING}, True, marks=pytest.mark.full),
        pytest.param({"dead_letters": {"on_poison": "stop"}}, True, marks=pytest.mark.full),
        pytest.param({"delivery": {"on_missed_rows": "send"}}, True, marks=pytest.mark.full),
    ],
)
def test_doctor_counts_the_connections_that_a_relay_keeps(init_rig, over, receipts):
    rig = init_rig(plain(), over=over, receipts=receipts).init()
    rig.start().write("1")
    rig.expect([1])
    assert_doctor_counts_what_the_server_sees(rig)


def test_doctor_counts_the_checkpoint_table(init_rig):
    rig = init_rig(plain())
    with WebhookReceiver() as receiver:
        hook = WebhookDestination(receiver)
        hook.declare(rig.topic)
        del rig.pipeline["kafka"]
        rig.configure(hook.section(rig.topic)).init().start().write("1")
        rig.wait_confirmed()
        assert_doctor_counts_what_the_server_sees(rig)


@pytest.fixture
def small(victim_kafka):
    """Two pipelines that each fit a small server. Their DSNs spell it differently."""
    limits = {"max_connections": 11, "max_replication_slots": 2, "max_wal_senders": 2}
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(PostgresCluster(settings=limits, dead_letters=False))
        rigs = []
        for name, host in (("test", "127.0.0.1"), ("second", "localhost")):
            rig = InitRig(cluster, victim_kafka, plain(), over={"name": name})
            stack.enter_context(contextlib.closing(rig)).init()
            dsn = rig.pipeline["source"]["dsn"].replace("host=127.0.0.1", f"host={host}")
            rigs.append(rig.configure({"source": {"dsn": dsn}}))
        yield cluster, rigs


def test_pipelines_add_up_and_the_fixes_make_room(small):
    cluster, (first, second) = small
    assert checks_of(first.relay)[CONNECTIONS]["verdict"] != "fail"
    third = merged(second.pipeline, {"name": "third", "source": {"slot": "third"}})
    with Relay(first.pipeline, second.pipeline, third) as relay:
        checks = checks_of(relay)
        for number in (SENDERS, SLOTS, CONNECTIONS):
            assert checks[number]["verdict"] == "fail", checks[number]
            assert "3 pipelines of this file need" in checks[number]["found"]
            first.sql(checks[number]["fix"]["text"])
        cluster.restart()
        first.reconnect()
        checks = checks_of(relay)
        assert {checks[number]["verdict"] for number in (SENDERS, SLOTS, CONNECTIONS)} == {"pass"}


@pytest.mark.parametrize("kind", ["ROLE", "DATABASE"])
def test_the_limit_of_a_role_or_database(init_rig, kind):
    rig = init_rig(plain()).init()
    rig.sql(f"ALTER {kind} {rig.slot} CONNECTION LIMIT 3")
    check = checks_of(rig.relay)[CONNECTIONS]
    assert check["verdict"] == "fail" and f'{kind.lower()} "{rig.slot}" allows 3' in check["found"]
    rig.sql(check["fix"]["text"])
    assert checks_of(rig.relay)[CONNECTIONS]["verdict"] == "pass"


def test_a_pipeline_on_another_server_does_not_count(init_rig, postgres):
    rig = init_rig(plain()).init()
    alone = counted(checks_of(rig.relay)[CONNECTIONS])
    others = [
        merged(rig.pipeline, {"name": name, "source": {"dsn": dsn, "slot": name}})
        for name, dsn in (("far", postgres.dsn()), ("gone", postgres.dsn("no_such_database")))
    ]
    with Relay(rig.pipeline, *others) as relay:
        check = checks_of(relay)[CONNECTIONS]
    assert counted(check) == alone and "did not answer: pipeline gone" in check["found"]


def test_the_status_says_that_the_relay_holds_most_connections(small):
    cluster, (first, second) = small
    cluster.append_settings({"max_connections": 16})
    cluster.restart()
    for rig in (first, second):
        rig.reconnect()
    poller = merged(second.pipeline, {"name": "poller", **POLLING})
    poller["source"].update(dsn=cluster.dsn(second.dbname), slot="poller")
    poller["outbox"] = {"tables": ["public.polled"]}
    second.sql(plain(table="polled"))
    with Relay(first.pipeline, second.pipeline, poller) as relay:
        socket_in(relay)
        relay.start()

        def all_say_so():
            shares = [each["connections"] for each in obeyed(relay, "status")["pipelines"]]
            return all(share and "of the server's 13" in share["message"] for share in shares)

        wait_until(all_say_so, 30, "the status to name the share", 0.5)
        text = outrider("status", "-c", relay.config_path, code=None).stdout
        assert "needs attention" in text and "raise max_connections" in text
        assert "relays hold" in relay.log_text()
