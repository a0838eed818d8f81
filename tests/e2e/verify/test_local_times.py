"""A `timestamp` column may hold local time, so no command and no record takes it for UTC."""

import json

import pytest

from support.rigs.polled_by_init import TOO_LARGE, UUID_EVENT, InitRig
from support.rigs.relay import EXIT_CONFIGURATION

WEST, EAST = "America/New_York", "Asia/Tokyo"
WAL = {"source": {"mode": "wal"}}


@pytest.fixture
def local(victim_postgres, victim_kafka):
    made = []

    def make(over, kind="timestamp", **options):
        ddl = f"""CREATE DOMAIN local_time AS timestamp;
          CREATE TABLE outbox ({UUID_EVENT}, number bigserial, created_at {kind} NOT NULL,
            processed_at timestamptz, attempts integer NOT NULL DEFAULT 0, retry_after timestamptz,
            last_error text)"""
        made.append(InitRig(victim_postgres, victim_kafka, ddl, over=over, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()


def write(r, payload, zone, age="0"):
    time = f"(now() - interval '{age}') AT TIME ZONE '{zone}'"
    values = f"'{zone}', {payload}, {time}"
    r.sql(f"INSERT INTO outbox (aggregate_id, payload, created_at) VALUES ({values})")


def write_in_both_zones(r):
    write(r, "'old'", "UTC", age="2 days")
    write(r, "'west'", WEST, age="30 minutes")
    write(r, "'east'", EAST, age="30 minutes")
    assert r.start().values(3) == ["old", "west", "east"]


def republished(r):
    done = r.outrider("republish", "--since", "1h", "--until", "1m", "--json")
    return json.loads(done.stdout)["matched"]


def test_verify_and_republish_find_the_rows_of_any_zone(local):
    r = local(WAL)
    write_in_both_zones(r)
    done = r.outrider("verify", "--since", "1h", "--until", "1m", "--json")
    assert json.loads(done.stdout.splitlines()[-1])["rows"] == 2, done.stdout
    assert republished(r) == 2


def test_republish_sees_through_a_domain(local):
    r = local(WAL, "local_time")
    write_in_both_zones(r)
    assert republished(r) == 2


def test_a_refused_row_of_uncertain_age_is_listed_but_not_discarded(local):
    r = local({})
    r.limit_size()
    write(r, TOO_LARGE, WEST)
    r.start().until("SELECT retry_after = 'infinity' FROM outbox", [(True,)])
    ((event,),) = r.sql("SELECT id::text FROM outbox")
    assert event in r.outrider("dead-letters", "list", "--since", "1h", "--json").stdout
    r.outrider("dead-letters", "discard", "--older-than", "1h", "--yes")
    assert r.sql("SELECT processed_at FROM outbox") == [(None,)]
    r.sql("UPDATE outbox SET created_at = created_at - interval '1 day'")
    done = r.outrider("dead-letters", "discard", "--older-than", "1h", "--yes")
    assert r.sql("SELECT count(processed_at) FROM outbox") == [(1,)], done.stderr


def test_a_records_timestamp_needs_the_word_that_it_is_utc(local):
    r = local(WAL)
    write(r, "'1'", "UTC", age="1 hour")
    r.pipeline["outbox"]["columns"] = {"timestamp": "created_at"}
    r.relay.write_config()
    for done in (r.outrider("check-config", "--connect"), r.outrider("run")):
        assert done.returncode == EXIT_CONFIGURATION, done.stderr
        assert "outbox.timestamp_is_utc" in done.stderr
    r.pipeline["outbox"]["timestamp_is_utc"] = True
    r.relay.write_config()
    ((written,),) = r.sql("SELECT date_part('epoch', created_at) FROM outbox")
    assert r.start().records(1)[0].timestamp_ms == pytest.approx(1000 * written, abs=2)
