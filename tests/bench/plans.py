"""What a profile measures: scenarios with their contestants, rounds and share of the time."""

import dataclasses

from bench.goals import MODES
from bench.scenarios import Ceiling, Drain, Idle, Live, Outage, Start
from bench.stage import DataSet

PGOUTPUT = ("outrider-pgoutput", "pg-recvlogical-pgoutput")
WAL2JSON = ("outrider-wal2json", "pg-recvlogical-wal2json")
RELAYS = ("outrider-pgoutput", "debezium-tuned")
ALL_RELAYS = ("outrider-pgoutput", "outrider-wal2json", "outrider-pgoutput-exactly-once",
              "outrider-wal2json-exactly-once", "debezium-tuned", "debezium-stock")
BESIDE_RELEASED = tuple(f"{build}-{mode}" for mode in MODES for build in ("outrider", "released"))
EVERYBODY = ("paced-reader-pgoutput", "pg-recvlogical-pgoutput", "paced-reader-wal2json",
             "pg-recvlogical-wal2json", "paced-reader-two-slots", "kafka-client",
             "outrider-pgoutput-unpaced", *ALL_RELAYS)


@dataclasses.dataclass(frozen=True)
class Item:
    """`minutes`: after so long no further round begins; the first is always run."""

    scenario: object
    contestants: tuple
    rounds: int = 3
    minutes: float = 60 * 24


def warm_up(rows):
    """[(scenario, how often)] that nobody measures: a broker that has just started is still
    compiling itself, at the cost of whoever comes first."""
    return [(Live("warm-live", "warming the broker with a steady load", 5_000, 10), 2),
            (Drain("warm-drain", "warming the broker with a backlog", DataSet(min(rows, 200_000))), 5)]


def quick(rows, seconds):
    """The lines that must hold, within 20 minutes on a quiet machine."""
    few = tuple(name for name in EVERYBODY if name != "outrider-wal2json-exactly-once")
    return [
        Item(Live("live-1k", "1,000 events a second", 1_000, seconds), RELAYS, 3, 3),
        Item(Live("live-5k", "5,000 events a second", 5_000, seconds), RELAYS, 3, 3),
        Item(Start("start", "from start to the first record"), RELAYS, 3, 1),
        Item(Ceiling("ceiling", "highest steady rate with p99 under 100 ms", 4), RELAYS, 1, 2.5),
        Item(Drain("single", "backlog of one-row transactions, 200 B", DataSet(rows)), few, 3, 6.5),
        Item(Drain("ten", "backlog of ten-row transactions, 200 B", DataSet(rows, 10)),
             PGOUTPUT + WAL2JSON, 3, 2),
        Item(Drain("huge", "one huge transaction", DataSet(rows, 0)), PGOUTPUT + WAL2JSON, 3, 2),
        Item(Drain("released", "backlog of one-row transactions, beside release 4cbaf54",
                   DataSet(rows)), BESIDE_RELEASED, 5, 5),
    ]


def steady_seconds(profile, seconds):
    """How long a steady load is timed, for --seconds."""
    return seconds * (6 if profile == "full" else 1)


def full(rows, seconds):
    """Everything, for a night: continue it whenever you like."""
    steady = steady_seconds("full", seconds)
    drains = [
        Drain("single", "backlog of one-row transactions, 200 B", DataSet(rows)),
        Drain("single-2k", "backlog of one-row transactions, 2 kB", DataSet(rows, 1, 2_000)),
        Drain("ten", "backlog of ten-row transactions, 200 B", DataSet(rows, 10)),
        Drain("ten-2k", "backlog of ten-row transactions, 2 kB", DataSet(rows, 10, 2_000)),
        Drain("huge", "one huge transaction", DataSet(rows, 0)),
        Drain("foreign", "1 % outbox rows among other tables", DataSet(rows // 100, 1, 160, 99)),
        Drain("megabyte", "payloads of 1 MB", DataSet(max(20, rows // 2_000), 1, 1_000_000)),
    ]
    rates = [Live(f"live-{rate // 1000}k", f"{rate:,} events a second", rate, steady)
             for rate in (1_000, 5_000, 10_000)]
    return [
        *(Item(scenario, EVERYBODY) for scenario in drains),
        *(Item(scenario, (*ALL_RELAYS, "debezium-eager")) for scenario in rates),
        Item(Ceiling("ceiling", "highest steady rate with p99 under 100 ms", 10), ALL_RELAYS),
        Item(Start("start", "from start to the first record"), ALL_RELAYS),
        Item(Idle("idle", "nothing to do", steady), ALL_RELAYS),
        Item(Outage("outage", "the broker is away, 1,000 events a second", 1_000, seconds * 60),
             ALL_RELAYS, 1),
    ]


PROFILES = {"quick": quick, "full": full}
SIZES = {"quick": (300_000, 10), "full": (1_000_000, 10)}
