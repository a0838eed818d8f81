"""2,000 tenants cost the database and the relay little more than one table.

Compares DDL on other objects, an idle relay, memory and the drain of one backlog. The drain is a
ratio within this run, so it is checked only in the long form, which needs a quiet machine.
"""

import contextlib
import statistics
import time

import pytest

from support.cleanup import wait_until
from support.proofs import PLUGINS, megabytes, say
from support.rigs.control import obeyed, socket_in
from support.rigs.footprint import COLUMNS, added_by_trigger, counting_cluster, idle_buffers
from support.rigs.tenants import Tenants
from support.servers.kafka_broker import shared_broker

pytestmark = pytest.mark.full

_BACKLOG = """DO $$ BEGIN FOR i IN 1..{transactions} LOOP
  EXECUTE format('INSERT INTO tenant_%s.outbox (aggregate_id, payload)'
    ' SELECT g, repeat(''x'', 200) FROM generate_series(1, 10) g', i % {tenants}); COMMIT;
END LOOP; END $$"""
_TENANTS = """DO $body$ BEGIN FOR i IN 0..{last} LOOP
  EXECUTE format($$CREATE SCHEMA tenant_%1$s; CREATE TABLE tenant_%1$s.outbox {columns}$$, i);
  COMMIT;
END LOOP; END $body$"""


def prove(short):
    tenants, rows = (200, 20_000) if short else (2_000, 400_000)
    with shared_broker() as kafka, counting_cluster() as cluster:
        for plugin in PLUGINS:
            with (
                _rig(cluster, kafka, plugin, 1) as one,
                _rig(cluster, kafka, plugin, tenants) as many,
            ):
                idle = [_idle_alone(one, many), _idle_alone(many, one)]
                say(f"{plugin}: idle buffers a turn: {idle[0]:.1f} for one, {idle[1]:.1f} for all")
                assert idle[1] <= 3 * idle[0]
                rounds = [(_drain(one, 1, rows), _drain(many, tenants, rows)) for _ in range(5)]
                ratio = statistics.median(all_[0] / single[0] for single, all_ in rounds)
                rates = ", ".join(f"{all_[0]:,.0f}/{single[0]:,.0f}" for single, all_ in rounds)
                say(f"{plugin}: rows a second, all/one: {rates}")
                peak = max(all_[1] for _, all_ in rounds)
                say(f"{plugin}: drain {ratio:.2f} x one table's, peak memory {megabytes(peak)}")
                # The session that made the tenants still holds its last match for the trigger.
                many.reconnect()
                added = max(added_by_trigger(many).values())
                say(f"{plugin}: other DDL reads at most {added} more buffers")
                # DROP SCHEMA also reads the dead rows that the other rig's slot keeps in catalogs.
                assert peak <= 128 * 1024 and added <= 60 and (short or ratio >= 0.8)
                assert [line for line in many.complaints() if "by an operator" not in line] == []


@contextlib.contextmanager
def _rig(cluster, kafka, plugin, tenants):
    over = {"source": {"watch_interval_ms": 100}}
    with contextlib.closing(Tenants(cluster, kafka, plugin=plugin, over=over, partitions=6)) as r:
        r.sql("SET synchronous_commit = off")
        r.sql(_TENANTS.format(last=tenants - 1, columns=COLUMNS))
        socket_in(r.relay)
        yield r.start(timeout_s=120)


def _idle_alone(r, other):
    """A relay reconciles while anything writes on its server, and another relay does that."""
    assert other.relay.stop() == 0
    buffers = idle_buffers(r)
    other.relay.start(timeout_s=120)
    return buffers


def _drain(r, tenants, rows):
    """(rows a second by the broker's offsets, peak memory in KiB)."""

    def published():
        return sum(r.kafka.end_offsets(r.topic).values())

    obeyed(r.relay, "pause")
    wanted = published() + rows
    r.sql(_BACKLOG.format(transactions=rows // 10, tenants=tenants))
    began = time.monotonic()
    obeyed(r.relay, "resume")
    wait_until(lambda: published() >= wanted, 300, "the backlog", 0.05)
    return rows / (time.monotonic() - began), r.relay.rss_kb()[1]
