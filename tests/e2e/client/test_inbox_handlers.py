"""The inbox's dispatch, batches and counters, and whom it blames for a failure."""

import contextlib
import random
import re
import subprocess
import time

import pytest

from support.clients.inbox import EFFECTS, service_driver
from support.clients.inbox_service import BOTH_LIBRARIES, Service
from support.rigs.shipped_sql import run_file
from support.servers.kafka_broker import KafkaBroker


def test_a_handler_is_chosen_by_type_and_an_event_without_one_is_not_ignored(service):
    service.send("", "later", "reject")
    service.send("", headers={"ce_type": "Paid"})
    service.send("", headers={"kind": "Paid", "outrider.event_type": "Other"})
    service.send("", headers={"outrider.event_type": "Other"})
    service.send("", headers={"kind": "Paid", "id": "0"})
    service.send("", headers={})
    service.start()
    assert service.reach(dead_letters=2) == {
        "processed": 4,
        "duplicates": 1,
        "ignored": 1,
        "failures": 4,
        "postponed": 5,
        "dead_letters": 2,
        "lag": 0,
        "blocked": 0,
    }
    assert service.effects() == [0, 1, 3, 4]
    assert [
        (each.header("id"), each.header("outrider.dead_letter.attempts"))
        for each in service.letters(2)
    ] == [(b"2", b"1"), (b"7", b"3")]
    assert service.process.stop() == 0


@BOTH_LIBRARIES
def test_a_timeout_counts_only_if_it_was_not_behind_a_lock(service, library):
    service.start(library=library)
    service.send("")
    service.reach(processed=1)
    service.sql("CREATE TABLE migrated (n int)")
    service.send("SET statement_timeout = 150")
    with contextlib.closing(service.postgres.connect(service.database)) as migration:
        migration.cursor().execute("BEGIN; CREATE INDEX ON migrated (n)")
        service.send("INSERT INTO migrated VALUES (1)", "SELECT pg_sleep(60)", "")
        stats = service.reach(postponed=7)
        assert (stats["dead_letters"], stats["blocked"]) == (0, 1) and stats["lag"] > 0
    service.reach(processed=4)
    assert service.effects() == [0, 1, 2, 4]
    assert [each.header("id") for each in service.letters(1)] == [b"3"]


@BOTH_LIBRARIES
def test_a_lost_or_spoiled_session_is_replaced_and_prepared_again(service, library):
    once = "DO $$ BEGIN IF nextval('{}') <= 4 THEN {}; END IF; END $$"
    service.sql("CREATE SEQUENCE kills; CREATE SEQUENCE deadlocks")
    service.send(
        "SET default_transaction_read_only = on",
        "DEALLOCATE ALL",
        once.format("kills", "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(5)"),
        once.format("deadlocks", "RAISE deadlock_detected"),
        "",
    )
    service.start(library=library)
    assert service.reach(processed=5)["failures"] == 0
    assert service.effects() == [0, 1, 2, 3, 4]


def test_a_handler_that_fails_for_everything_does_not_empty_the_topic(service):
    service.sql("CREATE TABLE divisor AS SELECT 0 AS n")
    for _pair in range(10):
        service.send("SELECT 1 / n FROM divisor")
        service.send("", headers={"kind": "Paid"})
    service.start(retry_max=60_000, batch=100)
    assert service.reach(failures=15)["dead_letters"] == 3
    service.sql("UPDATE divisor SET n = 1")
    assert service.reach(processed=17)["dead_letters"] == 3
    assert service.effects() == [1, 3, *range(5, 20)]


@pytest.mark.parametrize("outage", [False, pytest.param(True, marks=pytest.mark.full)])
def test_the_lag_of_a_blocked_partition_grows(service, outage):
    service.send("SELECT FROM migrated")
    service.start()
    service.reach(postponed=5)
    if outage:
        service.kafka.freeze()
        time.sleep(9)  # Long enough for a look-up to time out.
        service.kafka.thaw()
    # A fetch that was under way at the pause may bring news of the first round.
    for lag in (11, 21):
        service.send(*[""] * 10)
        assert service.reach(lag=lag)["lag"] == lag
    service.sql("CREATE TABLE migrated ()")
    assert service.reach(processed=21)["lag"] == 0
    assert service.process.stop() == 0


def test_a_run_of_bad_events_does_not_block_for_good(service):
    service.send(*["throw"] * 5, "")
    service.start(retry_max=20, batch=100)
    assert service.reach(processed=1)["dead_letters"] == 5


def test_large_poison_events_are_set_aside(service):
    roomy = f"{service.topic}.roomy"
    service.kafka.create_topics(roomy, partitions=1, config={"max.message.bytes": "5000000"})
    fits, too_large = (b"throw" + random.Random(1).randbytes(n) for n in (1_010_000, 1_500_000))
    service.send(fits, too_large, "", topic=roomy)
    service.start(roomy)
    service.reach(processed=1)
    whole, pointer = service.letters(2)
    assert whole.value == fits and "id" not in dict(pointer.headers)
    told = [pointer.header(f"outrider.dead_letter.{name}") for name in ("omitted", "offset")]
    assert told == [b"1", b"1"]


@BOTH_LIBRARIES
def test_a_batch_is_one_transaction_and_its_failure_is_narrowed_down(service, library):
    service.send(*[""] * 150)
    service.send("", headers={"kind": "Paid", "id": "149"})
    service.start(library=library, batch=100)
    service.reach(processed=150, duplicates=1)
    sizes = [size for (size,) in service.sql("SELECT count(*) FROM effects GROUP BY xmin::text")]
    assert 1 < max(sizes) <= 100
    # Were this COMMIT to succeed, the ids behind it would be stored without their effects.
    service.send("", "COMMIT", "", "throw", "", "swallow", "")
    service.reach(processed=154, dead_letters=2)
    assert service.effects() == [*range(150), 151, 152, 153, 155, 157]
    assert [each.header("id") for each in service.letters(2)] == [b"154", b"156"]
    service.send("", "")
    service.reach(processed=156)
    assert service.process.stop() == 0
    service.send("")
    service.start(library=library, batch=100)
    assert service.reach(processed=1)["duplicates"] == 0


@pytest.mark.parametrize(
    "strategy", ["range", pytest.param("cooperative-sticky", marks=pytest.mark.full)]
)
def test_a_static_member_reads_a_topic_that_a_deployment_adds(service, strategy):
    added = f"{service.topic}.added"
    service.kafka.create_topics(added, partitions=1)
    service.send("")
    service.send("", topic=added)
    service.start(partition_assignment_strategy=strategy)
    service.reach(processed=1)
    assert service.process.stop() == 0
    service.start(f"{service.topic},{added}", partition_assignment_strategy=strategy)
    service.reach(processed=1)
    assert service.effects() == [0, 1]


@pytest.mark.full
def test_a_pattern_finds_a_new_topic_whose_name_gives_the_type(postgres, database, topic):
    with (
        KafkaBroker() as kafka,
        contextlib.closing(Service(postgres, database, kafka, topic)) as service,
    ):
        service.start(r"^outbox\.event\..*")
        for count, name in enumerate(["outbox.event.Placed", "outbox.event.Paid"], 1):
            kafka.create_topics(name, partitions=1)
            service.send("", headers={}, topic=name)
            service.reach(processed=count)


def test_close_does_not_wait_for_a_broker_that_is_away(service):
    service.send("")
    service.start(auto_commit_interval_ms=600_000)
    service.reach(processed=1)
    service.kafka.freeze()
    try:
        assert service.process.stop() == 0
    finally:
        service.kafka.thaw()
    assert float(re.search(r"closed in (.*)", service.process.log_text())[1]) < 5


@BOTH_LIBRARIES
@pytest.mark.parametrize("compiler", ["g++", pytest.param("clang++", marks=pytest.mark.full)])
def test_a_test_feeds_its_handlers_without_kafka(postgres, database, library, compiler):
    for file in ("outbox_table.sql", "emit.sql", "inbox.sql"):
        run_file(postgres, database, file, headers_column="headers")
    postgres.query(EFFECTS, dbname=database)
    command = [service_driver(compiler), "deliver", library, postgres.dsn(database)]
    subprocess.run(command, check=True)
    for table in ("effects", "outrider.processed_events"):
        stored = postgres.query(f"SELECT event_id FROM {table} ORDER BY 1", dbname=database)
        assert stored == [("1",), ("2",)]


def test_the_log_says_what_to_do_about_a_newcomers_mistakes(service):
    service.sql("ALTER TABLE outrider.processed_events RENAME TO elsewhere")
    service.send("", "", headers={"outrider.event_type": "Plaecd"})
    service.send("swallow")
    service.start(library="libpqxx")
    service.reach(ignored=2, postponed=1)
    service.sql("ALTER TABLE outrider.elsewhere RENAME TO processed_events")
    service.reach(dead_letters=1)
    log = service.process.log_text()
    assert log.count('type "Plaecd" have no handler') == 1
    assert "outrider init --only inbox" in log
    assert re.search("went on after an SQL error|transaction is aborted", log)
