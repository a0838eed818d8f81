"""Events that exist only in the WAL survive a promotion, or all but two seconds' worth do.

An application commits 250 events a second, as rows that it deletes at once or as logical messages.
The primary is killed, its standby is promoted, and a person comes after a minute (in the short form
after three seconds). The pipeline has the defaults of `init`, and the servers have the settings
that it prints. Of what the promoted server has committed, PostgreSQL 18 loses nothing. With 15 the
lost events lie in the reported gap. All others arrive in order.
"""

import contextlib
import re
import threading
import time

import psycopg2
import pytest

from support.cleanup import wait_until
from support.proofs import say
from support.rigs.failovers import PATIENCE_S
from support.rigs.matrix_site import KafkaDestination
from support.rigs.wal_only import MESSAGES, RETAINS_WAL, WalOnly
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_majors import MajorCluster, Standby

pytestmark = pytest.mark.usefixtures("reporting")

RATE = 250
EVENTS = {"deleted rows": {}, "logical messages": MESSAGES}


@pytest.mark.alone
def prove(short):
    absence_s = 3 if short else 60
    cases = [(15, "deleted rows"), (15, "logical messages"), (18, "deleted rows")]
    with shared_broker() as kafka:
        for major, events in cases if short else [*cases, (18, "logical messages")]:
            with (
                MajorCluster(major, dead_letters=False) as primary,
                Standby(primary) as standby,
                WalOnly([primary, standby], KafkaDestination(kafka), EVENTS[events]) as site,
            ):
                lost = _lost_in_a_promotion(site.start(), absence_s)
                ((committed,),) = site.sql("SELECT count(*) FROM ledger")
                say(f"PostgreSQL {major}, {events}: {len(lost)} of {committed} events lost")
                assert committed >= RATE * absence_s, "the application was too slow"
                assert len(lost) <= (0 if major >= 17 else 2 * RATE)


def _lost_in_a_promotion(site, absence_s):
    keeps_slot = site.cluster.major >= 17
    with _application(site):
        if keeps_slot:
            _follow_the_advice(site)
        time.sleep(1)
        site.servers[1].wait_replayed(PATIENCE_S)
        site.fail_over()
        time.sleep(absence_s)
    if keeps_slot:
        assert site.relay.running()
        return site.lost()
    assert RETAINS_WAL in site.stops()
    return site.repair()


def _follow_the_advice(site):
    primary, standby = site.servers
    for name, value in re.findall(r"^  (\w+) = (\w+)$", site.init_text, re.MULTILINE):
        standby.set(name, value)
    assert "synchronized_standby_slots on the primary" in site.init_text
    primary.set("synchronized_standby_slots", "standby")

    def is_synced():
        primary.query("SELECT pg_log_standby_snapshot()")
        return standby.query("SELECT FROM pg_replication_slots WHERE NOT temporary")

    wait_until(is_synced, PATIENCE_S, "the slot's copy", 0.1)
    assert site.check(39)["verdict"] == "pass"


@contextlib.contextmanager
def _application(site):
    ends = threading.Event()

    def write():
        while not ends.wait(0.01):
            with (
                contextlib.suppress(psycopg2.Error),
                contextlib.closing(psycopg2.connect(site.dsn())) as connection,
            ):
                connection.autocommit = True
                due = time.monotonic()
                while not ends.wait(due - time.monotonic()):
                    count = 1 + int((time.monotonic() - due) * RATE)
                    site.write(count, connection.cursor().execute)
                    due += count / RATE

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        ends.set()
        writer.join()
