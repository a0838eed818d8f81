"""NATS's part of ./dev bench sinks: beside a bare nats.c publisher, Kafka and Debezium Server."""

import contextlib
import statistics
import uuid

from audit.report import machine, markdown, today
from bench import docs
from bench.sink_runs import BARE, DEBEZIUM, OUTRIDER, PEAK_MB_MAX, all_hold, measure
from bench.stage import EVENT_TYPES, KEYS
from support.debezium import debezium_server
from support.servers.kafka_broker import KafkaBroker
from support.servers.nats import NatsServer

ROWS = 200_000
IN_FLIGHT = 1_024  # The default of nats.in_flight_max.
TO_KAFKA = "Outrider to Kafka"
OF_LOWER_MIN = 0.7
OF_DEBEZIUM_MIN = 2


class Stream:
    program = "nats_limit"
    address = EVENT_TYPES[0]

    def __init__(self, nats):
        self._nats = nats
        self.server = nats.process

    @contextlib.contextmanager
    def fresh_queue(self):
        self._nats.declare("bench", subjects=list(EVENT_TYPES))
        yield
        self._nats.delete("bench")

    def count(self):
        return self._nats.count("bench")

    def bodies(self):
        """Order is kept for each subject and key, so only that is left as it was stored."""
        messages = self._nats.take("bench")
        last = {}
        for message in messages:
            number = _number(message)
            lane = message.subject, number % KEYS
            if last.get(lane, 0) >= number:
                raise RuntimeError(f"the audit found event {number} after {last[lane]}")
            last[lane] = number
        return (message.value for message in sorted(messages, key=_number))

    def section(self):
        return self._nats.section(None)

    def server_keys(self):
        return debezium_server.sink("nats-jetstream", {"url": f"nats://{self._nats.addresses[0]}"})


def _number(message):
    return int(message.value.partition(b'"n": ')[2].partition(b",")[0])


class Topics:
    def __init__(self, kafka):
        self.server = kafka
        self._prefix, self._names = "", []

    @contextlib.contextmanager
    def fresh_queue(self):
        self._prefix = f"bench-{uuid.uuid4().hex[:8]}."
        self._names = [self._prefix + name for name in EVENT_TYPES]
        self.server.create_topics(*self._names, partitions=4)
        yield
        self.server.delete_topics(*self._names)

    def count(self):
        return self.server.count(*self._names)

    def section(self):
        return {
            "kafka": {"bootstrap_servers": self.server.bootstrap_servers},
            "route": {"replacement": self._prefix + "${routedByValue}"},
        }


def _runs(stage, rows, rounds):
    """({contestant: its Figures}, the server's version). The first round is audited."""
    runs = {OUTRIDER: [], BARE: []}
    with NatsServer() as nats:
        stream = Stream(nats)
        starts = {
            OUTRIDER: lambda: stage.outrider(stream),
            BARE: lambda: stage.bare_client(stream, IN_FLIGHT),
        }
        for _ in range(rounds):
            for name, start in starts.items():
                runs[name].append(measure(name, stream, rows, start, audited=not runs[name]))
        runs[DEBEZIUM] = [measure(DEBEZIUM, stream, rows, lambda: stage.debezium(stream))]
    with KafkaBroker(heap="1g", measured=True) as kafka:
        topics = Topics(kafka)
        # The first two runs only warm the broker.
        runs[TO_KAFKA] = [
            measure(TO_KAFKA, topics, rows, lambda: stage.outrider(topics), audited=False)
            for _ in range(2 + rounds)
        ][2:]
    return runs, nats.version


def compare(stage, rows, asked):
    print(f"\nNATS, one node, file storage; {rows:,} events over {KEYS:,} keys", flush=True)
    stage.write(rows)
    runs, version = _runs(stage, rows, asked.rounds)
    rate = {name: statistics.median(run.rate for run in own) for name, own in runs.items()}
    peak = {name: max(run.peak_mb for run in own) for name, own in runs.items()}
    table = markdown(
        [["Sender", "Events/s", "Peak MB"]]
        + [[name, f"{rate[name]:,.0f}", f"{peak[name]:,.0f}"] for name in runs]
    )
    of_lower = rate[OUTRIDER] / min(rate[BARE], rate[TO_KAFKA])
    lead = rate[OUTRIDER] / rate[DEBEZIUM]
    lines = {
        f"{of_lower:.2f} × the lower limit (at least {OF_LOWER_MIN})": of_lower >= OF_LOWER_MIN,
        f"{lead:.2f} × Debezium Server (at least {OF_DEBEZIUM_MIN})": lead >= OF_DEBEZIUM_MIN,
        f"{peak[OUTRIDER]:.0f} MB (at most {PEAK_MB_MAX})": peak[OUTRIDER] <= PEAK_MB_MAX,
    }
    print(f"\n{table}\n")
    if asked.write_docs:
        facts = f"{today()}, {machine()}, NATS {version}."
        docs.write_section("nats", f"{facts}\n\n{table}\n")
        print(f"{docs.PATH} is written")
    return all_hold(lines)
