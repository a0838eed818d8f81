"""The inbox with its table of dead letters and parked keys, against the inbox of 0.5.0.

Both drain the same backlogs in turns. Their records are JSON, in the full and compressed batches
that a relay sends while it catches up, because those cost a consumer the most memory.
"""

import random
import statistics
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from support import cleanup
from support.packaging.client_project import run
from support.process import memory_kb
from support.rigs.relay import ROOT
from support.rigs.shipped_sql import run_file
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

#: The commit of 0.5.0, whose headers are the baseline.
BASELINE = "e99f0e9d"
CONSUMER = "bench"
KEYS = 5_000
LETTERS = 1_000
# As in src/sinks/kafka/client/producer_config.cc, but for the wait that fills the batches.
PRODUCER = {"compression.codec": "lz4", "partitioner": "murmur2_random", "linger.ms": 30_000}
STORE_LETTERS = """
INSERT INTO outrider.inbox_dead_letters
  (event_id, consumer, topic, partition, record_offset, key, payload, header_names, header_values,
   attempts, error, failed_at, in_order)
SELECT gen_random_uuid(), %s, %s, 0, n, ('other-' || n)::bytea, '{}', '{}', '{}',
       5, 'it failed', now(), true
FROM generate_series(1, %s) AS n
"""


class Backlog(NamedTuple):
    name: str
    payload_bytes: int
    partitions: int
    share: float  #: Of the events that the command line asks for.


SMALL = Backlog("300 bytes", 300, 6, 2)
LARGE = (Backlog("3 KB", 3_000, 48, 2), Backlog("30 KB", 30_000, 48, 0.4))


class Figures(NamedTuple):
    """The median rates, the median of the rounds' ratios, and the highest peaks in MB."""

    rate: float
    released_rate: float
    ratio: float
    memory: float
    released_memory: float


def compile_drains(level):
    """Returns the program on today's headers, and the one on the release's."""
    folder = cleanup.temporary_directory("outrider-drains-")
    run("git", "archive", "-o", f"{folder}/old.tar", BASELINE, "include/outrider/client", cwd=ROOT)
    run("tar", "xf", "old.tar", cwd=folder)
    libraries = run("pkg-config", "--cflags", "--libs", "libpq", "rdkafka").split()
    command = ["g++", "-std=c++17", f"-O{level}", f"{ROOT}/tests/bench/inbox_drain.cc", *libraries]
    flags = {
        f"{folder}/new": [f"-I{ROOT}/include"],
        f"{folder}/old": [f"-I{folder}/include", "-DRELEASED"],
    }
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda program: run(*command, *flags[program], "-o", program), flags))
    return list(flags)


def order_line(dice):
    """Has the shape of payload.h, and compresses as such documents do."""
    state = dice.choice(["created", "reserved", "paid", "shipped"])
    return (
        f'{{"sku": "SKU-{dice.randrange(50_000):05}", "price": {dice.uniform(0, 500):.2f}, '
        f'"state": "{state}", "currency": "EUR", "quantity": {dice.randint(1, 4)}, '
        f'"customerId": "{uuid.UUID(int=dice.getrandbits(128))}"}}'
    )


def fill(kafka, topic, backlog, events):
    from confluent_kafka import Producer

    dice = random.Random(backlog.payload_bytes)
    lines = [order_line(dice) for _line in range(50_000)]
    lines_each = round(backlog.payload_bytes / len(lines[0]))
    kafka.create_topics(topic, partitions=backlog.partitions)
    producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, **PRODUCER})
    for number in range(events):
        payload = f'{{"n": {number}, "lines": [{", ".join(dice.choices(lines, k=lines_each))}]}}'
        headers = {"id": str(uuid.uuid4()), "outrider.event_type": "OrderPlaced"}
        producer.produce(topic, payload, f"order-{number % KEYS}", headers=headers)
        if len(producer) > 50_000:
            producer.flush()
    producer.flush()
    assert kafka.count(topic) == events


def drain(program, cluster, kafka, topic, events):
    """Returns events a second, and the peak memory in MB."""
    cluster.query("TRUNCATE effects, outrider.processed_events")
    command = [program, str(events), cluster.dsn(), kafka.bootstrap_servers, topic, CONSUMER]
    command = cleanup.with_death_signal([*command, uuid.uuid4().hex])
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        rate = float(process.stdout.readline())
        peak = memory_kb(process.pid)[1] * 1024 / 1e6
        process.stdin.close()
    counted = cluster.query("SELECT count(*), count(DISTINCT event_id) FROM effects")
    assert counted == [(events, events)]
    return rate, peak


def compare(programs, cluster, kafka, backlog, options):
    topic, events = f"backlog-{backlog.payload_bytes}", int(options.events * backlog.share)
    fill(kafka, topic, backlog, events)
    cluster.query(STORE_LETTERS, (CONSUMER, topic, LETTERS))
    rates, peaks = {each: [] for each in programs}, {each: [] for each in programs}
    for number in range(options.rounds):
        # The first of a round may meet a colder broker, so the programs take turns at that.
        for program in reversed(programs) if number % 2 == 0 else programs:
            rate, peak = drain(program, cluster, kafka, topic, events)
            rates[program].append(rate)
            peaks[program].append(peak)
    ratios = [new / old for new, old in zip(*rates.values(), strict=True)]
    found = Figures(*map(statistics.median, (*rates.values(), ratios)), *map(max, peaks.values()))
    print(
        f"| {events:,} of {backlog.name} on {backlog.partitions} partitions | {found.rate:,.0f} "
        f"| {found.released_rate:,.0f} | {found.ratio:.2f} | {found.memory:.0f} MB "
        f"| {found.released_memory:.0f} MB |",
        flush=True,
    )
    return found


def measure(options):
    """Prints the table of the manual, and returns {backlog: its figures}."""
    programs = compile_drains(options.optimise)
    with (
        PostgresCluster(fsync=True, dead_letters=False) as cluster,
        KafkaBroker(measured=True) as kafka,
    ):
        run_file(cluster, "postgres", "inbox.sql")
        cluster.query("CREATE TABLE effects (event_id text)")
        print("| Backlog | Events a second | Last release | Ratio | Peak memory | Last release |")
        print("|---|---:|---:|---:|---:|---:|")
        return {each: compare(programs, cluster, kafka, each, options) for each in (SMALL, *LARGE)}
