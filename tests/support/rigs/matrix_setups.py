"""The dimensions of the matrix in tests/e2e/matrix, and which values exclude each other."""

import collections
import functools
import itertools
import random

DIMENSIONS = {
    "source": ("wal2json", "pgoutput", "polling", "snapshot"),
    "shape": ("plain", "range", "hash", "inheritance"),
    "schema": ("public", "other_schema"),
    "names": ("simple", "quoted"),
    "key": ("uuid", "serial"),
    "time": ("timestamptz", "timestamp"),
    "listing": ("name", "pattern"),
    "creator": ("init", "migration"),
    "sink": ("kafka", "rabbitmq", "sqs", "webhook", "nats"),
    "guarantee": ("at_least_once", "exactly_once"),
    "cleanup": ("no_cleanup", "rows", "drop_partitions", "detach_partitions"),
    "on_poison": ("dead_letter", "park_key"),
    "connection": ("direct", "pooler"),
    "receipts": ("receipts", "no_receipts"),
    "second": ("one_pipeline", "scheduled", "scheduled_zoneless"),
    "zone": ("utc", "east", "west"),
}
#: The last dimensions exclude no value of another.
_FREE_DIMENSIONS = 2
TIME_ZONES = {"utc": "UTC", "east": "Asia/Jakarta", "west": "America/Los_Angeles"}


class Setup(collections.namedtuple("Setup", DIMENSIONS)):
    """One value of each dimension."""

    @classmethod
    def having(cls, **values):
        """The other dimensions get their first value, and a migration creates the table."""
        first = cls(*(each[0] for each in DIMENSIONS.values()))
        return first._replace(**{"creator": "migration", **values})

    def __str__(self):
        return "-".join(self)

    @property
    def polls(self):
        return self.source == "polling"

    @property
    def has_receipts(self):
        return self.receipts == "receipts" and not self.polls

    @property
    def local_due_times(self):
        """The zone of due times that have none and are not in UTC, or None."""
        return self.zone if self.second == "scheduled_zoneless" and self.zone != "utc" else None

    @property
    def ends_partitions(self):
        return self.cleanup.endswith("_partitions")

    @property
    def is_possible(self):
        """init creates tables of two shapes, with its own column types, and none for a pattern."""
        return self.creator == "migration" or (
            self.shape in ("plain", "range")
            and (self.key, self.time, self.listing) == ("uuid", "timestamptz", "name")
        )

    @property
    def refusal(self):
        """The words by which init and check-config must refuse it; empty if it has to work."""
        if self.guarantee == "exactly_once" and self.polls:
            return ("delivery.guarantee", "exactly_once", "source.mode: polling")
        if self.guarantee == "exactly_once" and self.sink != "kafka":
            sink = {"rabbitmq": "RabbitMQ", "webhook": "webhook"}.get(self.sink, self.sink.upper())
            return ("delivery.guarantee", "exactly_once", sink)
        if self.ends_partitions and self.shape != "range":
            return ("cleanup.method", self.cleanup, "not partitioned by")
        return ()


@functools.cache
def working():
    """Set-ups that have to work. The free dimensions are drawn, or there would be too many."""
    values = list(DIMENSIONS.values())
    free = list(itertools.product(*values[-_FREE_DIMENSIONS:]))
    draw = random.Random(0).choice
    every = (Setup(*bound, *draw(free)) for bound in itertools.product(*values[:-_FREE_DIMENSIONS]))
    return [setup for setup in every if setup.is_possible and not setup.refusal]


def refused():
    """A set-up for each pair of values that cannot work together."""
    once = {"guarantee": "exactly_once"}
    return [
        Setup.having(source="polling", **once),
        *(Setup.having(sink=sink, **once) for sink in DIMENSIONS["sink"] if sink != "kafka"),
        *(
            Setup.having(shape=shape, cleanup=cleanup, source=source)
            for shape in ("plain", "hash", "inheritance")
            for cleanup, source in (
                ("drop_partitions", "pgoutput"),
                ("detach_partitions", "polling"),
            )
        ),
    ]
