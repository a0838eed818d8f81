"""Under load, 50 reloads add, change and remove pipelines: the others keep their connections.

Every tenant's table gets transactions all the time, whether or not a pipeline reads it. After each
reload pg_stat_replication shows which connections are new. At the end a read_committed consumer
must find every row once and in order, under both guarantees, since each stop was clean. The relay
has the role that `init` makes. RELOAD_SEED chooses another sequence of changes.
"""

import collections
import contextlib
import dataclasses
import os
import random
import subprocess
import threading

from support.clients.consumer import Consumer
from support.proofs import PLUGINS, Progress, say, stop_cleanly, wait_caught_up
from support.rigs.control import command, socket_in
from support.rigs.relay import EXIT_CONFIGURATION, Relay, binary, environment, pipeline
from support.rigs.rig import OUTBOX, merged
from support.servers.kafka_broker import shared_broker
from support.servers.postgres_cluster import PostgresCluster

GUARANTEES = ("at_least_once", "exactly_once")
ROWS = 6  # Of one tenant in one transaction.
KEYS = 3
TICK_S = 0.02
ROLE = "relay"
STEADY = "steady"  # The pipeline that no reload touches.


@dataclasses.dataclass(frozen=True)
class Entry:
    """One pipeline of the file. A new `revision` needs a restart, a new `limit` does not."""

    tenant: int
    revision: int = 0
    limit: int = 0


def prove(short):
    tenants, reloads = (5, 6) if short else (12, 50)
    seed = int(os.environ.get("RELOAD_SEED", "1"))
    say(f"seed {seed}")
    chance = random.Random(seed)
    room = {"max_replication_slots": 20, "max_wal_senders": 20}
    with PostgresCluster(settings=room, dead_letters=False) as cluster, shared_broker() as kafka:
        everyone = {f"p{tenant}": Entry(tenant) for tenant in range(tenants)}
        with Relay() as relay:
            fleet = Fleet(cluster, kafka, relay)
            fleet.prepare(everyone)
            entries = {STEADY: Entry(0), "p1": Entry(1), "p2": Entry(2), "p3": Entry(3)}
            fleet.start(entries)
            progress = Progress("reloads", reloads)
            with _writing(cluster, tenants) as written:
                for number in range(reloads):
                    if number % 10 == 3:
                        fleet.refuse_a_bad_file()
                    entries = _changed(entries, tenants, number, chance)
                    fleet.reload(entries)
                    progress(number + 1)
            say(f"{reloads} reloads: " + ", ".join(f"{n} {what}" for what, n in fleet.did.items()))
            assert all(fleet.did[what] for what in ("added", "restarted", "removed", "unchanged"))
            relayed = {entry.tenant for entry in entries.values()}
            rest = {f"last{t}": Entry(t) for t in range(tenants) if t not in relayed}
            fleet.reload(entries | rest)
            for tenant in range(tenants):
                wait_caught_up(cluster, _name(tenant), 120, relay)
            stop_cleanly(relay)
        _judge(kafka, tenants, len(written) * ROWS)


def _name(tenant):
    """Of its table, slot, publication and topic."""
    return f"tenant_{tenant}"


def _changed(entries, tenants, number, chance):
    """One kind of change in turn, so that a short run has each, and one more at random."""
    kinds = ("add", "change", "remove", "rename", "swap", "limit")
    entries = dict(entries)
    for step, kind in enumerate((kinds[number % len(kinds)], chance.choice(kinds))):
        names = sorted(set(entries) - {STEADY})
        free = sorted(set(range(tenants)) - {entry.tenant for entry in entries.values()})
        one, other = chance.sample(names, 2)
        if kind == "add" and free:
            entries[f"new{number}_{step}"] = Entry(chance.choice(free))
        elif kind == "remove" and len(names) > 2:
            del entries[one]
        elif kind == "rename":
            entries[f"renamed{number}_{step}"] = entries.pop(one)
        elif kind == "swap":
            entries[one], entries[other] = entries[other], entries[one]
        elif kind == "limit":
            entries[one] = dataclasses.replace(entries[one], limit=number + 1)
        else:
            entries[one] = dataclasses.replace(entries[one], revision=number + 1)
    return entries


def _action(before, after):
    if before is None or after is None:
        return "added" if before is None else "removed"
    if (before.tenant, before.revision) != (after.tenant, after.revision):
        return "restarted"
    return "unchanged" if before == after else "adjusted"


class Fleet:
    """The relay, and what its file said at the last reload."""

    def __init__(self, cluster, kafka, relay):
        self.cluster, self.kafka, self.relay = cluster, kafka, relay
        self.entries = {}
        self.did = collections.Counter()
        socket_in(relay)

    def prepare(self, entries):
        for entry in entries.values():
            self.cluster.query(OUTBOX.format(table=_name(entry.tenant), payload="text"))
            self.kafka.create_topics(_name(entry.tenant), partitions=KEYS)
        self._write(entries)
        words = ["init", "--apply", "-c", self.relay.config_path, "--dsn", self.cluster.dsn()]
        words += ["--role", ROLE]
        done = subprocess.run(
            [binary(), *words], capture_output=True, text=True, env=environment(), check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr

    def start(self, entries):
        self._write(entries)
        self.entries = entries
        self.relay.start(timeout_s=120)

    def reload(self, entries):
        before = self._connections()
        self._write(entries)
        code, lines, errors = command(self.relay, "reload")
        assert code == 0, f"exit code {code}: {lines}{errors}\n{self.relay.log_text()[-3000:]}"
        expected = {
            name: _action(self.entries.get(name), entries.get(name))
            for name in self.entries | entries
        }
        assert {each["name"]: each["action"] for each in lines[0]["pipelines"]} == expected
        after = self._connections()
        assert set(after) == {_name(entry.tenant) for entry in entries.values()}
        for name, entry in entries.items():
            kept = after[_name(entry.tenant)] == before.get(_name(entry.tenant))
            assert kept == (expected[name] in ("unchanged", "adjusted")), f"{name}: {expected}"
        self.did.update(expected.values())
        self.entries = entries

    def refuse_a_bad_file(self):
        before = self._connections()
        self._write({STEADY: Entry(0, revision=99)})
        self.relay.config["pipelines"][0]["kafka"]["properties"] = {"no.such.property": "1"}
        self.relay.write_config()
        assert command(self.relay, "reload")[0] == EXIT_CONFIGURATION
        assert self._connections() == before
        self.did["bad files refused"] += 1

    def _connections(self):
        """{slot: the pid of its WAL sender}"""
        return dict(
            self.cluster.observe(
                "SELECT slot_name::text, pid FROM pg_stat_replication"
                " JOIN pg_replication_slots ON active_pid = pid"
            )
        )

    def _write(self, entries):
        self.relay.config["pipelines"] = [self._pipeline(*each) for each in entries.items()]
        self.relay.write_config()

    def _pipeline(self, name, entry):
        own = _name(entry.tenant)
        made = pipeline(
            self.cluster.dsn() + f" user={ROLE}",
            self.kafka.bootstrap_servers,
            name=name,
            slot=own,
            plugin=PLUGINS[entry.tenant // 2 % len(PLUGINS)],
            topic=own,
            tables=[f"public.{own}"],
            source={"create_slot": False, "create_publication": False},
            limits={"in_flight_records_max": 1_000 + entry.limit},
        )
        return merged(
            made,
            {
                "source": {"status_interval_ms": 1_000 + entry.revision},
                "delivery": {"guarantee": GUARANTEES[entry.tenant % 2]},
            },
        )


@contextlib.contextmanager
def _writing(cluster, tenants):
    """Yields a list with an item for each committed transaction, which numbers every table on."""
    written, done = [], threading.Event()
    insert = "; ".join(
        f"INSERT INTO {_name(tenant)} (aggregate_id, payload) SELECT n %% {KEYS}, n"
        f" FROM generate_series(%(first)s, %(first)s + {ROWS - 1}) n"
        for tenant in range(tenants)
    )

    def write():
        with contextlib.closing(cluster.connect()) as connection:
            while not done.wait(TICK_S):
                connection.cursor().execute(insert, {"first": len(written) * ROWS})
                written.append(True)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield written
        assert thread.is_alive(), "the load has ended early"
    finally:
        done.set()
        thread.join()


def _judge(kafka, tenants, rows):
    consumer = Consumer(kafka.bootstrap_servers, read_committed=True)
    lost = repeated = inverted = 0
    for tenant in range(tenants):
        by_key = collections.defaultdict(list)
        for record in consumer.stream(_name(tenant)):
            by_key[record.key].append(int(record.value))
        numbers = [number for each in by_key.values() for number in each]
        lost += len(set(range(rows)) - set(numbers))
        repeated += len(numbers) - len(set(numbers))
        inverted += sum(each != sorted(each) for each in by_key.values())
    say(f"{tenants * rows:,} rows: {lost} lost, {repeated} repeated, {inverted} keys out of order")
    assert rows > 0 and (lost, repeated, inverted) == (0, 0, 0)
