"""The inbox's dead letters in its database: storing, retrying, discarding and parked keys."""

import random
import subprocess

import pytest

from support.cleanup import wait_until
from support.clients.inbox import EFFECTS, service_driver
from support.clients.inbox_service import BOTH_LIBRARIES
from support.rigs.shipped_sql import run_file

BAD = "SELECT 1 / n FROM divisor"
PARKING = {"table": "on", "park": "on"}


@pytest.fixture
def service(service):
    service.sql("CREATE TABLE divisor AS SELECT 0 AS n")
    return service


def mend(service):
    service.sql("UPDATE divisor SET n = 1")


@BOTH_LIBRARIES
@pytest.mark.parametrize("place", [{"table": "on"}, {}], ids=["table", "topic"])
def test_a_dead_letter_does_not_take_effect_after_a_crash(service, library, place):
    options = {"library": library, "auto_commit_interval_ms": 600_000, "park": "off", **place}
    service.send(BAD, "")
    service.start(**options)
    service.reach(processed=1)
    service.process.kill()
    mend(service)
    service.send("")
    service.start(**options)
    service.reach(processed=1)
    assert service.effects() == [1, 2]
    assert service.stored() == ([(0, "failed")] if place else [])


@BOTH_LIBRARIES
def test_a_retry_gives_the_handler_the_whole_event(service, library):
    roomy = f"{service.topic}.roomy"
    service.kafka.create_topics(roomy, partitions=2, config={"max.message.bytes": "5000000"})
    service.sql(
        "CREATE TABLE echoes (seen text); CREATE VIEW mended AS SELECT FROM divisor WHERE 1 / n = 1"
    )
    payload = b"echo" + random.Random(1).randbytes(1_500_000)
    headers = [("id", b"0"), ("kind", b"Paid"), ("a", b'\0\xff"\\,{}'), ("a", None), ("ü", b"")]
    service.send(payload, headers=headers, topic=roomy, key=b"\0\xff", partition=1, timestamp=17)
    service.start_with_metrics(roomy, library=library, table="on")
    seen = service.reach(service.metrics, stored_letters=1, oldest_letter_age_seconds=0.001)
    assert (seen["dead_letters_total"], seen["parked_letters"]) == (1, 0)
    assert service.stored("event_type, attempts, error_code") == [("Paid", 3, "22012")]

    service.decide("retry", 0)
    service.reach_stored([("failed", 4)], columns="state, attempts")
    mend(service)
    service.decide("retry", 0)
    service.reach(service.metrics, retried_total=1)
    parts = [
        b"\0\xff",
        payload,
        *(part for name, value in headers for part in (name.encode(), value)),
    ]
    in_hex = " ".join("null" if part is None else part.hex() for part in parts)
    assert service.sql("SELECT seen FROM echoes") == [(f"{roomy} 1 0 17 {in_hex}",)]
    assert (service.effects(), service.stored()) == ([0], [])
    wait_until(lambda: service.metrics()["oldest_letter_age_seconds"] == 0, 30, "no letter")


@BOTH_LIBRARIES
def test_records_without_a_usable_id_are_stored_once(service, library):
    long_id = random.Random(1).randbytes(5_000).hex()
    for event in ([], [("id", b"\xff")], [("id", b"a\0b")], [("id", long_id)]):
        service.send("", headers=[("kind", "Paid"), *event])
    service.send("", headers=[("id", b"\xfe")])  # This one has no type either.
    service.send("")
    for group in ("first", "second"):
        service.start(library=library, table="on", park="off", group_id=f"{service.topic}-{group}")
        service.reach(**({"processed": 1} if group == "first" else {"duplicates": 6}))
        assert service.stored("record_offset") == [(offset,) for offset in range(5)]
        assert service.process.stop() == 0


@BOTH_LIBRARIES
@pytest.mark.parametrize("batch", [1, 100])
def test_a_parked_key_follows_in_order_while_others_go_on(service, library, batch):
    service.send("", BAD, "", "reject", "", "")
    service.send("", key="other")
    service.send("reject", "", key=None)
    service.start(library=library, batch=batch, **PARKING)
    service.reach(processed=3)
    parked = [(event, "parked") for event in (2, 3, 4, 5)]
    assert service.stored() == [(1, "failed"), *parked, (7, "failed")]

    # Neither a retry nor a gap in the middle lets a letter overtake the first.
    service.decide("retry", 2)
    service.decide("discard", 4)
    service.decide("retry", 7)
    service.reach(failures=5)
    assert service.effects() == [0, 6, 8]

    mend(service)
    service.decide("retry", 1)
    service.reach_stored([(3, "failed"), (5, "parked"), (7, "failed")])
    service.send("")
    service.decide("discard", 3)
    service.send("")
    assert service.reach_effects(8) == [0, 6, 8, 1, 2, 5, 9, 10]
    assert service.stored() == [(7, "failed")]


@pytest.mark.parametrize("isolation", [r"read\\ committed", "serializable"])
def test_several_processes_release_a_busy_key_once_and_in_order(service, isolation):
    service.send(BAD, *[""] * 60)
    dsn = f"options='-c default_transaction_isolation={isolation}'"
    # Each has a group of its own, and so reads every record, as around a rebalance.
    for name, library, batch in (("a", "libpq", 1), ("b", "libpqxx", 7), ("c", "libpq", 100)):
        group = f"{service.topic}-{name}"
        service.start(library=library, batch=batch, dsn=dsn, group_id=group, **PARKING)
    wait_until(lambda: len(service.stored()) == 61, 30, "all to be stored")
    mend(service)
    service.decide("retry", 0)
    for _round in range(20):
        service.send("", "", "")
    assert service.reach_effects(121) == list(range(121))
    assert service.stored() == []


@BOTH_LIBRARIES
def test_a_batch_sees_a_letter_for_whose_id_it_has_waited(service, library):
    """A process that was thought dead commits a letter while the partition's new owner waits."""
    service.send("", "")
    with service.open_transaction(
        f"INSERT INTO outrider.processed_events VALUES ('0', '{service.topic}');"
        " INSERT INTO outrider.inbox_dead_letters (event_id, consumer, topic, partition, key,"
        " record_offset, header_names, header_values, attempts, in_order)"
        f" VALUES ('0', '{service.topic}', '{service.topic}', 0, 'k', 0, '{{}}', '{{}}', 1, true)"
    ):
        service.start(library=library, batch=100, dsn="options='-c lock_timeout=0'", **PARKING)
        waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'transactionid'"
        wait_until(lambda: service.sql(f"{waiting} AND datname = current_database()"), 30, "a wait")
    service.reach(duplicates=1)
    service.reach_stored([(0, "failed"), (1, "parked")])
    assert service.effects() == []


@BOTH_LIBRARIES
def test_a_kill_in_a_retry_keeps_the_letter(service, library):
    service.send("SELECT pg_advisory_xact_lock(1 / n) FROM divisor", "")
    service.start(library=library, **PARKING)
    service.reach_stored([(0, "failed"), (1, "parked")])
    mend(service)
    with service.open_transaction("SELECT pg_advisory_xact_lock(1)"):
        service.decide("retry", 0)
        waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'advisory'"
        wait_until(lambda: service.sql(f"{waiting} AND datname = current_database()"), 30, "a try")
        service.process.kill()
        assert service.stored() == [(0, "due"), (1, "parked")]
    service.start(library=library, **PARKING)
    assert service.reach_effects(2) == [0, 1]


@BOTH_LIBRARIES
def test_a_rolling_deployment_loses_no_event_of_a_new_type(service, library):
    service.send("", headers={"kind": "Refunded"})
    service.send("")
    service.start(library=library, others="reject", batch=100, **PARKING)
    service.reach_stored([(0, "failed"), (1, "parked")])
    assert service.stored("error")[0] == ("no handler for type Refunded",)
    assert service.process.stop() == 0

    # A process that ignores such events must not drop a stored one.
    service.start(library=library, **PARKING)
    service.decide("retry", 0)
    service.reach(postponed=1)
    service.reach_stored([(0, "failed"), (1, "parked")])
    assert service.process.stop() == 0

    service.start(library=library, others="handle", **PARKING)
    assert service.reach_effects(2) == [0, 1]


@BOTH_LIBRARIES
def test_a_pattern_does_not_feed_the_inbox_its_own_dead_letters(service, library):
    service.send("reject")
    service.start(f"^{service.topic}.*", library=library)
    service.reach(dead_letters=1)
    for count in (1, 2, 3):
        service.send("")
        stats = service.reach(processed=count)
    assert (stats["dead_letters"], stats["lag"]) == (1, 0)
    assert service.kafka.count(f"{service.topic}.dead") == 1


def test_an_event_waits_while_its_letter_cannot_be_stored(service):
    service.sql("ALTER TABLE outrider.inbox_dead_letters RENAME TO elsewhere")
    service.send("", "reject", "")
    service.start(table="on", park="off")
    service.reach(failures=3)
    assert service.effects() == [0]
    log = service.process.log_text()
    assert "outrider init --only inbox" in log and log.count("cannot be retried now") == 1
    service.sql("ALTER TABLE outrider.elsewhere RENAME TO inbox_dead_letters")
    assert service.reach_effects(2) == [0, 2]
    assert service.stored() == [(1, "failed")]


def test_by_default_a_poison_event_is_stored_and_its_key_is_parked(service):
    service.send("throw", "")
    service.send("", key="other")
    service.start(table="", log="off")
    assert service.reach_effects(1) == [2]
    assert service.stored() == [(0, "failed"), (1, "parked")]
    assert "inbox: " not in service.process.log_text()


def test_a_consumer_must_say_what_becomes_of_other_types(service):
    assert service.start(others="undecided").wait() == 1
    told = service.process.log_text()
    assert all(f"{name}()" in told for name in ("otherwise", "reject_others", "ignore_others"))


@BOTH_LIBRARIES
def test_the_kit_covers_dead_letters_and_retries(postgres, database, library):
    for file in ("outbox_table.sql", "emit.sql", "inbox.sql"):
        run_file(postgres, database, file, headers_column="headers")
    postgres.query(f"{EFFECTS} CREATE TABLE divisor AS SELECT 0 AS n", dbname=database)
    subprocess.run([service_driver(), "receive", library, postgres.dsn(database)], check=True)
    effects = postgres.query("SELECT event_id FROM effects ORDER BY number", dbname=database)
    assert effects == [("0",), ("1",), ("3",)]
