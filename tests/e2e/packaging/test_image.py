"""buildah builds the Dockerfile's last stage, and that image delivers an event.

The package is that of the binary under test, given as the manual's `--build-context package=DIR`.
A debootstrap root stands in for the base image, so nothing is pulled.
"""

import json
import os
import shutil
import signal
import socket
import struct
from pathlib import Path

import pytest

from support import cleanup
from support.downloads.fetch import run
from support.packaging import clean_root, deploy_files
from support.packaging.buildah import Buildah
from support.packaging.debian_package import DebianPackage
from support.process import start_server
from support.servers.postgres_cluster import PostgresCluster

IMAGE = "localhost/outrider"
USER = 10001

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(
        not (clean_root.possible() and shutil.which("buildah")),
        reason="needs root, debootstrap and buildah",
    ),
]


@pytest.fixture
def buildah(tmp_path):
    """A storage that has the image."""
    builder = Buildah()
    steps = deploy_files.instructions(deploy_files.read(deploy_files.DOCKERFILE))
    base = [rest for name, rest in steps if name == "FROM"][-1]
    builder.import_root(clean_root.make(), f"docker.io/library/{base}")
    package = DebianPackage(str(tmp_path / "package"))
    builder.build(deploy_files.DOCKERFILE, IMAGE, package=Path(package.path).parent)
    return builder


def mounts(folder, pipeline):
    """The options that mount a configuration, and `folder`/run for its control socket."""
    config = {"version": 1, "control": {"socket": "/run/outrider/control.sock"}}
    (folder / "outrider.yaml").write_text(json.dumps({**config, "pipelines": [pipeline]}))
    (folder / "outrider.yaml").chmod(0o644)
    (folder / "run").mkdir()
    os.chown(folder / "run", USER, USER)
    return [
        f"--volume={folder}/outrider.yaml:/etc/outrider/outrider.yaml:ro",
        f"--volume={folder}/run:/run/outrider",
    ]


def listener_of(path):
    """(pid, uid, gid) of the process behind a Unix socket."""
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(path))
        return struct.unpack("3i", client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))


def test_the_built_image_delivers_an_event(buildah, kafka, consumer, topic):
    folder = Path(cleanup.temporary_directory("outrider-image-"))
    image, container = buildah.settings(IMAGE), buildah.create(IMAGE)
    with PostgresCluster(dead_letters=False) as postgres:
        pipeline = {
            "name": "shop",
            "source": {"dsn": postgres.dsn("postgres", "outrider_relay")},
            "route": {"topic": topic},
            "kafka": {"bootstrap_servers": kafka.bootstrap_servers, "topics": {"create": True}},
        }
        # The image would listen on every address of this machine.
        loopback = f"--env=OUTRIDER_HTTP__LISTEN=127.0.0.1:{cleanup.free_port()}"
        options = [*mounts(folder, pipeline), loopback]

        def outrider(*words):
            return buildah.command(container, [*image["Entrypoint"], *words], *options)

        run(*outrider("init", "--apply", "--with", "emit", "--dsn", postgres.dsn()))
        event_id = postgres.scalar("SELECT outrider.emit('OrderPlaced', 17, '[4990]')::text")
        relay = start_server(outrider(*image["Cmd"]), folder / "log", signal.SIGTERM)
        try:
            (record,) = consumer.read_until(topic, 1)
            assert (record.key, record.value) == (b"17", b"[4990]")
            assert record.header("id").decode() == event_id
            pid, *owner = listener_of(folder / "run/control.sock")
            assert owner == [USER, USER]
            os.kill(pid, signal.Signals[image["StopSignal"]])
            assert relay.wait(60) == 0
        finally:
            relay.terminate()
            print((folder / "log").read_text())
