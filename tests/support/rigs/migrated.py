"""A team's database, whose owner is no superuser and changes it only by migrations."""

import contextlib
import json
import os
import re
import subprocess

from support.cleanup import wait_until
from support.clients.sql_rows import rows_of
from support.paths import CHECKOUT
from support.rigs.control import socket_in
from support.rigs.installation import count_receipts
from support.rigs.neighbours import outrider
from support.rigs.relay import binary, environment
from support.rigs.rig import Rig

OWNER = "team_owner"
POLLING = {"source": {"mode": "polling", "polling": {"interval_ms": 100}}}


def guide_block(heading, language):
    """The first block in that language under a heading of the guide."""
    guide = (CHECKOUT / "docs/guides/migration-tools.md").read_text()
    return re.search(rf"# {heading}\n.*?```{language}\n(.*?)```", guide, re.S).group(1)


def ensure_role(cluster, role):
    if not cluster.query("SELECT FROM pg_roles WHERE rolname = %s", (role,)):
        cluster.query(f"CREATE ROLE {role} LOGIN")


class Team(Rig):
    """The relay's role does not exist before the second step, unless another team shares it."""

    runs_init = True

    def __init__(self, cluster, kafka, over=None, role=None):
        super().__init__(cluster, kafka, table=None, tell=True, over=over)
        self.role = role or f"relay_{self.dbname}"
        self.pipeline["source"]["dsn"] = self.dsn(self.role)
        socket_in(self.relay)
        ensure_role(cluster, OWNER)
        self.sql(f"ALTER DATABASE {self.dbname} OWNER TO {OWNER}")
        self.notices = ""

    def dsn(self, user=None):
        return self.cluster.dsn(self.dbname, user)

    def run(self, *words, code=0):
        return outrider(*words, "-c", self.relay.config_path, code=code)

    def migration(self, *flags):
        return self.run("init", "--migration", "--role", self.role, *flags).stdout

    def migrate(self, sql):
        """Runs it as the owner, in one transaction."""
        connection = self.cluster.connect(self.dbname, OWNER, autocommit=False)
        with contextlib.closing(connection), connection, connection.cursor() as cursor:
            cursor.execute(sql)
            self.notices = "".join(connection.notices)
            return rows_of(cursor)

    def complete(self, *flags, program=None):
        """The second step. Returns the purposes of what it had to do."""
        words = ["init", "--apply", "--dsn", self.dsn(), "--role", self.role, *flags]
        told = self.tool(program or binary(), *words, "-c", self.relay.config_path)
        return re.findall(r"^  (.*) \.\.\. ", told, re.M)

    def tool(self, *command, cwd=None, **variables):
        path = f"{self.cluster.bin_dir}:{os.environ['PATH']}"
        env = {**environment(), "PATH": path, **variables}
        done = subprocess.run(
            command, capture_output=True, text=True, cwd=cwd, env=env, timeout=180, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def schema(self):
        dump = self.tool("pg_dump", "--schema-only", "--no-owner", self.dsn())
        return re.sub(r"(?m)^(--|\\).*\n", "", dump).replace(self.slot + '"', 'SLOT"')

    def failures(self):
        checks = json.loads(self.run("doctor", "--json", code=None).stdout)["checks"]
        return [check for check in checks if check["verdict"] == "fail"]

    def write(self, number):
        self.migrate(
            "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
            f" VALUES ('order', 'k', 'made', '{number}')"
        )

    def assert_delivers_with_receipts(self):
        assert self.failures() == []
        self.write(1)
        self.start().expect([1])
        wait_until(lambda: count_receipts(self.cluster, self.dbname, self.slot), 60, "a receipt")

    def assert_recovers_a_lost_slot(self):
        self.assert_delivers_with_receipts()
        assert self.relay.stop() == 0
        self.drop_slot()
        self.write(2)
        self.start().relay.wait_for_log("the recovery is complete")
        self.write(3)
        self.expect([1, 2, 3])
