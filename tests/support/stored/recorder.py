"""Records what a release stores, in tests/compatibility/RELEASE.

    PYTHONPATH=tests python3 -m support.stored.recorder 0.6.0 PATH_OF_ITS_BINARY

`database.sql.xz` is a dump of the installation in shop.py, `positions.jsonl` has the records of its
position topic, and `printed.yaml` is a configuration with the defaults that the release prints.
`checkpoints.jsonl` has a checkpoint for each state in which a relay can be left.
"""

import contextlib
import json
import lzma
import os
import subprocess
import sys

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.paths import CHECKOUT
from support.rigs.field_faults import EXACTLY_ONCE, LETTERS
from support.rigs.installation import NO_RECEIPTS
from support.rigs.open_gaps import wait_gaps
from support.rigs.positions import SPLITTING, stop_in_split_transaction
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import EXIT_OK
from support.rigs.rig import merged
from support.servers.elasticmq import ElasticMq
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.stored.incidents import LARGE, RECOVERING, SNAPSHOTTING, KafkaSite, run
from support.stored.shop import POLLED, Shop

_FIRST = "0.1.0-4cbaf54"


class Recorder:
    def __init__(self, release, program, cluster, kafka, elasticmq):
        self._release, self._program, self._kafka = release, program, kafka
        self._shop = Shop(release, cluster, kafka, elasticmq)
        self._consumer = Consumer(kafka.bootstrap_servers)
        self._checkpoints = {}

    def record(self):
        shop = self._shop
        shop.folder.mkdir(exist_ok=True)
        with contextlib.closing(shop):
            self._stream()
            self._poll()
            if self._release != _FIRST:  # It had only Kafka.
                self._queue()
            self._save_shop()
        self._leave("split transaction", SPLITTING, self._split)
        if self._release >= "0.5.0":
            self._leave("recovery", RECOVERING, KafkaSite.stop_in_recovery, setup="init")
        # This comes last, because the killed relay may leave a Kafka transaction open.
        self._leave("snapshot", merged(SNAPSHOTTING, EXACTLY_ONCE), KafkaSite.stop_in_snapshot)
        lines = [{"state": state, "record": text} for state, text in self._checkpoints.items()]
        self._save("checkpoints.jsonl", lines)

    def _start(self, relay, *extras):
        shop = self._shop
        init = (self._program, "init", "--apply", "--role", shop.name, *shop.as_admin(relay))
        if "messages" in extras and self._release != _FIRST:
            init += ("--set", "pipelines.0.outbox.messages.prefixes=[]")
        if self._release == _FIRST:  # Its extras were only scripts.
            run(*init)
            for name in extras:
                script = run("git", "-C", CHECKOUT, "show", f"4cbaf54:sql/{name}.sql")
                shop.cluster.psql(f"\\set table {POLLED}\n{script}", shop.name)
        else:
            run(*init, *(("--with", ",".join(extras)) if extras else ()))
        return relay.start(program=self._program)

    def _stream(self):
        """Leaves a sent row, a parked key with two letters and, where there are gaps, one gap."""
        shop = self._shop
        self._kafka.admin.alter_topic(shop.name, {"max.message.bytes": LARGE - 1})
        relay = self._start(shop.streaming, "messages", "inbox", "uuidv7")
        shop.write("outbox", "free", "sent")
        self._consumer.read_until(shop.name, 1)
        shop.write("outbox", "parked", "refused " + "x" * LARGE)
        shop.write("outbox", "parked", "behind")
        wait_until(lambda: len(shop.sql(LETTERS)) == 2, PATIENCE_S, "two dead letters")
        shop.sql("INSERT INTO outrider.processed_events VALUES ('mailer', 'seen', now())")
        if self._release >= "0.4.0":
            shop.sql(
                f"ALTER PUBLICATION {shop.name} DROP TABLE outbox; INSERT INTO outbox"
                " (aggregate_type, aggregate_id, event_type, payload)"
                " VALUES ('order', 'free', 'made', '\"hidden\"');"
                f" ALTER PUBLICATION {shop.name} ADD TABLE outbox"
            )
            wait_gaps(relay)
            count = ("republish", "--missing", "--dry-run", "-c", relay.config_path)
            run(self._program, *count)  # The receipts now say which row it is.
        assert relay.stop() == EXIT_OK
        self._checkpoints["streaming"] = self._newest(shop.position_topic, shop.name)

    def _poll(self):
        """Leaves a marked row, and one that waits."""
        shop = self._shop
        relay = self._start(shop.polling, "emit")
        shop.sql("""SELECT outrider.emit('made', 'k', '"sent"')""")
        self._consumer.read_until(f"{shop.name}.polled", 1)
        assert relay.stop() == EXIT_OK
        shop.write(POLLED, "k", "waiting")

    def _queue(self):
        shop = self._shop
        relay = self._start(shop.queueing)
        shop.write("queued", "k", "sent")
        wait_until(lambda: shop.queues.take(shop.name), PATIENCE_S, "the message")
        assert relay.stop() == EXIT_OK
        ((self._checkpoints["table"],),) = shop.sql("SELECT checkpoint FROM outrider.checkpoints")

    def _save_shop(self):
        shop = self._shop
        pg_dump = os.path.join(shop.cluster.bin_dir, "pg_dump")
        dump = subprocess.check_output([pg_dump, shop.cluster.dsn(shop.name)])
        (shop.folder / "database.sql.xz").write_bytes(lzma.compress(dump, preset=9))
        records = self._consumer.read(shop.position_topic)
        newest = {each.key.decode(): each.value for each in records}
        kept = [{"key": key, "value": value.decode()} for key, value in newest.items() if value]
        self._save("positions.jsonl", kept)
        least = {"source": {"dsn": "dbname=shop"}, "kafka": {"bootstrap_servers": "127.0.0.1:9092"}}
        shop.streaming.config = {"version": 1, "pipelines": [{"name": "shop", **least}]}
        shop.streaming.write_config()
        printed = run(self._program, "check-config", "--print", "-c", shop.streaming.config_path)
        printed = printed.replace(shop.streaming.config_path, "outrider.yaml")
        (shop.folder / "printed.yaml").write_text(printed, encoding="utf-8")

    @staticmethod
    def _split(site, program):
        stop_in_split_transaction(site.start(program=program))

    def _leave(self, state, over, incident, setup=NO_RECEIPTS):
        site = KafkaSite(self._shop.cluster, self._kafka, over, setup=setup)
        with contextlib.closing(site):
            incident(site.prepare(self._program), self._program)
            self._checkpoints[state] = self._newest("outrider.positions", site.slot)

    def _newest(self, topic, slot):
        records = Consumer(self._kafka.bootstrap_servers, read_committed=True).read(topic)
        return [each.value for each in records if json.loads(each.key)["slot"] == slot][-1].decode()

    def _save(self, name, lines):
        text = "".join(json.dumps(line) + "\n" for line in lines)
        (self._shop.folder / name).write_text(text, encoding="utf-8")


def main(release, program):
    with PostgresCluster(dead_letters=False) as cluster, KafkaBroker() as kafka, ElasticMq() as sqs:
        Recorder(release, os.path.abspath(program), cluster, kafka, sqs).record()


if __name__ == "__main__":
    main(*sys.argv[1:])
