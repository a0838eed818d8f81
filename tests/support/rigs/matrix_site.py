"""A set-up of the matrix on real servers: its roles, its file, its application and its consumer.

The database gives PUBLIC nothing, so whatever the relay's role may do comes from `init`. The
superuser's connection is used for `init` and `teardown`, and for the test's own observations.
"""

import collections
import json
import re
import shlex

import yaml

from support.cleanup import wait_until
from support.clients.consumer import Consumer
from support.rigs.control import socket_in
from support.rigs.matrix_schedule import Schedule
from support.rigs.matrix_setups import TIME_ZONES
from support.rigs.matrix_tables import Layout, quoted
from support.rigs.neighbours import outrider
from support.rigs.rig import Rig, merged
from support.servers.pgbouncer import PgBouncer

PATIENCE_S = 90
SHORT_RETENTION_MS = 1_000
LONG_RETENTION_MS = 30 * 86_400_000
#: No sink takes a control character in a topic's name.
_ILLEGAL_TOPIC = "no\ttopic"
#: These are about the whole file unless the test names a pipeline.
_OF_ALL_PIPELINES = ("init", "check-config", "doctor", "reload", "restart", "log-level")

Event = collections.namedtuple("Event", "table key is_ordered")


class KafkaDestination:
    """Gives Kafka the interface of the other sinks' destinations, with a read_committed reader."""

    def __init__(self, broker):
        self._broker = broker
        self._consumer = Consumer(broker.bootstrap_servers, read_committed=True)
        self._taken = set()

    def section(self, _topic):
        topics = {"create": True, "partitions": 1, "replication_factor": 1}
        return {"kafka": {"bootstrap_servers": self._broker.bootstrap_servers, "topics": topics}}

    def declare(self, topic):
        self._broker.create_topics(topic, partitions=3)

    def take(self, topic):
        records = {(topic, one.partition, one.offset): one for one in self._consumer.read(topic)}
        new = [record for place, record in records.items() if place not in self._taken]
        self._taken.update(records)
        return new

    def delete(self, topic):
        self._broker.delete_topics(topic)


class Site(Rig):
    """Nothing of Outrider is in the database until install() is called."""

    runs_init = True

    def __init__(self, cluster, destination, setup):
        self.setup = setup
        self.layout = Layout(setup)
        self.destination = destination
        self.tables = self.layout.tables[:1]
        self.commands_run = set()
        self.events = {}
        self.due = collections.Counter()
        self._received = []
        self._server_log_start = len(cluster.log_text())
        env = getattr(destination, "env", {})
        super().__init__(cluster, None, table=None, tell=True, env=env)
        self._env = env
        self.role, self.owner, self.app = (
            f"{name}-{self.slot}" if setup.names == "quoted" else f"{name.lower()}_{self.slot}"
            for name in ("Relay", "Owner", "App")
        )
        self._pooler = PgBouncer(cluster, [self.role]) if setup.connection == "pooler" else None
        self._create_application()
        self.schedule = None if setup.second == "one_pipeline" else Schedule(self)
        socket_in(self.relay)
        self.configure(self._settings())
        self.use_source(setup.source)

    def _open_sink(self, _create_topic, _partitions):
        self.destination.declare(self.topic)
        return {"bootstrap_servers": None, "sink": self.destination.section(self.topic)}

    def close(self):
        super().close()
        if self._pooler:
            self._pooler.close()
        if self.schedule:
            self.schedule.close()
        self.destination.delete(self.topic)

    # The database -------------------------------------------------------------------------------

    def _create_application(self):
        owner, app = quoted(self.owner), quoted(self.app)
        zone = TIME_ZONES[self.setup.zone]
        self.sql(
            f"CREATE ROLE {owner}; CREATE ROLE {app};"
            f" ALTER DATABASE {self.dbname} OWNER TO {owner}; ALTER SCHEMA public OWNER TO {owner};"
            f" ALTER DATABASE {self.dbname} SET timezone = '{zone}'; SET timezone = '{zone}';"
            f" REVOKE ALL ON DATABASE {self.dbname} FROM PUBLIC;"
            " REVOKE ALL ON SCHEMA public FROM PUBLIC"
        )
        self.sql_as(self.owner, "CREATE TABLE public.orders (id int PRIMARY KEY)")
        if self.setup.creator == "migration":
            self.sql_as(self.owner, self.layout.migration(self.tables[0]))

    def sql_as(self, role, statements):
        """In one transaction."""
        return self.sql(f"SET LOCAL ROLE {quoted(role)}; {statements}")

    def dsn(self, role=None):
        """Through the pooler, if the set-up has one."""
        dsn = self.cluster.dsn(self.dbname, role)
        port = self._pooler.port if self._pooler else self.cluster.port
        return dsn.replace(f"port={self.cluster.port}", f"port={port}")

    def denials(self):
        """What the server has refused for lack of a privilege."""
        lines = self.cluster.log_text()[self._server_log_start :].splitlines()
        return [line for line in lines if "permission denied" in line or "must be " in line]

    # The configuration --------------------------------------------------------------------------

    def configure(self, over):
        """Lays `over` over the pipeline in the file. None removes an option."""

        def without_none(options):
            return {
                name: without_none(value) if isinstance(value, dict) else value
                for name, value in options.items()
                if value is not None
            }

        self.pipeline = without_none(merged(self.pipeline, over))
        self.relay.config["pipelines"] = [self.pipeline]
        if self.schedule:
            self.schedule.pipeline["source"]["dsn"] = self.pipeline["source"]["dsn"]
            self.relay.config["pipelines"].append(self.schedule.pipeline)
        self.relay.write_config()

    def follow_hints(self, text):
        """Puts each option that `text` proposes into the file. Returns whether there was one."""
        pipelines = {each["name"]: each for each in self.relay.config["pipelines"]}
        flags = re.findall(r"--set ('[^']*'|\S+)", text)
        for flag in flags:
            path, value = shlex.split(flag)[0].split("=", 1)
            _, name, *sections, option = path.split(".")
            options = pipelines[name]
            for section in sections:
                options = options.setdefault(section, {})
            options[option] = yaml.safe_load(value)
            if option == "due_column" and "source.polling.due_zone" in text:
                options["due_zone"] = TIME_ZONES[self.setup.zone]
        self.relay.write_config()
        return bool(flags)

    def sink_section(self, topic):
        """A slow machine must not make the relay send again."""
        sink = self.setup.sink
        patient = "confirm_timeout_ms" if sink == "rabbitmq" else "timeout_ms"
        section = self.destination.section(topic)
        return section if sink == "kafka" else merged(section, {sink: {patient: 120_000}})

    def _settings(self):
        setup, columns = self.setup, self.layout.columns
        settings = {
            "source": {"create_slot": None, "create_publication": None},
            "outbox": {"tables": [self.layout.entry]},
            "route": {"topic": None, "replacement": "${routedByValue}"},
            "dead_letters": {"on_poison": setup.on_poison, "max_attempts": 1},
            "delivery": {"guarantee": setup.guarantee},
            "cleanup": {"time_column": columns["time"]},
        }
        if setup.names == "quoted":
            settings["outbox"]["columns"] = {name: columns[name] for name in ("id", "aggregate_id")}
        if setup.receipts == "no_receipts":
            settings["delivery"]["receipts"] = "off"
        if setup.cleanup != "no_cleanup":
            settings["cleanup"] |= {"method": setup.cleanup, "retention_ms": SHORT_RETENTION_MS}
        return settings | ({} if setup.sink == "kafka" else self.sink_section(self.topic))

    def use_source(self, source):
        """A stream needs a direct source.dsn, so there only the other connections are pooled."""
        polls = source == "polling"
        pooled = self.dsn(self.role) if self._pooler and not polls else None
        self.configure(
            {
                "source": {
                    "dsn": self.dsn(self.role)
                    if polls
                    else self.cluster.dsn(self.dbname, self.role),
                    "mode": "polling" if polls else "wal",
                    "plugin": source if source in ("wal2json", "pgoutput") else None,
                    "snapshot": "initial" if source == "snapshot" else None,
                    "polling": {"interval_ms": 50, "hold_max_ms": 120_000} if polls else None,
                },
                "dead_letters": {"dsn": pooled},
                "delivery": {"checkpoint_dsn": None if self.setup.sink == "kafka" else pooled},
            }
        )

    # Commands -----------------------------------------------------------------------------------

    def run(self, command, *flags, code=0):
        """The finished `outrider COMMAND` on this file, which has to end with `code`."""
        self.commands_run.add(command)
        if self.schedule and command not in _OF_ALL_PIPELINES and "--pipeline" not in flags:
            flags = (*flags, "--pipeline", self.pipeline["name"])
        words = [*command.split(), *flags, "-c", self.relay.config_path]
        return outrider(*words, code=code, env=self._env)

    def json(self, command, *flags, code=0):
        done = self.run(command, *flags, "--json", code=code)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def init(self, *flags, code=0):
        return self.run(
            "init", "--apply", "--dsn", self.dsn(), "--role", self.role, *flags, code=code
        )

    def install(self):
        """All the runs of `init` that the file calls for."""
        setup = self.setup
        # With a clean-up of whole partitions, init has to choose that shape by itself.
        partitioned = (setup.creator, setup.shape) == (
            "init",
            "range",
        ) and not setup.ends_partitions
        helpers = ["--with", "outbox_table_partitioned"] if partitioned else []
        if self.schedule and helpers:
            self.init("--app-role", self.app, "--pipeline", self.pipeline["name"], *helpers)
            helpers = []
        done = self.init("--app-role", self.app, *helpers)
        if "dsn" in self.pipeline["dead_letters"]:
            self.init("--only", "dead_letters")
        if "checkpoint_dsn" in self.pipeline["delivery"]:
            self.init("--only", "checkpoints")
        return done

    def doctor(self, code=0):
        """{number: check} of those that neither pass nor are skipped; the first pipeline's wins."""
        reports = self.json("doctor", "--topic", self.topic, code=code)
        assert len(reports) == len(self.relay.config["pipelines"])
        return {
            check["number"]: check
            for report in reversed(reports)
            for check in report["checks"]
            if check["verdict"] in ("warn", "fail")
        }

    def start(self, **options):
        self.commands_run.add("run")
        return super().start(timeout_s=PATIENCE_S, **options)

    # Events -------------------------------------------------------------------------------------

    def write(self, count, time=None, keys=20, is_ordered=True):
        """Commits so many events, 50 to a transaction. Each payload is the event's number."""
        statements = []
        for _ in range(count):
            number = len(self.events)
            table = self.tables[number % len(self.tables)]
            self.events[number] = event = Event(table, f"k{number // 2 % keys}", is_ordered)
            self.due[number] = 1
            statements.append(self.layout.insert(table, number, event.key, self.topic, time))
        for start in range(0, count, 50):
            self.sql_as(self.app, "; ".join(statements[start : start + 50]))
        return len(self.events) - 1

    def write_poison(self):
        """Returns the number of an event with a key of its own, which is not due."""
        number = len(self.events)
        self.events[number] = event = Event(self.tables[-1], f"poison{number}", False)
        self.sql_as(self.app, self.layout.insert(event.table, number, event.key, _ILLEGAL_TOPIC))
        return number

    def received(self):
        self._received += [int(message.value) for message in self.destination.take(self.topic)]
        return collections.Counter(self._received)

    def expect_arrival(self):
        """The consumer gets each event as often as it is due, and those of a key in order."""
        try:
            wait_until(lambda: self.received() >= self.due, PATIENCE_S, "the events", 0.1)
        except TimeoutError:
            absent = sorted(self.due - self.received())
            raise AssertionError(
                f"{len(absent)} events did not arrive, first {absent[:5]};"
                f" /readyz: {self.relay.get('/readyz')}"
            ) from None
        surplus = collections.Counter(self._received) - self.due
        assert not surplus, f"{surplus.total()} messages too many, of {sorted(surplus)[:5]}"
        latest = {}
        for number in dict.fromkeys(self._received):
            event = self.events[number]
            if event.is_ordered:
                assert latest.get(event, -1) < number, f"{latest[event]} overtook {number}"
                latest[event] = number
