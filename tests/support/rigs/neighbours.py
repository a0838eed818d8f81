"""Others who use the database: a native subscriber, and commands run as a DBA would run them."""

import re
import subprocess

from support.cleanup import wait_until
from support.rigs.relay import binary, environment


def outrider(*words, code=0, env=None):
    """The finished command; insists on the exit code unless that is None."""
    done = subprocess.run(
        [binary(), *map(str, words)],
        capture_output=True,
        text=True,
        timeout=180,
        env={**environment(), **(env or {})},
        stdin=subprocess.DEVNULL,
        check=False,
    )
    assert code in (None, done.returncode), done.stdout + done.stderr
    return done


def printed_sql(output, topic):
    """The statements that init printed under a topic, such as "Subscribers", also as comments."""
    text = re.sub(r"^-- ", "", output, flags=re.M)
    paragraphs = [each for each in text.split("\n\n") if each.startswith(f"{topic}: ")]
    assert paragraphs, f"init says nothing of {topic}:\n{output}"
    return "\n".join(re.findall(r"^    (.*;)$", paragraphs[-1], flags=re.M))


class Subscriber:
    """A database of the same cluster that subscribes to a publication of `source`."""

    def __init__(self, cluster, source, publication, schema=""):
        self.cluster = cluster
        self.source = source
        self.name = f"{source}_copy"
        self._log_start = len(cluster.log_text())
        cluster.create_database(self.name)
        marks = "CREATE TABLE marks (number serial PRIMARY KEY)"
        cluster.psql(marks, source)
        self.run(f"{marks}; {schema}")
        cluster.psql(f"CREATE PUBLICATION everything {publication}", source)
        # Within one cluster, CREATE SUBSCRIPTION would wait for itself if it made the slot.
        cluster.psql(
            f"SELECT pg_create_logical_replication_slot('{self.name}', 'pgoutput')", source
        )
        self.run(
            f"CREATE SUBSCRIPTION {self.name} CONNECTION '{cluster.dsn(source)}'"
            " PUBLICATION everything WITH (create_slot = false)"
        )
        self.catch_up()

    def run(self, sql):
        return self.cluster.psql(sql, self.name)

    def errors(self):
        """What the subscription's workers have logged as errors."""
        log = self.cluster.log_text()[self._log_start :]
        return re.findall(r"ERROR: .*(?:logical replication|duplicate key|relation).*", log)

    def catch_up(self):
        """Returns when all that is committed has been applied, without an error."""
        mark = self.cluster.scalar(
            "INSERT INTO marks DEFAULT VALUES RETURNING number", dbname=self.source
        )
        applied = (
            f"SELECT EXISTS (SELECT FROM marks WHERE number = {mark})"
            " AND NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubstate NOT IN ('r', 's'))"
        )

        def arrived():
            assert not self.errors(), self.errors()
            return self.cluster.scalar(applied, dbname=self.name)

        wait_until(arrived, 120, "the subscriber to catch up", 0.1)

    def refresh(self):
        """Begins to copy the tables that are new in the publication."""
        self.run(f"ALTER SUBSCRIPTION {self.name} REFRESH PUBLICATION")
        self.catch_up()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.run(f"DROP SUBSCRIPTION {self.name}")
        self.cluster.drop_database(self.name)
