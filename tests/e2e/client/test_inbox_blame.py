"""Which failures the inbox holds against an event, and which against its handler."""

import pytest

from support.cleanup import wait_until
from support.clients.inbox_service import BOTH_LIBRARIES, EVERY_LIBRARY

RED_SHOES = "SELECT to_tsquery('red shoes')"
RARE = {"kind": "Paid"}
HELD = "SELECT event_id::int FROM outrider.inbox_dead_letters WHERE is_held ORDER BY number"


@pytest.fixture
def role(service):
    """A login with what init grants, and with a table that it may write."""
    name = f"mailer_{service.database}"
    service.sql(
        f"CREATE ROLE {name} LOGIN; CREATE TABLE ledger (n int); GRANT USAGE ON SCHEMA outrider TO"
        f" {name}; GRANT ALL ON effects, ledger, outrider.processed_events,"
        f" outrider.inbox_dead_letters, outrider.inbox_positions, outrider.inbox_gaps TO {name}"
    )
    yield name
    service.sql(f"DROP OWNED BY {name}; DROP ROLE {name}")


@EVERY_LIBRARY
@pytest.mark.parametrize("place", [{"table": "on"}, {}], ids=["table", "topic"])
def test_a_missing_grant_needs_no_retry(service, role, library, place):
    service.start(library=library, dsn=f"user={role}", batch=100, **place)
    for done in (0, 4):
        service.sql(f"REVOKE INSERT ON ledger FROM {role}")
        service.send(*["INSERT INTO ledger VALUES (1)"] * 4)
        service.reach(postponed=service.stats().get("postponed", 0) + 6)
        service.sql(f"GRANT INSERT ON ledger TO {role}")
        assert service.reach(processed=done + 4)["dead_letters"] == (done // 4 + 1) * bool(place)
    assert (service.effects(), service.stored()) == (list(range(8)), [])


@EVERY_LIBRARY
def test_an_unclear_error_is_the_events_own_once_its_handler_succeeds(service, role, library):
    service.sql(
        "ALTER TABLE ledger ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON ledger USING (n > 0)"
    )
    service.send(RED_SHOES, key="a")
    service.send("INSERT INTO ledger VALUES (-1)", key="b")
    service.send("", headers=RARE)
    service.start(library=library, dsn=f"user={role}", table="on")
    service.reach(processed=1, postponed=2)
    assert service.sql(HELD) == [(0,), (1,)]

    def are_given_up():
        service.send("INSERT INTO ledger VALUES (1)")
        return not service.sql(HELD) and service.stored("state") == [("failed",)] * 2

    wait_until(are_given_up, 30, "both letters to wait for a person", 0.3)
    assert service.stored("event_id, error_code") == [("0", "42601"), ("1", "42501")]


@BOTH_LIBRARIES
def test_a_released_event_is_blamed_by_evidence_too(service, library):
    service.send("reject", RED_SHOES, "")
    service.start(library=library, table="on")
    service.reach_stored([(0, "failed"), (1, "parked"), (2, "parked")])
    service.decide("discard", 0)
    wait_until(lambda: service.sql(HELD) == [(1,)], 30, "the letter to be held")
    service.send("", key="other")
    wait_until(lambda: not service.sql(HELD), 30, "the letter to be given up")
    service.decide("retry", 1)
    service.reach_stored([("failed", 5), ("parked", 0)], columns="state, attempts")
    assert not service.sql(HELD)


@pytest.mark.parametrize(
    ("bug", "mend", "batch"),
    [
        ("SELECT 1 / n FROM divisor", "UPDATE divisor SET n = 1", 1),
        ("SELECT m FROM divisor", "ALTER TABLE divisor ADD m int", 100),
    ],
    ids=["class 22", "class 42"],
)
def test_a_broken_handler_holds_up_only_its_own_keys(service, bug, mend, batch):
    service.sql("CREATE TABLE divisor AS SELECT 0 AS n")
    service.send("reject", headers=RARE, key="rejected")
    for number in range(8):
        # The oldest can never succeed, so it must not be the only probe.
        service.send(bug if number else f"wrap {bug}, nowhere", headers=RARE, key=f"rare-{number}")
        service.send("", "", "", key="healthy")
    service.send("", key="rare-7")
    service.start_with_metrics(table="", batch=batch, retry_max=2_000)
    service.reach(processed=24, dead_letters=9)
    service.reach(service.metrics, broken_handlers=1, parked_total=1)
    service.reach_health('type "Paid" keeps failing')
    rare = list(range(1, 33, 4))
    assert service.sql(HELD) == [(event,) for event in rare]
    assert service.stored("attempts")[4:9] == [(1,)] * 5

    service.sql(mend)
    service.reach(processed=32)
    assert sorted(service.effects()[24:]) == [*rare[1:], 33]
    assert service.effects().index(rare[-1]) < service.effects().index(33)
    assert service.stored("event_id::int") == [(0,), (1,)]
    assert service.stored("attempts")[0] == (1,), "the rejected event was never tried again"


def test_a_process_with_the_mended_handler_releases_what_another_has_stored(service):
    service.send(*["SELECT FROM migrated"] * 5, key=None)
    service.start(table="")
    service.reach(dead_letters=5)
    assert service.process.stop() == 0
    service.sql("CREATE TABLE migrated ()")
    service.start_with_metrics(table="")
    assert sorted(service.reach_effects(5)) == list(range(5))
    service.reach_health()


@pytest.mark.parametrize("bound", [{"letters_max": 3}, {"bytes_max": 18}], ids=str)
def test_at_the_bound_on_letters_the_partition_waits(service, bound):
    service.send("reject", *["SELECT"] * 5)
    service.start(table="", **bound)
    service.reach(postponed=3, blocked=1)
    assert len(service.stored()) == 3 and "stored_letters_max" in service.process.log_text()
    service.decide("discard", 0)
    assert service.reach_effects(5) == [1, 2, 3, 4, 5]


@BOTH_LIBRARIES
def test_a_retry_that_meets_a_missing_grant_is_not_given_up(service, role, library):
    """The letter has no attempt left, and its cause is mended."""
    service.sql("ALTER TABLE ledger ADD CONSTRAINT covered CHECK (n > 0)")
    service.send("INSERT INTO ledger VALUES (-1)", "")
    service.start(library=library, dsn=f"user={role}", table="on", park="on")
    service.reach_stored([(0, "failed"), (1, "parked")])
    service.sql(f"ALTER TABLE ledger DROP CONSTRAINT covered; REVOKE INSERT ON ledger FROM {role}")
    service.decide("retry", 0)
    service.reach(postponed=3)
    assert service.sql(HELD) == [(0,)] and "permission denied" in service.stored("error")[0][0]
    service.sql(f"GRANT INSERT ON ledger TO {role}")
    assert service.reach_effects(2) == [0, 1]


@EVERY_LIBRARY
def test_locks_conflicts_and_exhausted_resources_never_count(service, library):
    codes = ["55P03", "40P01", "40001", "08006", "57P01", "53100", "53200", "53300", "53400"]
    topic = f"{service.topic}.wide"
    service.kafka.create_topics(topic, partitions=len(codes) + 1)
    service.start(topic, library=library, table="on")
    for partition, code in enumerate(codes, 1):
        failing = f"DO $$ BEGIN RAISE 'code {code}' USING ERRCODE = '{code}'; END $$"
        service.send(failing, topic=topic, partition=partition)
    for count in range(1, 5):
        service.send("", topic=topic, partition=0)
        service.reach(processed=count)
        tried = [service.process.log_text().count(f"code {code}") for code in codes]
        wait_until(
            lambda tried=tried: all(
                service.process.log_text().count(f"code {code}") > before
                for code, before in zip(codes, tried, strict=True)
            ),
            30,
            "another try of each",
        )
    assert service.stats()["failures"] == 0


@BOTH_LIBRARIES
def test_an_exception_of_any_class_is_a_failed_attempt(service, library):
    service.send("odd", "", key=None)
    service.start(library=library, table="on")
    assert service.reach(processed=1)["failures"] == 3
    assert "no std::exception" in service.stored("error")[0][0]


@pytest.mark.parametrize("library", ["libpq", pytest.param("libpqxx", marks=pytest.mark.full)])
def test_attempts_outlast_the_rebalance_that_a_slow_try_causes(service, library):
    """The record before the slow one comes again too, because its offset was not committed."""
    service.send("", "DO $$ BEGIN PERFORM pg_sleep(1.9); RAISE 'slow'; END $$", "", key=None)
    limits = {"max_poll_interval_ms": 1_000, "session_timeout_ms": 1_000}
    limits["auto_commit_interval_ms"] = 600_000
    service.start(library=library, table="on", heartbeat_interval_ms=200, **limits)
    assert service.reach(processed=2)["failures"] == 3
    assert "maximum poll interval" in service.process.log_text().lower()


@pytest.mark.parametrize("library", ["libpq", pytest.param("libpqxx", marks=pytest.mark.full)])
def test_a_lock_timeout_that_the_handler_hides_does_not_count(service, library):
    service.sql("CREATE TABLE migrated (n int)")
    service.start(library=library)
    with service.open_transaction("CREATE INDEX ON migrated (n)"):
        service.send("wrap INSERT INTO migrated VALUES (1)", "wrap SELECT 1 / 0", "")
        service.reach(postponed=1)
    assert service.reach(processed=2)["failures"] == 3
    assert service.effects() == [0, 2]
