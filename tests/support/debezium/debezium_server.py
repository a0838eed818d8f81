"""The real Debezium Server, and files for it: from Maven Central, on conda-forge's Java.

Both go into build/debezium-server. The archive has about 780 MB, so only proofs and benchmarks use
it; `python -m support.debezium.debezium_server` fetches it.
"""

from pathlib import Path

from support import cleanup
from support.downloads import aws_tools
from support.downloads.fetch import fetched, from_conda, from_maven, run
from support.process import OwnedProcess, start_server
from support.rigs.relay import environment

# Maven Central has the connector of 3.8.0, but no archive of its Server.
VERSION = "3.6.1.Final"
_JAVA = "openjdk=25"


def settings(cluster, *, dbname="postgres", slot, publication, table="public.outbox"):
    """An application.properties but for its sink."""
    source = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": "127.0.0.1",
        "database.port": cluster.port,
        "database.user": cluster.superuser,
        "database.password": cluster.password,
        "database.dbname": dbname,
        "topic.prefix": "shop",
        "plugin.name": "pgoutput",
        "slot.name": slot,
        "publication.name": publication,
        "table.include.list": table,
        "snapshot.mode": "no_data",
        "offset.storage.file.filename": "offsets",
    }
    return {
        **{f"debezium.source.{key}": value for key, value in source.items()},
        "debezium.transforms": "outbox",
        "debezium.transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    }


def sink(kind, keys):
    own = {f"debezium.sink.{kind}.{key}": value for key, value in keys.items()}
    return {"debezium.sink.type": kind, **own}


def rabbitmq_sink(node, more=None):
    return sink(
        "rabbitmq", {"connection.host": node.host, "connection.port": node.port, **(more or {})}
    )


def sqs_sink(queue, more=None):
    own = {"queue.url": queue.url, "endpoint": queue.server.endpoint, "region": "eu-west-1"}
    return sink("sqs", {**own, **(more or {})})


def properties(keys):
    return "".join(f"{key}={value}\n" for key, value in keys.items())


def fetch():
    """The start of the command that runs it."""
    folder = fetched("debezium-server", f"{VERSION} {_JAVA}", _install)
    home = folder / "debezium-server"
    (runner,) = home.glob("debezium-server-*runner.jar")
    return [folder / "java/lib/jvm/bin/java", "-cp", f"{runner}:{home}/lib/*"]


def _install(folder):
    archive = from_maven(folder, f"io.debezium:debezium-server-dist:{VERSION}:tar.gz")
    run("tar", "-xzf", archive, "--exclude=debezium-server/connectors", cwd=folder)
    from_conda(folder / "java", _JAVA)
    archive.unlink()


class DebeziumServer(OwnedProcess):
    """Runs from its creation. `env` has to hold AWS's credentials where the sink needs some."""

    def __init__(self, keys, env=None, heap="2g"):
        directory = Path(cleanup.temporary_directory("outrider-debezium-server-"))
        own = {
            "quarkus.http.host": "127.0.0.1",
            "quarkus.http.port": cleanup.free_port(),
            "quarkus.log.level": "WARN",  # Or the SQS sink logs every record.
            "quarkus.log.console.json": "false",
        }
        (directory / "config").mkdir()
        (directory / "config/application.properties").write_text(properties({**keys, **own}))
        self.log_path = directory / "server.log"
        plain = {name: value for name, value in environment().items() if name[:4] != "AWS_"}
        self._process = start_server(
            [*fetch(), f"-Xmx{heap}", "-Duser.timezone=UTC", "io.debezium.server.Main"],
            self.log_path,
            cwd=directory,
            env={**plain, **aws_tools.no_identity(), **(env or {})},
        )
        self.pid = self._process.pid
        cleanup.at_exit(self.kill)

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.kill()


if __name__ == "__main__":
    fetch()
