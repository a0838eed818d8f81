"""Large transactions: pgoutput streams them while they are open, and wal2json spills them."""

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.large_transactions import SUSPENSIONS, TOASTED, bulk, events, expect, message
from support.rigs.neighbours import outrider

MESSAGES = {"outbox": {"messages": {"prefixes": ["outrider"]}}}


def statistic(rig, name):
    return rig.sql(
        f"SELECT {name} FROM pg_stat_replication_slots WHERE slot_name = %s", (rig.slot,)
    )[0][0]


def test_a_bulk_job_spills_nothing_and_its_events_wait_for_its_commit(site):
    rig, job = site()
    job(f"BEGIN; {events(2)}; {bulk(20_000)}")
    rig.write("1")
    expect(rig, [1])
    assert statistic(rig, "spill_bytes") == 0
    assert rig.relay.metric("outbox_streaming_held_bytes") > 0
    job(f"{events(3)}; COMMIT; BEGIN; {events(9)}; {bulk(2_000)}; ROLLBACK")
    rig.write("4")
    expect(rig, [1, 2, 3, 4])
    assert rig.relay.metric("outbox_streaming_held_bytes") == rig.relay.metric(SUSPENSIONS) == 0


def test_a_rollback_to_a_savepoint_takes_only_its_own_rows(site):
    rig, job = site()
    job(f"BEGIN; SAVEPOINT kept; {events(1, 500)}; SAVEPOINT undone; {events(9_000, 9_900)}")
    expect(rig, [])
    job(f"ROLLBACK TO undone; {events(501, 505)}; COMMIT")
    expect(rig, range(1, 506))
    assert statistic(rig, "stream_txns") == 1 and rig.relay.metric(SUSPENSIONS) == 1


def test_a_released_savepoint_and_a_job_that_fails_as_a_whole_cost_no_reconnect(site):
    rig, job = site()
    job(f"BEGIN; SAVEPOINT failed; {events(9_000, 9_900)}")
    expect(rig, [])
    job(f"ROLLBACK; BEGIN; SAVEPOINT kept; {events(1, 900)}; RELEASE kept; COMMIT")
    expect(rig, range(1, 901))
    assert statistic(rig, "stream_txns") == 2 and rig.relay.metric(SUSPENSIONS) == 0


def test_a_small_transaction_with_a_message_beside_toasted_rows_suspends_nothing(site):
    """The server cannot stream the job within a TOASTed value, so it streams the small one."""
    rig, job = site(over=MESSAGES)
    small = rig.cluster.connect(rig.dbname).cursor().execute
    small(f"BEGIN; {message(1)}")
    job(f"BEGIN; {TOASTED}; {TOASTED}")
    rig.sql(f"BEGIN; {bulk(1)}; ROLLBACK")
    expect(rig, [])
    assert statistic(rig, "stream_txns") == 2
    small("COMMIT")
    job(f"{events(2)}; COMMIT")
    expect(rig, [1, 2])
    assert rig.relay.metric(SUSPENSIONS) == 0


def test_a_bulk_job_streams_with_its_message(site):
    rig, job = site(over=MESSAGES)
    job(f"BEGIN; {events(1)}; {bulk(2_000)}; {message(2)}; {bulk(2_000)}; {events(3)}; COMMIT")
    expect(rig, [1, 2, 3])
    assert statistic(rig, "spill_bytes") == rig.relay.metric(SUSPENSIONS) == 0


@pytest.mark.parametrize("undone", [events(9), message(9)], ids=["row", "message"])
def test_a_rollback_that_the_server_does_not_report_publishes_nothing(site, undone):
    """The server forgets that it has streamed a savepoint of over 4,096 changes from its disk."""
    rig, job = site("1MB", over=MESSAGES)
    job(f"BEGIN; {events(1)}; SAVEPOINT undone; {undone}; {bulk(5_000)}")
    job("INSERT INTO bulk VALUES (repeat('x', 1000000))")
    expect(rig, [])
    job(f"ROLLBACK TO undone; {events(2)}; COMMIT")
    expect(rig, [1, 2])


def test_a_row_at_which_the_server_fails_does_no_harm_if_it_is_rolled_back(site):
    rig, job = site(over={"source": {"allow_row_filter": True}})
    rig.stop()
    rig.sql(f"ALTER PUBLICATION {rig.slot} SET TABLE outbox WHERE (1 / (part + 1) = 1)")
    rig.start()
    job(f"BEGIN; INSERT INTO outbox (part) VALUES (-1); {bulk(2_000)}")
    rig.write("1")
    expect(rig, [1])
    job("ROLLBACK")
    rig.write("2")
    expect(rig, [1, 2])


def test_a_kill_while_a_transaction_is_held_loses_none_of_it(site):
    rig, job = site()
    job(f"BEGIN; {events(2, 1_000)}")
    rig.write("1")
    expect(rig, [1])
    rig.relay.kill()
    rig.start()
    job(f"{events(1_001, 2_000)}; COMMIT")
    expect(rig, range(1, 2_001))


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_past_the_limit_it_is_read_again_and_streaming_resumes_unaided(site, guarantee):
    limited = {"source": {"streaming_bytes_max": 50_000}, "delivery": {"guarantee": guarantee}}
    rig, job = site(over=limited)
    rig.singles(200)
    job(events(201, 5_000))
    expect(rig, range(1, 5_001))
    assert rig.relay.metric(SUSPENSIONS) == 1

    def streams_again():
        rig.sql("CHECKPOINT")  # The server would move restart_lsn only every 15 s.
        return rig.relay.metric("outbox_streaming_enabled")

    wait_until(streams_again, 60, "streaming to resume", 0.2)
    spilled = statistic(rig, "spill_bytes")
    job(f"{events(5_001)}; {bulk(5_000)}")
    expect(rig, range(1, 5_002))
    assert statistic(rig, "spill_bytes") == spilled
    rig.stop()


def test_a_standby_that_takes_the_slot_at_the_reconnect_repeats_nothing(site):
    rig, job = site(over={"source": {"streaming_bytes_max": 50_000, "slot_poll_interval_ms": 10}})
    with rig.another_relay() as standby:
        standby.start()
        obeyed(rig.relay, "pause")
        rig.singles(500)
        job(events(501, 3_000))
        obeyed(rig.relay, "resume")
        expect(rig, range(1, 3_001))


@pytest.mark.parametrize(
    ("plugin", "streaming", "remedy"),
    [("wal2json", True, "slot of pgoutput"), ("pgoutput", False, "source.streaming: true")],
)
def test_status_metrics_and_doctor_tell_of_spills(site, plugin, streaming, remedy):
    rig, job = site(
        plugin=plugin, over={"source": {"streaming": streaming, "watch_interval_ms": 500}}
    )
    seconds = "outbox_slot_large_transaction_seconds"

    def told(command):
        return " ".join(outrider(command, "-c", rig.relay.config_path).stdout.split())

    def while_the_job_runs(check):
        job(bulk(1_000))
        rig.sql("SELECT pg_logical_emit_message(true, 'flush', '')")
        return check()

    assert remedy not in told("doctor")
    job("BEGIN")
    wait_until(lambda: while_the_job_runs(lambda: rig.relay.metric(seconds)), 30, seconds, 0.1)
    wait_until(
        lambda: while_the_job_runs(lambda: "decoding a large transaction" in told("status")),
        30,
        "the status to tell",
    )
    job(f"{events(1)}; COMMIT")
    expect(rig, [1])
    wait_until(lambda: rig.relay.metric(seconds) == 0, 30, "its end to be seen")
    assert remedy in told("doctor")
