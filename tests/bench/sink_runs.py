"""One timed run of ./dev bench sinks.

A rate is read off the destination's count, from its first tenth on, so nobody's start counts.
"""

import dataclasses
import re
import time

from audit.report import machine, today, versions
from bench import docs
from bench.stage import KEYS
from support.debezium import debezium_server
from support.process import cpu_seconds, memory_kb
from support.rigs.relay import binary

OUTRIDER, BARE, DEBEZIUM = "Outrider", "bare client", f"Debezium Server {debezium_server.VERSION}"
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


def write_lines(section, lines):
    """Puts a report's lines into that section of the manual."""
    docs.write_section(
        section, f"{today()}, {machine()}; {versions(binary())}.\n\n{docs.listed(lines)}"
    )
    print(f"{docs.PATH} is written")


def all_hold(lines):
    """Prints {line: whether it holds}."""
    for line, holds in lines.items():
        print(f"{'holds' if holds else 'DOES NOT HOLD'}: {line}", flush=True)
    return all(lines.values())
