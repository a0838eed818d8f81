"""A due time without a zone: it needs its zone, and then its rows leave on time."""

import datetime
import json
import re

import pytest

from support.rigs.polled_by_init import BOOKKEEPING, UUID_EVENT
from support.rigs.relay import EXIT_CONFIGURATION

EAST, WEST = "Asia/Jakarta", "America/Los_Angeles"
DUE = {"source": {"polling": {"due_column": "available_at", "due_zone": "UTC"}}}


def outbox(zone, due="timestamp DEFAULT now()"):
    """The database and the test's own session get the zone."""
    return f"""CREATE TABLE outbox (
          {UUID_EVENT}, {BOOKKEEPING}, number bigserial, available_at {due});
        DO $$ BEGIN
          EXECUTE format('ALTER DATABASE %I SET timezone = %L', current_database(), '{zone}');
        END $$;
        SET timezone = '{zone}'"""


def write(r, payload, time):
    r.sql(f"INSERT INTO outbox (payload, available_at) VALUES ('{payload}', {time})")


def proposed(text):
    return dict(re.findall(r"--set '?pipelines\.test\.source\.polling\.(due_\w+)=([^'\s]*)", text))


def configure(r, **polling):
    r.pipeline["source"]["polling"] |= polling
    r.relay.write_config()


@pytest.mark.parametrize("zone", [EAST, WEST])
def test_rows_leave_when_they_are_due_in_the_named_zone(by_init, zone):
    r = by_init(outbox(zone), init=None)
    said = r.init().stderr
    assert proposed(said) == {"due_column": "available_at"} and "polling.due_zone" in said
    configure(r, due_column="available_at", due_zone=zone)
    assert r.init().returncode == 0
    write(r, "later", "now() + interval '20 minutes'")
    write(r, "now", "DEFAULT")
    (record,) = r.start().records(1)
    ((written,),) = r.sql("SELECT created_at FROM outbox WHERE payload = 'now'")
    assert record.timestamp_ms == pytest.approx(1000 * written.timestamp(), abs=2)
    r.until("SELECT payload FROM outbox WHERE processed_at IS NULL", [("later",)])
    assert r.polling_check()["verdict"] == "pass"
    assert r.outrider("verify").returncode == 0
    assert json.loads(r.outrider("republish", "--where", "true", "--json").stdout)["matched"] == 1
    assert r.values() == ["now", "now"]


def test_a_due_column_without_a_zone_is_refused_also_on_a_server_in_utc(by_init):
    r = by_init(outbox("UTC"), over=DUE)
    write(r, "waits", "DEFAULT")
    configure(r, due_zone="")
    for done in (r.init(), r.outrider("check-config", "--connect"), r.outrider("run")):
        assert done.returncode == EXIT_CONFIGURATION, done.stderr
        assert "has no time zone" in done.stderr and "source.polling.due_zone" in done.stderr
    assert r.polling_check()["verdict"] == "fail"
    assert r.sql("SELECT payload FROM outbox WHERE processed_at IS NULL") == [("waits",)]


def test_no_row_is_early_in_the_hour_that_comes_twice(by_init):
    """The zone's summer time ends in 20 minutes, when its clocks go back from 12:00 to 11:00."""
    r = by_init(outbox("UTC", "timestamp"), over=DUE)
    ((now,),) = r.sql("SELECT date_trunc('second', now() AT TIME ZONE 'UTC')")
    end = now + datetime.timedelta(minutes=20)
    noon = end.replace(hour=12, minute=0, second=0)
    west_of_utc = int((end - noon).total_seconds()) + 3_600
    minutes, seconds = divmod(abs(west_of_utc), 60)
    offset = f"{'-' if west_of_utc < 0 else '+'}{minutes // 60}:{minutes % 60:02}:{seconds:02}"
    day = noon.timetuple().tm_yday - 1
    configure(r, due_zone=f"STD{offset}DST,{(day + 200) % 365},{day}/12")
    write(r, "in 50 minutes", f"'{noon - datetime.timedelta(minutes=30)}'")
    write(r, "due", f"'{noon - datetime.timedelta(minutes=61)}'")
    r.start().expect(["due"])
    r.until("SELECT payload FROM outbox WHERE processed_at IS NULL", [("in 50 minutes",)])


def test_the_index_serves_a_time_in_a_zone(by_init):
    over = {"source": {"polling": {"due_column": "available_at", "due_zone": WEST}}}
    r = by_init(outbox(WEST), over=over)
    r.sql(
        "INSERT INTO outbox (available_at)"
        " SELECT now() + interval '3 hours' FROM generate_series(1, 30000)"
    )
    write(r, "now", "DEFAULT")
    r.start().expect(["now"])
    assert r.relay.stop() == 0
    r.reconnect()
    statistics = "FROM pg_stat_user_tables WHERE relname = 'outbox'"
    r.until(f"SELECT n_tup_upd {statistics}", [(1,)])
    assert r.sql(f"SELECT seq_tup_read + idx_tup_fetch {statistics}")[0][0] < 10_000


def test_a_zone_that_cannot_work_is_refused_by_name(by_init):
    r = by_init(outbox("UTC"), over=DUE)
    configure(r, due_zone="Europe/Berlim")
    for done in (r.init(), r.outrider("check-config", "--connect"), r.outrider("run")):
        assert done.returncode == EXIT_CONFIGURATION, done.stderr
        assert "Berlim" in done.stderr and "source.polling.due_zone" in done.stderr
    for offset in ("+07:00", "UTC-5"):
        configure(r, due_zone=offset)
        assert "name a zone" in r.outrider("check-config").stderr
    configure(r, due_zone=EAST, due_column="")
    assert "needs due_column" in r.outrider("check-config").stderr
