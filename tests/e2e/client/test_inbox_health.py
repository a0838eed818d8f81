"""An inbox that is stuck, cut off or missing records says so, in its log and its statistics."""

import contextlib
import random
import re
import subprocess
import time

import pytest
import yaml

from support import cleanup
from support.cleanup import wait_until
from support.clients.inbox_service import BOTH_LIBRARIES, Service, driver_with_shipped_librdkafka
from support.downloads import promtool
from support.paths import CHECKOUT
from support.process import memory_kb
from support.servers.kafka_broker import KafkaBroker

#: These cases lie in the Kafka client, which both libraries share.
MAINLY_LIBPQ = pytest.mark.parametrize(
    "library", ["libpq", pytest.param("libpqxx", marks=pytest.mark.full)]
)


@BOTH_LIBRARIES
def test_work_returns_behind_a_lock(service, library):
    service.sql("CREATE TABLE migrated (n int)")
    service.start(library=library)
    with service.open_transaction("CREATE INDEX ON migrated (n)"):
        service.send("INSERT INTO migrated VALUES (1)")
        assert service.reach(postponed=1, blocked=1)["failures"] == 0
    assert service.reach(processed=1)["blocked"] == 0


@BOTH_LIBRARIES
def test_another_thread_sees_a_wait_that_the_user_has_not_limited(service, library):
    service.sql("CREATE TABLE migrated (n int)")
    service.start_with_metrics(library=library, dsn="options='-c lock_timeout=0'")
    with service.open_transaction("CREATE INDEX ON migrated (n)"):
        service.send("INSERT INTO migrated VALUES (1)", "")
        seen = service.reach(service.metrics, blocked_seconds=2.5, lag=2)
        assert seen["postponed_total"] == 0
    service.reach(processed=2)
    check = [promtool.fetch(), "check", "metrics"]
    subprocess.run(check, input=service.metrics_text(), text=True, check=True)


def test_the_metrics_of_two_inboxes_fit_on_one_page(service):
    service.start_with_metrics()
    page = service.metrics_text(".two")
    assert page.count("\noutrider_inbox_lag{") == 2
    subprocess.run([promtool.fetch(), "check", "metrics"], input=page, text=True, check=True)


def test_a_misspelt_topic_is_no_health(service):
    service.start_with_metrics(f"{service.topic},{service.topic}.ordres")
    service.reach_health(f"{service.topic}.ordres does not exist")
    assert service.reach(service.metrics, missing_topics=1)["healthy"] == 0
    service.kafka.create_topics(f"{service.topic}.ordres", partitions=1)
    service.reach_health()
    service.reach(service.metrics, healthy=1)


def test_a_wrong_login_is_no_health_even_without_an_event(service):
    role = f"late_{service.database}"
    service.start_with_metrics(dsn=f"user={role}")
    service.reach_health(f'role "{role}" does not exist')
    assert service.reach(service.metrics, database_failing_seconds=0.001)["healthy"] == 0
    service.sql(f"CREATE ROLE {role} LOGIN SUPERUSER")
    service.reach_health()
    service.process.kill()
    service.sql(f"DROP ROLE {role}")


def test_the_alert_rules_pass_their_tests_and_name_only_our_metrics(service):
    folder = CHECKOUT / "monitoring" / "prometheus"
    done = promtool.run("test", "rules", str(folder / "outrider-inbox-alerts-test.yaml"))
    assert done.returncode == 0, done.stdout
    rules = (folder / "outrider-inbox-alerts.yaml").read_text()
    tests = yaml.safe_load((folder / "outrider-inbox-alerts-test.yaml").read_text())["tests"]
    cases = [case for test in tests for case in test["alert_rule_test"]]
    assert {(case["alertname"], bool(case["exp_alerts"])) for case in cases} == {
        (name, fires) for name in re.findall(r"alert: (\w+)", rules) for fires in (True, False)
    }
    service.start_with_metrics()
    assert set(re.findall(r"outrider_inbox_(\w+)", rules)) <= set(service.metrics())


@MAINLY_LIBPQ
def test_a_broker_that_cannot_be_reached_is_reported(service, library):
    service.start_with_metrics(library=library, brokers=f"127.0.0.1:{cleanup.free_port()}")
    service.reach(service.metrics, kafka_errors_total=2, kafka_silent_seconds=1)
    service.reach_health("a broker does not answer")
    log = service.process.log_text()
    assert "inbox: Kafka: " in log and "Connection refused" in log and "%3|" not in log


@pytest.mark.full
def test_a_broker_that_hangs_is_reported_until_it_answers(service):
    service.send("")
    service.start_with_metrics()
    service.reach(processed=1)
    service.kafka.freeze()
    try:
        service.reach(service.metrics, kafka_errors_total=1, kafka_silent_seconds=1)
    finally:
        service.kafka.thaw()
    wait_until(lambda: service.metrics()["kafka_silent_seconds"] == 0, 30, "an answer")
    assert "Kafka answers again" in service.process.log_text()


@MAINLY_LIBPQ
def test_records_that_are_gone_behind_a_blocked_event_are_reported(service, library):
    service.send("SELECT FROM migrated", *[""] * 7)
    service.start_with_metrics(library=library, log__level=3)
    service.reach(postponed=2)
    service.send("")
    service.expire(8)
    service.sql("CREATE TABLE migrated ()")
    service.reach(service.metrics, offset_resets_total=1, processed_total=2)
    assert (service.effects(), service.gaps()) == ([0, 8], [(1, 7)])
    assert "inbox: EVENTS MAY BE MISSING" in service.process.log_text()


def test_an_idle_inbox_has_no_lag_behind_transaction_markers(service):
    from confluent_kafka import Producer

    settings = {"bootstrap.servers": service.kafka.bootstrap_servers}
    producer = Producer({**settings, "transactional.id": service.topic})
    producer.init_transactions(30)
    service.sql("CREATE SEQUENCE tries")
    service.start_with_metrics()
    # The retry pauses the partition, which then goes on at the marker.
    once = "DO $$ BEGIN IF nextval('tries') < 3 THEN RAISE deadlock_detected; END IF; END $$"
    for event, end in enumerate((producer.commit_transaction, producer.abort_transaction)):
        producer.begin_transaction()
        producer.produce(service.topic, once, "k", headers={"id": str(event), "kind": "Paid"})
        producer.flush(30)
        end(30)
        service.reach(service.metrics, processed_total=1)
        wait_until(lambda: service.metrics()["lag"] == 0, 30, "no lag")
    # An autoscaler sees no lag either, and the markers' expiry is no gap.
    service.reach_position(4)
    assert service.process.stop() == 0
    service.expire(4)
    service.send("", headers={"id": "2", "kind": "Paid"})
    service.start()
    assert (service.reach_effects(2), service.gaps()) == ([0, 2], [])


def test_a_librdkafka_whose_default_is_the_new_protocol_takes_a_prefix(service):
    service.send("")
    driver = driver_with_shipped_librdkafka()
    service.start(f"^{service.topic[:-1]}", driver=driver, default_protocol="consumer")
    service.reach(processed=1)


@MAINLY_LIBPQ
def test_the_new_group_protocol_takes_a_prefix_and_a_killed_static_member(
    postgres, database, topic, library
):
    limits = {"session.timeout": 4_000, "heartbeat.interval": 300}
    settings = {
        f"group.consumer.{bound}{name}.ms": value
        for name, value in limits.items()
        for bound in ("", "min.")
    }
    options = {"group_protocol": "consumer", "driver": driver_with_shipped_librdkafka()}
    with (
        KafkaBroker(settings=settings) as kafka,
        contextlib.closing(Service(postgres, database, kafka, topic)) as service,
    ):
        service.send("")
        first = service.start(f"^{topic[:-1]}", library=library, **options)
        service.reach(processed=1)
        # After the kill, a slow start could miss the rest of the first one's session.
        second = service.start(f"^{topic[:-1]}", library=library, **options)
        refusal = "still has a member with this group.instance.id"
        wait_until(lambda: refusal in second.log_text(), 30, "the broker's refusal")
        first.kill()
        service.send("")
        service.reach(processed=1)
        assert service.effects() == [0, 1]


@MAINLY_LIBPQ
def test_a_static_member_outlasts_an_outage_that_ends_its_session(service, library):
    """Its uncommitted offset goes to the restarted broker, which still knows the former member."""
    session_s = 4
    timers = {"session_timeout_ms": session_s * 1_000, "heartbeat_interval_ms": 200}
    service.send("")
    service.start(library=library, auto_commit_interval_ms=600_000, **timers)
    service.reach(processed=1)
    # The client gives up a commit after another session, and a broker's start may take longer.
    service.process.freeze()
    service.kafka.kill()
    time.sleep(session_s)
    service.kafka.start()
    service.process.thaw()
    service.send("")
    service.reach(processed=2)
    assert "session timed out" in service.process.log_text()
    assert service.effects() == [0, 1]


@MAINLY_LIBPQ
def test_a_static_member_gives_way_to_a_second_one_with_its_id(service, library):
    service.send("")
    first = service.start(library=library, heartbeat_interval_ms=200)
    service.reach(processed=1)
    service.start(library=library)
    assert first.wait(60) != 0
    assert "fenced" in first.log_text()
    service.send("")
    service.reach(processed=1)
    assert service.effects() == [0, 1]


@MAINLY_LIBPQ
def test_a_backlog_stays_at_the_broker(service, library):
    """A handler that waits lets the client fetch all that it is willing to hold."""
    topic = f"{service.topic}.wide"
    service.kafka.create_topics(topic, partitions=12)
    waits = "SELECT pg_advisory_xact_lock(1) -- " + random.Random(1).randbytes(15_000).hex()
    service.send(*[waits] * 3_000, topic=topic, key=None)
    with service.open_transaction("SELECT pg_advisory_xact_lock(1)"):
        # The sanitizers of the usual driver need more memory than the backlog has.
        driver = driver_with_shipped_librdkafka()
        dsn = "options='-c lock_timeout=0'"
        service.start_with_metrics(topic, library=library, driver=driver, dsn=dsn, batch=100)
        service.reach(service.metrics, blocked_seconds=2)
        assert memory_kb(service.process.pid)[1] < 48 * 1024
