"""`outrider verify` against real servers: each verdict, the repair, and what can go wrong."""

import os
import signal
import socket
import subprocess
import threading

import pytest

from support.cleanup import TIME_SCALE, wait_until
from support.clients.consumer import Consumer
from support.rigs.polled import PolledRig
from support.rigs.published import plain
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, EXIT_OK, EXIT_USAGE, environment
from support.rigs.rig import merged
from support.rigs.verify import (
    EXIT_FAILED,
    EXIT_INCOMPLETE,
    EXIT_INTERRUPTED,
    Verification,
    command,
    run,
    withhold,
)
from support.servers.guarded_kafka import GuardedKafka

pytestmark = pytest.mark.usefixtures("reporting")

COLUMNS = """(
  number serial, id text, aggregate_type text DEFAULT 'order', aggregate_id text DEFAULT 'k',
  event_type text DEFAULT 'made', payload text DEFAULT 'secret',
  created_at timestamptz DEFAULT now(), PRIMARY KEY (number, created_at))
"""
EXACTLY_ONCE = {"delivery": {"guarantee": "exactly_once"}}
REPAIR = "--republish-missing"
TOO_LARGE = "repeat('x', 2000000)"


@pytest.fixture(scope="module")
def broker():
    """Has ACLs, and applies retention and compaction at once."""
    eager = [
        "log.cleaner.backoff.ms",
        "log.retention.check.interval.ms",
        "log.initial.task.delay.ms",
    ]
    with GuardedKafka(settings=dict.fromkeys(eager, 200)) as started:
        yield started


@pytest.fixture
def victim_kafka(broker):
    """The broker of the fixture rig."""
    return broker


@pytest.fixture
def outbox(rig):
    """Makes a rig whose event ids are free text and not unique."""

    def make(over=None, **options):
        made = rig(table=None, over=over, **options)
        made.sql(f"CREATE TABLE outbox {COLUMNS}")
        return made

    return make


def rows(*ids, table="outbox", **columns):
    """An INSERT; the columns' values are SQL."""
    values = ", ".join(f"({', '.join([repr(each), *columns.values()])})" for each in ids)
    return f"INSERT INTO {table} ({', '.join(['id', *columns])}) VALUES {values};"


def ids_in_kafka(r):
    records = Consumer(r.kafka.bootstrap_servers, read_committed=True).read(r.topic)
    return sorted(record.header("id").decode() for record in records)


def producer(r, event_id):
    target = ["-b", r.kafka.bootstrap_servers, "-t", r.topic]
    return ["kcat", "-P", *target, "-k", "k", "-H", f"id={event_id}"]


def produce(r, event_id):
    subprocess.run(producer(r, event_id), input=b"secret\n", check=True, timeout=60)


def open_transaction(r, event_id):
    """Leaves records in an open transaction; returns a function that aborts it."""
    transactional = [*producer(r, event_id), "-X", f"transactional.id={r.topic}"]
    transactional += ["-X", "transaction.timeout.ms=600000"]
    with subprocess.Popen(transactional, stdin=subprocess.PIPE, bufsize=0) as other:
        other.stdin.write(b"secret\n" * 1000)  # Enough to get through kcat's input buffer.
        dirty = Consumer(r.kafka.bootstrap_servers)
        wait_until(lambda: len(dirty.read(r.topic)) > 1, 60, "the transaction's records")
        other.kill()
    return lambda: subprocess.run(transactional, input=b"", check=True, timeout=60)


def test_missing_duplicate_and_differing_events_are_named_and_only_missing_ones_sent(outbox):
    r = outbox().start()
    r.sql(rows("fine", "twice", "changed", "rekeyed", "shared", "cleaned"))
    withhold(r, rows("lost", "shared"))
    produce(r, "twice")
    r.sql("UPDATE outbox SET payload = NULL WHERE id = 'changed'")
    r.sql("UPDATE outbox SET aggregate_id = 'other' WHERE id = 'rekeyed'")
    r.sql("DELETE FROM outbox WHERE id = 'cleaned'")
    lasting = {"twice": "duplicate", "changed": "differing/value", "rekeyed": "differing/key"}
    before = ids_in_kafka(r)

    text = run(command(r.relay))
    assert text.returncode == EXIT_FAILED
    assert f'missing: id "lost", table public.outbox, topic {r.topic}\n' in text.stdout
    assert "partition 0, offset 6, 1 extra" in text.stdout and " 7 rows checked" in text.stdout
    assert "reading table public.outbox" in text.stderr
    assert "secret" not in text.stdout + text.stderr
    assert ids_in_kafka(r) == before

    repair = Verification(r.relay, EXIT_FAILED, REPAIR, "--quiet")
    assert repair.verdicts == {"lost": "missing", "shared": "missing", **lasting}
    assert "breaks key order" in repair.stderr and "reading" not in repair.stderr
    assert ids_in_kafka(r) == sorted([*before, "lost", "shared"])
    r.sql("DELETE FROM outbox WHERE id IN ('changed', 'rekeyed')")
    assert Verification(r.relay, EXIT_OK).verdicts == {"twice": "duplicate"}


def test_the_backlog_of_a_stopped_relay_is_told_from_a_loss_and_never_sent(outbox):
    r = outbox().start()
    r.sql(rows("fine"))
    withhold(r, rows("lost"))

    def slot_has_passed_the_loss():
        r.sql("CHECKPOINT")
        return r.sql(
            "SELECT id FROM outbox o, pg_replication_slots s"
            " WHERE id = 'lost' AND slot_name = %s AND age(o.xmin) > age(catalog_xmin)",
            (r.slot,),
        )

    wait_until(slot_has_passed_the_loss, 60, "catalog_xmin to move", 0.2)
    with r.cluster.connect(r.dbname, autocommit=False) as slow:
        slow.cursor().execute(rows("began-early"))
        r.sql(rows("overtook"))
        r.sql("CHECKPOINT")
        r.wait_confirmed(60)
        assert r.relay.stop() == EXIT_OK
    slow.close()
    r.sql(rows("waits"))
    result = Verification(r.relay, EXIT_INCOMPLETE, REPAIR, "--include-undecidable")
    backlog = dict.fromkeys(["began-early", "waits"], "not_yet_relayed/backlog")
    assert result.verdicts == {"lost": "missing", **backlog}
    assert ids_in_kafka(r) == ["fine", "lost", "overtook"]


def test_a_repair_beside_a_busy_exactly_once_relay_with_clean_up_disturbs_nothing(outbox):
    r = outbox({**EXACTLY_ONCE, "cleanup": {"retention_ms": 1000}}, partitions=3)
    written = [f"old-{number}" for number in range(2_500)]  # More than one batch.
    r.sql(rows(*written))
    old = dict.fromkeys(written, "missing/before_first_event")
    r.start()
    done = threading.Event()

    def write():
        r.sql("SET synchronous_commit = off")
        while not done.wait(0.005):
            written.append(f"new-{len(written)}")
            r.sql(rows(written[-1], aggregate_id="random()"))

    def cleaned_up():
        so_far = len(written) - 1
        return r.cluster.scalar("SELECT count(*) FROM outbox", dbname=r.dbname) < so_far

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_until(cleaned_up, 90, "the clean-up", 0.2)
        assert Verification(r.relay, EXIT_OK, REPAIR).verdicts == old
        assert Verification(r.relay, EXIT_OK, REPAIR).verdicts == {}
    finally:
        done.set()
        writer.join()
    r.wait_confirmed(60)
    wait_until(lambda: len(ids_in_kafka(r)) >= len(written), 60, "the last commit marker")
    assert ids_in_kafka(r) == sorted(written)
    # The repaired rows have receipts now, so the clean-up removes them. This one stays.
    r.sql(rows("kept", created_at="now() + interval '5 minutes'"))
    r.wait_confirmed(60)
    produce(r, "kept")
    assert Verification(r.relay, EXIT_FAILED).verdicts == {"kept": "duplicate"}
    assert r.relay.stop() == EXIT_OK


def test_what_only_the_stream_knows_does_not_differ(outbox):
    mapping = {
        "position_headers": True,
        "cloudevents": {"source": "shop"},
        "headers": ["aggregate_type"],
        "messages": {"prefixes": ["outrider"]},
    }
    r = outbox({"outbox": mapping}, plugin="wal2json").start()
    annotation = '{"annotate": {"tenant": "a"}}'
    r.sql(f"SELECT pg_logical_emit_message(true, 'outrider', '{annotation}');" + rows("a", "b"))
    r.sql(rows("empty", payload="''", aggregate_id="''", aggregate_type="''"))
    r.sql(rows("null", payload="NULL", aggregate_id="NULL", aggregate_type="NULL"))
    assert r.records(4)[0].header("tenant") == b"a"
    r.sql("UPDATE outbox SET aggregate_type = 'other' WHERE id = 'b'")
    assert Verification(r.relay, EXIT_FAILED).verdicts == {"b": "differing/headers"}


def test_a_connectors_file_with_quoted_and_null_ids_and_no_time_column(rig, relay_factory):
    r = rig(table=None)
    r.sql(
        "CREATE TABLE outbox (number serial PRIMARY KEY, event text, type text,"
        " aggregatetype text DEFAULT 'order', aggregateid text DEFAULT 'k', payload jsonb)"
    )
    insert = "INSERT INTO outbox (event, payload) VALUES (%s, %s), (NULL, %s)"
    r.sql(insert, ("lost", '{"a": 1}', '{"b": 2}'))
    json_converter = "org.apache.kafka.connect.json.JsonConverter"
    connector = {
        "name": "orders",
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": r.cluster.host,
        "database.port": str(r.cluster.port),
        "database.user": r.cluster.superuser,
        "database.dbname": r.dbname,
        "topic.prefix": "shop",
        "plugin.name": "pgoutput",
        "slot.name": r.slot,
        "snapshot.mode": "no_data",
        "table.include.list": "public.outbox",
        **dict.fromkeys(["key.converter", "value.converter", "header.converter"], json_converter),
        "header.converter.schemas.enable": "false",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        "transforms.outbox.table.field.event.id": "event",
        "transforms.outbox.table.expand.json.payload": "true",
        "transforms.outbox.route.topic.replacement": r.topic,
    }
    brokers = ["--bootstrap-servers", r.kafka.bootstrap_servers]
    relay = relay_factory(connector=connector, arguments=brokers).start()
    r.sql(insert, ("fine", '{"c": 3}', '{"d": 4}'))
    assert [record.header("id") for record in r.records(2)] == [b'"fine"', b"null"]
    result = Verification(relay, EXIT_OK, *brokers, REPAIR)
    assert result.verdicts == dict.fromkeys(["lost", ""], "missing/before_first_event")
    assert [record.header("id") for record in r.records()[2:]] == [b'"lost"', b"null"]
    assert Verification(relay, EXIT_OK, *brokers).events == []
    ranged = Verification(relay, EXIT_CONFIGURATION, *brokers, "--since", "@0")
    assert "--time-column" in ranged.stderr


def test_time_range_partitions_several_tables_and_a_missing_topic(outbox):
    r = outbox({"outbox": {"tables": ["outbox", '"Days"']}})
    r.pipeline["route"] = {"replacement": r.topic + ".${routedByValue}"}
    r.relay.write_config()
    r.sql(f'CREATE TABLE "Days" {COLUMNS} PARTITION BY RANGE (created_at)')
    r.sql('CREATE TABLE all_days PARTITION OF "Days" DEFAULT')
    r.start()
    r.sql(rows("2", created_at="'2020-01-02Z'"))
    days = [
        rows(day, table='"Days"', event_type="'new'", created_at=f"'2020-01-0{day}Z'")
        for day in "123"
    ]
    withhold(r, "".join(days))
    one_day = ["--since", "2020-01-02T01:00:00+01:00", "--until", "2020-01-03T00:00:00Z"]
    result = Verification(r.relay, EXIT_FAILED, *one_day)
    assert result.verdicts == {"2": "missing/no_topic"}
    assert (result.events[0]["table"], result.summary["rows"]) == ('public."Days"', 2)
    assert f"{r.topic}.new" not in r.kafka.topics()
    Verification(r.relay, EXIT_OK, *one_day, REPAIR)
    assert [record.header("id") for record in r.consumer.read(f"{r.topic}.new")] == [b"2"]
    assert Verification(r.relay, EXIT_FAILED).verdicts == {"1": "missing", "3": "missing"}


@pytest.mark.parametrize("place", ["table", "topic"])
def test_dead_letters_and_parked_keys_are_not_missing(outbox, topic, place):
    letters = {"on_poison": "park_key"} if place == "table" else {"topic": topic}
    r = outbox({"dead_letters": letters, "outbox": {"cloudevents": {"source": "shop"}}})
    r.sql(rows("never-seen", event_type="NULL"))
    r.start()
    r.sql(rows("fine") + rows("unmappable", event_type="NULL", aggregate_id="'other'"))
    dead = ["unmappable"]
    if place == "table":
        r.sql(rows("large", payload=TOO_LARGE) + rows("parked"))
        dead += ["large", "parked"]
    result = Verification(r.relay, EXIT_INCOMPLETE, REPAIR, "--include-undecidable")
    expected = {"never-seen": "undecidable/unmappable", **dict.fromkeys(dead, "dead_lettered")}
    assert result.verdicts == expected
    assert ids_in_kafka(r) == ["fine"]


def test_polling(victim_postgres, broker, request):
    r = PolledRig(victim_postgres, broker, tell=True, over={"dead_letters": {"max_attempts": 1}})
    request.addfinalizer(r.close)
    r.sql(
        "INSERT INTO outbox (aggregate_id, payload, processed_at) VALUES ('a', 'fine', NULL),"
        f" ('b', 'lost', now()), ('c', {TOO_LARGE}, NULL), ('c', 'wait', NULL)"
    )
    r.start()
    wait_until(lambda: r.pending() == 2 and r.sql("TABLE outbox_dead_letters"), 60, "polling")
    ids = dict(r.sql("SELECT left(payload, 4), id::text FROM outbox"))
    assert Verification(r.relay, EXIT_INCOMPLETE, REPAIR).verdicts == {
        ids["lost"]: "missing",
        ids["xxxx"]: "dead_lettered",
        ids["wait"]: "not_yet_relayed/backlog",
    }
    assert r.values() == ["fine", "lost"]


def test_rows_of_an_unfinished_snapshot_are_not_yet_relayed(outbox, broker):
    r = outbox({"source": {"snapshot": "initial"}, "kafka": broker.client()})
    r.sql(rows("old"))
    waiting = {"old": "not_yet_relayed/snapshot"}
    assert Verification(r.relay, EXIT_INCOMPLETE, REPAIR).verdicts == waiting
    broker.grant_read(r.topic)  # And no WRITE, so the snapshot cannot finish.
    r.start(wait_ready=False).relay.wait_for_log("publishing rows from the outbox tables", 60)
    assert Verification(r.relay, EXIT_INCOMPLETE, REPAIR, "--wait", "0").verdicts == waiting
    assert ids_in_kafka(r) == []


def test_an_open_transaction_hides_records_and_an_aborted_one_does_not_count(outbox):
    r = outbox().start()
    r.sql(rows("fine"))
    withhold(r, rows("aborted"))
    abort = open_transaction(r, "aborted")
    r.sql(rows("hidden"))
    r.wait_confirmed(60)
    result = Verification(r.relay, EXIT_INCOMPLETE, "--wait", "3", REPAIR, "--include-undecidable")
    assert result.verdicts == dict.fromkeys(["aborted", "hidden"], "undecidable/open_transaction")
    abort()
    assert Verification(r.relay, EXIT_FAILED).verdicts == {"aborted": "missing"}
    assert ids_in_kafka(r) == ["fine", "hidden"]


def test_what_retention_may_have_removed_is_undecidable(outbox, broker):
    r = outbox({"outbox": {"columns": {"timestamp": "created_at"}}}).start()
    r.sql(rows("expired", created_at="now() - interval '2 days'"))
    r.records(1)
    broker.admin.alter_topic(r.topic, {"retention.ms": 86_400_000})
    wait_until(lambda: broker.count(r.topic) == 0, 90, "retention")
    r.sql(rows("kept", created_at="now() - interval '1 hour'"))
    withhold(r, rows("lost"))
    result = Verification(r.relay, EXIT_INCOMPLETE, REPAIR)
    assert result.verdicts == {"expired": "undecidable/retention", "lost": "missing"}
    assert ids_in_kafka(r) == ["kept", "lost"]
    Verification(r.relay, EXIT_OK, REPAIR, "--include-undecidable")
    assert ids_in_kafka(r) == ["expired", "kept", "lost"]


def test_a_compacted_topic_needs_a_further_flag(outbox, broker, relay_factory):
    r = outbox(create_topic=False)
    compacted = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}
    broker.create_topics(r.topic, partitions=1, config=compacted)
    r.start().sql(rows("stays", aggregate_id="'other'") + rows("replaced"))
    withhold(r, rows("lost"))
    refused = run(command(r.relay, REPAIR))
    assert refused.returncode == EXIT_FAILED and "--allow-compacted" in refused.stdout
    assert ids_in_kafka(r) == ["replaced", "stays"]
    Verification(r.relay, EXIT_OK, REPAIR, "--allow-compacted")
    assert ids_in_kafka(r) == ["lost", "replaced", "stays"]

    def rolled_and_compacted():
        r.sql(rows("filler", aggregate_id="random()"))
        return "replaced" not in ids_in_kafka(r)

    broker.admin.alter_topic(r.topic, {**compacted, "segment.ms": 1})
    wait_until(rolled_and_compacted, 90, "compaction", 0.3)
    result = Verification(r.relay, EXIT_INCOMPLETE, REPAIR, "--allow-compacted")
    assert result.verdicts == {"replaced": "undecidable/compaction"}
    broker.grant_read(r.topic)
    reader = relay_factory(merged(r.pipeline, {"kafka": broker.client()}))
    result = Verification(reader, EXIT_INCOMPLETE, REPAIR, "--include-undecidable")
    assert result.verdicts == {"replaced": "undecidable/unknown_policy"}
    assert result.summary["repair"]["held_back_compacted"] == 1
    everything = [REPAIR, "--include-undecidable", "--allow-compacted"]
    assert "WRITE" in Verification(reader, EXIT_CONFIGURATION, *everything).stderr
    assert "replaced" not in ids_in_kafka(r)


READS_ROWS = {"cleanup": {"retention_ms": 30 * 86_400_000}}  # For this, init grants SELECT.


def verdicts_by_payload(r, code):
    payloads = dict(r.sql("SELECT id::text, payload FROM outbox"))
    return {payloads[id_]: each for id_, each in Verification(r.relay, code).verdicts.items()}


def test_records_that_expired_before_the_topic_grew_are_undecidable(init_rig, broker):
    r = init_rig(plain(), over={**READS_ROWS, "outbox": {"columns": {"timestamp": "created_at"}}})
    r.init().start()
    expired = [f"expired-{number}" for number in range(8)]
    for payload in expired:
        r.write(payload, aggregate_id=repr(payload), created_at="now() - interval '2 days'")
    r.records(8)
    broker.admin.alter_topic(r.topic, {"retention.ms": 86_400_000})
    wait_until(lambda: broker.count(r.topic) == 0, 90, "retention")
    broker.admin.alter_topic(r.topic, {"retention.ms": -1})
    r.write("kept", created_at="now() - interval '1 hour'")
    r.records(1)
    broker.admin.create_partitions(r.topic, 4)
    withhold(r, "INSERT INTO outbox (payload) VALUES ('lost')")
    expected = {**dict.fromkeys(expired, "undecidable/retention"), "lost": "missing"}
    assert verdicts_by_payload(r, EXIT_FAILED) == expected


def test_undecidable_rows_say_whether_they_are_known_to_be_published(init_rig, broker):
    r = init_rig(plain(), over=READS_ROWS)
    r.write("pre-slot")
    r.init().start().wait_first_round()
    r.write("dropped")
    r.records(1)
    broker.admin.alter_topic(r.topic, {"retention.ms": 1})
    wait_until(lambda: broker.count(r.topic) == 0, 90, "retention")
    payloads = dict(r.sql("SELECT id::text, payload FROM outbox"))
    events = Verification(r.relay, EXIT_INCOMPLETE).events
    known = {payloads[event["id"]]: event["known_published"] for event in events}
    assert known == {"pre-slot": False, "dropped": True}
    assert "1 of the undecidable are not known to be published" in run(command(r.relay)).stdout


@pytest.mark.parametrize("over", [{}, EXACTLY_ONCE], ids=["at_least_once", "exactly_once"])
def test_what_an_earlier_compaction_has_removed_is_undecidable(init_rig, broker, over):
    timed = {**over, **READS_ROWS, "outbox": {"columns": {"timestamp": "created_at"}}}
    r = init_rig(plain(), over=timed).init().start()
    long_ago = "now() - interval '1 hour'"
    # In the middle of a transaction, its gap is as wide as that of a commit marker.
    r.sql(
        "INSERT INTO outbox (aggregate_id, payload, created_at) SELECT *, " + long_ago + " FROM"
        " (VALUES ('a', 'first'), ('b', 'replaced'), ('b', 'newest'), ('c', 'last')) v"
    )
    r.records(4)
    compacted = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "segment.ms": 1}
    broker.admin.alter_topic(r.topic, compacted)

    def rolled_and_compacted():
        r.write("filler", aggregate_id="random()")
        return "replaced" not in r.values()

    wait_until(rolled_and_compacted, 90, "compaction", 0.3)
    broker.admin.alter_topic(r.topic, {"cleanup.policy": "delete"})
    withhold(r, "INSERT INTO outbox (payload) VALUES ('lost')")
    expected = {"replaced": "undecidable/compaction", "lost": "missing"}
    assert verdicts_by_payload(r, EXIT_FAILED) == expected


def test_each_pipeline_is_checked_although_others_cannot_be(outbox, broker, relay_factory, topic):
    r = outbox()
    r.sql(rows("a"))
    broker.create_topics(topic, partitions=1)
    broker.forbid(topic)
    variants = {
        "denied": {"kafka": broker.client(), "route": {"topic": topic}},
        "login": {"kafka": merged(broker.client(), {"properties": {"sasl.password": "wrong"}})},
        "good": {},
    }
    relay = relay_factory(
        *[
            merged(r.pipeline, {"name": name, "source": {"slot": name}, **over})
            for name, over in variants.items()
        ]
    )
    result = Verification(relay, EXIT_CONFIGURATION)
    hints = {line["pipeline"]: line["hint"] for line in result.lines if line["type"] == "error"}
    assert "READ" in hints["denied"] and "sasl.password" in hints["login"]
    assert (result.summary["pipeline"], result.verdicts) == ("good", {"a": "undecidable/no_slot"})
    Verification(relay, EXIT_INCOMPLETE, "--pipeline", "good")
    assert "no pipeline" in Verification(relay, EXIT_CONFIGURATION, "--pipeline", "none").stderr


def test_a_silent_broker_is_an_error_and_ctrl_c_ends_the_wait(outbox):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        r = outbox({"kafka": {"bootstrap_servers": f"127.0.0.1:{silent.getsockname()[1]}"}})
        r.sql(rows("a"))
        result = Verification(r.relay, EXIT_FATAL, "--timeout", "1")
        assert [line["type"] for line in result.lines] == ["error"]
        assert "cannot reach Kafka" in result.stderr
        with subprocess.Popen(command(r.relay), stderr=subprocess.PIPE, env=environment()) as check:
            assert b"connecting" in check.stderr.readline()
            check.send_signal(signal.SIGINT)
            assert check.wait(25) == EXIT_INTERRUPTED


def test_a_broker_that_freezes_while_it_is_read_gives_no_verdict(outbox, broker):
    r = outbox()
    r.sql(rows("a"))
    open_transaction(r, "other")  # Keeps the check reading.
    # The check has this long to connect, and the test has this long to freeze the broker.
    limit_s = round(5 * TIME_SCALE)
    words = command(r.relay, f"--wait={limit_s}", f"--timeout={limit_s}")
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, env=environment(), **pipes) as check:
        next(line for line in check.stderr if f"reading topic {r.topic}" in line)
        broker.freeze()
        try:
            report, errors = check.communicate(timeout=60 * TIME_SCALE)
        finally:
            broker.thaw()
    assert (check.returncode, report) == (EXIT_FATAL, "") and f"within {limit_s} s" in errors


def test_rows_that_compress_well_do_not_fill_the_memory(outbox):
    r = outbox()
    r.numbers(1000, filler=100_000)
    result = Verification(r.relay, EXIT_INCOMPLETE, wrapper=["time", "--format=%M"])
    peak_kb = int(result.stderr.split()[-1])
    assert result.summary["rows"] == 1000 and peak_kb < 100_000


def test_a_full_spill_disk_is_an_error_and_leaves_no_file(outbox, tmp_path):
    r = outbox()
    r.sql("INSERT INTO outbox (id) SELECT repeat('x', 10000) || i FROM generate_series(1, 1000) i")
    limited = ["prlimit", "--fsize=100000"]
    result = Verification(r.relay, EXIT_CONFIGURATION, "--spill-dir", tmp_path, wrapper=limited)
    assert f'cannot write a temporary file in "{tmp_path}"' in result.stderr
    assert (result.events, os.listdir(tmp_path)) == ([], [])


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--since", "'; DROP TABLE outbox"], "is not a time"),
        (["--since", ""], "it is empty"),
        (["--since", "@2", "--until", "@1"], "is not before"),
        (["--allow-compacted"], REPAIR),
        (["--spill-dir", "/no/such/directory"], "does not exist"),
    ],
)
def test_bad_flags(relay_factory, flags, message):
    assert message in Verification(relay_factory(), EXIT_USAGE, *flags).stderr
