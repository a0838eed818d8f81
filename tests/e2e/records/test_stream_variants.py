"""Streams that look different: a null xid, another encoding, a slot that decodes at PREPARE."""

import json
import subprocess

import pytest

from support.rigs.field_faults import arrive
from support.rigs.relay import EXIT_CONFIGURATION, binary, environment

MESSAGES = {"prefixes": ["outrider"]}


@pytest.mark.parametrize("wanted", [True, False])
def test_a_non_transactional_message_has_no_xid_under_wal2json(rig, wanted):
    outbox = {"position_headers": True, "messages": {**MESSAGES, "non_transactional": wanted}}
    r = rig(plugin="wal2json", over={"outbox": outbox}).start()
    event = {"id": "a", "aggregate_id": "k", "event_type": "made", "payload": "1"}
    r.sql("SELECT pg_logical_emit_message(false, 'outrider', %s)", (json.dumps(event),))
    r.insert("2")
    r.wait_confirmed(60)
    arrive(r, [1, 2] if wanted else [2])


@pytest.mark.parametrize(
    ("encoding", "text", "like_utf8"),
    [("LATIN1", "é ü", "Ã©"), ("WIN1251", "заказ €", "Рё"), ("EUC_JP", "注文①", "端")],
)
def test_messages_are_utf8_in_any_database_or_become_dead_letters(rig, encoding, text, like_utf8):
    r = rig(table=None, over={"outbox": {"tables": [], "messages": MESSAGES}})
    r.cluster.drop_database(r.dbname)
    r.cluster.query(f"CREATE DATABASE {r.dbname} ENCODING '{encoding}' TEMPLATE template0")
    r.cluster.install_dead_letters(r.dbname)
    r.cluster.install_message_functions(r.dbname)
    r.reconnect()
    r.connection.set_client_encoding("UTF8")
    r.start()
    # As text, so in the database's encoding.
    r.sql(
        "SELECT pg_logical_emit_message(true, 'outrider', json_build_object('id', 'a',"
        " 'event_type', 'made', 'aggregate_id', 'k', 'payload', %s)::text)",
        (text,),
    )
    for each in (text, like_utf8):
        r.sql(
            "SELECT outrider.annotate(jsonb_build_object('by', %(t)s));"
            "SELECT outrider.emit_message('made', %(t)s, to_jsonb(%(t)s::text))",
            {"t": each},
        )
    assert [(record.key, record.value, record.header("by")) for record in r.records(2)] == [
        (each.encode(), f'"{each}"'.encode(), each.encode()) for each in (text, like_utf8)
    ]
    r.wait_confirmed(60)
    ((message, holds_bytes),) = r.sql(
        "SELECT message, position(convert_to(%s, %s) IN raw_row) > 0 FROM outrider.dead_letters",
        (text, encoding),
    )
    assert b"is not UTF-8" in bytes(message) and holds_bytes


def with_two_phase_slot(rig, plugin):
    r = rig(plugin=plugin)
    r.sql(f"CREATE PUBLICATION {r.slot} FOR TABLE outbox WITH (publish = 'insert')")
    r.sql("SELECT pg_create_logical_replication_slot(%s, %s, false, true)", (r.slot, plugin))
    for payload, end in ((1, "ROLLBACK"), (2, "COMMIT")):
        r.sql(f"BEGIN; INSERT INTO outbox (payload) VALUES ({payload}); PREPARE TRANSACTION 'p'")
        r.sql(f"{end} PREPARED 'p'")
    return r


def test_a_two_phase_slot_is_refused_by_run_and_doctor(rig):
    r = with_two_phase_slot(rig, "pgoutput").start(wait_ready=False)
    assert r.relay.wait(60) == EXIT_CONFIGURATION
    assert "was made with two_phase" in r.relay.log_text()
    doctor = subprocess.run(
        [binary(), "doctor", "-c", r.relay.config_path],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        env=environment(),
    )
    assert doctor.returncode != 0
    assert "two_phase" in doctor.stdout


def test_wal2json_ignores_two_phase_and_is_not_refused(rig):
    arrive(with_two_phase_slot(rig, "wal2json").start(), [2])
