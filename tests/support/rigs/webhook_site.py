"""A relay with the role, grants and file of `init --write-config`, and a webhook behind it.

An event's payload is its number, and its type is its topic.
"""

import collections
import contextlib
import itertools
import json
import subprocess
import time
from pathlib import Path

import yaml

from support.cleanup import wait_until
from support.clients.sql_rows import rows_of
from support.rigs.relay import Relay, binary, environment
from support.rigs.rig import first_appearances, merged
from support.servers.webhook_receiver import SECRET

PATIENCE_S = 60
_SECRETS = {"RELAY_PASSWORD": "unused", "WEBHOOK_SECRET": SECRET}
_sites = itertools.count(1)


def numbers_of(request):
    return [int(event.value) for event in request.events()]


def until(condition, what):
    return wait_until(condition, PATIENCE_S, what)


class WebhookSite:
    """`letters` replaces the section dead_letters that init wrote; `over` is laid over the rest."""

    SECTION = "webhook"

    def __init__(self, cluster, receiver, url=None, letters=None, over=None, sets=(), **webhook):
        self.cluster, self.receiver = cluster, receiver
        self.name = f"webhook_site_{next(_sites)}"
        self.keys = {}  # {number: key} of what was written.
        self.relay = Relay(env=self._environment())
        self._standbys = []
        cluster.create_database(self.name)
        self._session = cluster.connect(self.name)
        file = Path(self.relay.directory, "written.yaml")
        sets = [*self._sink_sets(url), "route.replacement=${routedByValue}", *sets]
        self.run_alone(
            *("init", "--apply", "--dsn", cluster.dsn(self.name), "--write-config", file),
            *("--slot", self.name, "--role", self.name),
            *(f"--set=pipelines.0.{each}" for each in sets),
        )
        written = yaml.load(file.read_text(), yaml.BaseLoader)
        self.pipeline = merged(written["pipelines"][0], {self.SECTION: webhook, **(over or {})})
        if letters is not None:
            self.pipeline["dead_letters"] = letters
        self.relay.config |= {**written, "version": 1, "pipelines": [self.pipeline]}

    def _sink_sets(self, url):
        return [f"webhook.url={url or self.receiver.url}", "webhook.secret=${env:WEBHOOK_SECRET}"]

    def _environment(self):
        return _SECRETS

    def close(self):
        for standby in self._standbys:
            standby.close()
        with contextlib.suppress(FileNotFoundError):
            print(self.relay.log_text()[-3000:])
        self.relay.close()
        self._session.close()
        until(lambda: not (self.cluster.slot(self.name) or {}).get("active"), "a free slot")
        self.cluster.drop_database(self.name)
        self.cluster.query(f"DROP ROLE {self.name}")

    def start(self, wait_ready=True):
        self.start_relay(self.relay, wait_ready)
        return self

    def start_standby(self, wait_ready=True):
        standby = Relay(env=self._environment())
        self._standbys.append(standby)
        standby.config["pipelines"] = self.relay.config["pipelines"]
        self.start_relay(standby, wait_ready)
        return standby

    @staticmethod
    def start_relay(relay, wait_ready=True):
        relay.write_config()
        relay.start(wait_ready, PATIENCE_S)

    def command(self, *words, code=0):
        self.relay.write_config()
        return self.run_alone(*words, "-c", self.relay.config_path, code=code)

    @staticmethod
    def run_alone(*words, code=0):
        env = environment() | _SECRETS
        done = subprocess.run(
            [binary(), *words], capture_output=True, text=True, timeout=300, env=env
        )
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done.stdout + done.stderr

    # Events -----------------------------------------------------------------------------------

    def sql(self, text, *values):
        with self._session.cursor() as cursor:
            cursor.execute(text, values or None)
            return rows_of(cursor)

    def write(self, *keys, topic="sound"):
        """One transaction with an event for each key; returns their numbers."""
        fresh = dict(enumerate(map(str, keys), len(self.keys) + 1))
        self.keys |= fresh
        self.sql(
            "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
            " SELECT %s, key, %s, to_jsonb(n) FROM unnest(%s, %s) AS each (n, key)",
            *(topic, topic, list(fresh), list(fresh.values())),
        )
        return list(fresh)

    def beside_others(self, condition, what):
        """Waits while another key gets ten events a second."""

        def step():
            assert self.relay.running(), self.relay.log_text()
            self.write("other")
            return condition()

        return wait_until(step, PATIENCE_S, what, 0.1)

    def keep_writing(self, seconds, *keys, topic="sound"):
        for key in itertools.islice(itertools.cycle(keys), round(10 * seconds)):
            self.write(key, topic=topic)
            time.sleep(0.1)

    def id_of(self, number):
        return self.sql("SELECT id::text FROM outbox WHERE payload = to_jsonb(%s)", number)[0][0]

    def arrived(self):
        return first_appearances(int(event.value) for event in self.receiver.accepted())

    def attempts_at(self, number):
        return [each for each in self.receiver.requests if number in numbers_of(each)]

    def letters(self, column="code"):
        """{number: that column} of the dead letters that do not only follow a parked key."""
        return dict(
            self.sql(
                f"SELECT convert_from(payload, 'UTF8')::int, {column} FROM outrider.dead_letters"
                " WHERE reason <> 'key_parked'"
            )
        )

    def assert_all_arrive_in_order(self, but=()):
        wanted = [number for number in self.keys if number not in but]
        until(lambda: set(self.arrived()) >= set(wanted), "every event")
        assert self._by_key(self.arrived()) == self._by_key(wanted)
        self.relay.wait_ready(PATIENCE_S)

    def _by_key(self, numbers):
        by_key = collections.defaultdict(list)
        for number in numbers:
            by_key[self.keys[number]].append(number)
        return by_key

    # The relay --------------------------------------------------------------------------------

    def status(self):
        return json.loads(self.relay.get("/status", PATIENCE_S)[1])["pipelines"][0]

    def wait_not_ready(self, word=""):
        def says_so():
            assert self.relay.running(), self.relay.log_text()
            answers = self.relay.get("/livez")[0] != 0
            return answers and not (status := self.status())["ready"] and word in status["reason"]

        until(says_so, f"not to be ready, for {word!r}")

    def wait_slot_released(self):
        """Until the slot has passed everything that was written so far."""
        ((end,),) = self.sql("SELECT pg_current_wal_flush_lsn()")
        passed = (
            "SELECT 1 FROM pg_replication_slots WHERE slot_name = %s AND confirmed_flush_lsn >= %s"
        )
        until(lambda: self.sql(passed, self.name, end), "the slot to advance")
