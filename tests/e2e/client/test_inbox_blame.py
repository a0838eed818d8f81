"""Which failures the inbox holds against an event when it has a table for its dead letters."""

import pytest

from support.cleanup import wait_until
from support.clients.inbox_service import BOTH_LIBRARIES, EVERY_LIBRARY

RED_SHOES = "SELECT to_tsquery('red shoes')"


@pytest.fixture
def role(service):
    """A login with what init grants, and with a table that it may write."""
    name = f"mailer_{service.database}"
    service.sql(
        f"CREATE ROLE {name} LOGIN; CREATE TABLE ledger (n int); GRANT USAGE ON SCHEMA outrider TO"
        f" {name}; GRANT ALL ON effects, ledger, outrider.processed_events,"
        f" outrider.inbox_dead_letters TO {name}"
    )
    yield name
    service.sql(f"DROP OWNED BY {name}; DROP ROLE {name}")


@EVERY_LIBRARY
@pytest.mark.parametrize("place", [{"table": "on"}, {}], ids=["table", "topic"])
def test_a_missing_grant_sets_no_event_aside(service, role, library, place):
    service.start(library=library, dsn=f"user={role}", batch=100, **place)
    for done in (0, 4):
        service.sql(f"REVOKE INSERT ON ledger FROM {role}")
        service.send(*["INSERT INTO ledger VALUES (1)"] * 4)
        service.reach(postponed=service.stats().get("postponed", 0) + 6)
        service.sql(f"GRANT INSERT ON ledger TO {role}")
        assert service.reach(processed=done + 4)["failures"] == 0
    assert service.effects() == list(range(8))


@EVERY_LIBRARY
def test_an_unclear_error_counts_once_later_events_would_succeed(service, role, library):
    """The only partition is blocked, so the evidence has to come from behind the event."""
    service.sql(
        "ALTER TABLE ledger ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON ledger USING (n > 0)"
    )
    service.send(RED_SHOES, "INSERT INTO ledger VALUES (-1)")
    service.send("", headers={"kind": "Paid"})
    service.start(library=library, dsn=f"user={role}", table="on")
    assert service.reach(postponed=6)["failures"] == 0
    service.send("INSERT INTO ledger VALUES (1)")
    service.reach(processed=2)
    assert service.stored("event_id, error_code") == [("0", "42601"), ("1", "42501")]
    assert service.effects() == [2, 3]
    assert service.sql("SELECT n FROM ledger") == [(1,)]


@BOTH_LIBRARIES
def test_a_released_event_is_blamed_by_evidence_too(service, library):
    service.send("reject", RED_SHOES, "")
    service.start(library=library, table="on", park="on")
    service.reach_stored([(0, "failed"), (1, "parked"), (2, "parked")])
    service.decide("discard", 0)
    assert service.reach(postponed=4)["failures"] == 1
    service.send("", key="other")
    service.reach_stored([(1, "failed"), (2, "parked")])
    service.decide("retry", 1)
    service.reach_stored([("failed", 4), ("parked", 0)], columns="state, attempts")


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
    state, error = service.stored("state, error")[0]
    assert state == "due" and "permission denied" in error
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
    service.send("odd", "")
    service.start(library=library, table="on")
    assert service.reach(processed=1)["failures"] == 3
    assert "no std::exception" in service.stored("error")[0][0]


@pytest.mark.parametrize("library", ["libpq", pytest.param("libpqxx", marks=pytest.mark.full)])
def test_attempts_outlast_the_rebalance_that_a_slow_try_causes(service, library):
    service.send("DO $$ BEGIN PERFORM pg_sleep(1.9); RAISE 'slow'; END $$", "")
    limits = {"max_poll_interval_ms": 1_000, "session_timeout_ms": 1_000}
    service.start(library=library, table="on", heartbeat_interval_ms=200, **limits)
    assert service.reach(processed=1)["failures"] == 3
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
