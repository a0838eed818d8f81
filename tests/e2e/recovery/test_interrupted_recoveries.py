"""A recovery that loses a session halfway goes on in the same process."""

import pytest

from support.rigs.receipts import payloads, rows_sql
from support.rigs.recovering import PATIENCE_S
from support.rigs.rig import first_appearances
from support.rigs.snapshot_gates import Gates


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
@pytest.mark.parametrize("backend", ["walsender", "client backend"])
def test_every_row_arrives_in_order(sending, backend, guarantee):
    r = sending({"limits": {"in_flight_records_max": 100}, "delivery": {"guarantee": guarantee}})
    r.lose(rows_sql(3_000))
    r.sql("UPDATE outbox SET event_type = 'gate' WHERE payload = 'hidden250'")
    gates = Gates(r)
    r.start(wait_ready=False).relay.wait_for_log(gates.topic("gate"), PATIENCE_S)
    assert r.sql(
        "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE backend_type = %s"
        " AND datname = current_database() AND application_name ~ '^outrider'",
        (backend,),
    )
    gates.open()
    read = r.read_all() if guarantee == "exactly_once" else first_appearances(r.read_all())
    assert read == [each for each in payloads(3_000) if each != "hidden250"]
    assert r.kafka.count(gates.topic("gate")) > 0
