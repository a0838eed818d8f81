"""./dev bench sinks: a backlog over 1,000 keys into RabbitMQ and SQS, each run audited.

Outrider, a bare client and Debezium Server take turns. A rate is read off the queue's length, from
its first tenth to its end, so nobody's start counts. Exit codes: 0 every line holds, 1 one does
not, 2 it could not be measured.
"""

import argparse
import contextlib
import dataclasses
import re
import statistics
import sys
import time
from pathlib import Path

from audit.report import machine, markdown, today
from bench.sink_stage import RabbitBroker, SinkStage, SqsBroker
from bench.stage import KEYS
from support.debezium import debezium_server
from support.process import cpu_seconds, memory_kb
from support.rigs.relay import binary

BROKERS = {"rabbitmq": RabbitBroker, "sqs": SqsBroker}
OUTRIDER, BARE, DEBEZIUM = "Outrider", "bare client", f"Debezium Server {debezium_server.VERSION}"
OF_BARE_MIN = 0.8
OF_DEBEZIUM_MIN = 2
PEAK_MB_MAX = 64
LOOK_INTERVAL_S = 0.2
STANDSTILL_S = 90


@dataclasses.dataclass(frozen=True)
class Figures:
    rate: float
    peak_mb: float
    cpu_us: float  # For each event, as the next.
    broker_cpu_us: float


def pause_s(looks, rows):
    """A look costs the broker something, so they are frequent only where the end is near."""
    if len(looks) < 2 or looks[-1][1] < rows / 10:
        return LOOK_INTERVAL_S / 4
    first = next(look for look in looks if look[1] >= rows / 10)
    seconds, events = looks[-1][0] - first[0], looks[-1][1] - first[1]
    left_s = (rows - looks[-1][1]) * seconds / events if events else LOOK_INTERVAL_S / 2
    return min(LOOK_INTERVAL_S, max(0.01, left_s / 2))


def watch(sender, broker, rows):
    """Until the queue holds all rows."""
    looks, peak_kb, moved_at = [], 0, time.monotonic()
    while not looks or looks[-1][1] < rows:
        time.sleep(pause_s(looks, rows))
        ended = not sender.running()
        before, count, now = time.monotonic(), broker.count(), time.monotonic()
        peak_kb = max(peak_kb, memory_kb(sender.pid)[1])
        if looks and count > looks[-1][1]:
            moved_at = now
        if now - moved_at > (2 if ended else STANDSTILL_S) and count < rows:
            raise RuntimeError(
                f"stands still at {count:,} of {rows:,}: {sender.log_text()[-2000:]}"
            )
        used = max(cpu_seconds(sender.pid), looks[-1][2] if looks else 0)
        looks.append(((before + now) / 2, count, used, cpu_seconds(broker.server.pid)))
    first = next((look for look in looks if rows / 10 <= look[1] < rows), looks[0])
    seconds, events, own, brokers = (b - a for a, b in zip(first, looks[-1], strict=True))
    if events == 0:
        raise RuntimeError("the backlog is too small to be timed; give more --rows")
    return Figures(
        events / seconds, peak_kb * 1024 / 1e6, own / events * 1e6, brokers / events * 1e6
    )


def audit(bodies, rows):
    """Each of the events 1 to `rows` once, and those of a key in their order."""
    last = {}
    count = 0
    for body in bodies:
        number = int(re.search(rb'"n": (\d+)', body).group(1))
        expected = last.get(number % KEYS, (number - 1) % KEYS + 1 - KEYS) + KEYS
        if number != expected:
            raise RuntimeError(f"the audit found event {number} in place of {expected}")
        last[number % KEYS] = number
        count += 1
    if count != rows or max(last.values()) != rows:
        raise RuntimeError(f"the audit found {count:,} events of {rows:,}")


def measure(title, broker, rows, start, audited=True):
    with broker.fresh_queue():
        with start() as sender:
            figures = watch(sender, broker, rows)
        if audited:
            audit(broker.bodies(), rows)
    print(f"  {title}: {figures.rate:,.0f} events/s, {figures.peak_mb:.0f} MB", flush=True)
    return figures


def contest(stage, broker, rows, rounds):
    """{contestant: its runs}. The bare client first warms the broker and finds its best window."""
    stage.write(rows)

    def bare(window, audited):
        title = f"{BARE}, {window} {broker.window_unit}" + ("" if audited else " (trial)")
        return measure(title, broker, rows, lambda: stage.bare_client(broker, window), audited)

    for _ in range(broker.warm_ups):
        bare(broker.windows[1], False)
    best = max(broker.windows, key=lambda window: bare(window, False).rate)
    runs = {OUTRIDER: [], BARE: []}
    turns = [
        (OUTRIDER, lambda: measure(OUTRIDER, broker, rows, lambda: stage.outrider(broker))),
        (BARE, lambda: bare(best, True)),
    ]
    for _ in range(rounds):
        turns.reverse()  # A broker that is still warming up favours whoever is second.
        for name, run in turns:
            runs[name].append(run())
    runs[DEBEZIUM] = [measure(DEBEZIUM, broker, rows, lambda: stage.debezium(broker))]
    return runs


def report(runs):
    """Prints the figures; returns whether all lines hold."""

    def median(name, field):
        return statistics.median(getattr(run, field) for run in runs[name])

    rows = [["", "Events/s", "Range", "Peak MB", "CPU µs/event", "Broker CPU µs/event"]]
    for name, own in runs.items():
        rates = sorted(run.rate for run in own)
        rows.append(
            [
                name,
                f"{median(name, 'rate'):,.0f}",
                f"{rates[0]:,.0f} to {rates[-1]:,.0f}" if len(own) > 1 else "one run",
                f"{max(run.peak_mb for run in own):,.0f}",
                f"{median(name, 'cpu_us'):,.0f}",
                f"{median(name, 'broker_cpu_us'):,.0f}",
            ]
        )
    print(f"\n{markdown(rows)}\n")
    ours, bare, debezium = (median(name, "rate") for name in (OUTRIDER, BARE, DEBEZIUM))
    peak = max(run.peak_mb for run in runs[OUTRIDER])
    lead = f"{ours / debezium:.2f} × Debezium Server (at least {OF_DEBEZIUM_MIN})"
    is_limited = bare < OF_DEBEZIUM_MIN * debezium
    if is_limited:
        lead += f"; the broker limits both: the bare client has {bare / debezium:.2f} ×"
    lines = {
        f"{ours / bare:.2f} × the bare client (at least {OF_BARE_MIN})": ours >= OF_BARE_MIN * bare,
        lead: is_limited or ours >= OF_DEBEZIUM_MIN * debezium,
        f"{peak:.0f} MB (at most {PEAK_MB_MAX})": peak <= PEAK_MB_MAX,
    }
    for line, holds in lines.items():
        print(f"{'holds' if holds else 'DOES NOT HOLD'}: {line}", flush=True)
    return all(lines.values())


def main():
    parser = argparse.ArgumentParser(prog="./dev bench sinks", description=__doc__)
    parser.add_argument("--sink", choices=BROKERS, help="only this one")
    defaults = ", ".join(f"{kind.rows:,} for {name}" for name, kind in BROKERS.items())
    parser.add_argument("--rows", type=int, metavar="N", help=f"of the backlog; {defaults}")
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    parser.add_argument("--programs", type=Path, help="folder of the bare clients")
    arguments = parser.parse_args()
    programs = arguments.programs or Path(binary()).parent.parent.parent / "tests" / "bench"
    debezium_server.fetch()
    print(f"{today()}, {machine()}; everything on this machine", flush=True)
    held = []
    with contextlib.closing(SinkStage(programs)) as stage:
        for name in [arguments.sink] if arguments.sink else BROKERS:
            began, rows = time.monotonic(), arguments.rows or BROKERS[name].rows
            with contextlib.closing(BROKERS[name]()) as broker:
                print(f"\n{broker.title}; {rows:,} events over {KEYS:,} keys", flush=True)
                held.append(report(contest(stage, broker, rows, arguments.rounds)))
            print(f"({time.monotonic() - began:.0f} s)", flush=True)
    return 0 if all(held) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (RuntimeError, OSError) as error:
        print(f"not measured: {error}", file=sys.stderr)
        sys.exit(2)
