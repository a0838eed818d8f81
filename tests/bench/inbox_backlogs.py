"""The inbox with its table of dead letters and parked keys, against that of the last release.

Both drain the same backlogs in turns. Their records are JSON, in the full and compressed batches
that a relay sends while it catches up, because those cost a consumer the most memory.
"""

import random
import statistics
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from support import cleanup
from support.downloads import released
from support.packaging.client_project import run
from support.process import memory_kb
from support.rigs.relay import ROOT
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster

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
    batch: int = 100
    has_serial_ids: bool = False


SMALL = (
    Backlog("300 bytes", 300, 6, 2),
    Backlog("300 bytes, singly,", 300, 6, 0.25, 1),
    Backlog("300 bytes with serial ids", 300, 6, 2, 100, True),
    Backlog("300 bytes with serial ids, singly,", 300, 6, 0.25, 1, True),
)
LARGE = (Backlog("3 KB", 3_000, 48, 2), Backlog("30 KB", 30_000, 48, 0.4))


class Figures(NamedTuple):
    """The median rates, the median of the rounds' ratios, and the highest peaks in MB."""

    rate: float
    released_rate: float
    ratio: float
    memory: float
    released_memory: float


def prepare_drains(level, cluster):
    """Returns today's program and the release's, each with a database of its name."""
    folder = cleanup.temporary_directory("outrider-drains-")
    released.extract(released.LATEST, folder)
    for name, root in (("today", ROOT), ("released", folder)):
        cluster.create_database(name)
        cluster.psql(Path(root, "sql", "inbox.sql").read_text(encoding="utf-8"), name)
        cluster.query("CREATE TABLE effects (event_id text)", dbname=name)
    libraries = run("pkg-config", "--cflags", "--libs", "libpq", "rdkafka").split()
    command = ["g++", "-std=c++17", f"-O{level}", f"{ROOT}/tests/bench/inbox_drain.cc", *libraries]
    flags = {
        f"{folder}/today": [f"-I{ROOT}/include"],
        f"{folder}/released": [f"-I{folder}/include"],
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
        event = number if backlog.has_serial_ids else uuid.uuid4()
        headers = {"id": str(event), "outrider.event_type": "OrderPlaced"}
        producer.produce(topic, payload, f"order-{number % KEYS}", headers=headers)
        if len(producer) > 50_000:
            producer.flush()
    producer.flush()
    assert kafka.count(topic) == events


def drain(program, cluster, kafka, topic, events, batch):
    """Returns events a second, and the peak memory in MB."""
    database = Path(program).name
    cluster.query("TRUNCATE effects, outrider.processed_events", dbname=database)
    command = [program, str(events), cluster.dsn(database), kafka.bootstrap_servers, topic]
    command = cleanup.with_death_signal([*command, CONSUMER, uuid.uuid4().hex, str(batch)])
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        rate = float(process.stdout.readline())
        peak = memory_kb(process.pid)[1] * 1024 / 1e6
        process.stdin.close()
    counted = cluster.query(
        "SELECT count(*), count(DISTINCT event_id) FROM effects", None, database
    )
    assert counted == [(events, events)]
    return rate, peak


def compare(programs, cluster, kafka, backlog, options):
    topic, events = f"backlog-{uuid.uuid4().hex[:8]}", int(options.events * backlog.share)
    fill(kafka, topic, backlog, events)
    for program in programs:
        cluster.query(STORE_LETTERS, (CONSUMER, topic, LETTERS), Path(program).name)
    rates, peaks = {each: [] for each in programs}, {each: [] for each in programs}
    for number in range(options.rounds):
        # The first of a round may meet a colder broker, so the programs take turns at that.
        for program in reversed(programs) if number % 2 == 0 else programs:
            rate, peak = drain(program, cluster, kafka, topic, events, backlog.batch)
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


def measure(options, backlogs):
    """Prints the table of the manual, and returns {backlog: its figures}."""
    with (
        PostgresCluster(fsync=True, dead_letters=False) as cluster,
        KafkaBroker(measured=True) as kafka,
    ):
        programs = prepare_drains(options.optimise, cluster)
        print("| Backlog | Events a second | Last release | Ratio | Peak memory | Last release |")
        print("|---|---:|---:|---:|---:|---:|")
        return {each: compare(programs, cluster, kafka, each, options) for each in backlogs}
