"""./dev bench embedded: the library with an empty handler, beside the daemon and Debezium Engine.

Exit codes: 0 every line holds, 1 one does not.
"""

import argparse
import collections
import contextlib
import statistics
import sys
from pathlib import Path

from audit.report import machine, markdown, today, versions
from bench import docs
from bench.embedded_stage import TUNED_ENGINE, EmbeddedStage
from bench.sink_runs import PEAK_MB_MAX, all_hold
from support.rigs.relay import binary
from support.servers.kafka_broker import KafkaBroker

DAEMON = "The daemon, to Kafka"
EMBEDDED = "Embedded"
STEADY_RATE = 500
SETTLING_S = 2


def start_services(stage, stack):
    makers = {
        EMBEDDED: stage.embedded,
        "Embedded, `batch_events_max: 100`": lambda: stage.embedded(batch_events_max=100),
        "Debezium Engine 3.8.0": stage.engine,
        "Debezium Engine 3.8.0, tuned": lambda: stage.engine(**TUNED_ENGINE),
    }
    return {name: stack.enter_context(contextlib.closing(make())) for name, make in makers.items()}


def measure_drains(stage, kafka, services, rounds):
    """({contestant: its rate in each round}, {contestant: its peak in MB})"""
    rates, daemon_peaks = collections.defaultdict(list), []
    for number in range(rounds + 1):
        rate, peak_mb = stage.drain_to(kafka)
        daemon_peaks.append(peak_mb)
        found = {DAEMON: rate} | {name: stage.drain_by(each) for name, each in services.items()}
        print(f"round {number}:" if number else "warm-up:", flush=True)
        for name, rate in found.items():
            print(f"  {name}: {rate:,.0f} events/s", flush=True)
            if number:
                rates[name].append(rate)
    peaks = {name: service.peak_mb() for name, service in services.items()}
    return rates, {DAEMON: max(daemon_peaks), **peaks}


def measure_latency(stage, service, seconds):
    """[median, 99th percentile] as text"""
    latencies = stage.latencies_of(service, STEADY_RATE, SETTLING_S + seconds)
    percentiles = statistics.quantiles(latencies[SETTLING_S * STEADY_RATE :], n=100)
    return [f"{percentiles[49]:.2f}", f"{percentiles[98]:.2f}"]


def measure(asked):
    """(the table's rows, {line: whether it holds})"""
    with contextlib.ExitStack() as stack:
        programs = Path(binary()).parents[2] / "tests/bench"
        stage = stack.enter_context(contextlib.closing(EmbeddedStage(programs)))
        stage.write(asked.rows)
        services = start_services(stage, stack)
        with KafkaBroker(log_append_time=True) as kafka:
            rates, peaks = measure_drains(stage, kafka, services, asked.rounds)
        late = {
            name: measure_latency(stage, each, asked.seconds) for name, each in services.items()
        }
    table = [["", "events/s", "peak MB", "median ms", "p99 ms"]]
    for name, its_rates in rates.items():
        drain = [f"{statistics.median(its_rates):,.0f}", f"{peaks[name]:,.0f}"]
        table.append([name, *drain, *late.get(name, ["", ""])])
    ratio = statistics.median(
        ours / its for ours, its in zip(rates[EMBEDDED], rates[DAEMON], strict=True)
    )
    peak_mb = peaks[EMBEDDED]
    return table, {
        f"the embedded relay drains {asked.rows:,} events at {ratio:.2f} × the daemon's rate"
        " (at least 1)": ratio >= 1,
        f"its peak memory: {peak_mb:.0f} MB (under {PEAK_MB_MAX})": peak_mb < PEAK_MB_MAX,
    }


def main():
    parser = argparse.ArgumentParser(prog="./dev bench embedded", description=__doc__)
    parser.add_argument("--rows", type=int, default=150_000, metavar="N")
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    parser.add_argument("--seconds", type=int, default=5, metavar="N", help="of timing latency")
    parser.add_argument("--write-docs", action="store_true", help="put the figures in the manual")
    asked = parser.parse_args()
    if asked.rows < 5_000 or min(asked.rounds, asked.seconds) < 1:
        parser.error("a rate needs at least 5,000 rows, and the other numbers must be positive")
    print(f"{today()}, {machine()}; everything on this machine", flush=True)
    table, lines = measure(asked)
    print(markdown(table))
    if asked.write_docs:
        facts = f"{today()}, {machine()}; {versions(binary())}."
        docs.write_section("embedded", f"{facts}\n\n{markdown(table)}\n")
        print(f"{docs.PATH} is written")
    return 0 if all_hold(lines) else 1


if __name__ == "__main__":
    sys.exit(main())
