"""A database and a relay that have only what `outrider init --write-config` gives them."""

import contextlib
import json
import pathlib
import subprocess

from support import cleanup
from support.clients.sql_rows import rows_of
from support.rigs.relay import binary, environment

TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class Starter:
    """The slot, the topic and the relay's role are all called `name`."""

    def __init__(self, cluster, database, kafka, name):
        self.cluster, self.database, self.kafka, self.name = cluster, database, kafka, name
        self.app = f"{name}_app"
        self.app_url = f"postgresql://{cluster.host}:{cluster.port}/{database}?user={self.app}"
        self.file = pathlib.Path(cleanup.temporary_directory("outrider-starter-"), "outrider.yaml")
        self._environment = {**environment(), "RELAY_PASSWORD": "unused"}
        self._relay = None
        self.sql(f"CREATE ROLE {self.app} LOGIN")

    def sql(self, text, *values):
        return self.cluster.query(text, values or None, self.database)

    def as_app(self, text, *values):
        session = self.cluster.connect(self.database, user=self.app)
        with contextlib.closing(session), session.cursor() as cursor:
            cursor.execute(text, values or None)
            return rows_of(cursor)

    def run(self, *words, code=0, program=None):
        """`code` is the exit code to insist on, or None for any."""
        done = subprocess.run(
            [program or binary(), *map(str, words)],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=180,
            env=self._environment,
            check=False,
        )
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done

    def command(self, *words, code=0):
        return self.run(*words, "-c", self.file, code=code)

    def init(self, *flags, **options):
        return self.run(
            *("init", "--apply", "--dsn", self.cluster.dsn(self.database), "--slot", self.name),
            *("--role", self.name, "--app-role", self.app, "--write-config", self.file),
            *("--bootstrap-servers", self.kafka.bootstrap_servers, "--set", "http.listen="),
            *("--set", f"pipelines.0.route.topic={self.name}", *flags),
            **options,
        )

    def doctor(self, number, *flags):
        checks = json.loads(self.command("doctor", "--json", *flags, code=None).stdout)["checks"]
        return next(check for check in checks if check["number"] == number)

    def start(self, **variables):
        self._relay = subprocess.Popen(
            [binary(), "run", "-c", self.file],
            env=self._environment | variables,
            preexec_fn=cleanup.child_setup(),
        )

    def close(self):
        if self._relay:
            self._relay.kill()
            self._relay.wait(60)
        roles = (self.name, self.app)
        for (role,) in self.sql("SELECT rolname FROM pg_roles WHERE rolname IN %s", roles):
            self.sql(f"DROP OWNED BY {role}; DROP ROLE {role}")
