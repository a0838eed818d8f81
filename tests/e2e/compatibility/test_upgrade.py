"""What the last release has stored is picked up whole."""

import functools
import json
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.changing_outbox import PLAIN, ChangingOutbox
from support.rigs.control import obeyed, socket_in
from support.rigs.field_faults import EXACTLY_ONCE, GUARANTEES, LETTERS, arrive, letters
from support.rigs.installation import NO_RECEIPTS
from support.rigs.log_messages import GAP_POSSIBLE
from support.rigs.neighbours import outrider
from support.rigs.positions import (
    SPLITTING,
    committed,
    pass_idle_wal,
    save_slot,
    stop_in_split_transaction,
    stored_position,
    wait_slot_free,
)
from support.rigs.relay import EXIT_FATAL, EXIT_OK, EXIT_POISON, binary, environment
from support.rigs.rig import first_appearances, merged
from support.servers.elasticmq import SqsDestination


@pytest.fixture
def rig(rig):
    """Only a release's own `init` prepares receipts here."""
    return functools.partial(rig, setup=NO_RECEIPTS)


def init(r, program, role=""):
    """That binary's `init --apply`, as an administrator."""
    words = ["init", "--apply", "--role", role, "--dsn", r.cluster.dsn(r.dbname)]
    done = subprocess.run(
        [program, *words, "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        timeout=90,
        env=environment(),
    )
    assert done.returncode == 0, done.stdout + done.stderr


def prepared_by(r, release, role=""):
    """Outrider's own tables as the release made them, in place of today's."""
    r.sql("DROP SCHEMA IF EXISTS outrider CASCADE")
    init(r, release, role)


def ends_with(r, values, delivery=EXACTLY_ONCE):
    """Kafka holds these in order; at least once they may be repeated."""
    r.wait_confirmed(90)
    assert r.relay.stop() == EXIT_OK
    seen = [int(record.value.split()[0]) for record in committed(r)]
    assert (seen if delivery else first_appearances(seen)) == list(values)


@GUARANTEES
def test_a_clean_stop_is_continued_without_a_duplicate(rig, release, delivery):
    r = rig(plugin="wal2json", over=delivery)
    for turn, program in enumerate([release, binary()]):
        r.start(program=program)
        r.singles(10, start=20 * turn + 1)
        ends_with(r, range(1, 20 * turn + 11))
        r.singles(10, start=20 * turn + 11)
    assert r.relay.log_text().count("adopted") == 1, "a stored position was not found"


@pytest.mark.parametrize(
    ("delivery", "idle"),
    [
        pytest.param({}, False, id="at_least_once"),
        pytest.param(EXACTLY_ONCE, False, id="exactly_once"),
        pytest.param(EXACTLY_ONCE, True, id="idle_position"),
    ],
)
def test_a_position_ahead_of_its_slot(rig, release, delivery, idle):
    r = rig(over=delivery).start(program=release)
    rewind = save_slot(r)
    r.singles(50)
    arrive(r, range(1, 51), 60)
    if idle:
        pass_idle_wal(r)
    r.relay.kill()
    rewind()
    r.singles(10, start=51)
    r.start()
    ends_with(r, range(1, 61), delivery)


def test_a_split_transaction_goes_on_at_its_next_row(rig, release):
    r = rig(over=SPLITTING).start(program=release)
    stop_in_split_transaction(r)
    r.start()
    ends_with(r, range(1, 31))
    letters(r, 1)


@GUARANTEES
def test_dead_letters_and_parked_keys(rig, release, delivery):
    """The slot goes back as well, so the rows of the letters come again."""
    parking = {
        "kafka": {"properties": {"compression.codec": "none"}},
        "dead_letters": {"on_poison": "park_key", "automatic_retry": "off"},
    }
    r = rig(create_topic=False, over=merged(parking, delivery))
    r.kafka.create_topics(r.topic, partitions=1, config={"max.message.bytes": 5_000})
    socket_in(r.relay)
    prepared_by(r, release)
    r.start(program=release)
    rewind = save_slot(r)
    r.insert("2 " + "x" * 9_000, "3", key="parked")
    ends_with(r, [])
    stored = letters(r, 2)
    r.kafka.admin.alter_topic(r.topic, {"max.message.bytes": 1_000_000})
    rewind()

    r.start()
    r.insert("4", key="parked")
    r.insert("1", key="free")
    r.wait_confirmed(60)
    arrive(r, [1])
    assert letters(r, 3)[:2] == stored
    obeyed(r.relay, "dead-letters", "release", "parked")
    wait_until(lambda: not r.sql(LETTERS), 60, "the dead letters to be sent")
    r.insert("5", key="parked")
    ends_with(r, range(1, 6))
    assert [
        (record.header("id").decode(), record.key.decode(), record.value.decode())
        for record in committed(r)
    ] == r.sql("SELECT id::text, aggregate_id, payload FROM outbox ORDER BY payload")


@GUARANTEES
def test_a_half_finished_snapshot(rig, release, delivery):
    """A row without an id stops the released relay in the middle."""
    snapshot = {
        "source": {"snapshot": "initial"},
        "delivery": {"transaction_records_max": 700},
        "dead_letters": {"on_poison": "stop"},
    }
    r = rig(over=merged(snapshot, delivery))
    r.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ALTER id DROP NOT NULL")
    r.sql("ALTER TABLE outbox ADD n serial PRIMARY KEY")
    r.numbers(3_000)
    r.sql("UPDATE outbox SET id = NULL WHERE n = 1500")
    r.start(program=release, wait_ready=False)
    assert r.relay.wait(90) == EXIT_POISON
    assert '"after":["' in stored_position(r)["snapshot"]
    r.sql("UPDATE outbox SET id = gen_random_uuid() WHERE n = 1500")
    r.singles(10, start=3_001)
    r.start()
    ends_with(r, range(1, 3_011), delivery)
    assert len(committed(r)) < 3_010 + 1_000, "the snapshot began anew"


@pytest.mark.usefixtures("reporting")
def test_a_checkpoint_in_the_table(sink_rig, elasticmq, release):
    """The slot that is moved at the end shows that the row is read."""
    r = sink_rig(SqsDestination(elasticmq))
    prepared_by(r, release)
    for turn, program in enumerate([release, binary()]):
        r.start(program=program).singles(5, start=10 * turn + 1)
        r.wait_confirmed()
        assert r.relay.stop() == EXIT_OK
        r.singles(5, start=10 * turn + 6)
    r.expect(range(1, 16))
    assert r.relay.log_text().count("adopted") == 1, "a stored checkpoint was not found"

    wait_slot_free(r)
    r.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (r.slot,))
    assert r.start(wait_ready=False).relay.wait(60) == EXIT_FATAL


#: For each plugin, DDL that hides the rows which follow it, and DDL that undoes it.
HIDING = {
    "pgoutput": [
        f"ALTER PUBLICATION {{slot}} SET (publish = '{what}')" for what in ("delete", "insert")
    ],
    "wal2json": [f"ALTER TABLE outbox SET {what}" for what in ("UNLOGGED", "LOGGED")],
}


@pytest.fixture(params=HIDING)
def watched(request, victim_postgres, victim_kafka, release):
    """An outbox with the trigger, role and grants of a release's `init`."""
    # PostgreSQL refuses SET UNLOGGED for a table that a publication lists by name.
    members = "TABLES IN SCHEMA app" if request.param == "wal2json" else "TABLE outbox"
    options = {
        "plugin": request.param,
        "members": members,
        "over": {"cleanup": {"retention_ms": 0}},
    }
    r = ChangingOutbox(victim_postgres, victim_kafka, PLAIN, trigger=False, **options)
    try:
        r.pipeline["source"]["dsn"] = victim_postgres.dsn(r.dbname, r.slot)
        r.relay.write_config()
        prepared_by(r, release, role=r.slot)
        assert r.sql("SELECT evtname FROM pg_event_trigger")
        yield r
    finally:
        r.close()
        victim_postgres.query(f"DROP ROLE IF EXISTS {r.slot}")


def trigger_check(r):
    told = outrider("doctor", "--json", "-c", r.relay.config_path, code=None).stdout
    return next(check for check in json.loads(told)["checks"] if check["number"] == 44)


def is_verdict_of_the_receipts(line):
    """They may have found the hidden row already, and cannot close a gap in a rewritten table."""
    return line.get("rows") == "1" or (line.get("gap") == "1" and "rewritten" in line["message"])


@pytest.mark.parametrize("init_again", [False, True], ids=["old_trigger", "after_init"])
def test_the_log_of_the_event_trigger(watched, release, init_again):
    r = watched.start(program=release)
    r.write("first")
    r.wait_confirmed(60)
    wait_until(lambda: stored_position(r).get("catalog"), 60, "the first look to be stored")
    assert r.relay.stop() == EXIT_OK
    of_the_release = r.complaints()

    hide, undo = (ddl.format(slot=r.slot) for ddl in HIDING[r.pipeline["source"]["plugin"]])
    # Only the log can tell that this rewrite of the table is harmless.
    r.sql("ALTER TABLE outbox ADD noise float8 DEFAULT random()")
    before = r.write("before")
    r.sql(hide)
    hidden = r.write("hidden")
    r.sql(undo)
    r.write("after")
    check = trigger_check(r)
    if check["verdict"] != "pass":
        assert check["verdict"] == "warn" and "init --apply" in json.dumps(check)
    if init_again:
        init(r, binary(), role=r.slot)
        assert trigger_check(r)["verdict"] == "pass"

    r.start().relay.wait_for_log(GAP_POSSIBLE, 60)
    last = r.write("last")
    r.wait_confirmed(60)
    assert r.relay.stop() == EXIT_OK
    assert r.arrived() == ["first", "before", "after", "last"]
    (gap,) = r.gaps()
    # The log says where a gap begins. It ends when the relay sees that the DDL is undone.
    assert [gap.covers(row) for row in (before, hidden, last)] == [False, True, False], gap
    usual = {json.loads(line)["message"] for line in of_the_release}
    alarms = [line for line in r.complaints() if json.loads(line)["message"] not in usual]
    alarms = [line for line in alarms if not is_verdict_of_the_receipts(json.loads(line))]
    assert len(alarms) == 1 and GAP_POSSIBLE in alarms[0], alarms
