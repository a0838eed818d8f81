"""`repair` and `adopt` send delivered rows again only if the operator knows and allows it."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.proxies import kafka_wire
from support.rigs.advice import as_printed
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.neighbours import outrider
from support.rigs.receipts import ACCEPTING, PARTITIONED, missing_rows, payloads, rows_sql
from support.rigs.recovering import PATIENCE_S, SENDING, advance_sql, drop_sql
from support.rigs.relay import EXIT_CONFIGURATION
from support.rigs.sending import REPORTING, webhook_bank
from support.servers import successors

NEEDS_APPLY, DECISION = 2, 3
WITH_ARCHIVE = f"{PARTITIONED}; CREATE TABLE archive PARTITION OF outbox FOR VALUES IN (1)"
ATTACH = "ALTER TABLE outbox ATTACH PARTITION archive FOR VALUES IN (1)"
DAYS_AGO = "now() - interval '3 days'"
OLD_RECEIPTS = "outrider.receipts WHERE second < date_part('epoch', now()) - 86400"
full = pytest.mark.full


def repair(r, *flags, code=0):
    return outrider("repair", "-c", r.relay.config_path, *flags, code=code).stdout


def with_returned_archive(sending, *overs, rows=20, awaits_pruning=False):
    """Delivered rows come back with their partition, after their receipts were deleted."""
    r = sending(*overs, sql=WITH_ARCHIVE)
    r.sql(
        f"INSERT INTO outbox (payload, created_at, part) SELECT 'old' || n, {DAYS_AGO}, 1"
        f" FROM generate_series(1, {rows}) n"
    )
    r.wait_verified()
    r.sql("ALTER TABLE outbox DETACH PARTITION archive")
    if awaits_pruning:

        def are_pruned():
            r.count_missing()
            return not r.sql(f"SELECT 1 FROM {OLD_RECEIPTS}")

        wait_until(are_pruned, 180, "the receipts to be deleted", 5)
    else:
        r.wait_verified()
        r.sql(f"DELETE FROM {OLD_RECEIPTS}")
    r.sql(ATTACH)
    r.count_missing()
    r.wait_missing(rows)
    return r


def expire_records(r):
    topics = [{"Name": r.topic, "Partitions": [{"PartitionIndex": 0, "Offset": -1}]}]
    kafka_wire.call(r.kafka.port, "DeleteRecords", 1, Topics=topics, TimeoutMs=10_000)


@pytest.mark.parametrize(
    ("over", "is_running", "options"),
    [
        (REPORTING, True, {}),
        ({}, False, {}),
        pytest.param(EXACTLY_ONCE, True, {}, marks=full),
        pytest.param({}, True, {"rows": 2_500, "awaits_pruning": True}, marks=full),
    ],
)
def test_a_partition_that_returns_is_not_sent_again(sending, over, is_running, options):
    r = with_returned_archive(sending, over, **options)
    rows = options.get("rows", 20)
    if not is_running:
        r.stop()
    plan = repair(r, code=NEEDS_APPLY)
    told = repair(r, "--apply")
    assert r.read() == ["before", *payloads(rows, "old")]
    assert f"older      {rows} row(s)" in plan and "Kafka is searched" in plan
    assert f"{rows} row(s) had been delivered" in told
    assert (r if is_running else r.start()).count_missing() == 0


def test_an_old_row_that_kafka_lacks_is_sent_beside_returned_ones(sending):
    r = with_returned_archive(sending, REPORTING)
    r.hide(f"{rows_sql(1, 'backdated', DAYS_AGO)}; {rows_sql(1)}")
    repair(r, "--apply")
    assert r.read() == ["before", *payloads(20, "old"), "backdated1", "hidden1"]


def test_history_that_kafka_has_expired_is_the_operators_decision(sending):
    r = with_returned_archive(sending, REPORTING)
    expire_records(r)
    r.write("newer", created_at="clock_timestamp()")
    r.hide(rows_sql(2, created_at="now() + interval '10 s'"))
    told = repair(r, "--apply", code=DECISION)
    assert r.read() == ["newer", *payloads(2)]
    assert "with up to 20 repeats" in told and "retention" in told
    as_printed(told, "--allow repeats")
    assert r.read() == ["newer", *payloads(2), *payloads(20, "old")]


def test_history_for_a_sink_that_cannot_be_asked_is_the_operators_decision(victim_postgres):
    with webhook_bank(victim_postgres, ACCEPTING) as bank:
        bank.sql(f"ALTER TABLE outbox ALTER created_at SET DEFAULT {DAYS_AGO}; {bank.burst(5)}")
        bank.sql(f"ALTER TABLE outbox ALTER created_at SET DEFAULT now(); {bank.burst(1)}")
        bank.run("run", "--until-idle", "1")
        bank.sql(f"DELETE FROM {OLD_RECEIPTS}; {bank.burst(2)}")
        bank.sql(advance_sql(bank.name))
        relay = bank.relays[0].start()
        wait_until(lambda: missing_rows(relay), PATIENCE_S, "the gap", 0.2)
        told = bank.run("repair", "--apply", code=DECISION).stdout
        assert bank.arrived() == dict.fromkeys(range(8), 1)
        assert "with up to 5 repeats" in told
        as_printed(told, "gaps accept")
        bank.run("repair", "--apply")
        assert bank.arrived() == dict.fromkeys(range(8), 1)


def copy_rows(rows, new, dbname):
    """As logical replication of the outbox alone would."""
    values = ", ".join(f"('{id_}', '{payload}', '{at}')" for id_, payload, at in rows)
    new.psql(f"INSERT INTO outbox (id, payload, created_at) VALUES {values}", dbname)


@contextlib.contextmanager
def successor_with_stale_receipts(r, end):
    r.stop()
    with successors.restored_dump(r.cluster, r.dbname, r.slot) as new:
        r.configure({"source": {"watch_interval_ms": 60_000}}).start()
        r.sql(rows_sql(500, "sent"))
        wait_until(lambda: len(r.read()) == 501, PATIENCE_S, "the events", 0.2)
        getattr(r, end)()
        sent = "SELECT id, payload, created_at FROM outbox WHERE payload <> 'before'"
        copy_rows(r.sql(sent), new, r.dbname)
        new.psql(rows_sql(1, "missed"), r.dbname)
        r.configure({"source": {"dsn": new.dsn(r.dbname, r.slot), "watch_interval_ms": 100}})
        yield


@pytest.mark.parametrize(("end", "over"), [("stop", {}), ("kill", REPORTING)])
def test_adopt_asks_kafka_about_rows_whose_receipts_stayed_behind(sending, end, over):
    r = sending(over)
    with successor_with_stale_receipts(r, end):
        force = ["--force"] if end == "kill" else []
        told = outrider("adopt", "--apply", *force, "-c", r.relay.config_path).stdout
        if over:
            as_printed(told, "repair --apply")
        r.start()
        wait_until(lambda: "missed1" in r.read(), PATIENCE_S, "the unsent row", 0.2)
        assert r.read() == ["before", *payloads(500, "sent"), "missed1"]
        assert "500 delivered rows lack a receipt" in told


@full
def test_adopt_counts_the_rows_of_which_kafka_cannot_tell(sending):
    r = sending()
    with successor_with_stale_receipts(r, "stop"):
        expire_records(r)
        refusal = outrider("adopt", "--apply", "-c", r.relay.config_path, code=EXIT_CONFIGURATION)
        assert "up to 501 delivered rows" in refusal.stderr


def test_adopt_counts_the_rows_up_to_the_checkpoint_of_another_sink(victim_postgres):
    """The checkpoint of a killed relay lags, in its position and in its time."""
    with webhook_bank(victim_postgres, SENDING) as bank:
        bank.run("run", "--until-idle", "1")
        with successors.restored_dump(victim_postgres, bank.name, bank.name) as new:
            relay = bank.relays[0].start()
            bank.sql(bank.burst(150))
            wait_until(lambda: len(bank.arrived()) == 150, PATIENCE_S, "the events", 0.2)
            relay.kill()
            rows = bank.sql("SELECT id, payload, created_at FROM outbox")
            new.psql(
                "ALTER TABLE outbox ALTER aggregate_type SET DEFAULT 'account',"
                " ALTER aggregate_id SET DEFAULT '1', ALTER event_type SET DEFAULT 'Booked'",
                bank.name,
            )
            copy_rows(rows, new, bank.name)
            bank.sql(drop_sql(bank.name))
            moved = (
                *("--set", f"source.dsn={new.dsn(bank.name, bank.name)}"),
                *("--set", f"delivery.checkpoint_dsn={bank.dsn(bank.name)}"),
            )
            refusal = bank.run("adopt", "--apply", *moved, code=EXIT_CONFIGURATION).stderr
            assert "up to 150 delivered rows" in refusal
