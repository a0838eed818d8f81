"""The clean-up works on partitions that the application made in its own way."""

import pytest

from support.cleanup import wait_until
from support.rigs.neighbours import outrider
from support.rigs.published import CLEANING, plain

KEYLESS = plain().replace(" PRIMARY KEY (id, part),", "")
DAYS = {"cleanup": {"retention_ms": 86_400_000, "method": "drop_partitions", "days_ahead": 3}}


def test_new_partitions_leave_no_hole_and_have_the_key_of_the_others(init_rig):
    ddl = f"""{KEYLESS} PARTITION BY RANGE (created_at);
    DO $$ DECLARE today timestamptz := date_trunc('day', now(), 'UTC'); BEGIN
      EXECUTE format('CREATE TABLE own PARTITION OF outbox (PRIMARY KEY (id))
        FOR VALUES FROM (%L) TO (%L)', today - interval '9 h', today + interval '15 h');
      EXECUTE format('CREATE TABLE odd PARTITION OF outbox (PRIMARY KEY (id))
        FOR VALUES FROM (%L) TO (%L)', today + interval '30 h', today + interval '33 h');
    END $$"""
    r = init_rig(ddl, over=DAYS).init().start()
    partitions = "SELECT count(*) FROM pg_inherits WHERE inhparent = 'outbox'::regclass"
    # The rest of today, tomorrow on both sides of the odd one, and two whole days.
    wait_until(lambda: r.sql(partitions)[0][0] >= 2 + 5, 40, "the new partitions")
    r.sql(
        "INSERT INTO outbox (payload, created_at) SELECT n, now() + n * interval '1 h'"
        " FROM generate_series(0, 47) n"
    )
    r.expect(range(48))
    keyless = f"{partitions} AND inhrelid NOT IN (SELECT indrelid FROM pg_index WHERE indisprimary)"
    assert r.sql(keyless) == [(0,)]


@pytest.mark.full
def test_a_partition_key_may_have_a_type_that_the_role_cannot_name(init_rig):
    table = KEYLESS.replace("event_type text", "event_type types.event")
    table = table.replace("last_error text", "last_error text, PRIMARY KEY (id, event_type)")
    ddl = f"""CREATE SCHEMA types; CREATE TYPE types.event AS ENUM ('made', 'paid');
    {table} PARTITION BY LIST (event_type);
    CREATE TABLE made PARTITION OF outbox FOR VALUES IN ('made');
    CREATE TABLE paid PARTITION OF outbox FOR VALUES IN ('paid')"""
    r = init_rig(ddl, over=CLEANING).init().start()
    r.wait_cleaned()
    r.wait_confirmed()
    outrider("verify", "-c", r.relay.config_path)
