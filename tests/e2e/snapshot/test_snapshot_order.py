"""A snapshot keeps the order of a key's events although their ids are random."""

import pytest

from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.rig import first_appearances
from support.rigs.snapshot_gates import Gates, finish

ROWS = 4_000
GATE = 2_500
IN_ORDER = [str(number) for number in range(1, ROWS + 1) if number != GATE]
NUMBER = ", number bigint GENERATED ALWAYS AS IDENTITY"
TIME = ", created_at timestamptz NOT NULL DEFAULT now()"


def outbox(columns):
    return f"""CREATE TABLE outbox (
      id uuid PRIMARY KEY DEFAULT gen_random_uuid(), aggregate_type text DEFAULT 'order',
      aggregate_id text DEFAULT 'k', event_type text DEFAULT 'made', payload text{columns})"""


def killed_within_a_transaction(r):
    """Ten transactions write the rows, and the relay is killed within the seventh."""
    gates = Gates(r)
    for first in range(1, ROWS, ROWS // 10):
        r.sql(
            f"""INSERT INTO outbox (event_type, payload)
            SELECT CASE i WHEN {GATE} THEN 'gate' ELSE 'made' END, i
            FROM generate_series({first}, {first + ROWS // 10 - 1}) i"""
        )
    r.start(wait_ready=False)
    gates.reached(rows=2_000)
    r.relay.kill()
    gates.open()


def test_exactly_once_goes_on_behind_the_last_number(installed):
    r = installed(outbox(NUMBER), EXACTLY_ONCE)
    killed_within_a_transaction(r)
    r.sql("UPDATE outbox SET aggregate_type = 'touched' WHERE number % 3 = 0")
    assert finish(r.start(wait_ready=False)) == IN_ORDER


@pytest.mark.parametrize("columns", [TIME, ""], ids=["time", "no_column"])
def test_the_events_of_one_transaction_keep_their_order(installed, columns):
    r = installed(outbox(columns))
    killed_within_a_transaction(r)
    values = finish(r.start(wait_ready=False))
    assert first_appearances(values) == IN_ORDER
    assert values.count("1") == 1, "the snapshot began anew"


def test_a_table_whose_order_has_changed_is_read_again(installed):
    r = installed(outbox(f"{NUMBER}, back bigint GENERATED ALWAYS AS (-number) STORED"))
    killed_within_a_transaction(r)
    r.pipeline.setdefault("delivery", {})["order_by"] = "back"
    r.relay.write_config()
    assert finish(r.start(wait_ready=False))[-len(IN_ORDER) :] == IN_ORDER[::-1]
