"""A session setting that is only a convenience stops no connection. An essential one does."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.proxies.refusing_settings import RefusingSettings
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, plain
from support.rigs.relay import EXIT_CONFIGURATION
from support.servers.pgbouncer import PgBouncer

ON_WINDOWS = ["client_connection_check_interval"]
SEVERAL = [*ON_WINDOWS, "jit", "tcp_user_timeout", "idle_session_timeout"]
POLLING = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}


def behind(proxy, rig):
    dsn = rig.cluster.dsn(rig.dbname, rig.slot, port=proxy.port)
    return rig.configure({"source": {"dsn": dsn}})


def test_commands_and_a_relay_with_all_its_connections(init_rig):
    rig = init_rig(plain(), over=CLEANING)
    with RefusingSettings(rig.cluster.port, ON_WINDOWS) as proxy:
        admin = ["--role", rig.slot, "--dsn", rig.cluster.dsn(rig.dbname, port=proxy.port)]
        outrider("init", "--apply", "-c", behind(proxy, rig).relay.config_path, *admin)
        outrider("doctor", "-c", rig.relay.config_path)
        rig.start().write("1")
        rig.expect([1])
        wait_until(lambda: rig.left() == [], 60, "the clean-up")
        assert proxy.refusals > 0


@pytest.mark.parametrize("pooled", [False, True])
def test_polling(init_rig, pooled):
    rig = init_rig(plain(), over=POLLING).init()
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(PgBouncer(rig.cluster)) if pooled else rig.cluster
        proxy = stack.enter_context(RefusingSettings(server.port, SEVERAL))
        behind(proxy, rig).start().write("1", "2")
        rig.expect([1, 2])
        wait_until(lambda: rig.left(where="processed_at IS NULL") == [], 30, "the marks")
        assert proxy.refusals > 0


@pytest.mark.full
def test_a_slow_clean_up_still_gives_way(init_rig):
    slow = """CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
      AS $$ BEGIN PERFORM pg_sleep(300); RETURN OLD; END $$;
    CREATE TRIGGER slow BEFORE DELETE ON outbox FOR EACH ROW EXECUTE FUNCTION slow()"""
    rig = init_rig(f"{plain()}; {slow}", over=CLEANING).init()
    with RefusingSettings(rig.cluster.port, ON_WINDOWS) as proxy:
        behind(proxy, rig).start().write("1")
        asleep = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND usename = %s"
        wait_until(lambda: rig.sql(asleep, (rig.slot,)), 60, "the clean-up to begin")
        rig.sql("SET lock_timeout = '60s'; DROP TRIGGER slow ON outbox")


def test_a_setting_that_shapes_events_is_not_left_out(init_rig):
    rig = init_rig(plain()).init()
    with RefusingSettings(rig.cluster.port, ["timezone"]) as proxy:
        behind(proxy, rig).start(wait_ready=False)
        assert rig.relay.wait() == EXIT_CONFIGURATION
        assert "cannot apply the session's settings" in rig.relay.log_text()
