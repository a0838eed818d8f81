"""What the end-to-end tests of RabbitMQ do with a SinkRig."""

import json
import subprocess

from support.rigs.relay import binary, environment

TIMEOUT_S = 90
# No timeout of the relay may end a test on a slow machine.
PATIENT = {"heartbeat_ms": 120_000, "connect_timeout_ms": 120_000, "confirm_timeout_ms": 120_000}


def started(rig):
    return rig.start(timeout_s=TIMEOUT_S)


def reconfigure(rig, **settings):
    rig.relay.config["pipelines"][0]["rabbitmq"].update(settings)
    rig.relay.write_config()


def doctor(rig, *arguments):
    done = subprocess.run(
        [binary(), "doctor", "--json", "-c", rig.relay.config_path, *arguments],
        capture_output=True,
        text=True,
        timeout=300,
        env=environment(),
        check=False,
    )
    return {check["number"]: check for check in json.loads(done.stdout)["checks"]}


def letters(rig):
    return [code for (code,) in rig.sql("SELECT code FROM outrider.dead_letters ORDER BY number")]
