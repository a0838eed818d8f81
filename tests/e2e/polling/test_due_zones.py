"""A due time without a zone: what init proposes, what is warned of, and when its rows leave."""

import datetime
import json
import re

import pytest

from support.rigs.polled_by_init import BOOKKEEPING, ROLE, UUID_EVENT
from support.rigs.relay import EXIT_CONFIGURATION

EAST, WEST = "Asia/Jakarta", "America/Los_Angeles"
DUE = {"source": {"polling": {"due_column": "available_at"}}}
DOUBT = "has no time zone"
IN_UTC = "now() AT TIME ZONE 'UTC'"


def outbox(zone, due="timestamp DEFAULT now()", book=BOOKKEEPING):
    """The database and the test's own session get the zone."""
    return f"""CREATE TABLE outbox ({UUID_EVENT}, {book}, number bigserial, available_at {due});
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
def test_rows_leave_when_they_are_due_with_what_init_proposes(by_init, zone):
    r = by_init(outbox(zone), init=None)
    options = proposed(r.init().stderr)
    assert options == {"due_column": "available_at", "due_zone": zone}
    configure(r, **options)
    assert DOUBT not in r.init().stderr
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
    assert DOUBT not in r.relay.log_text()


def test_an_unchanged_file_keeps_utc_and_is_warned(by_init):
    r = by_init(outbox(EAST), over=DUE)
    write(r, "local", "DEFAULT")
    write(r, "utc", f"{IN_UTC} - interval '1 day'")
    check = r.polling_check()
    assert check["verdict"] == "warn" and DOUBT in check["found"]
    assert proposed(check["fix"]["note"]) == {"due_zone": EAST}
    r.start().logs(f"due_zone={EAST}")
    r.expect(["utc"])


ZONELESS_BOOK = BOOKKEEPING.replace("created_at timestamptz", "created_at timestamp")
#: {case: (server's zone, the column, its time in one row, due_zone, what init proposes)}
#: None stands for no warning, and "" for a warning that proposes no zone.
EVIDENCE = {
    "a-server-in-utc": ("Etc/UTC", "timestamp DEFAULT now()", "DEFAULT", "", None),
    "a-delay-in-utc": ("UTC", "timestamp", "now() + interval '7 hours'", "", None),
    "a-default-in-utc": (EAST, f"timestamp DEFAULT ({IN_UTC})", None, "", None),
    "a-default-elsewhere": ("UTC", f"timestamp DEFAULT timezone('{WEST}', now())", None, "", WEST),
    "rows-in-utc": (EAST, "timestamp DEFAULT now()", IN_UTC, "", None),
    "only-the-server": (WEST, "timestamp", "now() + interval '1 day'", "", WEST),
    "summer-time-only": ("Europe/London", "timestamp DEFAULT now()", None, "", "Europe/London"),
    "an-abbreviation": ("CET", "timestamp DEFAULT now()", None, "", "Europe/Brussels"),
    "utc-is-confirmed": (EAST, "timestamp DEFAULT now()", None, "UTC", None),
    "a-wrong-zone": (EAST, "timestamp", IN_UTC, EAST, "UTC"),
    "a-driver-in-the-west": ("UTC", "timestamp", f"now() AT TIME ZONE '{WEST}'", "", ""),
    "a-column-with-a-zone": (EAST, "timestamptz DEFAULT now()", "DEFAULT", "", None),
}


def doubted_zone(r):
    done = r.init()
    assert done.returncode == 0, done.stderr
    return proposed(done.stderr).get("due_zone", "") if DOUBT in done.stderr else None


def test_the_rows_count_before_the_default_and_that_before_the_server(by_init):
    r = by_init(init=None, over=DUE, create_topic=False)
    found = {}
    for case, (zone, column, time, named, _) in EVIDENCE.items():
        r.sql(f"DROP TABLE IF EXISTS outbox CASCADE; {outbox(zone, column)}")
        if time:
            write(r, "1", time)
        configure(r, due_zone=named)
        found[case] = doubted_zone(r)
    assert found == {case: facts[-1] for case, facts in EVIDENCE.items()}


def test_a_table_that_has_no_time_with_a_zone(by_init):
    r = by_init(outbox(EAST, book=ZONELESS_BOOK), over=DUE, create_topic=False)
    r.sql(f"INSERT INTO outbox (created_at, available_at) VALUES ({IN_UTC}, {IN_UTC})")
    assert doubted_zone(r) is None
    write(r, "local", "DEFAULT")
    configure(r, due_zone="UTC")
    assert doubted_zone(r) == EAST


def test_the_zone_of_the_writing_role_comes_before_that_of_the_relay(by_init):
    r = by_init(outbox("UTC"), over=DUE, create_topic=False)
    writer = f"writer_{r.dbname}"
    r.sql(
        f"""CREATE ROLE {writer}; GRANT INSERT ON outbox TO {writer};
        ALTER ROLE {writer} IN DATABASE {r.dbname} SET timezone = '{WEST}';
        ALTER ROLE {ROLE} IN DATABASE {r.dbname} SET timezone = '{EAST}'"""
    )
    assert proposed(r.polling_check()["fix"]["note"]) == {"due_zone": WEST}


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
    configure(r, due_zone="+07:00")
    assert "name a zone" in r.outrider("check-config").stderr
    configure(r, due_zone=EAST, due_column="")
    assert "needs due_column" in r.outrider("check-config").stderr
