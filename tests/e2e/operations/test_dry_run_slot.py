"""A dry run leaves the relay's slot to the relay."""

import json

import pytest

from support.cleanup import wait_until


def printed_values(dry):
    lines = dry.log_text().splitlines()
    return [json.loads(line)["value"] for line in lines if line.startswith("{")]


def test_a_dry_run_beside_a_relay_that_restarts_does_not_take_its_slot(rig):
    """S6."""
    r = rig().start()
    with r.another_relay(arguments=["--dry-run"]) as dry:
        dry.start(wait_ready=False)
        wait_until(lambda: "streaming" in dry.log_text(), 15, "the dry run to stream")
        assert r.relay.stop() == 0
        r.insert("one")
        wait_until(lambda: printed_values(dry) == ["one"], 15, "the dry run to print")
        assert not r.slot_state()["active"]
        r.start()
        assert r.relay.role() == "active"
        r.insert("two")
        r.expect(["one", "two"])
        wait_until(lambda: printed_values(dry) == ["one", "two"], 15, "the dry run to go on")
        dry.kill()
    copies = "SELECT 1 FROM pg_replication_slots WHERE temporary"
    wait_until(lambda: not r.cluster.query(copies), 15, "the copy to go")


@pytest.mark.parametrize("snapshot", ["never", pytest.param("initial", marks=pytest.mark.full)])
def test_a_relay_creates_its_slot_while_a_dry_run_has_none_to_copy(rig, snapshot):
    r = rig(plugin="wal2json", over={"source": {"snapshot": snapshot}})
    with r.another_relay(arguments=["--dry-run"]) as dry:
        dry.start(wait_ready=False).wait_for_log("streaming")
        r.start()
        assert r.relay.role() == "active"
        r.insert("one")
        r.expect(["one"])
        wait_until(lambda: printed_values(dry) == ["one"], 15, "the dry run to print")
