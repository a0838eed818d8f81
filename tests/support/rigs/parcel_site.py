"""docs/examples/parcel-service as two processes, between PostgreSQL and Redis, and their faults."""

import collections
import contextlib
import json
import random
import subprocess
from pathlib import Path

import psycopg2
import yaml

from support import cleanup
from support.packaging.client_project import run
from support.paths import CHECKOUT
from support.process import OwnedProcess
from support.proofs import wait_caught_up
from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK, binary, environment
from support.rigs.rotated_password import RotatedPassword
from support.servers.postgres_cluster import PostgresCluster
from support.servers.redis_server import RedisServer

SOURCE = CHECKOUT / "docs/examples/parcel-service"
STREAM = "outbox.event.ParcelScanned"
SLOT = "outrider"
PATIENCE_S = 120
PARCELS = [f"p{number}" for number in range(300)]
PARCELS_PER_REQUEST = 20
# Shorter than the defaults, so that a brief freeze costs the slot, and a brief hang is noticed.
SHORT_TIMEOUTS = ["source.wal_sender_timeout_ms=2000", "handler.timeout_ms=1000"]


class Service(OwnedProcess):
    """One process of the example, with its own copy of the relay's file."""

    def __init__(self, program, config, *arguments):
        folder = Path(cleanup.temporary_directory("outrider-parcels-"))
        file = folder / "outrider.yaml"
        file.write_text(yaml.safe_dump(config | {"control": {"socket": f"{folder}/socket"}}))
        self.file, self.health_port = file, cleanup.free_port()
        self._command = [str(word) for word in (program, file, *arguments, self.health_port)]
        self.log_path, self._answers = folder / "log", folder / "answers"
        self._requests = 0

    def start(self):
        with self.log_path.open("ab") as log, self._answers.open("wb") as answers:
            self._process = subprocess.Popen(
                cleanup.with_death_signal(self._command),
                stdin=subprocess.PIPE,
                stdout=answers,
                stderr=log,
                bufsize=0,
                env=environment(),
            )
        self._requests = 0

    def kill(self):
        super().kill()
        self._process.stdin.close()

    def stop(self):
        self._process.terminate()
        code = self._process.wait(PATIENCE_S)
        self._process.stdin.close()
        return code

    def request(self, depot, parcels):
        self._process.stdin.write(f"{depot} {' '.join(parcels)}\n".encode())
        self._requests += 1

    def is_idle(self):
        return self._answers.read_text().count("\n") == self._requests

    def failed_requests(self):
        return self._answers.read_text().count("failed")

    def has_port(self, port):
        """Whether it owns the TCP connection that comes from this port."""
        files = set()
        for descriptor in Path(f"/proc/{self._process.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                files.add(descriptor.readlink().name)
        rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
        return any(
            row[1].endswith(f":{port:04X}") and f"socket:[{row[9]}]" in files for row in rows
        )


class ParcelSite:
    """Set up as the example's README says. What `stack` holds ends with it."""

    def __init__(self, stack, programs, seed, sets=SHORT_TIMEOUTS):
        # The number of requests depends on timing, so they must not use up the faults' dice.
        self.dice, self._parcel_dice = random.Random(seed), random.Random(seed)
        self.redis = stack.enter_context(RedisServer())
        self.server = stack.enter_context(PostgresCluster(dead_letters=False))
        self.server.psql("CREATE ROLE app LOGIN;" + (SOURCE / "schema.sql").read_text())
        file = Path(cleanup.temporary_directory("outrider-parcels-"), "outrider.yaml")
        run(
            *(binary(), "init", "--dsn", self.server.dsn(), "--with", "emit", "--app-role", "app"),
            *("--apply", "--write-config", file, "--set=pipelines.0.handler.batch_events_max=100"),
            *(f"--set=pipelines.0.{each}" for each in sets),
            env=environment(),
        )
        config = yaml.safe_load(file.read_text())
        self.password = RotatedPassword(self.server, "outrider_relay")
        self.password.use_in(config["pipelines"][0])
        arguments = (self.server.dsn(user="app"), "127.0.0.1", self.redis.port)
        self.services = [Service(program, config, *arguments) for program in programs]
        for service in self.services:
            service.start()
            stack.callback(service.kill)

    def logs(self):
        return "".join(service.log_text() for service in self.services)

    def until(self, condition, what):
        def holds():
            for service in self.services:
                assert service.running(), f"a service has ended:\n{service.log_text()[-3000:]}"
            return condition()

        try:
            return cleanup.wait_until(holds, PATIENCE_S, what, 0.05)
        except TimeoutError as error:
            ends = "\n\n".join(service.log_text()[-3000:] for service in self.services)
            raise AssertionError(f"{error}\n{ends}") from None

    # Events -----------------------------------------------------------------------------------

    def scan(self, events):
        """Asks both services for at least so many events, and does not wait for them."""
        for number in range(0, events, PARCELS_PER_REQUEST):
            service = self.services[number // PARCELS_PER_REQUEST % len(self.services)]
            service.request("hub", self._parcel_dice.sample(PARCELS, PARCELS_PER_REQUEST))

    def wait_for_answers(self):
        self.until(lambda: all(map(Service.is_idle, self.services)), "the requests' answers")

    def committed(self):
        return self.server.observe("SELECT coalesce(sum(scans), 0)::int FROM parcels")[0][0]

    def scan_until_entries_arrive(self, events):
        """Returns while events are on their way, so that the next fault meets some."""
        before = self.redis.call("XLEN", STREAM)
        self.scan(events)
        self.until(lambda: self.redis.call("XLEN", STREAM) > before, "new entries")

    def active(self):
        """The service that holds the slot."""
        sql = (
            "SELECT client_port FROM pg_stat_replication"
            " JOIN pg_replication_slots ON active_pid = pid WHERE slot_name = %s"
        )

        def holder():
            ports = [port for (port,) in self.server.observe(sql, (SLOT,))]
            return [each for each in self.services if any(map(each.has_port, ports))]

        return self.until(holder, "a service to hold the slot")[0]

    def judge(self):
        """Compares the stream with the service's own table, and returns (events, repeats)."""
        self.wait_for_answers()
        counts = dict(self.server.query("SELECT id, scans FROM parcels"))
        # A recovery sends rows that the slot has passed, so the slot's position is not enough.
        wait_caught_up(self.server, SLOT, PATIENCE_S)
        with contextlib.suppress(TimeoutError):
            cleanup.wait_until(lambda: len(self._ids()) >= sum(counts.values()), 60, "all", 1)

        entries, first, scans = self.redis.entries(STREAM), {}, collections.defaultdict(list)
        for entry in entries:
            if entry["id"] not in first:
                scans[entry["key"]].append(json.loads(entry["payload"])["scans"])
            assert first.setdefault(entry["id"], entry) == entry, "a repeat differs"
        wanted = {parcel: list(range(1, count + 1)) for parcel, count in counts.items()}
        lost = sum(len(set(wanted[parcel]) - set(scans[parcel])) for parcel in wanted)
        assert lost == 0, f"{lost} events are lost"
        for parcel in scans:
            assert scans[parcel] == wanted.get(parcel), f"{parcel} came as {scans[parcel]}"
        assert self.server.scalar("SELECT count(*) FROM outrider.dead_letters") == 0
        return len(first), len(entries) - len(first)

    def _ids(self):
        return {entry["id"] for entry in self.redis.entries(STREAM)}

    # Faults -----------------------------------------------------------------------------------

    def kill_the_active_service(self):
        service = self.active()
        service.kill()
        service.start()

    def kill_both_services(self):
        for service in self.services:
            service.kill()
        for service in self.services:
            service.start()

    def stop_the_active_service(self):
        service = self.active()
        assert service.stop() in (EXIT_OK, EXIT_DUPLICATES_POSSIBLE), service.log_text()[-3000:]
        service.start()

    def freeze_until_the_standby_takes_over(self):
        service = self.active()
        service.freeze()
        self.until(lambda: self.active() is not service, "the standby to take over")
        service.thaw()

    def drop_the_slot(self):
        def dropped():
            where = f"FROM pg_replication_slots WHERE slot_name = '{SLOT}'"
            self.server.query(f"SELECT pg_terminate_backend(active_pid, 5000) {where} AND active")
            with contextlib.suppress(psycopg2.errors.ObjectInUse):
                return self.server.query(f"SELECT pg_drop_replication_slot(slot_name) {where}")
            return False

        self.until(dropped, "the slot to be dropped")

    def lose_the_slot(self):
        """Redis refuses meanwhile, so that the slot takes events with it that were not sent."""
        with self.redis_out_of_memory():
            self.scan(PARCELS_PER_REQUEST)
            self.wait_for_answers()
            self.drop_the_slot()

    def restart_the_database(self):
        self.server.restart(self.dice.choice(["fast", "immediate"]))

    def kill_redis(self):
        self.redis.kill()
        self.redis.start()

    def let_redis_refuse_entries(self):
        with self.redis_out_of_memory():
            self._scan_until_the_log_has("events wait for Redis: OOM")

    def let_redis_stop_syncing(self):
        """The handler has to notice that at its next connection, and to refuse."""
        self.redis.call("CONFIG", "SET", "appendfsync", "no")
        self.redis.call("CLIENT", "KILL", "TYPE", "normal")
        self._scan_until_the_log_has("set its appendfsync to always")
        self.redis.call("CONFIG", "SET", "appendfsync", "always")

    def freeze_redis(self):
        """The handlers hang for longer than the relay's timeout, and then reach their own."""
        self.redis.freeze()
        self._scan_until_the_log_has("events wait for Redis: Resource temporarily unavailable")
        self.redis.thaw()

    def _scan_until_the_log_has(self, words):
        before = self.logs().count(words)
        self.scan(PARCELS_PER_REQUEST)
        self.until(lambda: self.logs().count(words) > before, f"{words!r} in a log")

    @contextlib.contextmanager
    def redis_out_of_memory(self):
        self.redis.call("CONFIG", "SET", "maxmemory", "1")
        yield
        self.redis.call("CONFIG", "SET", "maxmemory", "0")
