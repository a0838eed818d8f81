"""Runs `outrider verify` on a relay's configuration, and loses events for it to find."""

import json
import subprocess

from support.cleanup import wait_until
from support.rigs.relay import EXIT_OK, binary, environment

EXIT_FAILED = 1
EXIT_INCOMPLETE = 2
EXIT_INTERRUPTED = 130


def command(relay, *flags):
    source = "-c" if "pipelines" in relay.config else "--debezium"
    return [binary(), "verify", source, relay.config_path, *flags]


def run(words, timeout_s=180):
    return subprocess.run(
        words, capture_output=True, text=True, timeout=timeout_s, check=False, env=environment()
    )


class Verification:
    """One run with --json, which has to end with `code`. `wrapper` goes before the command."""

    def __init__(self, relay, code, *flags, wrapper=(), timeout_s=180):
        done = run([*wrapper, *command(relay, "--json", *flags)], timeout_s)
        assert done.returncode == code, f"{done.returncode}\n{done.stdout[-2000:]}{done.stderr}"
        self.stderr = done.stderr
        self.lines = [json.loads(line) for line in done.stdout.splitlines()]
        self.events = [line for line in self.lines if line["type"] == "event"]
        self.summaries = [line for line in self.lines if line["type"] == "summary"]

    @property
    def summary(self):
        (only,) = self.summaries
        return only

    @property
    def verdicts(self):
        """{event id: "status" or "status/reason"}"""
        return {
            event["id"]: "/".join(event[part] for part in ("status", "reason") if part in event)
            for event in self.events
        }


def withhold(rig, statement):
    """Commits rows and moves the slot past them, behind the back of the rig's running relay."""
    rig.wait_confirmed(600)
    assert rig.relay.stop() == EXIT_OK
    wait_until(lambda: not rig.slot_state()["active"], 30, "the slot to be free")
    rows = rig.sql(statement)
    rig.sql("SELECT pg_replication_slot_advance(%s, pg_current_wal_lsn())", (rig.slot,))
    # Otherwise the relay would notice the gap and stop.
    run(
        [binary(), "forget-position", "--accept-loss", "-c", rig.relay.config_path]
    ).check_returncode()
    rig.start(timeout_s=120)
    return rows
