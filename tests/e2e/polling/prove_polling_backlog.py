"""Three pollers share a backlog under kills: directly, behind PgBouncer, and beside the release.

Batches have their default size, so they grow. Nothing is lost, each key keeps its order, and a kill
repeats at most one batch.
"""

import collections
import contextlib
import random

from support.cleanup import wait_until
from support.downloads import released
from support.proofs import say, stop_cleanly
from support.rigs.polled_by_init import NUMBERED, ROLE, InitRig
from support.rigs.relay import binary
from support.rigs.rig import first_appearances
from support.servers.kafka_broker import shared_broker
from support.servers.pgbouncer import PgBouncer
from support.servers.postgres_cluster import PostgresCluster

BATCH_MAX = 4_000
KEYS = 500
ROWS_A_KILL = 15_000


def prove(short):
    ways = {"behind PgBouncer": (True, binary())}
    if not short:
        ways = {
            "directly": (False, binary()),
            "behind PgBouncer": (True, binary()),
            "beside the latest release": (False, released.binary()),
        }
    with PostgresCluster() as cluster, shared_broker() as kafka:
        for title, (pooled, third) in ways.items():
            with contextlib.ExitStack() as stack:
                rig = InitRig(cluster, kafka, NUMBERED, partitions=6)
                stack.callback(rig.close)
                if pooled:
                    port = stack.enter_context(PgBouncer(cluster, roles=[ROLE])).port
                    source = rig.pipeline["source"]
                    source["dsn"] = source["dsn"].replace(f"port={cluster.port}", f"port={port}")
                relays = [
                    (stack.enter_context(contextlib.closing(rig.another_relay())), program)
                    for program in (binary(), binary(), third)
                ]
                kills = 2 if short else 15
                _drain_under_kills(rig, relays, kills)
                _audit(rig, title, kills)


def _drain_under_kills(rig, relays, kills):
    dice = random.Random(1)
    for relay, program in relays:
        relay.start(program=program)
    for number in range(kills):
        due = rig.kafka.count(rig.topic) + dice.randrange(ROWS_A_KILL)
        rig.numbers(ROWS_A_KILL, start=number * ROWS_A_KILL, keys=KEYS)
        wait_until(lambda due=due: rig.kafka.count(rig.topic) >= due, 60, "records", 0.005)
        victim, program = dice.choice(relays)
        victim.kill()
        victim.start(program=program)
    rig.drained()
    for relay, _program in relays:
        stop_cleanly(relay)


def _audit(rig, title, kills):
    rows, values = kills * ROWS_A_KILL, rig.values()
    by_key = collections.defaultdict(list)
    for number in map(int, first_appearances(values)):
        by_key[number % KEYS].append(number)
    for key in range(KEYS):
        assert by_key[key] == list(range(key, rows, KEYS)), f"key {key}: lost or out of order"
    ((largest,),) = rig.sql("SELECT max(count(*)) OVER () FROM outbox GROUP BY xmin::text LIMIT 1")
    repeats = len(values) - rows
    say(
        f"{title}: {rows:,} rows in order, {kills} kills, {repeats:,} repeats, batches to {largest}"
    )
    assert largest <= BATCH_MAX and repeats <= kills * BATCH_MAX
