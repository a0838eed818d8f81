"""The library changes nothing of its host's, and the host's libraries and locale change no byte."""

import contextlib
import ctypes.util
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

from support.downloads.fetch import run
from support.rigs import hostile_libraries
from support.rigs.embedded_site import HANDLER, EmbeddedSite, built, service, to_kafka
from support.rigs.relay import EXIT_OK, binary, environment
from support.rigs.webhook_site import PATIENCE_S, until
from support.servers.webhook_receiver import SECRET, WebhookReceiver

LIBRARY = "lib/liboutrider-embedded.so"
#: The guide names these as shared with the service.
SHARED = {"libpq", "librdkafka", "libcurl", "libcrypto", "libssl", "libpcre2-8", "libyaml-cpp"}
SHARED |= {"libprometheus-cpp-core", "libmicrohttpd"}
OF_THE_TOOLCHAIN = r"lib(c|m|dl|rt|pthread|stdc\+\+|gcc_s)|ld-linux.*"

ROWS = """
INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, price, weight, amount) VALUES
  (%(topic)s, 'Jürgen', %(topic)s, '{"total": 49.9, "pieces": 1234567}', 49.9, 0.25, 1234567.89),
  (%(topic)s, 'ÄÖÜ', %(topic)s, '{"total": -1.5e-7, "pieces": 1000}', -1.5e-7, 1e10, 0.01),
  (%(topic)s, '1234.5', %(topic)s, '{"total": 1234.5, "note": "größer"}', 1e300, 3.5, -1000)
"""
ROW_COUNT = 3
PGOUTPUT = "source.plugin=pgoutput"  # Debezium's router needs it.
_ROUTER = {
    "type": "io.debezium.transforms.outbox.EventRouter",
    "table.field.event.key": "aggregate_id",
    "route.by.field": "event_type",
    "route.topic.replacement": "${routedByValue}",
    "table.expand.json.payload": "true",
    "table.fields.additional.placement": "price:envelope,weight:envelope,amount:envelope,"
    "price:header:p,weight:header:w,amount:header:a",
}
_CONNECTOR = {
    "topic.prefix": "shop",
    "decimal.handling.mode": "double",
    "extended.headers.enabled": "false",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
    "transforms": "outbox",
    **{f"transforms.outbox.{name}": value for name, value in _ROUTER.items()},
}
ROUTERS = {
    "native": {},
    "debezium": {
        "outbox": {"tables": ["public.outbox"]},
        "route": {"router": "debezium"},
        "debezium": {"properties": _CONNECTOR},
    },
}


@pytest.fixture(scope="module")
def hostile(tmp_path_factory):
    return hostile_libraries.build_for(built(LIBRARY), tmp_path_factory.mktemp("hostile"))


@pytest.fixture(scope="module")
def german_host(tmp_path_factory, hostile):
    """The variables that give a process a German locale, the hostile libraries and mimalloc."""
    locales = tmp_path_factory.mktemp("locales")
    run("localedef", "-i", "de_DE", "-f", "UTF-8", locales / "de_DE.UTF-8")
    preloaded = f"{hostile} {ctypes.util.find_library('mimalloc')}"
    return {"LOCPATH": str(locales), "LC_ALL": "de_DE.UTF-8", "LD_PRELOAD": preloaded}


@pytest.fixture
def site(postgres, kafka):
    with contextlib.closing(EmbeddedSite(postgres, [*to_kafka(kafka), PGOUTPUT])) as made:
        made.sql("ALTER TABLE outbox ADD price float8, ADD weight float4, ADD amount numeric(12,2)")
        yield made


@contextlib.contextmanager
def hosting(site, pipelines, folder, env):
    """Runs the German service during the block, and checks what it has to say afterwards."""
    site.relay.config["pipelines"] = pipelines
    site.relay.write_config()
    with service("german_service", site.relay.config_path, folder, env=env) as process:
        yield process
        output, _errors = process.communicate(timeout=PATIENCE_S)
    assert (process.returncode, output) == (EXIT_OK, "")
    before = (folder / "before").read_text()
    assert before.startswith("numbers 49,9 1.234,5\n")
    assert (folder / "in_handler").read_text() == before
    assert (folder / "after").read_text() == before


def await_handled(process, folder):
    def lines():
        assert process.poll() is None
        found = (folder / "events").read_bytes() if (folder / "events").exists() else b""
        return found.count(b"\n") >= ROW_COUNT and found.splitlines()

    return sorted(until(lines, "the handler to get all events"))


def lines_of(records):
    fields = ((each.topic.encode(), each.key, each.value, each.headers_raw) for each in records)
    return sorted(map(b"\t".join, fields))


@pytest.mark.parametrize("router", ROUTERS)
def test_a_german_host_gets_the_daemons_bytes(site, kafka, consumer, german_host, tmp_path, router):
    hosted = [
        site.another_pipeline(name, [*sink, PGOUTPUT]) | ROUTERS[router]
        for name, sink in (("handled", HANDLER), ("produced", to_kafka(kafka)))
    ]
    site.pipeline |= ROUTERS[router]
    with site.cluster.connect(site.name) as session:
        session.cursor().execute(ROWS, {"topic": site.name})
    site.start()
    of_daemon = lines_of(consumer.read_until(site.name, ROW_COUNT))
    assert site.relay.stop() == EXIT_OK
    if router == "debezium":
        assert b'"price":49.9,"weight":0.25,"amount":1234567.89' in b"".join(of_daemon)

    with hosting(site, hosted, tmp_path, german_host) as process:
        assert await_handled(process, tmp_path) == of_daemon
        assert lines_of(consumer.read_until(site.name, 2 * ROW_COUNT)) == sorted(2 * of_daemon)
    samples = re.findall(r"^[^#].*", (tmp_path / "metrics").read_text(), re.MULTILINE)
    assert any(float(sample.rpartition(" ")[2]) % 1 for sample in samples)
    assert all(float(bound) >= 0 for bound in re.findall(r'\ble="(.*?)"', "".join(samples)))


def threads_that_take(pid, number):
    def takes(thread):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has just ended.
            blocked = re.search(r"SigBlk:\s*(\w+)", (thread / "status").read_text())[1]
            return not int(blocked, 16) >> (number - 1) & 1
        return False

    return [each.joinpath("comm").read_text() for each in filter(takes, _of(pid, "task"))]


def inheritable_descriptors(pid):
    """Those that a child would keep after exec(), apart from the standard three.

    An older librdkafka wakes its threads by pipes, and an older libcurl by unnamed Unix sockets.
    These are left out: they lead nowhere, and we cannot reach them.
    """
    found = set()
    for descriptor in _of(pid, "fd"):
        with contextlib.suppress(FileNotFoundError):  # It has just been closed.
            info = Path(f"/proc/{pid}/fdinfo/{descriptor.name}").read_text()
            flags = int(re.search(r"flags:\s*(\d+)", info)[1], 8)
            if int(descriptor.name) > 2 and not flags & os.O_CLOEXEC:
                found.add(os.readlink(descriptor))
    unix = map(str.split, Path(f"/proc/{pid}/net/unix").read_text().splitlines()[1:])
    unnamed = {f"socket:[{row[6]}]" for row in unix if len(row) == 7}
    return {each for each in found - unnamed if not each.startswith("pipe:")}


def _of(pid, part):
    return list(Path(f"/proc/{pid}/{part}").iterdir())


def test_the_hosts_signals_and_children_are_its_own(site, consumer, german_host, tmp_path):
    with contextlib.closing(WebhookReceiver()) as receiver:
        hook = [f"webhook.url={receiver.url}", "webhook.secret=${env:WEBHOOK_SECRET}"]
        others = [site.another_pipeline("handled", HANDLER), site.another_pipeline("posted", hook)]
        site.write(*range(ROW_COUNT), topic=site.name)
        env = german_host | {"WEBHOOK_SECRET": SECRET}
        with hosting(site, [site.pipeline, *others], tmp_path, env) as process:
            await_handled(process, tmp_path)
            consumer.wait_for(site.name, ROW_COUNT)
            until(lambda: len(receiver.accepted()) == ROW_COUNT, "the webhook's events")
            assert "libmimalloc" in Path(f"/proc/{process.pid}/maps").read_text()
            for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGPIPE):
                assert threads_that_take(process.pid, number) == ["german_service\n"] * 2
                process.send_signal(number)
            until(site.relay.ready, "the relay to be ready in spite of the signals")
            inherited = inheritable_descriptors(process.pid)
            assert {each for each in inherited if str(tmp_path) not in each} == set()


def test_the_hostile_libraries_stop_a_program_that_reaches_them(site, hostile):
    """The daemon uses the system's fmt and mimalloc."""
    env = {**environment(), "RELAY_PASSWORD": "unused", "LD_PRELOAD": str(hostile)}
    command = [binary(), "run", "-c", site.relay.config_path]
    done = subprocess.run(command, env=env, timeout=PATIENCE_S, check=False)
    assert done.returncode == hostile_libraries.TRAPPED_EXIT_CODE


def test_the_library_exports_only_its_api():
    exported = hostile_libraries.symbols_of(built(LIBRARY), "-DC", "--defined-only")
    api = r"outrider::EmbeddedRelay::[\w~=]+(\[abi:\w+\])?\(.*"
    assert "outrider::EmbeddedRelay::stop()" in exported
    assert [name for name in exported if not re.fullmatch(api, name)] == []


def test_the_library_needs_only_what_the_guide_names():
    needed = hostile_libraries.needed_by(built(LIBRARY))
    assert "libpq" in needed
    assert {name for name in needed - SHARED if not re.fullmatch(OF_THE_TOOLCHAIN, name)} == set()
    imported = hostile_libraries.symbols_of(built(LIBRARY), "-DC", "--undefined-only")
    assert [name for name in imported if re.search(r"\b(spdlog|fmt|rapidjson)::", name)] == []
