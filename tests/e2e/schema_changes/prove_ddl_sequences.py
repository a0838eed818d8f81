"""Seeded DDL sequences: every row arrives or lies in a reported gap.

Each seed draws a plugin, a guarantee, a table layout, a publication and several migrations, each in
one transaction or statement by statement. Between statements rows are written and the relay is
stopped, killed or started; some seeds have a concurrent writer. The event trigger is on.
A gap covers a row only if both the reported positions and the printed repair statement include it.
A quarter of the seeds draw harmless migrations only, and must report nothing.
There are no receipts, so the relay has only the catalog to judge by; prove_hidden_rows.py has them.
DDL_SEEDS=7,12 runs those seeds.
"""

import itertools
import os
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import pytest

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.proofs import PLUGINS, say
from support.rigs.changing_outbox import (
    COLUMNS,
    CREATE_PUBLICATION,
    INHERITED,
    PARTITIONED,
    PLAIN,
    ChangingOutbox,
    lsn_number,
    write_row,
)
from support.rigs.installation import NO_RECEIPTS
from support.rigs.positions import stored_position
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

pytestmark = pytest.mark.usefixtures("reporting")

_SIDE_BY_SIDE = 6
_LAYOUTS = {"plain": PLAIN, "partitioned": PARTITIONED, "inherited": INHERITED}
_BY_NAME = "TABLE outbox"


def prove(short):
    seeds = range(12 if short else 200)
    if chosen := os.environ.get("DDL_SEEDS"):
        seeds = [int(seed) for seed in chosen.split(",")]
    with shared_broker() as kafka, PostgresCluster() as cluster:
        began = time.monotonic()
        with ThreadPoolExecutor(_SIDE_BY_SIDE) as pool:
            results = list(pool.map(lambda seed: _Sequence(cluster, kafka, seed).run(), seeds))
        say(f"{len(results)} sequences in {time.monotonic() - began:.0f} s")
    total = Counter()
    for counts, _failure in results:
        total.update(counts)
    for name, count in total.items():
        say(f"{count:8,} {name}")
    failures = [failure for _counts, failure in results if failure]
    assert not failures, f"{len(failures)} sequences failed\n" + "\n\n".join(failures)
    assert chosen or total["rows missing"], "no row was hidden, so no gap was put to the test"


class _Migrations:
    """Each yields (statement, where a row can be written after it) and leaves a working outbox."""

    def __init__(self, chance):
        self._chance = chance
        self._alter = "ALTER PUBLICATION {slot}"
        self._numbers = itertools.count(1)
        self.layout = chance.choice(list(_LAYOUTS))
        self.members = chance.choice([_BY_NAME, _BY_NAME, "TABLES IN SCHEMA app", "ALL TABLES"])

    def draw(self, harmless):
        kinds = [self.everyday, self.owner, self.swap, self.new_child, self.passing_child]
        kinds += [self.recreate_publication, self.drop_and_create, *self._undone()]
        if not harmless:
            kinds += [self.detach_and_attach, self.trigger_disabled, self.as_replica]
        return self._chance.choice(kinds)

    def _undone(self):
        kinds = [self.rename, self.rename_schema, self.set_schema, self.unlogged]
        kinds.append(self.publish_options)
        if self.members == _BY_NAME:
            kinds += [self.leave_publication, self.row_filter]
            if self.layout == "plain":
                kinds.append(self.column_list)
        return kinds

    def everyday(self):
        column = f"extra_{next(self._numbers)}"
        yield f"ALTER TABLE outbox ADD {column} int", "outbox"
        yield f"CREATE INDEX ON outbox ({column})", "outbox"
        yield "GRANT USAGE ON SCHEMA app TO pg_monitor", "outbox"
        yield f"ALTER TABLE outbox ALTER {column} TYPE bigint", "outbox"

    def owner(self):
        yield "ALTER TABLE outbox OWNER TO pg_monitor", "outbox"
        yield "ALTER TABLE outbox OWNER TO postgres", "outbox"

    def rename(self):
        yield "ALTER TABLE outbox RENAME TO events", "events"
        yield "ALTER TABLE events RENAME TO outbox", "outbox"

    def rename_schema(self):
        yield "ALTER SCHEMA app RENAME TO moved", "moved.outbox"
        yield "ALTER SCHEMA moved RENAME TO app", "outbox"

    def set_schema(self):
        yield "ALTER TABLE outbox SET SCHEMA public", "public.outbox"
        yield "ALTER TABLE public.outbox SET SCHEMA app", "outbox"

    def swap(self):
        old = f"old_{next(self._numbers)}"
        yield f"ALTER TABLE outbox RENAME TO {old}", old
        yield from self._create()

    def drop_and_create(self):
        yield self._drop("outbox"), None
        yield from self._create()

    def new_child(self):
        yield from self._child()

    def passing_child(self):
        name, _part = yield from self._child()
        yield self._drop(name), "outbox"

    def unlogged(self):
        if self.layout == "plain" and self.members != _BY_NAME:
            child = ("outbox", 0)
        else:
            child = yield from self._child()
        # PostgreSQL refuses this for a child that the publication lists by name.
        yield (
            f"DO $$ BEGIN ALTER TABLE {child[0]} SET UNLOGGED;"
            " EXCEPTION WHEN object_not_in_prerequisite_state THEN NULL; END $$",
            child,
        )
        yield f"ALTER TABLE {child[0]} SET LOGGED", child

    def detach_and_attach(self):
        name, part = child = yield from self._child()
        if self.layout == "partitioned":
            yield f"ALTER TABLE outbox DETACH PARTITION {name}", child
            yield f"ALTER TABLE outbox ATTACH PARTITION {name} FOR VALUES IN ({part})", child
        else:
            yield f"ALTER TABLE {name} NO INHERIT outbox", child
            yield f"ALTER TABLE {name} INHERIT outbox", child

    def leave_publication(self):
        yield f"{self._alter} DROP TABLE ONLY outbox", "outbox"
        yield f"{self._alter} ADD TABLE ONLY outbox", "outbox"

    def row_filter(self):
        yield f"{self._alter} SET TABLE outbox WHERE (payload LIKE '%1')", "outbox"
        yield f"{self._alter} SET TABLE outbox", "outbox"

    def column_list(self):
        yield f"{self._alter} SET TABLE outbox (id, part, aggregate_id, event_type)", "outbox"
        yield f"{self._alter} SET TABLE outbox", "outbox"

    def publish_options(self):
        option = self._chance.choice(["publish = 'truncate'", "publish_via_partition_root = false"])
        yield f"{self._alter} SET ({option})", "outbox"
        yield f"{self._alter} SET (publish = 'insert', publish_via_partition_root = true)", "outbox"

    def recreate_publication(self):
        """Always atomic: a row in between stops the slot until an operator advances it."""
        create = CREATE_PUBLICATION.format(slot="{slot}", members=self.members)
        yield "DROP PUBLICATION {slot}; " + create, "outbox"

    def trigger_disabled(self):
        yield "ALTER EVENT TRIGGER outrider_ddl_end DISABLE", "outbox"
        # Without the trigger a stranger's rows would stop the relay for an operator's decision.
        kinds = [self.publish_options]
        if self.layout == "partitioned" or self.members != _BY_NAME:
            kinds.append(self.unlogged)
        if self.members == _BY_NAME:
            kinds += [self.leave_publication, self.row_filter]
        yield from self._chance.choice(kinds)()
        yield "ALTER EVENT TRIGGER outrider_ddl_end ENABLE ALWAYS", "outbox"

    def as_replica(self):
        yield "SET session_replication_role = replica", None
        yield from self._chance.choice(self._undone())()
        yield "RESET session_replication_role", None

    def _child(self):
        part = next(self._numbers)
        child = (f"child_{part}", part)
        if self.layout == "partitioned":
            yield f"CREATE TABLE {child[0]} PARTITION OF outbox FOR VALUES IN ({part})", child
        else:
            self.layout = "inherited"
            yield f"CREATE TABLE {child[0]} () INHERITS (outbox)", child
        return child

    def _create(self):
        self.layout = self._chance.choice(list(_LAYOUTS))
        yield _LAYOUTS[self.layout].replace("child", f"child_{next(self._numbers)}"), "outbox"
        if self.members == _BY_NAME:
            yield f"{self._alter} ADD TABLE outbox", "outbox"

    @staticmethod
    def _drop(table):
        """Keeps a copy, so that the clean-up is not blamed for these rows."""
        return (
            f"LOCK TABLE outbox; INSERT INTO public.dropped SELECT payload FROM {table};"
            f" DROP TABLE {table} CASCADE"
        )


class _Sequence:
    def __init__(self, cluster, kafka, seed):
        self._chance = chance = random.Random(seed)
        self._harmless = seed // 2 % 4 == 0
        self._payloads = map(str, itertools.count())
        self._rows = []
        self._counts = Counter()
        self._done = threading.Event()
        self._stopped_by_us = True
        self._migrations = migrations = _Migrations(chance)
        plugin = PLUGINS[seed % len(PLUGINS)]
        guarantee = chance.choice(["at_least_once", "at_least_once", "exactly_once"])
        self._story = [
            f"seed {seed}: {plugin}, {guarantee}, {migrations.layout}, FOR {migrations.members}"
        ]
        self._position_topic = f"positions.{seed}"
        self._rig = ChangingOutbox(
            cluster,
            kafka,
            _LAYOUTS[migrations.layout] + "; CREATE UNLOGGED TABLE public.dropped (payload text)",
            trigger=True,
            setup=NO_RECEIPTS,
            members=migrations.members,
            plugin=plugin,
            over={
                "delivery": {"guarantee": guarantee, "position_topic": self._position_topic},
                "source": {"slot_poll_interval_ms": 100},
                "cleanup": {"retention_ms": 0},
                "dead_letters": {"burst": 10_000},
            },
        )
        self._rig.consumer = Consumer(kafka.bootstrap_servers, read_committed=True)

    def run(self):
        """(counts, the story of a failure or None)."""
        try:
            self._play()
            self._judge()
            return self._counts, None
        except (AssertionError, TimeoutError, RuntimeError, psycopg2.Error) as error:
            complaints = [line[:600] for line in self._rig.complaints()[-4:]]
            return self._counts, "\n  ".join([*self._story, repr(error)[:600], *complaints])
        finally:
            self._rig.close()

    def _play(self):
        rig = self._rig
        rig.start(timeout_s=120)
        self._stopped_by_us = False
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(self._write_beside) if self._chance.random() < 0.3 else None
            try:
                for _ in range(self._chance.randint(2, 5)):
                    self._migrate()
            finally:
                self._done.set()
                rig.sql("ROLLBACK")
        if writer:
            writer.result()
        self._await_a_check()

    def _await_a_check(self):
        """Until a relay has stored a check of the catalog that follows the last migration."""
        rig = self._rig
        end = rig.write("marker").lsn

        def is_checked():
            self._start_if_down()
            rig.write("marker")
            check = stored_position(rig, self._position_topic).get("catalog", {}).get("check", {})
            return lsn_number(check.get("lsn", "0/0")) > end and "marker" in rig.values()

        wait_until(is_checked, 120, "a check of the catalog", 0.2)
        rig.wait_confirmed(60)

    def _migrate(self):
        chance = self._chance
        atomic = self._harmless or chance.random() < 0.3
        steps = list(self._migrations.draw(self._harmless)())
        self._disturb_relay(0.5)
        if atomic:
            self._run("BEGIN; LOCK TABLE outbox")
        for number, (statement, target) in enumerate(steps, 1):
            self._run(statement.format(slot=self._rig.slot))
            self._counts["DDL steps"] += 1
            self._counts["DDL steps while no relay ran"] += not self._rig.relay.running()
            may_write = target and (not self._harmless or number == len(steps))
            if may_write and chance.random() < 0.8:
                self._write(*((target,) if isinstance(target, str) else target))
            if not atomic:
                self._disturb_relay(0.15)
                time.sleep(chance.choice([0, 0, 0, 0.35]))  # Long enough for a look, or not.
        if atomic:
            self._run("COMMIT")
        self._write("outbox")

    def _run(self, statement):
        self._story.append(statement.replace(COLUMNS, "(...)"))
        self._rig.sql(statement)

    def _write(self, table, part=0):
        row = write_row(self._rig.connection, next(self._payloads), table, part)
        self._rows.append(row)
        self._story.append(f"-- row {row.payload} into {table}")

    def _write_beside(self):
        connection = self._rig.cluster.connect(self._rig.dbname)
        while not self._done.wait(0.02):
            try:
                self._rows.append(write_row(connection, next(self._payloads), "app.outbox"))
            except (psycopg2.errors.UndefinedTable, psycopg2.errors.InvalidSchemaName):
                pass
        connection.close()

    def _disturb_relay(self, probability):
        relay = self._rig.relay
        disturb = self._chance.random() < probability
        action = self._chance.choice(["stop", "kill", "start", "start"])
        if not disturb:
            return
        self._story.append(f"-- {action}")
        if action == "start":
            self._start_if_down()
            wait_until(self._has_started, 60, "the start", 0.1)
        elif relay.running():
            self._stopped_by_us = True
            getattr(relay, action)()

    def _has_started(self):
        """A relay that reconnects while its table has another name waits for the table."""
        status, reason = self._rig.relay.get("/readyz")
        return not self._rig.relay.running() or status == 200 or "does not exist" in reason

    def _start_if_down(self):
        relay = self._rig.relay
        if relay.running():
            return
        if not self._stopped_by_us:
            assert relay.exit_code() in (EXIT_FATAL, EXIT_CONFIGURATION), relay.exit_code()
            assert not self._harmless, "harmless DDL stopped the relay"
            self._counts["loud stops"] += 1
            assert self._counts["loud stops"] < 10, "the relay does not recover"
        self._stopped_by_us = False
        relay.start(wait_ready=False)

    def _judge(self):
        rig = self._rig
        rig.relay.stop()
        arrived = set(rig.arrived())
        gaps = rig.gaps()
        missing = [row for row in self._rows if row.payload not in arrived]
        covered = {row for row in self._rows if any(gap.covers(row) for gap in gaps)}
        silent = [row for row in missing if row not in covered]
        alarmed = any("never arrive" in line for line in rig.complaints())
        self._counts.update(
            {
                "rows written": len(self._rows),
                "rows inside a reported gap": len(covered),
                "rows missing": len(missing),
                "rows missing outside every reported gap": len(silent),
                "sequences of harmless DDL only": int(self._harmless),
                "sequences that reported a gap": int(alarmed),
                "sequences that reported a gap with nothing missing": int(alarmed and not missing),
            }
        )
        assert "marker" in rig.values(), "no row arrived after the last migration"
        assert not silent, f"missing and not reported: {silent[:3]}, {gaps}"
        assert not (self._harmless and alarmed), "harmless DDL was reported as a gap"
