"""200 lost, remade or advanced slots lose and reorder no event, over all five sinks.

Relays are killed, and slots are lost again, during recoveries too. LOST_SLOT_SEED sets the seed of
the first run, and LOST_SLOT_RUNS names some of the runs. A seed fixes the faults, but not their
timing.
"""

import collections
import contextlib
import os
import time
from concurrent.futures import ThreadPoolExecutor

from audit.lost_slots import LostSlotAudit
from support.proofs import PLUGINS, say
from support.proxies.kafka_proxy import Action, KafkaProxy
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.matrix_site import KafkaDestination
from support.rigs.recovering import Bank, EveryRequest
from support.servers.elasticmq import SqsDestination, process_elasticmq
from support.servers.kafka_broker import KafkaBroker
from support.servers.nats import NatsServer
from support.servers.postgres_cluster import PostgresCluster
from support.servers.rabbitmq import RabbitNode
from support.servers.webhook_receiver import WebhookReceiver

#: {run: (losses, the most rows that are written into a gap at once)}
RUNS = {
    "exactly_once": (60, 2_500),
    "kafka": (36, 2_500),
    "webhook": (26, 1_200),
    "nats": (26, 1_200),
    "rabbitmq": (26, 600),
    "sqs": (26, 200),
}


def open_sink(name, stack):
    """Returns the destination, what the pipeline needs beside it, and an outage or None."""
    others = {
        "webhook": lambda: EveryRequest(stack.enter_context(WebhookReceiver())),
        "nats": lambda: stack.enter_context(NatsServer()),
        "rabbitmq": lambda: stack.enter_context(RabbitNode()),
        "sqs": lambda: SqsDestination(process_elasticmq()),
    }
    if name in others:
        return others[name](), {}, None
    kafka = stack.enter_context(KafkaBroker())
    proxy = stack.enter_context(KafkaProxy(kafka.bootstrap_servers))

    @contextlib.contextmanager
    def outage():
        proxy.script = lambda _request: Action(drop_request=True)
        proxy.cut()
        time.sleep(1)
        yield
        time.sleep(2)
        proxy.script = None

    over = {"kafka": {"bootstrap_servers": proxy.bootstrap_servers}}
    return KafkaDestination(kafka), over | (EXACTLY_ONCE if name == "exactly_once" else {}), outage


def audit(seed, name, short):
    losses, burst_rows = RUNS[name]
    plugin = {"source": {"plugin": PLUGINS[seed % len(PLUGINS)]}}
    with contextlib.ExitStack() as stack:
        slots = {"max_replication_slots": losses}
        cluster = stack.enter_context(PostgresCluster(dead_letters=False, settings=slots))
        destination, over, outage = open_sink(name, stack)
        server = f"host=127.0.0.1 port={cluster.port}"
        counts = LostSlotAudit(seed, name == "exactly_once", burst_rows, outage).run(
            lambda: Bank(server, destination, over, plugin), 4 if short else losses
        )
    say(f"{name}, seed {seed}: {dict(sorted(counts.items()))}")
    return counts


def prove(short):
    names = os.environ.get("LOST_SLOT_RUNS", " ".join(RUNS)).split()
    with ThreadPoolExecutor(3) as pool:
        seeded = enumerate(names, int(os.environ.get("LOST_SLOT_SEED", "1")))
        runs = [pool.submit(audit, seed, name, short) for seed, name in seeded]
    for name, run in zip(names, runs, strict=True):
        if run.exception():
            say(f"{name} has failed: {run.exception()!r}")
    total = sum((run.result() for run in runs), collections.Counter())
    say(", ".join(f"{what}: {count}" for what, count in sorted(total.items())))
    assert short or total["disturbed recoveries"] > 0
