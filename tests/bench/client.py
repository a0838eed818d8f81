"""What the C++ client costs: emitting against an INSERT, and the inbox against two other loops.

The inbox also drains backlogs with its table of dead letters and parked keys, beside the release's.

Each figure is the median of alternating rounds, with fsync on. Exits with 1 if a goal is missed.
"""

import argparse
import statistics
import subprocess
import sys
import time
import uuid

from bench import emit_cost, inbox_backlogs
from support import cleanup
from support.packaging.client_project import run
from support.rigs.relay import ROOT
from support.rigs.shipped_sql import run_file
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

#: The commit of 0.4.0, whose headers are the baseline.
BASELINE = "13f0b04d"


def compile_loops(level):
    """Returns the program for each way to consume."""
    folder = cleanup.temporary_directory("outrider-loops-")
    run("git", "archive", "-o", f"{folder}/old.tar", BASELINE, "include/outrider/client", cwd=ROOT)
    run("tar", "xf", "old.tar", cwd=folder)
    libraries = run("pkg-config", "--cflags", "--libs", "libpq", "rdkafka").split()
    command = ["g++", "-std=c++17", f"-O{level}", f"{ROOT}/tests/bench/client_loops.cc", *libraries]
    run(*command, f"-I{ROOT}/include", "-o", f"{folder}/new")
    run(*command, f"-I{folder}/include", "-DRELEASED", "-o", f"{folder}/old")
    return {"inbox": f"{folder}/new", "bare": f"{folder}/new", "0.4.0": f"{folder}/old"}


class Bench:
    def __init__(self, options, programs, cluster, kafka):
        from confluent_kafka import Producer

        self.options, self.programs, self.cluster, self.kafka = options, programs, cluster, kafka
        self.producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "linger.ms": 0})
        run_file(cluster, "postgres", "inbox.sql")
        cluster.query("CREATE TABLE effects (event_id text)")
        kafka.create_topics("backlog")
        for _event in range(options.events):
            self.send("backlog")
        self.producer.flush()

    def send(self, topic):
        event = str(uuid.uuid4())
        self.producer.produce(topic, f"{time.time():<300}", event, headers={"id": event})
        if len(self.producer) > 10_000:
            self.producer.flush()

    def medians(self, title, measure, ways):
        rounds = [{way: measure(way) for way in ways} for _round in range(self.options.rounds)]
        found = {way: statistics.median(each[way] for each in rounds) for way in ways}
        print(f"{title}: " + ", ".join(f"{way} {found[way]:,.2f}" for way in ways), flush=True)
        return found

    def consume(self, way, topic, count, paced=0):
        self.cluster.query("TRUNCATE effects, outrider.processed_events")
        command = [self.programs[way], "consume", way, str(count), self.cluster.dsn()]
        command += [self.kafka.bootstrap_servers, topic, uuid.uuid4().hex[:8]]
        with subprocess.Popen(cleanup.with_death_signal(command), stdout=subprocess.PIPE) as loop:
            assert loop.stdout.readline() == b"began\n"
            began = time.monotonic()
            for number in range(paced):
                time.sleep(max(0, began + number / 100 - time.monotonic()))
                self.send(topic)
            figures = [float(word) for word in loop.stdout.read().split()]
        self.producer.flush()
        counted = self.cluster.query("SELECT count(*), count(DISTINCT event_id) FROM effects")
        assert counted == [(count, count)]
        return figures

    def drain(self, way):
        rate, _latency, memory = self.consume(way, "backlog", self.options.events)
        print(f"  {way}: {rate:,.0f} a second, in at most {memory / 1024:.0f} MiB", flush=True)
        return rate

    def latency(self, way):
        topic, paced = uuid.uuid4().hex, 100 * self.options.seconds
        self.kafka.create_topics(topic)
        self.send(topic)
        return self.consume(way, topic, paced + 1, paced)[1]


def goal(name, ratio, *, most=None, least=None):
    met = ratio <= most if most else ratio >= least
    bound = f"at most {most}" if most else f"at least {least}"
    print(f"{'met' if met else 'MISSED':6} {name}: {ratio:.2f} ({bound})")
    return met


def emit_goals(program, events):
    with PostgresCluster(fsync=True, dead_letters=False) as cluster:
        for file in ("outbox_table.sql", "emit.sql"):
            run_file(cluster, "postgres", file, headers_column="headers")
        outcomes = emit_cost.compare(program, cluster, events)
    return [goal(name, ratio, most=most) for name, ratio, most in outcomes]


def loop_goals(programs, options):
    with PostgresCluster(fsync=True, dead_letters=False) as cluster, KafkaBroker() as kafka:
        bench = Bench(options, programs, cluster, kafka)
        rate = bench.medians("events a second", bench.drain, list(programs))
        late = bench.medians("median ms at 100 a second", bench.latency, ["inbox", "0.4.0"])
        del bench  # Its producer would complain when the broker stops.
    return [
        goal("inbox against 0.4.0", rate["inbox"] / rate["0.4.0"], least=4),
        goal("inbox against a bare loop", rate["inbox"] / rate["bare"], least=0.8),
        goal("latency against 0.4.0, with 10 % for noise", late["inbox"] / late["0.4.0"], most=1.1),
    ]


def backlog_goals(options):
    large = () if options.only == "rates" else inbox_backlogs.LARGE
    figures = inbox_backlogs.measure(options, (*inbox_backlogs.SMALL, *large))
    met = [
        goal(f"events of {backlog.name} against the release", figures[backlog].ratio, least=0.9)
        for backlog in inbox_backlogs.SMALL
    ]
    return met + [
        goal(f"MB for a backlog of {backlog.name}", figures[backlog].memory, most=64)
        for backlog in large
    ]


def main():
    parser = argparse.ArgumentParser(prog="./dev bench client", description=__doc__)
    parser.add_argument("--events", type=int, default=20_000, help="a multiple of 100")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=5, help="of each round for latency")
    parser.add_argument("--optimise", choices="02", default="2", help="the compiler's level")
    parser.add_argument(
        "--only", choices=["emit", "backlogs", "rates"], help="measure nothing else"
    )
    options = parser.parse_args()
    if options.events % 100 or min(options.events, options.rounds, options.seconds) < 1:
        parser.error("the numbers must be positive, and --events a multiple of 100")
    if options.only in ("backlogs", "rates"):
        met = backlog_goals(options)
    elif options.only == "emit":
        met = emit_goals(compile_loops(options.optimise)["inbox"], options.events)
    else:
        programs = compile_loops(options.optimise)
        met = emit_goals(programs["inbox"], options.events)
        met += loop_goals(programs, options) + backlog_goals(options)
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
