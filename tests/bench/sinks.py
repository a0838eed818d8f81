"""./dev bench sinks: a backlog over 1,000 keys into each sink but Kafka, each run audited.

Outrider, a bare client and Debezium Server take turns. Exit codes: 0 every line holds, 1 one does
not, 2 it could not be measured.
"""

import argparse
import contextlib
import functools
import statistics
import sys
import time
from pathlib import Path

from audit.report import machine, markdown, today
from bench import nats_contest, webhook_contest
from bench.sink_runs import BARE, DEBEZIUM, OUTRIDER, PEAK_MB_MAX, all_hold, measure
from bench.sink_stage import RabbitBroker, SinkStage, SqsBroker
from bench.stage import KEYS
from support.debezium import debezium_server
from support.rigs.relay import binary

OF_BARE_MIN = 0.8
OF_DEBEZIUM_MIN = 2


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
    return all_hold(lines)


def compare(kind, stage, rows, asked):
    with contextlib.closing(kind()) as broker:
        print(f"\n{broker.title}; {rows:,} events over {KEYS:,} keys", flush=True)
        return report(contest(stage, broker, rows, asked.rounds))


#: {sink: (its default rows, a function that measures it and returns whether all lines hold)}
SINKS = {
    "rabbitmq": (RabbitBroker.rows, functools.partial(compare, RabbitBroker)),
    "sqs": (SqsBroker.rows, functools.partial(compare, SqsBroker)),
    "webhook": (webhook_contest.ROWS, webhook_contest.compare),
    "nats": (nats_contest.ROWS, nats_contest.compare),
}


def main():
    parser = argparse.ArgumentParser(prog="./dev bench sinks", description=__doc__)
    parser.add_argument("--sink", choices=SINKS, help="only this one")
    defaults = ", ".join(f"{rows:,} for {name}" for name, (rows, _) in SINKS.items())
    parser.add_argument("--rows", type=int, metavar="N", help=f"of the backlog; {defaults}")
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    parser.add_argument("--programs", type=Path, help="folder of the bare clients")
    parser.add_argument(
        "--write-docs",
        action="store_true",
        help="put the webhook's and NATS's figures into performance.md",
    )
    arguments = parser.parse_args()
    if arguments.write_docs and arguments.rows:
        parser.error("--write-docs needs the default --rows")
    programs = arguments.programs or Path(binary()).parent.parent.parent / "tests" / "bench"
    debezium_server.fetch()
    print(f"{today()}, {machine()}; everything on this machine", flush=True)
    held = []
    with contextlib.closing(SinkStage(programs)) as stage:
        for name in [arguments.sink] if arguments.sink else SINKS:
            began, (rows, measure_sink) = time.monotonic(), SINKS[name]
            held.append(measure_sink(stage, arguments.rows or rows, arguments))
            print(f"({time.monotonic() - began:.0f} s)", flush=True)
    return 0 if all(held) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (RuntimeError, OSError) as error:
        print(f"not measured: {error}", file=sys.stderr)
        sys.exit(2)
