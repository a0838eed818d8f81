"""`init` refuses a first set-up that would lose events. The tests paste the line that it prints."""

import contextlib
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.relay import EXIT_CONFIGURATION, Relay

COLUMNS = """id bigserial PRIMARY KEY, aggregate_type text, aggregate_id text, event_type text,
  payload {}"""
DATED = f"{COLUMNS}, created_at timestamptz NOT NULL DEFAULT now()"
ROW = (
    "INSERT INTO {} (aggregate_type, aggregate_id, event_type, payload) VALUES ('a', 'k', 'e', %s)"
)
OBJECTS = """SELECT (SELECT count(*) FROM pg_class), (SELECT count(*) FROM pg_proc),
  (SELECT count(*) FROM pg_replication_slots WHERE database = current_database())"""
LOOKALIKE = f"CREATE TABLE outbox_events ({DATED.format('jsonb')})"
WITH_ROWS = f"CREATE TABLE outbox ({DATED.format('jsonb')}); {ROW.format('outbox') % repr('1')}"
LARGE_OBJECT = f"CREATE TABLE outbox ({DATED.format('oid')})"
MESSAGES = ("--with", "messages")
FIRST_ROW = ROW.format("outbox") % repr("1")
HELD_BY = "SELECT 1 FROM pg_replication_slots WHERE %s = ANY (pg_blocking_pids(active_pid))"
CANCEL_SLOT = """SELECT pg_cancel_backend(active_pid) FROM pg_replication_slots
  WHERE database = current_database()"""
MAKE_SLOT = "SELECT pg_create_logical_replication_slot(%s, 'pgoutput')"


class Owner:
    """Has a file with only what the shared servers need."""

    def __init__(self, starter):
        self.starter, name = starter, starter.name
        self.pipeline = {
            "name": "shop",
            "source": {"dsn": starter.cluster.dsn(starter.database, name), "slot": name},
            "route": {"topic": name},
            "kafka": {
                "bootstrap_servers": starter.kafka.bootstrap_servers,
                "topics": {"create": True},
            },
        }

    def init(self, *flags, code=0):
        starter = self.starter
        config = {"version": 1, "http": {"listen": ""}, "pipelines": [self.pipeline]}
        starter.file.write_text(yaml.safe_dump(config))
        admin = ("--dsn", starter.cluster.dsn(starter.database), "--role", starter.name)
        return starter.command("init", *admin, *flags, code=code)

    def is_asked(self, *flags):
        before = self.starter.sql(OBJECTS)
        assert self.init(*flags, code=EXIT_CONFIGURATION).stdout == ""
        told = self.init("--apply", *flags, code=EXIT_CONFIGURATION).stderr
        assert self.starter.sql(OBJECTS) == before
        return told

    def paste(self, told, choice):
        section, line = re.findall(r'write under "(\w+):"\n +(.*)', told)[choice]
        self.pipeline.setdefault(section, {}).update(yaml.safe_load(line))

    def drain(self):
        done = self.starter.command("run", "--until-idle", "1")
        return done.stdout + done.stderr

    def hears_no_warning(self, *flags):
        """Twice, as a deployment runs init before each start."""
        for _ in range(2):
            assert self.init("--apply", *flags).stderr == ""
            assert self.starter.doctor(45)["verdict"] == "pass"
            assert not re.findall(r"(?i).*warn.*(?:snapshot|emit_message|oid).*", self.drain())

    def is_held_at_the_slot(self, statement):
        """Runs the statement while the slot's creation waits. Returns init's refusal."""
        starter = self.starter
        writer = starter.cluster.connect(starter.database, autocommit=False)
        with ThreadPoolExecutor() as pool, contextlib.closing(writer):
            writer.cursor().execute("SELECT txid_current()")
            init = pool.submit(self.init, "--apply", code=None)
            wait_until(lambda: starter.sql(HELD_BY, writer.get_backend_pid()), 60, "init to wait")
            writer.cursor().execute(statement)
            writer.commit()
        assert init.result().returncode != 0
        assert not starter.cluster.slot(starter.name)
        return init.result()

    def run_script(self, script):
        """Returns psql's error, if there is one."""
        try:
            self.starter.cluster.psql(script, self.starter.database)
        except subprocess.CalledProcessError as refused:
            return refused.stderr
        return ""

    def offline_script(self):
        return self.starter.run("init", "--slot", self.starter.name, "--role", self.starter.name)

    @contextlib.contextmanager
    def waiting_relay(self):
        with Relay(self.pipeline) as relay:
            relay.start(wait_ready=False).wait_for_log("is not finished")
            assert not relay.ready()
            yield relay

    def lose_slot(self):
        self.starter.sql("SELECT pg_drop_replication_slot(%s)", self.starter.name)


@pytest.fixture
def owner(starter):
    return Owner(starter)


@pytest.mark.parametrize("tables", [None, ["outbox_event"]], ids=["unnamed", "mistyped"])
def test_a_new_outbox_beside_an_unread_one(owner, starter, tables):
    starter.sql(f'{LOOKALIKE}; CREATE TABLE "Other\'s outbox" (LIKE outbox_events)')
    if tables:
        owner.pipeline["outbox"] = {"tables": tables}
    told = owner.is_asked()
    assert "--table public.outbox_events" in told
    owner.paste(told, 0)
    owner.hears_no_warning()


def test_a_polled_outbox_is_asked_about_too(owner, starter):
    starter.sql(LOOKALIKE)
    owner.pipeline["source"]["mode"] = "polling"
    owner.paste(owner.is_asked(), 0)
    owner.init("--apply")
    del owner.pipeline["outbox"]
    assert "looks like an outbox" in owner.init("--apply").stderr


def test_an_archive_and_outboxes_with_a_reader_raise_no_question(owner, starter):
    polled = ("--set", "source.mode=polling", "--table", "polled_outbox", "--role", "")
    starter.run("init", "--apply", "--dsn", starter.cluster.dsn(starter.database), *polled)
    starter.sql(f"{LOOKALIKE}; CREATE TABLE outbox_archive (LIKE outbox_events)")
    starter.sql("CREATE PUBLICATION dbz_publication FOR TABLE outbox_events")
    assert "outbox_events" in owner.is_asked()
    starter.sql("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", f"{starter.name}_dbz")
    assert "looks like" not in owner.init("--apply").stderr


@pytest.mark.parametrize("choice, sent", [(0, [b"1", b"2"]), (1, [b"2"])], ids=["initial", "never"])
def test_rows_from_before_the_slot(owner, starter, consumer, choice, sent):
    starter.sql(WITH_ROWS)
    owner.paste(owner.is_asked(), choice)
    owner.hears_no_warning()
    starter.sql(ROW.format("outbox"), "2")
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == sent


@pytest.mark.parametrize("choice, sent", [(0, [b"1", b"2"]), (1, [b"2"])], ids=["initial", "never"])
def test_rows_that_commit_while_the_slot_is_made(owner, starter, consumer, choice, sent):
    refused = owner.is_held_at_the_slot(FIRST_ROW)
    assert refused.returncode == EXIT_CONFIGURATION and "warning" not in refused.stderr
    assert "source.snapshot" in owner.is_asked()
    owner.paste(refused.stderr, choice)
    owner.hears_no_warning()
    starter.sql(ROW.format("outbox"), "2")
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == sent


def test_rows_after_a_failed_slot_are_asked_about_until_there_was_one(owner, starter):
    owner.is_held_at_the_slot(CANCEL_SLOT)
    starter.sql(FIRST_ROW)
    owner.paste(owner.is_asked(), 1)
    owner.init("--apply")
    owner.lose_slot()
    del owner.pipeline["source"]["snapshot"]
    owner.init("--apply")


@pytest.mark.parametrize("choice, sent", [(0, [b"1", b"2"]), (1, [b"2"])], ids=["initial", "never"])
def test_no_relay_reads_the_slot_of_an_interrupted_set_up(owner, starter, consumer, choice, sent):
    # This leaves what an init does that is killed just after it has made the slot.
    owner.is_held_at_the_slot(CANCEL_SLOT)
    starter.sql(FIRST_ROW)
    starter.sql(MAKE_SLOT, starter.name)
    owner.paste(owner.is_asked(), choice)
    if owner.pipeline["source"]["snapshot"] == "initial":
        with owner.waiting_relay():
            told = owner.is_asked()
        starter.sql(re.search(r"SELECT pg_drop.*", told)[0])
    owner.hears_no_warning()
    starter.sql(ROW.format("outbox"), "2")
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == sent


def test_a_relay_waits_until_the_set_up_is_finished(owner, starter, consumer):
    owner.is_held_at_the_slot(CANCEL_SLOT)
    starter.sql(MAKE_SLOT, starter.name)
    with owner.waiting_relay():
        assert starter.doctor(150)["verdict"] == "fail"
        assert "is not finished" in starter.doctor(150)["found"]
        owner.init("--apply")
        assert starter.doctor(150)["verdict"] == "pass"
        starter.sql(FIRST_ROW)
        assert [record.value for record in consumer.read_until(starter.name, 1)] == [b"1"]


@pytest.mark.parametrize("how", ["offline", "printed", "migrated"])
def test_a_script_asks_about_the_rows_that_it_finds(owner, starter, consumer, how):
    starter.sql(f"CREATE TABLE outbox ({DATED.format('jsonb')})")
    if how == "migrated":
        assert owner.run_script(owner.init("--migration").stdout) == ""
    script = (owner.offline_script() if how == "offline" else owner.init()).stdout
    starter.sql(FIRST_ROW)
    for _again in range(2):
        assert "outbox has rows from before the slot" in owner.run_script(script)
    assert not starter.cluster.slot(starter.name)
    owner.paste(owner.is_asked(), 0)
    assert owner.run_script(owner.init().stdout) == ""
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == [b"1"]


def test_a_script_asks_about_rows_that_commit_just_before_its_slot(owner, starter):
    script = owner.init().stdout.replace("\n-- slot ", f"\n{FIRST_ROW};\n-- slot ")
    assert "outbox has rows from before the slot" in owner.run_script(script)
    assert "source.snapshot" in owner.is_asked()


def test_a_script_asks_about_a_tenant_whose_rows_it_may_not_read(owner, starter):
    starter.sql(f"CREATE TABLE t1 ({DATED.format('jsonb')})")
    owner.pipeline["outbox"] = {"tables": ["public.t*"]}
    script = owner.init().stdout
    starter.sql(ROW.format("t1"), "1")
    blind = f"\nREVOKE SELECT ON t1 FROM {starter.name}; SET ROLE {starter.name};"
    check = "\n-- a new pipeline's outbox"
    assert check in script
    assert "t1 has rows" in owner.run_script(script.replace(check, blind + check))


def test_a_script_asks_nothing_after_a_lost_slot(owner, starter, consumer):
    script = owner.init().stdout
    assert owner.run_script(script) == ""
    starter.sql(FIRST_ROW)
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == [b"1"]
    for again in (script, owner.offline_script().stdout):
        wait_until(lambda: not starter.cluster.slot(starter.name)["active"], 30, "a free slot")
        owner.lose_slot()
        assert owner.run_script(again) == ""


def test_nobody_is_asked_who_lets_the_relay_make_the_slot(owner, starter):
    starter.sql(WITH_ROWS)
    owner.pipeline["source"]["create_slot"] = True
    assert owner.run_script(owner.init().stdout) == ""


def test_rows_of_a_locked_table_or_of_one_tenant_among_many(owner, starter):
    for number in range(110):
        starter.sql(f"CREATE TABLE t{number:03} ({DATED.format('jsonb')})")
    starter.sql(f"{ROW.format('t109')}; ANALYZE t109", "1")
    owner.pipeline["outbox"] = {"tables": ["public.t*"]}
    assert "public.t109 has rows" in owner.is_asked()
    with contextlib.closing(starter.cluster.connect(starter.database, autocommit=False)) as other:
        other.cursor().execute("LOCK t109")
        assert "public.t109 has rows" in owner.init(code=EXIT_CONFIGURATION).stderr


@pytest.mark.parametrize("choice, sent", [(0, [b"1"]), (1, [])], ids=["sent", "skipped"])
def test_messages_that_no_pipeline_takes(owner, starter, consumer, choice, sent):
    owner.paste(owner.is_asked(*MESSAGES), choice)
    owner.hears_no_warning(*MESSAGES)
    starter.sql("SELECT outrider.emit_message('e', 'k', '1')")
    starter.sql(ROW.format("outbox"), "2")
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == [*sent, b"2"]


def test_messages_that_are_added_to_a_pipeline(owner, starter, consumer):
    owner.init("--apply")
    owner.is_asked("--only", "messages")
    owner.paste(owner.is_asked(*MESSAGES), 0)
    owner.hears_no_warning(*MESSAGES)
    starter.sql("SELECT outrider.emit_message('e', 'k', '1')")
    owner.drain()
    assert [record.value for record in consumer.read(starter.name)] == [b"1"]
    del owner.pipeline["outbox"]
    assert "skips its events" in owner.init("--apply", *MESSAGES).stderr


@pytest.mark.parametrize("flags", [MESSAGES, ("--only", "messages")], ids=["with", "only"])
@pytest.mark.parametrize("how", [("--migration",), ()], ids=["migration", "script"])
def test_messages_that_are_installed_without_a_connection(tmp_path, how, flags):
    def init(*pipelines, code):
        file = tmp_path / "outrider.yaml"
        file.write_text(yaml.safe_dump({"version": 1, "pipelines": list(pipelines)}))
        return outrider("init", "-c", file, "--pipeline", "shop", *how, *flags, code=code)

    refused = init({"name": "shop"}, code=EXIT_CONFIGURATION)
    assert refused.stdout == ""
    answers = re.findall(r'write under "outbox:"\n +(.*)', refused.stderr)
    assert len(answers) == 2
    for line in answers:
        assert (
            "emit_message" in init({"name": "shop", "outbox": yaml.safe_load(line)}, code=0).stdout
        )
    assert "emit_message" in outrider("init", *how, *flags).stdout


@pytest.mark.parametrize("kind", ["oid", "lo"])
def test_a_large_object_as_payload(owner, starter, kind):
    starter.sql(f"CREATE DOMAIN lo AS oid; CREATE TABLE outbox ({DATED.format(kind)})")
    owner.paste(owner.is_asked(), 0)
    owner.hears_no_warning()


def test_a_second_pipeline_of_a_table_is_asked_for_itself(owner, starter):
    owner.init("--apply")
    starter.sql(ROW.format("outbox"), "1")
    owner.pipeline["source"]["slot"] += "_second"
    assert "source.snapshot" in owner.is_asked()


@pytest.mark.parametrize(
    "columns, flags",
    [(DATED, ()), (COLUMNS, ()), (COLUMNS, ("--no-event-trigger",))],
    ids=["receipts", "trigger", "publication"],
)
def test_nothing_is_asked_after_a_lost_slot_or_a_restore(owner, starter, columns, flags):
    cluster, database = starter.cluster, starter.database
    starter.sql(f"CREATE TABLE outbox ({columns.format('jsonb')})")
    owner.init("--apply", *flags, *MESSAGES, "--set", "outbox.messages.prefixes=[]")
    starter.sql(f"{ROW.format('outbox')}; {LOOKALIKE}", "1")
    owner.init("--apply", *flags, *MESSAGES)
    owner.lose_slot()
    owner.init("--apply", *flags, *MESSAGES)
    owner.lose_slot()

    dump = subprocess.check_output([cluster._tool("pg_dump"), cluster.dsn(database)], text=True)
    cluster.drop_database(database)
    cluster.create_database(database)
    starter.sql("DROP SCHEMA IF EXISTS outrider CASCADE")
    cluster.psql(dump, database)
    owner.init("--apply", *flags, *MESSAGES)
    assert cluster.slot(starter.name)
