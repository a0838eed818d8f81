"""After a failed savepoint the server may stream the rest of a transaction with an old catalog."""

import pytest

from support.rigs.failing_savepoints import STAGING, TABLES, attach, spare
from support.rigs.large_transactions import SUSPENSIONS, bulk, events, expect

WITH_SPARE = f"{TABLES}; {spare(1)}"


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_an_event_for_a_partition_that_was_attached_during_a_failed_savepoint(site, guarantee):
    """The relay is stopped, so the server finds the savepoint aborted when it decodes it."""
    rig, job = site(tables=WITH_SPARE, over={"delivery": {"guarantee": guarantee}})
    rig.stop()
    job(f"BEGIN; {bulk(1)}; SAVEPOINT load; {STAGING}")
    rig.sql(attach(1))
    rig.write("1")
    job(f"{bulk(2_000)}; ROLLBACK TO load; {events(2, part=1)}; COMMIT")
    rig.write("3")
    expect(rig.start(), [1, 2, 3])
    assert rig.relay.metric(SUSPENSIONS) == 1


def test_the_same_if_the_server_does_not_report_the_rollback(site):
    """It forgets a spilled savepoint of over 4,096 changes that it finds aborted at the last."""
    rig, job = site(tables=WITH_SPARE)
    job(f"BEGIN; {bulk(2_000)}; SAVEPOINT load; {bulk(4_200)}; {STAGING}")
    rig.stop()
    rig.sql(attach(1))
    job(f"ROLLBACK TO load; {events(1, part=1)}; COMMIT")
    rig.write("2")
    expect(rig.start(), [1, 2])
    assert "without reporting its rollback" in rig.relay.log_text()


def test_a_kill_between_the_two_reads_loses_nothing(site):
    rig, job = site(tables=WITH_SPARE)
    rig.stop()
    job(f"BEGIN; {bulk(1)}; SAVEPOINT load; {STAGING}")
    rig.sql(attach(1))
    job(f"{bulk(2_000)}; ROLLBACK TO load; {events(2, part=1)}; {bulk(2_000)}")
    rig.write("1")
    expect(rig.start(), [1])
    assert rig.relay.metric(SUSPENSIONS) == 1
    rig.relay.kill()
    job("COMMIT")
    expect(rig.start(), [1, 2])


@pytest.mark.parametrize(
    ("ddl", "rollback", "read_again"),
    [
        (attach(1), True, True),
        ("ALTER TABLE outbox_0 ALTER payload SET STATISTICS 5", True, True),
        ("ALTER PUBLICATION {publication} ADD TABLE staging", True, True),
        (attach(1), False, False),
        ("CREATE TABLE unrelated (n int)", True, False),
    ],
    ids=["partition", "column", "publication", "no-rollback", "other-table"],
)
def test_a_rollback_that_could_be_its_own_matters_only_beside_ddl_on_the_outbox(
    site, ddl, rollback, read_again
):
    rig, job = site(tables=WITH_SPARE)
    job(f"BEGIN; {bulk(2_000)}")
    rig.sql(ddl.format(publication=rig.slot))
    rig.sql(f"BEGIN; {bulk(1)}; {'ROLLBACK' if rollback else 'COMMIT'}")
    job(f"{events(1)}; COMMIT")
    expect(rig, [1])
    assert rig.relay.metric(SUSPENSIONS) == read_again
    assert ("without reporting its rollback" in rig.relay.log_text()) == read_again
