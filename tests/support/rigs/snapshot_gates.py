"""Holds a snapshot at chosen rows, however fast the machine is.

A gate is a row whose topic does not exist yet. The relay waits there until the test makes it.
"""

from support.cleanup import wait_until
from support.rigs.positions import committed, stored_position

SNAPSHOT = {"source": {"snapshot": "initial"}}
_HAS_UUID = """SELECT 1 FROM pg_attribute WHERE attrelid = to_regclass('outbox') AND attname = 'id'
  AND atttypid = 'uuid'::regtype"""


def uuid_at(share):
    """The UUID before which this share of the random ones lies."""
    return f"{int(share * 2**128):032x}"


class Gates:
    """Routes the rig's rows by event type. `rig.topic` has those of type 'made'."""

    def __init__(self, rig, partitions=1):
        self._rig = rig
        self._prefix = rig.topic
        self._log_length = 0
        if rig.sql(_HAS_UUID):  # All UUIDv7 ids would lie before any gate of uuid_at().
            rig.sql("ALTER TABLE outbox ALTER id SET DEFAULT gen_random_uuid()")
        rig.pipeline["route"] = {"replacement": f"{self._prefix}-${{routedByValue}}"}
        rig.pipeline["kafka"]["topics"]["create"] = False
        rig.relay.write_config()
        rig.topic = self.topic("made")
        rig.kafka.create_topics(rig.topic, partitions=partitions)

    def topic(self, gate):
        return f"{self._prefix}-{gate}"

    def put(self, row_id, gate="gate", table="outbox"):
        statement = f"INSERT INTO {table} (id, event_type, payload) VALUES (%s, %s, 'gate')"
        self._rig.sql(statement, (row_id, gate))

    def put_among(self, count, shares, **options):
        """Writes so many rows, with each gate of {name: share} behind that share of them, both
        by the order of writing and by the random ids."""
        written = 0
        for gate, share in shares.items():
            before = int(share * count) - written
            self._rig.numbers(before, start=written + 1, **options)
            self.put(uuid_at(share), gate)
            written += before
        self._rig.numbers(count - written, start=written + 1, **options)

    def reached(self, gate="gate", rows=1):
        """Waits until the relay stands at the gate and has stored a progress of so many rows."""
        relay = self._rig.relay
        self._log_length = relay.wait_for_log(self.topic(gate), 60, after=self._log_length)
        wait_until(lambda: self.stored().get("rows", 0) >= rows, 60, "the progress to be stored")

    def stored(self):
        """The stored progress; empty before the first."""
        progress = stored_position(self._rig).get("snapshot")
        return progress if isinstance(progress, dict) else {}

    def open(self, gate="gate"):
        self._rig.kafka.create_topics(self.topic(gate), partitions=1)


def finish(rig):
    """Waits until all is published; returns what read_committed shows. The slot must exist."""
    # On an idle server a new slot stands at the end of the WAL throughout its snapshot.
    rig.sql("SELECT pg_logical_emit_message(true, 'test', 'behind the slot')")
    rig.wait_confirmed(60)
    return [record.value.decode() for record in committed(rig)]
