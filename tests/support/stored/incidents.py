"""Pipelines that a released relay leaves in the middle of an incident.

A site has its checkpoint in Kafka or, with a webhook, in the table. Both kinds have the same verbs,
so that one test serves both.
"""

import json
import subprocess

from support.cleanup import wait_until
from support.rigs.control import socket_in
from support.rigs.positions import committed, stored_position, wait_slot_free
from support.rigs.recovering import PATIENCE_S, SENDING, EveryRequest
from support.rigs.relay import EXIT_OK, environment
from support.rigs.rig import Rig, merged
from support.rigs.sink_rig import SinkRig
from support.rigs.timers import SHORT_TIMERS
from support.servers.webhook_receiver import WebhookReceiver

#: A sink does not take a row with this number of bytes until accept_all().
LARGE = 9_000
#: So few records are in flight that a relay stores its progress before it reaches the held row.
_SMALL_STEPS = {"limits": {"in_flight_records_max": 50}}
SNAPSHOTTING = merged({"source": {"snapshot": "initial"}}, _SMALL_STEPS)
RECOVERING = merged(SENDING, _SMALL_STEPS)
ROWS = 2_400


def run(program, *words):
    """The standard output of a command that has to succeed."""
    done = subprocess.run(
        [program, *words], capture_output=True, text=True, timeout=180, env=environment()
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


class _Site:
    def prepare(self, program):
        """Replaces Outrider's objects by those of that release's `init`."""
        socket_in(self.relay)
        self.sql("DROP SCHEMA IF EXISTS outrider CASCADE")
        run(program, "init", "--apply", "--role", "", "-c", self.relay.config_path)
        return self

    def configure(self, over):
        """From the next start on."""
        self.pipeline.update(merged(self.pipeline, over))
        self.relay.write_config()
        return self

    def stop(self):
        self.wait_confirmed(PATIENCE_S)
        assert self.relay.stop() == EXIT_OK
        wait_slot_free(self)

    def kill(self):
        self.relay.kill()
        wait_slot_free(self)

    def hold(self, number):
        """The sink does not answer for the row with this payload, until go_on()."""
        self.sql("UPDATE outbox SET event_type = 'held' WHERE payload = %s", (str(number),))

    def stop_in_snapshot(self, program, numbers_descend=False):
        """For SNAPSHOTTING. The table has the rows 1 to ROWS, whose ids ascend."""
        self.numbers(ROWS)
        if numbers_descend:
            self.sql(f"UPDATE outbox SET payload = {ROWS + 1} - payload::integer")
        self.sql("UPDATE outbox SET id = lpad(payload, 32, '0')::uuid")
        self._kill_at_held_row(program, '"after":["')

    def stop_in_recovery(self, program):
        """For RECOVERING. Row 0 is sent, and the rows 1 to ROWS are written without a slot."""
        self.start(program=program).insert("0")
        self.stop()
        self.drop_slot()
        self.singles(ROWS)
        self._kill_at_held_row(program, "recovery ")

    def _kill_at_held_row(self, program, progress):
        self.hold(ROWS // 2)
        self.start(program=program, wait_ready=False)

        def is_under_way():
            assert self.relay.running(), self.relay.log_text()[-3000:]
            return progress in self.checkpoint().get("snapshot", "") and len(self.read()) > 100

        wait_until(is_under_way, PATIENCE_S, "a stored progress", 0.2)
        self.kill()
        assert progress in self.checkpoint()["snapshot"]
        self.go_on()


class KafkaSite(_Site, Rig):
    """A held row has a topic of its own, which does not exist yet."""

    def __init__(self, cluster, kafka, over=None, **options):
        uncompressed = {"topics": {"create": False}, "properties": {"compression.codec": "none"}}
        over = merged({**SHORT_TIMERS, "kafka": uncompressed}, over or {})
        super().__init__(cluster, kafka, over=over, create_topic=False, tell=True, **options)
        self.pipeline["route"] = {"replacement": f"{self.topic}-${{routedByValue}}"}
        self.relay.write_config()
        self.topic, self._held_topic = f"{self.topic}-made", f"{self.topic}-held"
        kafka.create_topics(self.topic, partitions=1, config={"max.message.bytes": LARGE - 1})
        self.configure({"kafka": {"properties": {"batch.size": str(LARGE // 2)}}})

    def accept_all(self):
        self.kafka.admin.alter_topic(self.topic, {"max.message.bytes": 1_000_000})

    def go_on(self):
        self.kafka.create_topics(self._held_topic, partitions=1)

    def checkpoint(self):
        return stored_position(self)

    def read(self):
        """The numbers that a `read_committed` consumer gets, without the held row's."""
        return [int(record.value.split()[0]) for record in committed(self)]

    def has_sent_held_row(self):
        return bool(committed(self, self._held_topic))


class WebhookSite(_Site, SinkRig):
    def __init__(self, cluster, over=None, **options):
        self._receiver = WebhookReceiver()
        self._holds = self._refuses = True
        over = merged(SHORT_TIMERS, over or {})
        super().__init__(cluster, EveryRequest(self._receiver), over=over, tell=True, **options)
        self.pipeline["route"] = {"replacement": "${routedByValue}"}
        self.relay.write_config()
        self.topic = "made"
        self._receiver.script = self._answer

    def _answer(self, request):
        if self._holds and request.path.endswith("/held"):
            return 503
        return 413 if self._refuses and len(request.body) >= LARGE else 200

    def close(self):
        super().close()
        self._receiver.close()

    def accept_all(self):
        self._refuses = False

    def go_on(self):
        self._holds = False

    def checkpoint(self):
        rows = self.sql("SELECT checkpoint FROM outrider.checkpoints")
        return json.loads(rows[0][0]) if rows and rows[0][0] else {}

    def read(self):
        """The numbers that the receiver has accepted, without the held row's."""
        return [int(value) for value in self.values()]

    def has_sent_held_row(self):
        return any(event.topic == "held" for event in self._receiver.accepted())
