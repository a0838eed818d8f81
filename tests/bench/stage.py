"""The stage: one PostgreSQL, one Kafka, and rows of a known shape in the write-ahead log.

A data set is written once, behind a slot of its own; each run reads a copy of that slot, so every
contestant gets the very same bytes of log, and topics of its own. Rows are numbered through the
whole life of the stage, with the keys key-0 … key-999, so that the probe can judge what arrives.
"""

import contextlib
import dataclasses
import json
import os
import shutil
import subprocess
import time

from bench import builds, network, run_receipts
from bench.contestants import BrokenContestant, Residents
from bench.shapes import LOOPBACK, DistantBroker
from support import cleanup
from support.clients.kafka_admin import KafkaError
from support.servers.kafka_broker import KafkaBroker, warm_start
from support.servers.postgres_cluster import PostgresCluster
from support.servers.postgres_majors import cluster_with_wal2json
from support.process import cpu_seconds
from support.rigs.installation import DELETE_AT_ONCE, count_receipts, create_outbox
from support.rigs.relay import environment as clean_environment

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
KEYS = 1_000
EVENT_TYPES = ("OrderPlaced", "OrderPaid", "OrderShipped")
TABLE = "public.outbox"
MASTER_SLOT = "bench_data"
STANDSTILL_S = 90
SETTLED_S = 0.4
WRITERS_WITH_FSYNC = 10  # Each waits for the disk.

_OTHER_OBJECTS = """
CREATE TABLE orders (id bigint, customer text, note text);
CREATE PUBLICATION outrider FOR TABLE outbox WITH (publish = 'insert');
CREATE PUBLICATION outrider_even FOR TABLE outbox WHERE (aggregate_id ~ '[02468]$')
  WITH (publish = 'insert');
CREATE PUBLICATION outrider_odd FOR TABLE outbox WHERE (aggregate_id !~ '[02468]$')
  WITH (publish = 'insert');
"""
ROW_OF_SQL = """
CREATE FUNCTION row_of(i bigint, size int) RETURNS TABLE (key text, event text, body jsonb)
LANGUAGE sql STABLE AS $body$
  SELECT 'key-' || i % 1000,
         (ARRAY['OrderPlaced', 'OrderPaid', 'OrderShipped'])[1 + i % 3],
         jsonb_build_object('n', i, 'lines', (
           SELECT jsonb_agg(jsonb_build_object(
             'sku', 'SKU-' || lpad((r % 50000)::text, 5, '0'), 'price', round(r % 49999 / 100.0, 2),
             'state', (ARRAY['created', 'reserved', 'paid', 'shipped'])[1 + r / 7 % 4],
             'currency', 'EUR', 'quantity', 1 + r / 29 % 4, 'customerId', md5(r || '.' || i)::uuid))
           FROM generate_series(1, (size + 159) / 160) AS line,
                abs(hashint8(i * 10000 + line)::bigint) AS r))
$body$;
"""
# One call for a portion of transactions; the others are rows of a table that is no outbox.
_ONE_BY_ONE = """
DO $body$ BEGIN FOR t IN {first}..{last} BY {per_transaction} LOOP
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload{more_columns})
    SELECT 'order', r.key, r.event, r.body{more_values}
    FROM generate_series(t, t + {per_transaction} - 1) AS i, row_of(i, {size}) AS r;
  COMMIT;
  FOR o IN 1..{others} LOOP INSERT INTO orders VALUES (o, 'c', 'other'); COMMIT; END LOOP;
END LOOP; END $body$
"""
_AT_ONCE = """
INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload{more_columns})
  SELECT 'order', r.key, r.event, r.body{more_values}
  FROM generate_series({first}::bigint, {last}) AS i, row_of(i, {size}) AS r
"""
_SAMPLED_CONTEXT = """jsonb_build_object(
  'traceparent', concat_ws('-', '00', md5(i::text), left(md5(i || 'span'), 16), '01'))"""
_PLUGIN_OPTIONS = {
    # What the relay asks for as well: the same plugin has to print the same bytes for everybody.
    "pgoutput": {"proto_version": "1", "publication_names": '"outrider"', "messages": "false"},
    "wal2json": {"format-version": "2", "include-lsn": "true", "include-timestamp": "true",
                 "include-types": "false", "include-type-oids": "true", "actions": "insert",
                 "add-msg-prefixes": "outrider", "add-tables": TABLE},
}


def more_of(sampled):
    """What the statements that write a backlog need to give each row a sampled context, or none."""
    return {"more_columns": ", headers" if sampled else "",
            "more_values": f", {_SAMPLED_CONTEXT}" if sampled else ""}


def create_tables(cluster):
    create_outbox(cluster, "postgres")
    cluster.query(_OTHER_OBJECTS + ROW_OF_SQL)


def programs_folder(outrider):
    """Where paced_reader and probe were built: beside that binary, or by another preset."""
    built = os.path.dirname(os.path.dirname(os.path.dirname(outrider)))
    for preset in (built, *(os.path.join(ROOT, "build", name) for name in ("release", "ci"))):
        folder = os.path.join(preset, "tests", "bench")
        if os.access(os.path.join(folder, "probe"), os.X_OK):
            return folder
    raise RuntimeError("the programs of the benchmark are not built: start it by ./dev bench")


@dataclasses.dataclass(frozen=True)
class DataSet:
    """Rows of a backlog: how many, how many a transaction (0: all in one), and how large."""

    rows: int
    per_transaction: int = 1
    payload_bytes: int = 160
    others: int = 0  # One-row transactions on another table, for each of ours.
    deleted: bool = False  # Each row is deleted in the transaction that inserts it.
    sampled: bool = False  # Each row has a trace context that asks for a span.


class Stage:
    """Owns both servers. Runs are one after the other.

    `distant`: production's shapes are wanted. `no_distance` then says why they cannot be had.
    """

    def __init__(self, programs, outrider, say, measured=True, distant=False):
        self.programs = programs
        self.outrider = outrider
        self.released = builds.released_path()
        self._say = say
        self._network = self.no_distance = self._data = None
        self.shape = LOOPBACK
        self.residents = Residents()
        if distant:
            warm_start()  # It may download, which cannot be done in the namespace.
            try:
                self._network = network.Network(programs)
            except OSError as error:
                self.no_distance = f"no network namespace with a TUN device; root may: {error}"
        self._use(self._new_postgres(self.shape))
        self.kafka = (DistantBroker if self._network else KafkaBroker)(
            log_append_time=True, heap="1g", measured=measured,
            settings={"log.segment.delete.delay.ms": "1000"})
        self._next_number = 1
        self._next_run = 1
        self.first = self.rows = self.payload_bytes = self.wal_bytes_per_row = 0
        self.end_lsn = None

    def _new_postgres(self, shape):
        settings = {"max_wal_size": "8GB", "checkpoint_timeout": "1h",
                    "max_slot_wal_keep_size": "-1",
                    "shared_buffers": f"{shape.shared_buffers_mb}MB"}
        if shape.postgres_major is None:
            cluster = PostgresCluster(settings=settings, start=False)
        else:
            with self.outside():  # It may download.
                cluster = cluster_with_wal2json(shape.postgres_major, settings=settings, start=False)
        if self._network:
            cluster.append_settings({"listen_addresses": "*"})
            with open(os.path.join(cluster.data_dir, "pg_hba.conf"), "a",
                      encoding="utf-8") as rules:
                rules.write("host all all samenet trust\n")
        cluster.start()
        create_tables(cluster)
        return cluster

    def _use(self, cluster):
        self.cluster, self._watch, self._data = cluster, cluster.connect(), None

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.residents.close()
        for server in (self.kafka, self.cluster):
            try:
                server.close()
            except subprocess.TimeoutExpired:  # Tried again at exit; the figures are worth more.
                self._say("a server takes long to end")
        if self._network:
            self._network.close()

    def outside(self):
        """A context in which the machine's own network is reached."""
        return self._network.outside() if self._network else contextlib.nullcontext()

    def take_shape(self, shape):
        """For the runs from now on; returns what is in the way, if so."""
        if shape.production and not self._network:
            return self.no_distance or "no distance was asked for"
        synced = self.shape.production
        if shape.server != self.shape.server:
            try:
                cluster = self._new_postgres(shape)
            except (OSError, RuntimeError) as error:
                return f"its PostgreSQL cannot be had: {str(error).splitlines()[0]}"
            self._watch.close()
            self.cluster.close()
            self._use(cluster)
            synced = False
        if shape.production != synced:
            self.cluster.set("fsync", "on" if shape.production else None)
        self.shape = shape
        return None

    # Rows -------------------------------------------------------------------------------------

    def write(self, data):
        """Write a data set, which the runs from now on read; returns what is in the way, if so."""
        if data == self._data:
            return None
        needed = data.rows * (data.payload_bytes + 1_000) * 4
        free = shutil.disk_usage(self.cluster.directory).free
        if free < needed:
            return f"{needed / 1e9:.0f} GB of disk are needed, {free / 1e9:.0f} are free"
        self.forget_rows()
        self._data = data
        run_receipts.create_slot(self.cluster, self.outrider, MASTER_SLOT, "auto")
        self.first, self.rows = self.take_numbers(data.rows), data.rows
        self.payload_bytes = data.payload_bytes
        began, before = time.monotonic(), self.cluster.current_lsn()
        if data.deleted:
            self.cluster.query(DELETE_AT_ONCE.format(table=TABLE))
        self._fill(data)
        if data.deleted:
            self.cluster.query(f"DROP TRIGGER delete_at_once ON {TABLE}")
        # Behind the last row, so that everybody sees that there is no more.
        self.cluster.query("SELECT pg_logical_emit_message(true, 'bench', 'end')")
        self.end_lsn = self.cluster.current_lsn()
        self.wal_bytes_per_row = int(self.cluster.scalar(
            "SELECT %s::pg_lsn - %s::pg_lsn", (self.end_lsn, before))) / data.rows
        self._say(f"{data.rows:,} rows written in {time.monotonic() - began:.0f} s")
        return None

    def drop_data(self):
        """Or its slot would keep all the log that a steady load writes."""
        if self._data:
            self.forget_rows()
            self._data = None

    def take_numbers(self, count):
        """Numbers for so many events; returns the first."""
        first = self._next_number
        self._next_number += count
        return first

    def _fill(self, data):
        last = self.first + data.rows - 1
        values = {"size": data.payload_bytes, "others": data.others,
                  "per_transaction": data.per_transaction, **more_of(data.sampled)}
        connection = self.cluster.connect()
        try:
            with connection.cursor() as cursor:
                cursor.execute("SET synchronous_commit = off; SET enable_seqscan = off;"
                               " SET plan_cache_mode = force_generic_plan")
                if data.per_transaction == 0:
                    cursor.execute(_AT_ONCE.format(first=self.first, last=last, **values))
                    return
                step = 50_000 // data.per_transaction * data.per_transaction
                for first in range(self.first, last + 1, step):
                    cursor.execute(_ONE_BY_ONE.format(first=first, last=min(last, first + step - 1),
                                                      **values))
        finally:
            connection.close()

    def forget_rows(self):
        for (name,) in self.cluster.query("SELECT slot_name FROM pg_replication_slots"):
            self._drop_slot(name)
        self.cluster.query("TRUNCATE outbox, orders")
        self.cluster.query("CHECKPOINT")

    # What a run gets --------------------------------------------------------------------------

    def environment(self, plugin, slot="", prefix=""):
        """The environment of a contestant's script: where everything is."""
        options = _PLUGIN_OPTIONS.get(plugin, {})
        host, production = network.far(self.shape.postgres_ms), self.shape.production
        brokers, role = self.kafka.bootstrap_servers, slot or self.cluster.superuser
        return {
            **clean_environment(),
            "BENCH_ROOT": ROOT, "BENCH_PROGRAMS": self.programs, "BENCH_OUTRIDER": self.outrider,
            "BENCH_RELEASED": self.released,
            "BENCH_ROWS_STAY": "no" if self._data and self._data.deleted else "yes",
            "BENCH_PG_BIN": self.cluster.bin_dir, "BENCH_HOST": host,
            "BENCH_PORT": str(self.cluster.port), "BENCH_USER": role,
            "BENCH_PASSWORD": self.cluster.password, "BENCH_DATABASE": "postgres",
            "BENCH_DSN": self.cluster.dsn(user=role, host=host), "BENCH_TABLE": TABLE,
            "BENCH_SLOT": slot,
            "BENCH_PUBLICATION": "outrider", "BENCH_PLAIN_BROKERS": brokers,
            "BENCH_BROKERS": self.kafka.address(self.shape.kafka_ms) if production else brokers,
            "BENCH_KAFKA_CA": self.kafka.authority.path if production else "",
            "BENCH_TOPIC_PREFIX": prefix, "BENCH_END_LSN": self.end_lsn or "0/0",
            "BENCH_FIRST": str(self.first), "BENCH_ROWS": str(self.rows),
            "BENCH_PAYLOAD_BYTES": str(self.payload_bytes),
            "BENCH_PLUGIN_OPTIONS": ", ".join(f"\"{name}\" '{value}'"
                                              for name, value in options.items()),
            "BENCH_PLUGIN_OPTION_LINES": "\n".join(f"{name}={value}"
                                                   for name, value in options.items()),
        }

    def run_name(self):
        """Names the slot of a new run, and the role by which its backends are found."""
        name = f"run_{self._next_run}"
        self._next_run += 1
        self.cluster.query(f"CREATE ROLE {name} LOGIN SUPERUSER")
        return name

    def slot(self, plugin, from_data, receipts):
        """A slot of its own for the next run: at the beginning of the data, or here.

        With the plugin `auto`, a copy keeps what `init` has chosen for the data's slot.
        """
        name = self.run_name()
        if from_data:
            if plugin == "auto":
                plugin = self.cluster.slot(MASTER_SLOT)["plugin"]
            self.cluster.query("SELECT pg_copy_logical_replication_slot(%s, %s, false, %s)",
                               (MASTER_SLOT, name, plugin))
            if receipts:
                run_receipts.copy(self.cluster, MASTER_SLOT, name)
        elif receipts:
            run_receipts.create_slot(self.cluster, self.outrider, name, plugin)
        else:
            self.cluster.query("SELECT pg_create_logical_replication_slot(%s, %s)", (name, plugin))
        return name

    def topics(self, slot, message_bytes=None):
        """(prefix, names) of new topics for a run, which share the shape's partitions."""
        prefix = f"{slot}."
        names = [prefix + event for event in EVENT_TYPES]
        config = {"max.message.bytes": message_bytes} if message_bytes else None
        for number, name in enumerate(names):
            share = (self.shape.partitions + number) // len(names)
            self.kafka.create_topics(name, partitions=share, config=config)
        # Until every partition has its log, which takes a while for a thousand.
        cleanup.wait_until(lambda: self._count(names, None) is not None, 60, "the partitions")
        return prefix, names

    def remove(self, slot, topics):
        """The next run must not pay for this one."""
        self._drop_slot(slot)
        self.kafka.delete_topics(*topics, missing_ok=True)
        if self.shape.production:
            self._wait_for_quiet_broker()

    def _wait_for_quiet_broker(self):
        deadline = time.monotonic() + 20
        while time.monotonic() < deadline:
            before = cpu_seconds(self.kafka.pid)
            time.sleep(0.2)
            if cpu_seconds(self.kafka.pid) - before <= 0.02:
                return

    def walsenders(self, slot):
        """Process ids of the server's side of the run: a contestant may make {slot}_more."""
        # Asked often, also beside a run: by a connection that is there already.
        with self._watch.cursor() as cursor:
            cursor.execute("SELECT active_pid FROM pg_replication_slots"
                           " WHERE slot_name IN (%s, %s) AND active_pid IS NOT NULL",
                           (slot, slot + "_more"))
            return [pid for (pid,) in cursor.fetchall()]

    def sessions(self, role):
        """{process id: whether it is a walsender} of all that the server runs for a role."""
        with self._watch.cursor() as cursor:
            cursor.execute("SELECT pid, backend_type = 'walsender' FROM pg_stat_get_activity(NULL)"
                           " WHERE usesysid = to_regrole(%s)", (role,))
            return dict(cursor.fetchall())

    def _drop_slot(self, name):
        def dropped():
            pids = self.walsenders(name)
            if pids:
                self.cluster.query("SELECT pg_terminate_backend(pid) FROM unnest(%s) AS pid",
                                   (pids,))
                return False
            self.cluster.query("SELECT pg_drop_replication_slot(slot_name)"
                               " FROM pg_replication_slots WHERE slot_name IN (%s, %s)",
                               (name, name + "_more"))
            return True

        cleanup.wait_until(dropped, 30, f"slot {name} to be free")
        run_receipts.forget(self.cluster, name)

    # Waiting and judging ----------------------------------------------------------------------

    def wait_streaming(self, run, slot, timeout_s=90):
        """Until the contestant reads its slot."""
        deadline = time.monotonic() + timeout_s
        while not self.walsenders(slot):
            run.check()
            if time.monotonic() > deadline:
                raise BrokenContestant(f"does not read its slot: {run.log_end()}")
            time.sleep(0.02)

    def wait_records(self, run, topics, count):
        """Until so many records are in the topics and no more come."""
        seen, moved_at = 0, time.monotonic()
        while True:
            now, there = time.monotonic(), self._count(topics, seen)
            if there != seen:
                seen, moved_at = there, now
            elif seen >= count and now - moved_at > SETTLED_S:
                return
            elif now - moved_at > STANDSTILL_S:
                raise BrokenContestant(f"stands still at {seen:,} of {count:,}: {run.log_end()}")
            run.check()
            # Asking costs the broker something, so not too often.
            time.sleep(0.25)

    def check_receipts(self, contestant, slot, rows, database="postgres"):
        """A figure of Outrider counts only if the run had the set-up that it claims."""
        if contestant.name.startswith(("outrider", "released")):
            due = rows if contestant.receipts else 0
            cleanup.wait_until(lambda: count_receipts(self.cluster, database, slot) == due, 30,
                               f"{due:,} receipts", 0.5)

    def _count(self, topics, seen):
        """Records in the topics; as many as before while a busy broker has no leader for one."""
        try:
            return self.kafka.count(*topics)
        except KafkaError:
            return seen

    def audit(self, first, count, topics):
        """Read everything back while the relay still runs; the findings, or BrokenContestant.

        Offsets count the marks of transactions too, so the last rows may still be on their way.
        """
        found = self.probe("audit", first, count, topics)
        while found["lost"]:
            time.sleep(1)
            before, found = found["arrived"], self.probe("audit", first, count, topics)
            if found["arrived"] == before:
                break
        return judged(found)

    def probe(self, what, first, count, topics, timeout_s=900, keys=KEYS, **settings):
        """Run the probe and return what it prints."""
        if self.shape.production:
            settings["writers"] = WRITERS_WITH_FSYNC
        names = {name.upper(): str(value) for name, value in settings.items()}
        done = subprocess.run(
            [os.path.join(self.programs, "probe"), what, str(first), str(count), str(keys),
             self.kafka.bootstrap_servers, *topics], capture_output=True, text=True, check=False,
            timeout=timeout_s, stdin=subprocess.DEVNULL,
            env={**os.environ, "OUTBOX_DSN": self.cluster.dsn(), **names})
        if done.returncode != 0:
            raise RuntimeError(f"the probe failed: {done.stderr.strip()}")
        return json.loads(done.stdout)


def judged(found):
    """No figure for a run that lost or disordered anything; repeated records are told, no more."""
    faults = [f"{found[name]:,} {name.replace('_', ' ')}"
              for name in ("lost", "foreign", "wrong_keys", "inversions") if found[name]]
    if faults:
        raise BrokenContestant("the audit found " + ", ".join(faults))
    return found
