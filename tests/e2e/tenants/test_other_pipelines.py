"""A table that another pipeline of the file reads is that pipeline's, to all who look at it."""

import pytest

from support.rigs.control import obeyed, socket_in
from support.rigs.footprint import COLUMNS, Installed, many_partitions
from support.rigs.neighbours import outrider
from support.rigs.rig import merged

POLLED = {"mode": "polling", "polling": {"due_column": "due_at", "interval_ms": 100}}
SCHEDULE = (
    "INSERT INTO scheduled_events (aggregate_type, aggregate_id, event_type, payload, due_at)"
    " VALUES ('order', 'k', 'due', '{}', now() + interval '{}')"
)
EVENT = "INSERT INTO {} (payload) VALUES ({})"
OVERLOOKED = "looks like an outbox"
MAY_BE_EVENTS = "that may be events"


def partitioned_outbox(make):
    """Under wal2json and without the event trigger, every table with such columns is suspect."""
    return make(Installed, *many_partitions(2), trigger=False, plugin="wal2json")


def add_pipeline(r, table, source):
    """Adds a pipeline that sends to the rig's topic too, and returns what its `init` says."""
    slot = f"{r.slot}_other"
    second = merged(r.pipeline, {"name": "other", "outbox": {"tables": [table]}})
    second["source"] = {"dsn": r.pipeline["source"]["dsn"], "slot": slot, **source}
    r.relay.config["pipelines"].append(second)
    return init(r, "--pipeline", "other")


def init(r, *flags):
    r.relay.write_config()
    admin = ["--dsn", r.cluster.dsn(r.dbname), "--role", r.role, "--no-event-trigger"]
    return outrider("init", "--apply", "-c", r.relay.config_path, *admin, *flags).stderr


@pytest.mark.parametrize("by_reload", [False, True])
def test_scheduled_rows_do_not_stop_the_pipeline_of_a_partitioned_outbox(make, by_reload):
    r = partitioned_outbox(make)
    socket_in(r.relay)
    if by_reload:
        r.start()
    add_pipeline(r, "scheduled_events", POLLED)
    if by_reload:
        obeyed(r.relay, "reload")
    else:
        r.start()
    r.sql(SCHEDULE.format(0, "1 day"))
    r.sql(EVENT.format("outbox", 1))
    r.expect([1])
    r.sql(SCHEDULE.format(2, "0"))
    r.expect([1, 2])
    assert r.relay.log_text().count('"streaming"') == 1
    assert not [line for line in r.complaints() if "scheduled_events" in line]


def test_the_partitions_of_another_pipelines_outbox_are_its_own(make):
    r = partitioned_outbox(make)
    r.sql(f"CREATE TABLE bills {COLUMNS} PARTITION BY LIST (part)")
    add_pipeline(r, "bills", {"plugin": "wal2json"})
    r.start()
    r.sql("CREATE TABLE late PARTITION OF bills DEFAULT;" + EVENT.format("bills", 1))
    r.expect([1])
    r.sql(EVENT.format("outbox", 2))
    r.expect([1, 2])
    r.sql(EVENT.format("bills", 3))
    r.expect([1, 2, 3])
    assert r.relay.stop() == 0
    r.sql("SELECT pg_drop_replication_slot(%s)", (f"{r.slot}_other",))


@pytest.mark.parametrize(
    "change", ["ALTER TABLE outbox DETACH PARTITION part_0", "DROP TABLE part_0"]
)
def test_a_lost_partition_is_not_skipped_because_another_pattern_matches_its_name(make, change):
    r = partitioned_outbox(make)
    other = {"name": "other", "outbox": {"tables": ["part_*"]}}
    second = merged(r.pipeline, other)
    second["source"] = {"dsn": r.pipeline["source"]["dsn"], "slot": "unused", "mode": "polling"}
    r.relay.config["pipelines"].append(second)
    r.relay.write_config()
    r.sql(EVENT.format("outbox", 1))
    r.sql(change)
    r.start(wait_ready=False)
    assert r.relay.wait(60) == 69 and MAY_BE_EVENTS in r.relay.log_text()


def test_init_and_doctor_do_not_offer_one_pipeline_the_table_of_another(make):
    r = make(Installed, f"CREATE TABLE outbox {COLUMNS}", ["outbox"], plugin="wal2json")

    def said():
        doctor = ["doctor", "-c", r.relay.config_path]
        return [
            init(r),
            init(r, "--pipeline", "test"),
            outrider(*doctor, code=None).stdout,
            outrider(*doctor, "--pipeline", "test", code=None).stdout,
        ]

    assert OVERLOOKED not in add_pipeline(r, "scheduled_events", POLLED)
    assert not [text for text in said() if OVERLOOKED in text]

    # The same name in another database is another table.
    elsewhere = r.relay.config["pipelines"][1]["source"]
    elsewhere["dsn"] = r.cluster.dsn("postgres", r.role)
    r.sql("CREATE TABLE their_events (LIKE scheduled_events)")
    r.relay.config["pipelines"][1]["outbox"]["tables"] = ["their_events"]
    assert "their_events looks like an outbox" in init(r, "--pipeline", "test")


def test_a_mistyped_table_that_init_creates_does_not_hide_where_emit_writes(make):
    r = make(Installed, f"CREATE TABLE outbox {COLUMNS}", ["public.outbox"], trigger=False)
    unread = "outrider.emit() writes to public.outbox"
    assert unread not in init(r, "--with", "emit")
    r.pipeline["outbox"]["tables"] = ["public.outbx"]
    assert unread in init(r)
    assert unread in outrider("doctor", "-c", r.relay.config_path, code=None).stdout
    assert unread not in add_pipeline(r, "public.outbox", {"publication": "other"})
    assert unread not in init(r, "--pipeline", r.pipeline["name"])
