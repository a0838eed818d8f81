"""The relay under test on the librdkafka that the packages carry, and the bundling of it.

`./dev test shipped` runs all Kafka-facing tests on it; `./dev prove portable` checks a release.
"""

import ctypes
import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from support.clients.consumer import Consumer
from support.downloads import shipped_librdkafka
from support.rigs.relay import EXIT_OK, ROOT, binary, environment
from support.rigs.rig import first_appearances

PACKAGING = Path(ROOT, "packaging")
TIMEOUT_S = 120


def version(program, variables):
    """(standard output, {library: version})"""
    done = subprocess.run(
        [program, "--version"], capture_output=True, text=True, check=True, env=variables
    )
    return done.stdout, dict(line.split(" ", 1) for line in done.stderr.splitlines())


def is_current(librdkafka):
    return tuple(map(int, librdkafka.split(".")[:2])) >= (2, 14)


def test_version_names_the_libraries_and_keeps_its_one_line():
    text, libraries = version(binary(), environment())
    assert re.fullmatch(r"outrider \d+\.\d+\.\d+\S*\n", text)
    library = ctypes.CDLL("librdkafka.so.1")
    library.rd_kafka_version_str.restype = ctypes.c_char_p
    assert libraries["librdkafka"] == library.rd_kafka_version_str().decode()
    assert libraries["libpq"] == "{}.{}".format(
        *divmod(ctypes.CDLL("libpq.so.5").PQlibVersion(), 10_000)
    )
    assert re.fullmatch(r"\d\.\d+\.\d+", libraries["OpenSSL"])
    assert "aws-c-auth" in libraries
    assert re.fullmatch(r"\d\.\d+\.\d+", libraries["rabbitmq-c"])
    assert re.fullmatch(r"\d\.\d+\.\d+", libraries["nats.c"])


def test_version_names_the_library_that_is_loaded_not_the_one_built_against():
    _text, libraries = version(binary(), shipped_librdkafka.environment())
    assert is_current(libraries["librdkafka"]) and "libcurl" in libraries, libraries


@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once"])
def test_a_killed_relay_loses_nothing(rig, guarantee):
    r = rig(over={"delivery": {"guarantee": guarantee}}, env=shipped_librdkafka.environment())
    r.start(timeout_s=TIMEOUT_S).singles(500)
    assert "shipped-librdkafka" in Path(f"/proc/{r.relay.pid}/maps").read_text()
    r.consumer.wait_for(r.topic, 1, TIMEOUT_S)
    r.relay.kill()
    r.singles(500, start=501)
    r.start(timeout_s=TIMEOUT_S).wait_confirmed(TIMEOUT_S)
    assert r.relay.stop() == EXIT_OK
    reader = Consumer(r.kafka.bootstrap_servers, read_committed=True)
    seen = [int(record.value) for record in reader.read_until(r.topic, 1000)]
    assert (seen if guarantee == "exactly_once" else first_appearances(seen)) == [*range(1, 1001)]


@pytest.fixture(scope="module")
def bundle(tmp_path_factory):
    """Of the binary under test with the shipped librdkafka, moved after it was made."""
    variables = {**os.environ, **shipped_librdkafka.environment(), "PYTHONDONTWRITEBYTECODE": "1"}
    made = tmp_path_factory.mktemp("bundle") / "made"
    for command in (["bundle.py", binary(), made], ["sbom.py", binary(), "1.2.3", made]):
        subprocess.run([PACKAGING / command[0], *command[1:]], check=True, env=variables)
    return made.rename(made.with_name("moved elsewhere"))


def test_a_bundle_runs_wherever_it_is_put(bundle, tmp_path):
    (tmp_path / "link").symlink_to(bundle / "bin" / "outrider")
    for program in (bundle / "bin" / "outrider", tmp_path / "link"):
        assert is_current(version(program, {})[1]["librdkafka"])


def test_a_bundle_relays_and_loads_its_own_kerberos_plugin(bundle, rig):
    r = rig().start(program=bundle / "bin" / "outrider", timeout_s=TIMEOUT_S)
    r.insert("1")
    r.expect([1], TIMEOUT_S)
    maps = Path(f"/proc/{r.relay.pid}/maps").read_text()
    assert f"{bundle}/lib/outrider/sasl2/libgssapiv2.so" in maps


def test_no_library_reads_from_the_build_folder(bundle):
    libraries = bundle / "lib" / "outrider"
    for path in libraries.rglob("*.so*"):
        content = path.read_bytes()
        for folder in (b"shipped-librdkafka", b"conda-env", b"placehold_placehold"):
            assert folder not in content, path
    assert b'OPENSSLDIR: "/usr/lib/outrider/ssl"\0' in (libraries / "libcrypto.so.3").read_bytes()
    assert b"/etc/gss/mech\0" in (libraries / "libgssapi_krb5.so.2").read_bytes()


def test_sbom_and_notices_cover_the_bundled_libraries(bundle):
    packages = json.loads((bundle / "outrider.spdx.json").read_text())["packages"]
    bundled = {p["name"]: p for p in packages if p.get("supplier") == "Organization: conda-forge"}
    assert {"openssl", "libcurl", "cyrus-sasl", "krb5"} <= set(bundled)
    (librdkafka,) = (p for p in packages if p["name"] == "librdkafka")
    bundled["librdkafka"] = librdkafka
    loaded = version(bundle / "bin" / "outrider", {})[1]["librdkafka"]
    # The SBOM also has Debian's revision.
    assert re.sub(r"-\w+", "", librdkafka["versionInfo"]) == loaded
    merges = not shipped_librdkafka.IS_STOCK
    assert loaded.endswith("+merge") == merges
    assert ("merges Produce requests" in librdkafka.get("sourceInfo", "")) == merges
    assert librdkafka["licenseDeclared"] == "BSD-2-Clause"
    notices = (bundle / "THIRD-PARTY-NOTICES.txt").read_text()
    for name, package in bundled.items():
        assert f"\n{name} {package['versionInfo']}\n" in notices
    # The second is the licence of code that librdkafka contains.
    assert "Magnus Edenhill" in notices and "LICENSE.snappy" in notices
