"""Snapshot, republish and verify tell rows with equal keys in partitions and children apart."""

import contextlib

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_OK
from support.rigs.snapshot_gates import Gates, finish
from support.rigs.verify import EXIT_FAILED, Verification, withhold

COLUMNS = """id int NOT NULL, aggregate_type text DEFAULT 'order', aggregate_id text DEFAULT 'k',
  event_type text DEFAULT 'made', payload text, part int NOT NULL DEFAULT 0"""
PARENT = f"CREATE TABLE outbox ({COLUMNS}, PRIMARY KEY (id))"
CHILDREN = (
    f"{PARENT}; CREATE TABLE one (PRIMARY KEY (id)) INHERITS (outbox);"
    " CREATE TABLE bare () INHERITS (outbox)"
)
PARTITIONS = f"CREATE TABLE outbox ({COLUMNS}) PARTITION BY LIST (part); " + "; ".join(
    f"CREATE TABLE part_{n} PARTITION OF outbox (PRIMARY KEY (id)) FOR VALUES IN ({n})"
    for n in range(3)
)
KEYS = 700  # Three rows of each: pages of 1,000 rows end between those of one key.


def fill(r, tables, keys=KEYS):
    """Each table gets a row of each key; returns all payloads."""
    for part, table in enumerate(tables):
        r.sql(
            f"INSERT INTO {table} (id, payload, part)"
            f" SELECT i, i || '-{part}', {part} FROM generate_series(1, {keys}) i"
        )
    return sorted(f"{key}-{part}" for key in range(1, keys + 1) for part in range(len(tables)))


@pytest.mark.parametrize(
    ("layout", "tables"),
    [
        pytest.param(CHILDREN, ["outbox", "one", "bare"], id="children"),
        pytest.param(CHILDREN, ["bare"] * 3, id="twins"),
        pytest.param(PARTITIONS, ["outbox"] * 3, id="partitions"),
    ],
)
def test_rows_with_equal_keys_are_all_sent_and_verified(installed, layout, tables):
    r = installed(layout)
    rows = fill(r, tables)
    assert sorted(finish(r.start())) == rows
    summary = Verification(r.relay, EXIT_OK).summary
    assert summary["rows"] == summary["delivered"] == len(rows)
    obeyed(r.relay, "republish", "--where", "true")
    assert sorted(r.values()[len(rows) :]) == rows


def test_more_twins_than_a_page_holds(installed):
    r = installed(CHILDREN)
    r.sql("INSERT INTO bare (id, payload) SELECT 1, generate_series(1, 2500)")
    assert sorted(map(int, finish(r.start()))) == list(range(1, 2_501))


def held_between_rows_of_one_key(r, tables):
    """The gate is the second row of key 3. Returns the payloads of the others."""
    gates = Gates(r)
    rows = fill(r, tables, keys=5)
    r.sql("UPDATE outbox SET event_type = 'gate' WHERE payload = '3-1'")
    r.sql("UPDATE outbox SET part = part WHERE payload = '3-2'")  # It stays behind the gate.
    r.start(wait_ready=False)
    gates.reached(rows=6)
    r.relay.kill()
    gates.open()
    return [row for row in rows if row != "3-1"], gates.topic("gate")


def test_a_resumed_snapshot_goes_on_between_two_children(installed):
    r = installed(CHILDREN, EXACTLY_ONCE)
    rows, gate = held_between_rows_of_one_key(r, ["outbox", "one", "bare"])
    r.sql("VACUUM FULL outbox, one, bare")
    assert sorted(finish(r.start())) == rows
    assert r.consumer.read(gate)


def test_twins_that_have_moved_are_not_skipped(installed):
    r = installed(CHILDREN, EXACTLY_ONCE)
    rows, gate = held_between_rows_of_one_key(r, ["bare"] * 3)
    r.sql("DELETE FROM outbox WHERE id < 3 OR payload IN ('3-0', '4-0', '5-0')")
    r.sql("VACUUM FULL bare")
    assert sorted(finish(r.start())) == [row for row in rows if row not in ("4-0", "5-0")]
    assert r.consumer.read(gate)


@pytest.mark.usefixtures("reporting")
def test_verify_repairs_the_missing_row_and_no_other_of_its_key(installed):
    r = installed(CHILDREN)
    rows = fill(r, ["outbox", "bare"], keys=3)
    r.start()
    with contextlib.closing(r.cluster.connect(r.dbname)) as other:
        r.wait_confirmed(60)
        # Rows behind an open transaction are unsettled, and verify fetches those by their key.
        other.cursor().execute("BEGIN; SELECT pg_current_xact_id()")
        r.sql("INSERT INTO bare (id, payload) VALUES (1, 'twin'), (4, 'pair'), (4, 'pair-too')")
        r.wait_confirmed(60)
        assert Verification(r.relay, EXIT_OK).summary["delivered"] == 9
    withhold(r, "INSERT INTO one (id, payload) VALUES (2, 'missing')")
    r.wait_confirmed(60)
    assert Verification(r.relay, EXIT_FAILED).verdicts == {"2": "missing"}
    Verification(r.relay, EXIT_OK, "--republish-missing")
    assert sorted(r.values()) == sorted([*rows, "twin", "pair", "pair-too", "missing"])


def test_a_childs_row_without_a_key_is_not_passed_over(installed):
    r = installed(
        f"{PARTITIONS.replace('id int NOT NULL', 'id int')};"
        " CREATE TABLE rest PARTITION OF outbox DEFAULT"
    )
    r.sql("INSERT INTO outbox (id, payload, part) VALUES (1, 'a', 0), (NULL, 'b', 7)")
    assert r.start(wait_ready=False).relay.wait(60) == EXIT_CONFIGURATION
    assert "rows with NULL in the key" in r.relay.log_text()
    r.sql("UPDATE outbox SET id = 2 WHERE id IS NULL")
    assert finish(r.start()) == ["a", "b"]


def test_children_with_the_index_are_not_scanned_for_each_page(installed):
    r = installed(CHILDREN)
    rows = fill(r, ["outbox", "one"], keys=10_000)
    r.sql("ANALYZE")
    assert len(finish(r.start())) == len(rows)
    assert r.relay.stop() == EXIT_OK
    counts = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'one'"
    # The snapshot's session reports all that it has read at once, at its end.
    wait_until(lambda: r.sql(counts)[0][0] >= 10_000, 60, "the statistics")
    ((read,),) = r.sql(counts)
    assert read < 4 * 10_000
