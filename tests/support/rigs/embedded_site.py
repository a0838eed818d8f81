"""A database and a file of `init` for any sink, and the services that embed a relay."""

import contextlib
import os
import subprocess
from pathlib import Path

import yaml

from support import cleanup
from support.rigs.relay import binary, environment
from support.rigs.webhook_site import WebhookSite

HANDLER = ["handler.batch_events_max=1"]


def to_kafka(broker):
    return [
        f"kafka.bootstrap_servers={broker.bootstrap_servers}",
        "kafka.topics.create=true",
        "kafka.topics.replication_factor=1",
    ]


def built(path):
    """A file of the build that has the services. TEST_EMBEDDED_BUILD names a sanitized one."""
    return Path(os.environ.get("TEST_EMBEDDED_BUILD") or Path(binary()).parents[2], path)


@contextlib.contextmanager
def service(name, *arguments, env=None, **streams):
    """Runs a program of tests/e2e/embedded, with pipes for its standard input and output."""
    command = cleanup.with_death_signal([str(built(f"tests/e2e/{name}")), *map(str, arguments)])
    variables = {**environment(), "RELAY_PASSWORD": "unused", **(env or {})}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=variables, **pipes, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


class EmbeddedSite(WebhookSite):
    """`sink` has init's options for the first pipeline, which is named as the site."""

    def __init__(self, cluster, sink):
        self._sink = sink
        self.SECTION = sink[0].partition(".")[0]
        super().__init__(cluster, None)
        self.pipeline["name"] = self.name
        self.relay.write_config()

    def _sink_sets(self, _url):
        return self._sink

    def another_pipeline(self, name, sink):
        """Prepares a further slot for the same table, and returns its pipeline."""
        file = Path(self.relay.directory, f"{name}.yaml")
        sets = [*sink, "route.replacement=${routedByValue}", "source.snapshot=never"]
        self.run_alone(
            *("init", "--apply", "--dsn", self.cluster.dsn(self.name), "--write-config", file),
            *("--slot", f"{self.name}_{name}", "--role", self.name),
            *(f"--set=pipelines.0.{each}" for each in sets),
        )
        return yaml.load(file.read_text(), yaml.BaseLoader)["pipelines"][0] | {"name": name}

    def sessions(self):
        """How many connections of a relay the server has, those that hold a slot among them."""
        query = "SELECT count(*) FROM pg_stat_activity WHERE usename = %s"
        return self.cluster.scalar(query, (self.name,))

    def assert_complete_and_in_order(self, numbers):
        """`numbers` are first appearances."""
        assert self._by_key(numbers) == self._by_key(self.keys)
