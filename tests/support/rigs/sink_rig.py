"""A Rig whose relay writes to RabbitMQ or SQS.

The destination has section(topic), declare(topic), take(topic) and delete(topic), and may have
`env`, the variables that a relay needs to reach it.
"""

from support.cleanup import wait_until
from support.rigs.rig import Rig
from support.rigs.shipped_sql import run_file


class SinkRig(Rig):
    """records() are the destination's messages, in the order in which it gave them out."""

    def __init__(self, cluster, destination, *, env=None, **options):
        self.destination = destination
        self._taken = []
        super().__init__(
            cluster, None, env={**getattr(destination, "env", {}), **(env or {})}, **options
        )

    def _open_sink(self, create_topic, _partitions):
        run_file(self.cluster, self.dbname, "checkpoints.sql")
        if create_topic:
            self.destination.declare(self.topic)
        return {"bootstrap_servers": None, "sink": self.destination.section(self.topic)}

    def _sink_runs(self):
        return getattr(self.destination, "running", lambda: True)()

    def close(self):
        super().close()
        if self._sink_runs():
            self.destination.delete(self.topic)

    def wait_confirmed(self, timeout_s=90):
        return super().wait_confirmed(timeout_s)

    def records(self, count=None, timeout_s=90):
        def enough():
            self._taken += self.destination.take(self.topic)
            return len(self._taken) >= (count or 0)

        try:
            wait_until(enough, timeout_s, f"{count} messages of {self.topic}", 0.1)
        except TimeoutError as error:
            log = self.relay.log_text()[-3000:]
            raise TimeoutError(f"{error}; {len(self._taken)} came\n{log}") from None
        return list(self._taken)

    def values(self, count=None, timeout_s=90):
        return super().values(count, timeout_s)

    def expect(self, values, timeout_s=90):
        super().expect(values, timeout_s)
