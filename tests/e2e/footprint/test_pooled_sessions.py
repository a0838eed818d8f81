"""Commands and the relay behind PgBouncer: the pool's sessions stay as the application has them."""

import contextlib
import signal
import subprocess

import pytest

from support.cleanup import wait_until
from support.debezium.take_over import TakeOver
from support.rigs import control
from support.rigs.neighbours import outrider
from support.rigs.polled import PolledRig
from support.rigs.pools import Pool
from support.rigs.relay import EXIT_FATAL, binary, environment
from support.servers.elasticmq import SqsDestination
from support.servers.pgbouncer import PgBouncer

pytestmark = pytest.mark.default_timers

# Older PgBouncers refuse the replication connection that check 14 opens.
APPLY = ("--apply", "--ignore-check", "14")

# Notes the settings under which a row is written, or DDL runs.
WITNESS = """
CREATE TABLE public.seen (settings text);
CREATE FUNCTION public.note() RETURNS void LANGUAGE sql AS $$ INSERT INTO public.seen VALUES (
  concat_ws(' ', current_setting('search_path'), current_setting('statement_timeout'),
            current_setting('synchronous_commit'))) $$;
CREATE FUNCTION public.on_row() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN PERFORM public.note(); RETURN NEW; END $$;
CREATE FUNCTION public.on_ddl() RETURNS event_trigger LANGUAGE plpgsql
  AS $$ BEGIN PERFORM public.note(); END $$"""


@pytest.fixture
def pooler(victim_postgres):
    with PgBouncer(victim_postgres) as running:
        yield running


def test_every_command_leaves_the_pool_as_it_found_it(victim_postgres, victim_kafka, pooler):
    over = {"cleanup": {"retention_ms": 86_400_000}, "source": {"polling": {"interval_ms": 50}}}
    r = PolledRig(victim_postgres, victim_kafka, port=pooler.port, over=over, tell=True)
    with contextlib.closing(r):
        pool = Pool(r.cluster, pooler, r.dbname)
        r.insert("one")
        control.socket_in(r.relay)
        r.start()
        r.expect(["one"])
        wait_until(lambda: r.pending() == 0, 30, "the row to be marked")
        outrider("republish", "--where", "true", "-c", r.relay.config_path)
        outrider("republish", "--where", "no_such_column", "-c", r.relay.config_path, code=78)
        outrider("dead-letters", "list", "-c", r.relay.config_path)
        assert r.relay.stop() == 0
        pool.check("run, republish and dead-letters")
        for code, *words in (
            (0, "doctor"),
            (0, "check-config"),
            (0, "init", "--role", ""),
            (0, "init", "--role", "", "--apply", "--with", "emit"),
            (78, "init", "--role", "", "--apply", "--app-role", "nobody_has_this_name"),
            (0, "cleanup", "--dry-run"),
            (0, "verify"),
            (None, "change-over", "--to", "polling"),
            (0, "teardown", "--tables", "--yes"),
        ):
            outrider(*words, "-c", r.relay.config_path, code=code)
            pool.check(" ".join(words))
        r.expect(["one", "one"])
        assert r.sql("SELECT to_regclass('outbox')") == [(None,)]


def test_init_has_its_own_settings_and_leaves_none_when_interrupted(rig, pooler):
    r = rig()
    pool = Pool(r.cluster, pooler, r.dbname)
    r.sql(f"{WITNESS}; CREATE EVENT TRIGGER witness ON ddl_command_end EXECUTE FUNCTION on_ddl()")
    words = ["init", "--dsn", pool.dsn, "--role", "", "--slot", r.slot, "--apply"]
    with contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as holder:
        holder.cursor().execute("LOCK TABLE outbox")
        with subprocess.Popen(
            [binary(), *words], stderr=subprocess.PIPE, text=True, env=environment()
        ) as process:
            said = process.stderr.readline()
            process.send_signal(signal.SIGINT)
        assert f"waiting for process {holder.get_backend_pid()} " in said
        assert process.returncode != 0
    pool.check("an interrupted init")
    outrider(*words)
    pool.check("init")
    assert r.cluster.slot(r.slot) is not None
    assert r.sql("SELECT DISTINCT left(settings, 10), split_part(settings, ' ', -2) FROM seen") == [
        ("pg_catalog", "0")
    ]


@pytest.mark.usefixtures("overtaking")
def test_dead_letters_are_written_durably_through_the_pool(rig, pooler):
    r = rig()
    pool = Pool(r.cluster, pooler, r.dbname)
    r.sql(
        f"{WITNESS}; CREATE TRIGGER witness BEFORE INSERT OR DELETE ON outrider.dead_letters"
        " EXECUTE FUNCTION on_row()"
    )
    r.pipeline["dead_letters"] = {"dsn": pool.dsn}
    control.socket_in(r.relay)
    r.start()
    r.insert("x" * 2_000_000, "after")
    r.expect(["after"])
    r.wait_confirmed(60)
    pool.check("run")
    assert r.sql("SELECT length(payload) FROM outrider.dead_letters") == [(2_000_000,)]
    assert "too_large" in outrider("dead-letters", "list", "-c", r.relay.config_path).stdout
    outrider("dead-letters", "discard", "--number", 1, "-c", r.relay.config_path)
    assert r.sql("SELECT count(*) FROM outrider.dead_letters") == [(0,)]
    pool.check("dead-letters")
    assert r.sql("SELECT DISTINCT settings FROM seen") == [("pg_catalog 0 on",)]


def test_checkpoints_are_written_durably_through_the_pool(sink_rig, elasticmq, pooler):
    r = sink_rig(SqsDestination(elasticmq))
    pool = Pool(r.cluster, pooler, r.dbname)
    r.sql(
        f"{WITNESS}; CREATE TRIGGER witness BEFORE INSERT ON outrider.checkpoints"
        " EXECUTE FUNCTION on_row()"
    )
    r.pipeline["delivery"] = {"checkpoint_dsn": pool.dsn}
    r.relay.write_config()
    r.start()
    r.insert("one")
    r.expect(["one"])
    assert r.relay.stop() == 0
    pool.check("run")
    assert r.sql("SELECT DISTINCT settings FROM seen") == [("pg_catalog 0 on",)]


def test_take_over_excludes_a_second_one_and_leaves_no_lock(rig, pooler):
    r = rig(port=pooler.port, plugin="wal2json")
    pool = Pool(r.cluster, pooler, r.dbname)
    r.sql("SELECT pg_create_logical_replication_slot(%s, 'test_decoding')", (r.slot,))
    first = TakeOver(r.relay, *APPLY, "--settle", "600").says("is free; waiting")
    try:
        assert "another take-over" in TakeOver(r.relay, *APPLY).ends(EXIT_FATAL)
    finally:
        first.kill()
    pool.check("a killed take-over")
    locks = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory'"
    wait_until(lambda: not r.sql(locks), 30, "the killed take-over's session to end")
    TakeOver(r.relay, *APPLY).ends()
    assert r.cluster.slot(r.slot)["plugin"] == "wal2json"
    pool.check("take-over")
