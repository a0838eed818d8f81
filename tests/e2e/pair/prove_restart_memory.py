"""After 500 restarts of a pipeline, the relay's memory is within 5 MB of that after 20."""

import contextlib

from support.proofs import by_form, megabytes, say
from support.rigs.control import obeyed
from support.rigs.published import CLEANING, InitRig, plain
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster


def prove(short):
    restarts = by_form(short, 80, 80, 500)
    with (
        PostgresCluster(settings={"max_slot_wal_keep_size": "10GB"}) as cluster,
        shared_broker() as kafka,
        contextlib.closing(InitRig(cluster, kafka, plain(), over=CLEANING)) as r,
    ):
        r.init().start()
        resident = {}
        for number in range(1, restarts + 1):
            obeyed(r.relay, "reload", "--restart", "test")
            r.insert(str(number))
            r.wait_confirmed(60)
            if number % 20 == 0:
                resident[number] = r.relay.rss_kb()[0]
                say(f"after {number} restarts: {megabytes(resident[number])}")
        r.expect(range(1, restarts + 1))
        assert resident[restarts] - resident[20] <= 5_000_000 / 1024
