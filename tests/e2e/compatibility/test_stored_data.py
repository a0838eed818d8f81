"""What releases have stored opens with this build. support/stored/recorder.py has recorded it.

The dump is restored unchanged on another server, so a slot's pipeline goes on by `adopt`.
tests/unit/postgres/checkpoints/released_checkpoints_test.cc reads the other recorded checkpoints.
"""

import contextlib
import json
import lzma
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs.control import obeyed
from support.rigs.failovers import refused_start
from support.rigs.field_faults import LETTERS
from support.rigs.neighbours import outrider
from support.rigs.open_gaps import open_gaps
from support.rigs.positions import doctor_checks
from support.rigs.recovering import PATIENCE_S
from support.rigs.relay import EXIT_OK, check_config
from support.servers.postgres_cluster import PostgresCluster
from support.stored.shop import FIXTURES, POLLED, Shop

RELEASES = sorted(path.parent.name for path in FIXTURES.glob("*/database.sql.xz"))
EVENT_TRIGGER_CHECK = 44
POLLED_OBJECTS = "SELECT relname FROM pg_class WHERE starts_with(relname, 'polled_') ORDER BY 1"


@pytest.mark.parametrize(
    "file", sorted(FIXTURES.glob("*/*.yaml")), ids=lambda path: f"{path.parent.name}-{path.stem}"
)
def test_a_configuration_is_accepted(file):
    done = check_config(file.read_text(encoding="utf-8"))
    assert done.returncode == EXIT_OK, done.stderr


def lines_of(path):
    return [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]


@pytest.fixture(scope="module")
def cluster():
    """Has the slots of no other file, which would keep `teardown` from its work."""
    with PostgresCluster(dead_letters=False) as made:
        yield made


@pytest.fixture(params=RELEASES)
def shop(request, cluster, kafka, elasticmq):
    with contextlib.closing(Shop(request.param, cluster, kafka, elasticmq)) as made:
        cluster.query(f"CREATE ROLE {made.name} LOGIN REPLICATION")
        dump = lzma.decompress((made.folder / "database.sql.xz").read_bytes())
        cluster.psql(dump.decode(), made.name)
        compacted = {"cleanup.policy": "compact"}
        kafka.create_topics(made.position_topic, partitions=1, config=compacted)
        records = lines_of(made.folder / "positions.jsonl")
        subprocess.run(
            ["kcat", "-P", "-b", kafka.bootstrap_servers, "-t", made.position_topic, "-K", "|"],
            input="".join(f"{each['key']}|{each['value']}\n" for each in records).encode(),
            check=True,
        )
        yield made
    cluster.query("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")


def words_of(records):
    return [json.loads(record.value).split()[0] for record in records]


def adopt(shop, relay, state):
    """The relay first refuses the new server, which shows that it has read the checkpoint."""
    records = {
        each["state"]: each["record"] for each in lines_of(shop.folder / "checkpoints.jsonl")
    }
    assert json.loads(records[state])["system_id"] in refused_start(relay)
    outrider("adopt", "--apply", "--force", *shop.as_admin(relay), env=shop.queues.env)


def check_polling_goes_on(shop, consumer):
    shop.sql("""SELECT outrider.emit('made', 'k', '"emitted"')""")
    shop.polling.start()
    assert words_of(consumer.read_until(f"{shop.name}.polled", 2)) == ["waiting", "emitted"]
    assert shop.polling.stop() == EXIT_OK


def check_the_key_is_still_parked(shop, consumer):
    letters = shop.sql(LETTERS)
    adopt(shop, shop.streaming, "streaming")
    relay = shop.streaming.start(wait_ready=False)
    relay.wait_ready(PATIENCE_S)
    shop.write("outbox", "parked", "later")
    shop.write("outbox", "free", "new")
    wait_until(lambda: "new" in words_of(consumer.read(shop.name)), PATIENCE_S, "the event", 0.2)
    wait_until(lambda: len(shop.sql(LETTERS)) == 3, PATIENCE_S, "a third dead letter")
    assert shop.sql(LETTERS)[:2] == letters
    if shop.sql("SELECT FROM outbox WHERE payload = '\"hidden\"'"):
        obeyed(relay, "republish", "--missing")
        wait_until(lambda: not open_gaps(relay), PATIENCE_S, "the gap to close", 0.2)
        others = ["hidden", "new"]
    else:
        others = ["new"]
    obeyed(relay, "dead-letters", "release", "parked")
    records = consumer.read_until(shop.name, len(others) + 3)
    assert sorted(words_of(each for each in records if each.key == b"free")) == others
    parked = words_of(each for each in records if each.key == b"parked")
    assert parked == ["refused", "behind", "later"]
    assert relay.stop() == EXIT_OK


def check_the_checkpoint_table_is_read(shop):
    adopt(shop, shop.queueing, "table")
    shop.queueing.start()
    shop.write("queued", "k", "new")
    taken = wait_until(lambda: shop.queues.take(shop.name), PATIENCE_S, "the message", 0.2)
    assert words_of(taken) == ["new"]
    assert shop.queueing.stop() == EXIT_OK


def check_init_upgrades_the_rest(shop):
    init = ("init", "--apply", "--role", shop.name)
    outrider(*init, *shop.as_admin(shop.streaming), "--with", "messages,inbox,uuidv7")
    assert doctor_checks(shop.streaming)[EVENT_TRIGGER_CHECK]["verdict"] == "pass"
    assert shop.sql("SELECT count(*) FROM outrider.processed_events") == [(1,)]

    objects = shop.sql(POLLED_OBJECTS)
    outrider(*init, *shop.as_admin(shop.polling), "--with", "emit")
    assert shop.sql(POLLED_OBJECTS) == objects, "an object under its former name was not found"
    shop.sql("""SELECT outrider.emit('made', 'k', '"upgraded"')""")
    assert shop.sql(f"SELECT payload FROM {POLLED} WHERE processed_at IS NULL") == [("upgraded",)]


# This is one test, because each would restore the dump again.
def test_an_installation_goes_on(shop, consumer):
    check_polling_goes_on(shop, consumer)
    check_the_key_is_still_parked(shop, consumer)
    if shop.sql("SELECT to_regclass('queued')") != [(None,)]:
        check_the_checkpoint_table_is_read(shop)
    check_init_upgrades_the_rest(shop)
