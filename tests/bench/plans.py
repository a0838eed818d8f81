"""What a profile measures: scenarios with their contestants, rounds and share of the time."""

import dataclasses

from bench.application import Application
from bench.goals import (BUSY_NEWER, FOREIGN_COMMITS_PER_S, HALF_THE_LOAD, LOOP, LOW_THRESHOLD,
                         MANY_PARTITIONS, MANY_PARTITIONS_ONCE, MODES, NEWER_POSTGRES, NO_RELAY,
                         OURS, OURS_DEFAULT, OURS_JSON, OURS_ONCE, POLLED_BACKLOGS, POLLER, QUIET,
                         RELEASED, RELEASED_ONCE, RELEASED_POLLER, TUNED, WITH_SPANS,
                         WITHOUT_RECEIPTS, is_judged)
from bench.scenarios import Ceiling, Drain, Idle, Live, Outage, Paired, PairedDrain, Start
from bench.shapes import Shape
from bench.spans import SampledDrain
from bench.stage import DataSet
from bench.sustained import BesideBulkJob, BesideForeignCommits, Sustained
from bench.tables import KEYED_BY_NUMBER, NUMBERED, POLLED, TIME_ALONE, PolledLive, TableDrain

PGOUTPUT = ("outrider-pgoutput", "pg-recvlogical-pgoutput")
WAL2JSON = ("outrider-wal2json", "pg-recvlogical-wal2json")
RELAYS = ("outrider-pgoutput", "debezium-tuned")
ALL_RELAYS = ("outrider-pgoutput", "outrider-wal2json", "outrider-pgoutput-exactly-once",
              "outrider-wal2json-exactly-once", "debezium-tuned", "debezium-stock")
BESIDE_RELEASED = tuple(f"{build}-{mode}" for mode in MODES for build in ("outrider", "released"))
EVERYBODY = ("paced-reader-pgoutput", "pg-recvlogical-pgoutput", "paced-reader-wal2json",
             "pg-recvlogical-wal2json", "paced-reader-two-slots", "kafka-client",
             "outrider-pgoutput-unpaced", *ALL_RELAYS)
_NEAR = Shape(2, 144)


@dataclasses.dataclass(frozen=True)
class Item:
    """Each contestant runs the scenario once in each round; those of `once` only in the first."""

    scenario: object
    contestants: tuple
    rounds: int = 3
    open_to_guests: bool = True
    once: tuple = ()

    def rounds_of(self, name, rounds):
        """The rounds in which a contestant runs, if there are so many."""
        return range(1, 2 if name in self.once else rounds + 1)


def _live(rate, seconds, shape):
    return Live(f"live-{rate // 1000}k-{shape.name}", f"{rate:,} events a second, {shape.title}",
                rate, seconds, 1, shape=shape)


def _sustained(rate, seconds, shape, sudden=False):
    return Sustained(f"sustained-{rate // 1000}k-{shape.name}",
                     f"{rate:,} events a second, {shape.title}", rate, seconds, 10, shape=shape,
                     sudden=sudden)


def _drain(name, data, shape):
    return Drain(f"{name}-{shape.name}", f"backlog of {data.rows:,} rows, {shape.title}", data,
                 shape=shape)


def warm_up(rows, items):
    """What nobody measures: virtual machines that have just started are still compiling
    themselves, at the cost of whoever comes first.

    Only those who take part in `items` run, and only for the kinds of work that the broker will
    have. Debezium always gets a backlog too, because that is what warms it most.
    """
    names = dict.fromkeys(name for item in items for name in item.contestants)
    debeziums = tuple(name for name in names if name.startswith("debezium"))
    everybody = (OURS, *([OURS_ONCE] if any("exactly-once" in name for name in names) else []),
                 *debeziums)
    scenarios = [item.scenario for item in items]
    drains = debeziums or any(isinstance(one, Drain | TableDrain) for one in scenarios)
    distant = any(one.shape.production for one in scenarios)
    live = Live("warm-live", "warming up with a steady load", 5_000, 8, 1)
    drain = Drain("warm-drain", "warming up with a backlog", DataSet(min(rows, 150_000)))
    polled = TableDrain("warm-polled", "warming up with polling", min(rows, 100_000), POLLED)
    steady = _sustained(5_000, 8, _NEAR)
    far_drains = any(isinstance(one, Drain) and one.shape.production for one in scenarios)
    steps = (
        (True, Item(live, everybody, 1)),
        (drains, Item(drain, everybody, 1)),
        # Only Debezium needs this step, unless a backlog will cross the network.
        (far_drains or (debeziums and distant),
         Item(dataclasses.replace(drain, shape=_NEAR), everybody if far_drains else debeziums, 1)),
        (POLLER in names or LOOP in names, Item(polled, (POLLER, LOOP), 1)),
        (distant, Item(steady, everybody, 1)),
        # Outrider's runs only warm the broker, which Debezium's second one does as well.
        (distant, Item(steady, debeziums or everybody, 1)))
    return [item for needed, item in steps if needed]


def _on_the_table(rows, seconds):
    for name, (what, numbered, keys) in POLLED_BACKLOGS.items():
        yield (TableDrain(name, f"polling {rows // 4:,} rows, {what}", rows // 4, POLLED,
                          NUMBERED if numbered else TIME_ALONE, keys),
               (POLLER, RELEASED_POLLER, LOOP), 3)
    # The smaller table fits into the default buffers. This one must fit too, or the two rates
    # would compare the server's cache and not the relay's queries.
    yield (TableDrain("polled-tenfold", "polling ten times that backlog", rows * 5 // 2, POLLED,
                      shape=Shape(shared_buffers_mb=2_048)),
           (POLLER,), 3)
    yield (PolledLive("polled-500", "polling 500 events a second", 0,
                      (*POLLED, "--with", "outbox_notify"), seconds=seconds),
           (POLLER, RELEASED_POLLER), 3)
    yield (TableDrain("snapshot", f"a snapshot of {rows // 2:,} rows", rows // 2,
                      ("--set", "source.snapshot=initial"), KEYED_BY_NUMBER),
           ("outrider-snapshot", "released-snapshot"), 3)
    yield (TableDrain("receipts", "a backlog with receipts and without", rows // 2, ()),
           (OURS, RELEASED, WITHOUT_RECEIPTS, "released-no-receipts"), 3)


def _busy(name, server, rows, shape):
    return Item(Drain(name, f"backlog with four other transactions for each event{server}",
                      DataSet(rows // 2, others=4), shape=shape), (OURS_DEFAULT, OURS_JSON, TUNED))


def targets(rows, seconds):
    """The main comparisons with Debezium and the last release, in up to half an hour."""
    return [
        Item(_sustained(5_000, seconds, _NEAR, sudden=True), (*RELAYS, RELEASED)),
        Item(Live(MANY_PARTITIONS_ONCE, f"5,000 events a second exactly once, {_NEAR.title}", 5_000,
                  seconds, 10, shape=_NEAR, sudden=True), (OURS_ONCE, RELEASED_ONCE),
             open_to_guests=False),
        # On a slow machine the load above fills the cores, and its latencies only show a queue.
        Item(Sustained(HALF_THE_LOAD, f"2,500 events a second, {_NEAR.title}", 2_500, seconds, 10,
                       shape=_NEAR), (LOW_THRESHOLD, TUNED)),
        # Nothing queues here, so half the time gives a steady median.
        Item(Live(QUIET, "1,000 events a second on loopback", 1_000, -(-seconds // 2), 1),
             (*RELAYS, RELEASED, OURS_ONCE, RELEASED_ONCE)),
        _busy(BUSY_NEWER, f", PostgreSQL {NEWER_POSTGRES} with wal2json 2.7", rows,
              Shape(postgres_major=NEWER_POSTGRES)),
    ]


def figures(rows, seconds):
    """The manual's figures, with all guards and targets, which take over an hour."""
    backlog, near = DataSet(rows), _NEAR
    return [
        *(dataclasses.replace(item, contestants=(*item.contestants, OURS_JSON))
          if item.scenario.name in (MANY_PARTITIONS, QUIET) else item
          for item in targets(rows, seconds)),
        Item(_sustained(20_000, seconds, near), (*RELAYS, OURS_ONCE, RELEASED_ONCE)),
        Item(_sustained(1_000, seconds, Shape(20, 1_000)), RELAYS, 1),
        Item(Paired("paired-1k", "1,000 events a second, beside the last release", 1_000, seconds),
             (OURS, RELEASED)),
        Item(Sustained("sustained-1k", "1,000 events a second on loopback, with no consumer", 1_000,
                       seconds, 1), (LOW_THRESHOLD, *RELAYS)),
        Item(BesideForeignCommits(
                 "foreign-1k",
                 f"1,000 events a second beside {FOREIGN_COMMITS_PER_S:,} other commits", 1_000,
                 seconds, 1, FOREIGN_COMMITS_PER_S), (*RELAYS, OURS_JSON, RELEASED)),
        Item(Sustained("sustained-20k", "20,000 events a second on loopback", 20_000, seconds, 10),
             (OURS, RELEASED)),
        Item(Live("once-5k", "5,000 events a second exactly once, on loopback", 5_000, seconds, 10),
             (OURS_ONCE, RELEASED_ONCE), open_to_guests=False),
        *(Item(BesideBulkJob(name, title, 500, seconds, 2, rows * 15 // 2, events),
               (*RELAYS, RELEASED) if events else (*RELAYS, OURS_JSON, RELEASED))
          for name, title, events in (
              ("bulk", "500 events a second beside a bulk job", 0),
              ("bulk-events", "the same, and the job writes 100 events", 100))),
        Item(Drain("single", "backlog of one-row transactions on loopback", backlog),
             (*BESIDE_RELEASED, TUNED)),
        Item(PairedDrain("paired-drain", "that backlog, beside the last release", backlog),
             (OURS, RELEASED)),
        Item(_drain("single", backlog, Shape(20, 144)), (*RELAYS, OURS_JSON, OURS_ONCE)),
        Item(_drain("single", backlog, Shape(20, 1_000)), (OURS,), 1),
        _busy("busy", "", rows, Shape()),
        Item(Drain("deleted", "backlog of rows that were deleted at once",
                   DataSet(rows, deleted=True)), (*RELAYS, OURS_JSON, "released-wal2json")),
        Item(Application("pgbench", "the application's cost: pgbench with one event", rows // 80),
             (NO_RELAY, *RELAYS, OURS_JSON)),
        Item(Application("pgbench-apart", "the same, with the database on a core of its own",
                         rows // 80, database_apart=True), (NO_RELAY, *RELAYS, OURS_JSON)),
        Item(Drain("huge", f"one transaction of {rows * 5 // 2:,} events", DataSet(rows * 5 // 2, 0)),
             (OURS, RELEASED)),
        Item(SampledDrain("spans", "backlog of sampled events, with spans and without",
                          DataSet(rows, sampled=True)), (WITH_SPANS, OURS), open_to_guests=False),
        *(Item(*each, open_to_guests=False) for each in _on_the_table(rows, seconds)),
    ]


def quick(rows, seconds):
    """The guard against regressions: those runs of `figures` that enter a guard or a target.

    A run of Outrider that enters no goal is still audited, and its memory is reported. One round is
    enough for that.
    """
    items = []
    for item in figures(rows, seconds):
        judged = tuple(name for name in item.contestants if is_judged(item.scenario.name, name))
        once = tuple(name for name in item.contestants
                     if name.startswith("outrider") and name not in judged)
        items.append(dataclasses.replace(item, contestants=judged + once, once=once))
    return items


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
    rates = [Live(f"live-{rate // 1000}k", f"{rate:,} events a second", rate, steady, 1)
             for rate in (1_000, 5_000, 10_000)]
    shapes = [Shape(round_trip, partitions, postgres_ms) for partitions in (18, 144, 1_000)
              for round_trip in (0, 2, 20) for postgres_ms in (0, 2)]
    return [
        *(Item(scenario, EVERYBODY) for scenario in drains[1:]),
        Item(drains[0], tuple(dict.fromkeys(EVERYBODY + BESIDE_RELEASED))),
        *(Item(_drain("single", DataSet(rows), shape), (OURS, OURS_JSON, OURS_ONCE, TUNED))
          for shape in shapes),
        *(Item(_live(rate, steady, shape), RELAYS) for rate in (1_000, 5_000) for shape in shapes),
        *(Item(scenario, (*ALL_RELAYS, "debezium-eager")) for scenario in rates),
        Item(Ceiling("ceiling", "highest steady rate with p99 under 100 ms", 10), ALL_RELAYS),
        Item(Start("start", "from start to the first record"), ALL_RELAYS),
        Item(Idle("idle", "nothing to do", steady), ALL_RELAYS),
        Item(Outage("outage", "the broker is away, 1,000 events a second", 1_000, seconds * 60),
             ALL_RELAYS, 1),
    ]


PROFILES = {"quick": quick, "targets": targets, "figures": figures, "full": full}
SIZES = {"quick": (400_000, 10), "targets": (300_000, 10), "figures": (400_000, 10),
         "full": (1_000_000, 10)}
