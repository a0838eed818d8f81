"""A table whose new rows look published is refused, and keeps its rows."""

import contextlib
import re

import psycopg2
import pytest

from support.cleanup import wait_until
from support.rigs.polled_by_init import PATIENCE_S, UUID_EVENT
from support.rigs.relay import EXIT_CONFIGURATION

FULL = pytest.mark.full
TYPES = "CREATE DOMAIN stamped AS timestamptz DEFAULT now(); CREATE DOMAIN flag AS bigint"


def table(mark):
    return f"{TYPES}; CREATE TABLE outbox ({UUID_EVENT}, number bigserial, {mark})"


@pytest.mark.parametrize(
    "mark",
    [
        "processed_at stamped",
        "processed boolean NOT NULL DEFAULT true",
        pytest.param("processed_at timestamptz DEFAULT 'epoch'", marks=FULL),
        pytest.param("processed_at text DEFAULT '0'", marks=FULL),
        pytest.param("processed flag DEFAULT -1", marks=FULL),
    ],
)
def test_a_default_that_hides_rows_is_refused_until_doctors_sql_has_run(by_init, mark):
    r = by_init(table(mark), init=None)
    refusal = r.init()
    assert refusal.returncode == EXIT_CONFIGURATION and "look published" in refusal.stderr
    r.sql(refusal.stderr.split("hint: run ")[1].split("; mind")[0])
    assert r.init().returncode == 0
    r.start().insert("1")
    r.expect([1])


@pytest.mark.parametrize(
    "mark", ["processed flag DEFAULT '0'", pytest.param("processed smallint DEFAULT 0", marks=FULL)]
)
def test_a_default_that_leaves_rows_waiting_is_accepted(by_init, mark):
    r = by_init(table(mark))
    r.start().insert("1")
    r.expect([1])


def test_a_generated_mark_is_refused(by_init):
    r = by_init(table("processed bool GENERATED ALWAYS AS (payload IS NULL) STORED"), init=None)
    assert "is generated" in r.init().stderr


def test_a_default_that_is_added_later_stops_the_relay_and_the_clean_up(by_init):
    r = by_init(table("processed_at timestamptz"), over={"cleanup": {"retention_ms": 1_000}})
    r.start()
    r.sql("ALTER TABLE outbox ALTER processed_at SET DEFAULT '2020-01-01'")
    r.insert("unsent")
    wait_until(lambda: "look published" in r.relay.log_text(), PATIENCE_S, "the refusal")
    assert not (r.relay.running() and r.relay.ready())
    assert any("look published" in str(check) for check in r.doctor_failures())
    assert r.outrider("cleanup", "--dry-run").returncode == EXIT_CONFIGURATION
    assert r.sql("SELECT payload FROM outbox") == [("unsent",)]


def test_a_default_that_arrives_during_a_round_of_the_clean_up_costs_no_row(by_init):
    rarely = {"polling": {"interval_ms": 600_000}}
    over = {"cleanup": {"retention_ms": 1_000}, "source": rarely}
    r = by_init(table("processed_at timestamptz"), over=over)
    r.insert("1")
    r.start().expect([1])
    r.until("SELECT count(*) FROM outbox", [(0,)])
    with contextlib.closing(psycopg2.connect(r.cluster.dsn(r.dbname))) as migration:
        migration.cursor().execute(
            "ALTER TABLE outbox ALTER processed_at SET DEFAULT '2020-01-01';"
            " INSERT INTO outbox (payload) SELECT 'unsent' FROM generate_series(1, 500)"
        )
        # The waiting statement has read the catalog as it was before the migration.
        r.until(
            "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()"
            " AND application_name ~ 'cleanup' AND wait_event_type = 'Lock'",
            [(1,)],
        )
        migration.commit()
    noticed = "is NULL until a row is published|look published"
    wait_until(lambda: re.search(noticed, r.relay.log_text()), PATIENCE_S, "the next round")
    assert r.sql("SELECT count(*) FROM outbox WHERE payload = 'unsent'") == [(500,)]
