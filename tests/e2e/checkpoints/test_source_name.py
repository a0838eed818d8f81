"""Two servers with the same database and slot names, and one position topic."""

import copy

import pytest

from support.clients.consumer import Consumer
from support.clients.open_transactions import abort_open_transactions
from support.proxies.kafka_proxy import Action
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, arrive, relayed
from support.rigs.positions import doctor_checks, run_command, save_slot, wait_slot_free
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_OK, Relay
from support.rigs.rig import OUTBOX
from support.servers.postgres_cluster import PostgresCluster


@pytest.fixture(scope="module")
def second_server():
    with PostgresCluster() as cluster:
        yield cluster


@pytest.fixture
def twin(second_server):
    """Make a relay with a rig's configuration for the second server, and a topic of its own."""
    made = []

    def make(r):
        second_server.create_database(r.dbname)
        second_server.query(OUTBOX.format(table="outbox", payload="text"), dbname=r.dbname)
        pipeline = copy.deepcopy(r.pipeline)
        pipeline["source"]["dsn"] = second_server.dsn(r.dbname)
        pipeline["route"]["topic"] = r.topic + ".twin"
        made.append(Relay(pipeline))
        return made[-1]

    yield make
    for relay in made:
        relay.close()


def set_name(relay, name):
    relay.config["pipelines"][0]["source"]["name"] = name
    relay.write_config()


def refuses_to_forget(relay):
    done = run_command(relay, "forget-position")
    return done.returncode == EXIT_CONFIGURATION and "source.name" in done.stderr


@GUARANTEES
def test_a_collision_is_named_and_a_name_ends_it(rig, twin, second_server, delivery):
    r = rig(over=delivery)
    relayed(r)
    r.start()
    second = twin(r)
    check = doctor_checks(second)[69]
    assert check["verdict"] == "fail" and "source.name" in check["fix"]["note"]
    assert second.start(wait_ready=False).wait() == EXIT_FATAL
    assert "source.name" in second.log_text()
    assert refuses_to_forget(second)

    set_name(second, "second")
    second.start()
    second_server.query("INSERT INTO outbox (payload) VALUES ('twin')", dbname=r.dbname)
    assert Consumer(r.kafka.bootstrap_servers).read_until(r.topic + ".twin", 1)[0].value == b"twin"
    assert second.stop() == EXIT_OK
    assert run_command(second, "forget-position").returncode == EXIT_OK

    assert r.relay.stop() == EXIT_OK
    r.start().insert("2")
    arrive(r, [1, 2])
    assert r.relay.log_text().count("adopted") == 1
    assert "not written by Outrider" not in r.relay.log_text()


@GUARANTEES
def test_a_planned_move_needs_no_force(rig, twin, delivery):
    r = rig(over=delivery)
    relayed(r)
    moved = twin(r)
    refused = run_command(moved, "forget-position")
    assert refused.returncode == EXIT_CONFIGURATION and "--accept-loss" in refused.stderr
    done = run_command(moved, "forget-position", "--accept-loss")
    assert done.returncode == EXIT_OK, done.stderr
    assert "adopted" in moved.start().log_text()


@GUARANTEES
def test_a_move_needs_no_force_where_connecting_to_kafka_is_slow(behind_proxy, twin, delivery):
    r = behind_proxy(over=delivery).start()
    r.insert("1")
    r.wait_confirmed()
    r.proxy.script = lambda request: Action(delay=0.6) if request.api == "ApiVersions" else None
    assert r.relay.stop() == EXIT_OK
    r.proxy.script = None
    done = run_command(twin(r), "forget-position", "--accept-loss")
    assert done.returncode == EXIT_OK, done.stderr


def test_the_position_of_a_killed_relay_is_forgotten_by_force(rig, twin):
    r = rig(over=EXACTLY_ONCE).start()
    r.insert("1")
    r.wait_confirmed()
    r.relay.kill()
    abort_open_transactions(r.kafka)  # Or the next start waits for its timeout.
    moved = twin(r)
    assert refuses_to_forget(moved)
    assert run_command(moved, "forget-position", "--force", "--accept-loss").returncode == EXIT_OK
    assert "adopted" in moved.start().log_text()


def test_a_pipeline_that_gets_a_name_keeps_its_checkpoint(rig):
    """The slot goes back, so only the checkpoint keeps the rows from being sent again."""
    r = rig(over=EXACTLY_ONCE).start()
    rewind = save_slot(r)
    r.singles(5)
    arrive(r, range(1, 6))
    assert r.relay.stop() == EXIT_OK
    rewind()
    set_name(r.relay, "first")
    r.start().insert("6")
    r.wait_confirmed(30)
    arrive(r, range(1, 7))
    assert r.relay.log_text().count("adopted") == 1
    assert r.relay.stop() == EXIT_OK
    wait_slot_free(r)
    assert run_command(r.relay, "verify").returncode == EXIT_OK
