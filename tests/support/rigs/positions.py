"""Stored positions and slots that disagree with them, for the restore and upgrade tests."""

import json
import subprocess
from pathlib import Path

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.relay import EXIT_POISON, binary, environment

# Kafka transactions of 11 rows, and a relay that ends at a row without an id.
SPLITTING = {
    "delivery": {"guarantee": "exactly_once", "transaction_records_max": 10},
    "dead_letters": {"on_poison": "stop"},
}


def committed(rig, topic=None):
    return Consumer(rig.kafka.bootstrap_servers, read_committed=True).read(topic or rig.topic)


def stored_position(rig, topic="outrider.positions"):
    """The newest position record of the rig's slot; empty if there is none."""
    values = [
        record.value
        for record in committed(rig, topic)
        if json.loads(record.key)["slot"] == rig.slot
    ]
    return json.loads(values[-1]) if values else {}


def tenure_of(position):
    return position.get("tenure", 0)


def store_position(rig, value):
    """Make this the newest position record of the rig's slot."""
    keys = [record.key.decode() for record in committed(rig, "outrider.positions")]
    key = next(key for key in keys if json.loads(key)["slot"] == rig.slot)
    words = ["kcat", "-P", "-b", rig.kafka.bootstrap_servers, "-t", "outrider.positions", "-K", "|"]
    subprocess.run([*words, "-p", "0"], input=f"{key}|{json.dumps(value)}\n", text=True, check=True)


def fill_positions(kafka, topic, count):
    """Append so many checkpoints of other slots, of about 350 bytes each."""
    value = {"v": 2, "kind": "witness", "system_id": "7", "timeline": 1, "lsn": "0/2"}
    value |= {"writer": "filler", "catalog": {"identity": "c" * 150}}
    keys = [{"v": 1, "database": "other", "slot": f"slot_{number}"} for number in range(1_000)]
    lines = [f"{json.dumps(key)}|{json.dumps(value)}\n" for key in keys]
    words = ["kcat", "-P", "-b", kafka.bootstrap_servers, "-t", topic, "-p", "0", "-K", "|"]
    with subprocess.Popen([*words, "-X", "batch.size=16384"], stdin=subprocess.PIPE) as kcat:
        for done in range(0, count, len(lines)):
            kcat.stdin.write("".join(lines[: count - done]).encode())
    assert kcat.returncode == 0


def run_command(relay, *words):
    """The finished `outrider WORDS` for that relay's configuration."""
    return subprocess.run(
        [binary(), *words, "-c", relay.config_path],
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
        env=environment(),
    )


def doctor_checks(relay):
    """{number: check}."""
    checks = json.loads(run_command(relay, "doctor", "--json").stdout)["checks"]
    return {check["number"]: check for check in checks}


def stop_in_split_transaction(rig):
    """Commit rows 1 to 30, of which a running SPLITTING relay publishes 11 before it ends."""
    rig.sql("ALTER TABLE outbox DROP CONSTRAINT outbox_pkey, ALTER id DROP NOT NULL")
    rig.sql(
        "INSERT INTO outbox (payload) SELECT generate_series(1, 12);"
        "INSERT INTO outbox (id, payload) VALUES (NULL, 'bad');"
        "INSERT INTO outbox (payload) SELECT generate_series(13, 30)"
    )
    assert rig.relay.wait(90) == EXIT_POISON
    assert stored_position(rig)["partial_rows"] == 11
    rig.pipeline["dead_letters"] = {"on_poison": "dead_letter"}
    rig.relay.write_config()


def save_slot(rig):
    """Returns a function that takes the slot back to here, as a crash of the server may."""
    holder = f"{rig.slot}_holder"  # Keeps the WAL and the catalog rows of the older state.
    rig.sql("SELECT pg_copy_logical_replication_slot(%s, %s)", (rig.slot, holder))
    state = Path(rig.cluster.data_dir, "pg_replslot", rig.slot, "state")
    saved = state.read_bytes()

    def rewind():
        before = rig.slot_state()["confirmed_flush_lsn"]
        rig.cluster.stop()
        state.write_bytes(saved)
        rig.cluster.start()
        rig.reconnect()
        rig.sql("SELECT pg_drop_replication_slot(%s)", (holder,))
        assert rig.relay.running() or rig.slot_state()["confirmed_flush_lsn"] != before

    return rewind


def pass_idle_wal(rig):
    """Let the position move over WAL without events."""
    rig.sql("SELECT pg_logical_emit_message(true, 'noise', repeat('x', 200000))")
    rig.wait_confirmed(60)


def wait_slot_free(rig):
    wait_until(lambda: not rig.slot_state()["active"], 30, "the slot to be free")
