"""A set-up made by `init` whose events are written one by one and traced by their ids."""

import contextlib
import json
import shlex
import socket
import uuid

from support.cleanup import wait_until
from support.rigs.matrix_site import PATIENCE_S, Site
from support.rigs.neighbours import outrider

#: Every key and payload begins with this, and no output may have it.
PRIVATE = "private"
ILLEGAL_TOPIC = "no\ttopic"


def as_the_page_asks(relay, **arguments):
    """The events that the relay itself finds. The page sends it this same command."""
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(PATIENCE_S)
        client.connect(relay.config["control"]["socket"])
        request = {"v": 1, "command": "trace", "arguments": arguments}
        client.sendall(json.dumps(request).encode() + b"\n")
        result = json.loads(client.makefile(encoding="utf-8").readlines()[-1])["result"]
    return result["pipelines"][0]["events"]


class TracedSite(Site):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._messages = {}

    def emit(self, event_type=None, *, key=None, deleted=False, too_large=False):
        """Commits one event, and returns its id. The type names the topic."""
        event_id = str(uuid.uuid4())
        table = self.tables[0]
        delete = f"DELETE FROM {table} WHERE id = '{event_id}'" if deleted else ""
        self.sql(
            f"INSERT INTO {table} (id, aggregate_type, aggregate_id, event_type, payload)"
            f" VALUES (%s, 'order', %s, %s, %s); {delete}",
            (
                event_id,
                f"{PRIVATE}-{key or event_id}",
                event_type or self.topic,
                f'"{PRIVATE} {event_id}{"x" * 1_100_000 * too_large}"',
            ),
        )
        return event_id

    def flood(self, count):
        self.sql(
            f"INSERT INTO {self.tables[0]} (aggregate_type, aggregate_id, event_type, payload)"
            " SELECT 'order', i, %s, '1' FROM generate_series(1, %s) i",
            (self.topic, count),
        )
        self.wait_confirmed(2 * PATIENCE_S)

    def consumed(self, event_id):
        """The message that a stock consumer has read of this event so far, or None."""
        for message in self.destination.take(self.topic):
            self._messages[message.value.decode()] = message
        return self._messages.get(f'"{PRIVATE} {event_id}"')

    def trace(self, event_id, *flags, **wanted):
        """Waits until the last answer has the wanted members, and returns it."""
        answers = []

        def matches():
            answers[:] = self.json("trace", event_id, *flags, code=None)
            assert PRIVATE not in str(answers)
            return answers and wanted.items() <= answers[-1].items()

        with contextlib.suppress(TimeoutError):
            wait_until(matches, PATIENCE_S, "the answer", 0.1)
            return answers[-1]
        raise AssertionError(f"{answers} has not {wanted}")

    def expect_delivered(self, event_id, *flags, **wanted):
        """The answer names the very place where the consumer found the event."""
        answer = self.trace(event_id, *flags, state="delivered", topic=self.topic, **wanted)
        message = wait_until(lambda: self.consumed(event_id), PATIENCE_S, "the message", 0.1)
        place = (message.partition, message.offset) if self.setup.sink == "kafka" else (None, None)
        assert (answer.get("partition"), answer.get("offset")) == place
        return answer

    def route_all_to_the_topic(self):
        self.configure({"route": {"topic": self.topic, "replacement": None}})
        self.run("reload", code=None)
        self.relay.wait_ready(PATIENCE_S)

    def run_line(self, line):
        """Runs a command as it was printed."""
        program, *words = shlex.split(line)
        assert program == "outrider"
        return outrider(*words, code=0, env=self._env)
