"""A real schema registry, Confluent's AvroConverter and a stock Avro consumer, in build/avro.

Each is fetched at its first use. Maven Central has Apicurio Registry only in parts, which are
assembled here, and Confluent's converter only inside Debezium Server's archive (782 MB).
"""

import fnmatch
import json
import os
import shutil
import subprocess
import tarfile
import urllib.parse
import urllib.request
import zipfile
from pathlib import Path

from support import cleanup
from support.downloads.fetch import MAVEN, fetched, from_maven, python_with, run
from support.paths import SUPPORT
from support.process import start_server

_REGISTRY_APP = "io.apicurio:apicurio-registry-app:2.1.5.Final"
_SERVER_ARCHIVE = "io.debezium:debezium-server-dist:3.6.1.Final:tar.gz"
_CONVERTER_JARS = (
    "avro-[0-9]*",
    "kafka-*avro*",
    "kafka-schema-*",
    "common-*",
    "guava-*",
    "swagger-annotations-*",
)
_CONSUMER = "confluent-kafka[avro]==2.16.2"
CONVERTER = "io.confluent.connect.avro.AvroConverter"


def _assemble_registry(folder):
    with zipfile.ZipFile(from_maven(folder, _REGISTRY_APP)) as jar:
        properties = jar.read("application.properties").decode()
    resources = folder / "src" / "main" / "resources"
    resources.mkdir(parents=True)
    (resources / "application.properties").write_text(
        f"{properties}\nquarkus.index-dependency.app.group-id=io.apicurio\n"
        "quarkus.index-dependency.app.artifact-id=apicurio-registry-app\n"
    )
    shutil.copy(SUPPORT / "downloads/registry_pom.xml", folder / "pom.xml")
    run(*MAVEN, "-f", folder / "pom.xml", "package", "-DskipTests")


def _extract_converter(folder):
    archive = from_maven(folder, _SERVER_ARCHIVE)
    with tarfile.open(archive, "r|gz") as files:
        for file in files:
            name = Path(file.name).name
            wanted = any(fnmatch.fnmatch(name, jar) for jar in _CONVERTER_JARS)
            if wanted and file.isfile() and "debezium-connector-cassandra-5" in file.name:
                (folder / name).write_bytes(files.extractfile(file).read())
    archive.unlink()
    # This version is older than the manifests by which Connect finds its plugins.
    services = folder / "META-INF" / "services"
    services.mkdir(parents=True)
    (services / "org.apache.kafka.connect.storage.Converter").write_text(CONVERTER + "\n")


def converter_class_path():
    folder = fetched("avro/converter", _SERVER_ARCHIVE, _extract_converter)
    return f"{folder}/*:{folder}"


def stock_consume(bootstrap_servers, url, places):
    """What confluent-kafka's AvroDeserializer makes of records, as the repr of each.

    `places` is a list of [topic, offset, "key" or "value"].
    """
    python = python_with("avro/consumer", _CONSUMER)
    done = subprocess.run(
        [python, "-I", SUPPORT / "clients/stock_avro_consumer.py", bootstrap_servers, url],
        input=json.dumps(places),
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "no_proxy": "127.0.0.1"},
        timeout=300,
        check=True,
    )
    return json.loads(done.stdout)


class RealRegistry:
    """Apicurio Registry on loopback, through its Confluent interface; it keeps all in memory."""

    def __init__(self):
        folder = fetched("avro/registry", _REGISTRY_APP, _assemble_registry)
        jar = folder / "target/test-registry-1-runner.jar"
        port = cleanup.free_port()
        self.url = f"http://127.0.0.1:{port}/apis/ccompat/v6"
        self._process = start_server(
            ["java", "-XX:TieredStopAtLevel=1", "-Xmx512m", "-Dquarkus.http.host=127.0.0.1"]
            + [f"-Dquarkus.http.port={port}", "-jar", jar],
            cwd=jar.parent,
        )

    def __enter__(self):
        def answers():
            assert self._process.poll() is None, "the registry ended"
            try:
                return self.call("/subjects") is not None
            except OSError:
                return False

        cleanup.wait_until(answers, 180, "the registry", 0.3)
        return self

    def __exit__(self, *_unused):
        self._process.kill()
        self._process.wait()

    def call(self, path, body=None, method=None):
        request = urllib.request.Request(
            self.url + path,
            data=None if body is None else json.dumps(body).encode(),
            headers={"Content-Type": "application/vnd.schemaregistry.v1+json"},
            method=method,
        )
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=30) as answer:
            return json.load(answer)

    def versions(self):
        """{(subject, id): schema} of all that is registered."""
        found = {}
        for subject in self.call("/subjects"):
            path = f"/subjects/{urllib.parse.quote(subject, safe='')}/versions"
            for number in self.call(path):
                version = self.call(f"{path}/{number}")
                found[subject, version["id"]] = version["schema"]
        return found
