"""Clean-up under load: the table stays below its bound, and no row goes before it is published.

Relay and broker are killed in between. A trigger notes when each row was removed; the broker's own
clock says when its record was there. A table by days loses old partitions and gets new ones.
"""

import random
import time

import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.servers.kafka_broker import BACK_SOON, KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.proofs import Progress, SteadyLoad, by_form, megabytes, say, stop_cleanly, \
    wait_caught_up, with_medium_form
from support.rigs.installation import prepare_receipts
from support.rigs.relay import Relay, pipeline
from support.rigs.shipped_sql import run_file

RATE = 1_000
TOPIC = "cleaned"
#: As docs/reference/receipts.md says for a busy outbox; the server looks a minute apart by default.
VACUUM = {"autovacuum_naptime": "5s", "autovacuum_vacuum_cost_delay": "0"}

_CONFIRMED = "SELECT 1 FROM pg_replication_slots WHERE confirmed_flush_lsn >= %s::pg_lsn"
_NOTES = """
ALTER TABLE outbox SET (autovacuum_vacuum_scale_factor = 0.05);
CREATE TABLE removed (id uuid, at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE FUNCTION note_removed() RETURNS trigger LANGUAGE plpgsql AS
  $$ BEGIN INSERT INTO removed (id) VALUES (OLD.id); RETURN NULL; END $$;
CREATE TRIGGER note_removed AFTER DELETE ON outbox FOR EACH ROW EXECUTE FUNCTION note_removed();
"""


@pytest.mark.full
@with_medium_form
def prove(short):
    seconds, retention_s, rate = by_form(short, (60, 2, 100), (120, 10, RATE), (1_800, 60, RATE))
    with PostgresCluster(settings=VACUUM) as cluster, KafkaBroker(settings=BACK_SOON) as kafka:
        kafka.create_topics(TOPIC, config={"message.timestamp.type": "LogAppendTime"})
        load = SteadyLoad(cluster, deleted=0, large=0)
        cluster.query(_NOTES)
        prepare_receipts(cluster, "postgres", "outrider")
        one = pipeline(cluster.dsn(), kafka.bootstrap_servers, topic=TOPIC)
        one["cleanup"] = {"retention_ms": 1_000 * retention_s}
        with Relay(one) as relay:
            relay.start()
            rows_max, bytes_max, outage_s = _write(cluster, kafka, relay, load, seconds,
                                                   retention_s, rate)
            wait_caught_up(cluster, "outrider", relay=relay)
            wait_until(lambda: not cluster.scalar("SELECT count(*) FROM outbox"),
                       1.1 * retention_s + 60, "the table to be empty", 1)
            _check(cluster, kafka, load)
            stop_cleanly(relay)
        # What is written until a row is old, until the next round, and until it is confirmed.
        bound = rate * (1.1 * retention_s + 25 + outage_s)
        say(f"{load.events():,} rows written in {seconds} s, at most {rows_max:,} in the table "
            f"(bound {bound:,.0f}, with {outage_s:.0f} s of outage), {megabytes(bytes_max / 1024)} "
            "with its index and free space")
        assert rows_max <= bound, "the table grows"
        _partitions(cluster, kafka)


def _write(cluster, kafka, relay, load, seconds, retention_s, rate):
    """Write for so long, with kills; returns the most rows and bytes, and the longest outage.

    An outage lasts from a kill until the slot has confirmed the backlog, which the clean-up must
    keep until then.
    """
    chance = random.Random(8)
    progress = Progress("seconds", seconds)
    load.start(rate * seconds, writers=4, rate=rate)
    began = time.monotonic()
    kill_every = max(15, seconds // 40)
    next_kill = began + kill_every
    kills = rows_max = bytes_max = outage_s = 0
    away = backlog_end = None
    try:
        # On a busy machine the first outage can outlast the load.
        while (load.running() or kills < 2) and time.monotonic() < began + 2 * seconds:
            time.sleep(1)
            rows = cluster.scalar("SELECT count(*) FROM outbox")
            size = cluster.scalar("SELECT pg_total_relation_size('outbox')")
            rows_max, bytes_max = max(rows_max, rows), max(bytes_max, size)
            progress(int(time.monotonic() - began), f", {rows:,} rows in the table")
            if backlog_end:
                outage_s = max(outage_s, time.monotonic() - away)
                if cluster.query(_CONFIRMED, (backlog_end,)):
                    backlog_end = None
            # The bound allows for one outage at a time, so a kill that is due waits until the
            # backlog of the last one is gone. A backlog that stays outgrows the bound.
            elif time.monotonic() >= next_kill and rows <= rate * (1.1 * retention_s + 10):
                next_kill += kill_every
                kills += 1
                away = time.monotonic()
                if chance.random() < 0.3:
                    kafka.kill()
                    time.sleep(2)
                    kafka.start()
                    wait_until(relay.ready, 120, "the relay to be ready again")
                else:
                    relay.kill()
                    time.sleep(chance.random() * min(5, retention_s))
                    relay.start()
                backlog_end = cluster.current_lsn()
    finally:
        load.stop()
    say(f"{kills} kills of relay or broker")
    assert kills >= 2, "the table never shrank after the first kill"
    return rows_max, bytes_max, outage_s


def _check(cluster, kafka, load):
    arrived = {}
    for record in Consumer(kafka.bootstrap_servers).stream(TOPIC):
        arrived.setdefault(record.header("id").decode(), record.timestamp_ms)
    removed = cluster.query("SELECT id::text, (extract(epoch FROM at) * 1000)::bigint FROM removed")
    early = [one for one, at in removed if one not in arrived or arrived[one] > at + 1]
    say(f"{len(removed):,} rows removed, {len(early)} of them before their record was there; "
        f"{load.events() - len(arrived)} events lost")
    assert removed and not early, early[:5]
    assert len(arrived) == load.events(), "events were lost"


def _partitions(cluster, kafka):
    cluster.query("CREATE DATABASE by_day")
    run_file(cluster, "by_day", "outbox_table_partitioned.sql", days_ahead=0)
    prepare_receipts(cluster, "by_day", "by_day")

    def sql(text):
        return cluster.query(text, dbname="by_day")

    def partitions():
        return sql("SELECT count(*) FROM pg_inherits WHERE inhparent = 'outbox'::regclass")[0][0]

    sql("""DO $$ BEGIN FOR ago IN 1..20 LOOP EXECUTE format(
        'CREATE TABLE %I PARTITION OF outbox FOR VALUES FROM (%L) TO (%L)', 'ago_' || ago,
        date_trunc('day', now() AT TIME ZONE 'UTC') - ago * interval '1 day' || '+00',
        date_trunc('day', now() AT TIME ZONE 'UTC') - (ago - 1) * interval '1 day' || '+00');
        END LOOP; END $$""")
    before = partitions()
    one = pipeline(cluster.dsn("by_day"), kafka.bootstrap_servers, slot="by_day", topic="by-day")
    one["cleanup"] = {"retention_ms": 30 * 86_400_000, "method": "drop_partitions",
                      "days_ahead": 7}
    with Relay(one) as relay:
        relay.start()
        wait_until(lambda: partitions() == before + 7, 60, "7 partitions to be made", 0.2)
        sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, created_at)"
            " SELECT 'order', i, 'made', '{}', now() - i % 20 * interval '1 day'"
            " FROM generate_series(0, 9999) AS i")
        wait_caught_up(cluster, "by_day", relay=relay)
        assert partitions() == before + 7, "a partition went too early"
        stop_cleanly(relay)
        relay.config["pipelines"][0]["cleanup"]["retention_ms"] = 1  # As if a month had passed.
        relay.write_config()
        relay.start()
        # Today, the default one, and seven days ahead.
        wait_until(lambda: partitions() == 9, 60, "20 partitions to go", 0.2)
        count = Consumer(kafka.bootstrap_servers).wait_for("by-day", 10_000)
        say(f"{before} partitions: 20 dropped once their rows were published, 7 made; "
            f"{count:,} of 10,000 records")
        stop_cleanly(relay)
