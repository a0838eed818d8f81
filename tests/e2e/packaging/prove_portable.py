"""The release runs on a clean host: the tarball over TLS and SCRAM, the .deb as an upgrade.

Makes the release with ./dev package, unless OUTRIDER_RELEASE names a folder that holds one. The
short form checks its files, resolves a crash, recovers a lost slot, and sends to the other sinks.
The long form needs root rights and debootstrap.
"""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from support import audit, cleanup
from support.clients.workload import Workload
from support.downloads import released, shipped_librdkafka
from support.downloads.fetch import conda_installer
from support.packaging import clean_root, packaged_failures, packaged_sinks
from support.packaging.portable_build import dev_in_turn
from support.proofs import audit_topics, say, stop_cleanly, wait_caught_up
from support.rigs.relay import EXIT_CONFIGURATION, ROOT, Relay, pipeline
from support.servers.kafka_broker import KafkaBroker
from support.servers.postgres_cluster import PostgresCluster
from support.servers.secure_kafka import SecureKafka
from support.servers.secure_postgres import SecurePostgres

EVENTS = 1_000
GLIBC_MAX = (2, 28)
NOBODY = 65534
TIMEOUT_S = 120
GLIBC = re.compile(r"(ld-linux.*|lib(c|dl|m|pthread|resolv|rt|nss_\w+))\.so\.\d+")
CA_BUNDLES = {
    "RHEL": "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "SUSE": "etc/ssl/ca-bundle.pem",
}


@pytest.mark.full
def prove(short):
    release = _release()
    _check_files(release)
    if short:
        return
    assert clean_root.possible(), "the long form needs root rights and debootstrap"
    root = Path(clean_root.make())
    _tarball_relays(release, root)
    packaged_sinks.check_root(root, "/opt/any where/bin/outrider", NOBODY, NOBODY)
    _rpm_installs(release, root)
    _deb_upgrades(release, Path(clean_root.make()))


def _output(*command, **more):
    return subprocess.check_output(command, text=True, **more)


def _one(folder, pattern):
    (path,) = Path(folder).glob(pattern)
    return path


def _release():
    if folder := os.environ.get("OUTRIDER_RELEASE"):
        return Path(folder).resolve()
    assert conda_installer(), "the portable build needs micromamba or conda"
    folder = cleanup.temporary_directory("outrider-release-")
    dev_in_turn("package", folder)
    return Path(folder)


def _unpack(release, folder):
    folder.mkdir(parents=True)
    tarball = _one(release, "outrider-*-linux-*.tar.gz")
    _output("tar", "-xzf", tarball, "--strip-components=1", "-C", folder)
    return folder


def _programs(prefix):
    """{path below the prefix: digest} of the binary and its libraries."""
    paths = [prefix / "bin/outrider", *(prefix / "lib/outrider").rglob("*.so*")]
    return {p.relative_to(prefix): hashlib.sha256(p.read_bytes()).hexdigest() for p in paths}


# The files ----------------------------------------------------------------------------------------


def _check_files(release):
    _output("sha256sum", "--strict", "-c", "SHA256SUMS", cwd=release)
    work = Path(cleanup.temporary_directory("outrider-portable-"))
    prefix = _unpack(release, work / "tarball")
    programs = _programs(prefix)
    _output("dpkg-deb", "-x", _one(release, "outrider_*.deb"), work / "deb")
    assert _programs(work / "deb/usr") == programs
    rpm = _one(release, "outrider-[0-9]*.rpm")
    listed = _output("rpm", "-qp", "--qf", "[%{FILENAMES} %{FILEDIGESTS}\n]", rpm).splitlines()
    assert {f"/usr/{path} {digest}" for path, digest in programs.items()} <= set(listed)
    size = _one(release, "outrider-*-linux-*.tar.gz").stat().st_size / 1e6
    say(f"tarball ({size:.0f} MB), .deb and .rpm hold the same {len(programs)} binaries")
    assert ".so" not in _output("rpm", "-qp", "--provides", rpm)
    for name in re.findall(r"^\S+?\.so[.\d]*", _output("rpm", "-qp", "--requires", rpm), re.M):
        assert GLIBC.fullmatch(name), f"the .rpm requires {name}"

    newest = (0, 0)
    for path in programs:
        versions = re.findall(r"GLIBC_(\d+)\.(\d+)", _output("objdump", "-T", prefix / path))
        newest = max([newest, *(tuple(map(int, version)) for version in versions)])
        content = (prefix / path).read_bytes()
        assert os.fsencode(ROOT) + b"/" not in content, f"{path} names the build folder"
        assert b"placehold_placehold" not in content, f"{path} names conda's build folder"
    say("the newest glibc that a symbol needs: {}.{}; no file names the checkout".format(*newest))
    assert (2, 17) <= newest <= GLIBC_MAX
    _check_hardening(prefix, programs)
    _check_libraries(prefix, programs)
    _check_failures(release, prefix / "bin/outrider")
    packaged_sinks.check_program(prefix / "bin/outrider")


def _check_failures(release, program):
    resolved = packaged_failures.check_crash(program, release)
    assert re.search(r"src/service/daemon/application\.cc:[1-9]", resolved), (
        f"no lines:\n{resolved}"
    )
    with PostgresCluster() as postgres, KafkaBroker() as kafka:
        packaged_failures.check_lost_slot(program, postgres, kafka)


def _check_hardening(prefix, programs):
    _output(Path(ROOT, "packaging/hardening.py"), prefix / "bin/outrider")
    for archive in ("librabbitmq.a", "libnats.a"):
        symbols = _output("nm", Path(ROOT, "build/conda-env/lib", archive))
        assert "__stack_chk_fail" in symbols and "printf_chk" in symbols, archive
    lazy = {path.name for path in programs if "NOW" not in _output("readelf", "-d", prefix / path)}
    assert lazy <= {"libgcc_s.so.1", "libstdc++.so.6"}, lazy
    say(f"the binary is hardened; conda-forge builds {sorted(lazy)} without full RELRO")


def _check_libraries(prefix, programs):
    """By the loader and the C library of 2.28 itself, with every symbol bound at once."""
    sysroot = _one(Path(ROOT, "build/conda-env"), "*-conda-linux-gnu/sysroot/lib64")
    command = [_one(sysroot, "ld-2.28.so"), "--library-path", sysroot, prefix / "bin/outrider"]
    told = _output(*command, "--version", stderr=subprocess.STDOUT, env={"LD_BIND_NOW": "1"})
    say("--version: " + ", ".join(told.splitlines()))
    versions = dict(line.split(" ", 1) for line in told.splitlines())
    assert versions["glibc"] == "2.28" and versions["aws-c-auth"][0].isdigit()
    assert tuple(map(int, versions["librdkafka"].split(".")[:2])) >= (2, 14)

    documents = prefix / "share/doc/outrider"
    own, *others = json.loads((documents / "outrider.spdx.json").read_text())["packages"]
    assert own["checksums"][0]["checksumValue"] == programs[Path("bin/outrider")]
    listed = {p["name"]: p["versionInfo"] for p in others}
    assert re.sub(r"-\w+", "", listed["librdkafka"]) == versions["librdkafka"]
    assert versions["librdkafka"].endswith("+merge") != shipped_librdkafka.IS_STOCK
    assert listed.get("librabbitmq", "").startswith(versions["rabbitmq-c"] + "-"), (
        "no RabbitMQ sink"
    )
    assert listed.get("nats.c", "").startswith(versions["nats.c"] + "-"), "no NATS sink"
    assert "spdlog" in listed, "its headers are compiled in"
    notices = (documents / "THIRD-PARTY-NOTICES.txt").read_text()
    assert all(f"\n{p['name']} {p['versionInfo']}\n" in notices for p in others)
    assert "Alan Antonuk" in notices, "rabbitmq-c's copyright is missing"
    say(f"SBOM and notices: {len(others)} packages")


# Relaying -----------------------------------------------------------------------------------------


def _launcher(relay, root, program, config, user, shared=None):
    """A program for Relay.start() that runs `program` in the root, on the relay's ports."""
    gid = clean_root.run(str(root), "id", "-g", user).stdout.strip()
    as_user = ["setpriv", f"--reuid={user}", f"--regid={gid}", "--clear-groups", "--no-new-privs"]
    command = clean_root.inside(str(root), *as_user, program, "run", "-c", config, shared=shared)
    path = Path(relay.directory, "launcher")
    path.write_text(f"#!/bin/sh\nexec {shlex.join(command)}\n")
    path.chmod(0o755)
    return path


def _relay_events(postgres, kafka, relay, workload, title):
    workload.run(EVENTS)
    wait_caught_up(postgres, "outrider", TIMEOUT_S, relay)
    loaded = set(
        re.findall(r" (/.*\.so[.\d]*)$", Path(f"/proc/{relay.pid}/maps").read_text(), re.M)
    )
    stop_cleanly(relay)
    audit_topics(
        postgres,
        kafka.bootstrap_servers,
        ["events"],
        title=title,
        topic_of=audit.one_topic("events"),
    )
    return {path for path in loaded if not GLIBC.fullmatch(os.path.basename(path))}


def _tarball_relays(release, root):
    ours = re.findall(
        r"lib(?:rdkafka|pq|curl|sasl2|spdlog|fmt|yaml-cpp|mimalloc|microhttpd|aws|rabbitmq)\S*",
        clean_root.run(str(root), "ldconfig", "-p").stdout,
    )
    assert not ours, f"the root is not clean: {ours}"
    _unpack(release, root / "opt/any where")
    with SecureKafka() as kafka, SecurePostgres(kafka.authority) as postgres:
        workload = Workload(postgres)
        login = kafka.login("SCRAM-SHA-512", ssl_ca_location=None)
        dsn = postgres.encrypted_dsn("postgres", sslrootcert="system")
        with Relay(pipeline(dsn, login["bootstrap_servers"], topic="events", kafka=login)) as relay:
            shutil.copyfile(relay.config_path, root / "opt/relay.yaml")
            program = _launcher(
                relay, root, "/opt/any where/bin/outrider", "/opt/relay.yaml", "nobody"
            )
            relay.start(program=program, wait_ready=False)
            assert relay.wait(TIMEOUT_S) == EXIT_CONFIGURATION, relay.log_text()
            assert "certificate verify failed" in relay.log_text(), relay.log_text()
            say("refused while the host does not know the servers' authority")

            shutil.copyfile(kafka.authority.path, root / "usr/local/share/ca-certificates/test.crt")
            clean_root.run(str(root), "update-ca-certificates")
            relay.start(program=program, timeout_s=TIMEOUT_S)
            loaded = _relay_events(postgres, kafka, relay, workload, "the tarball, TLS and SCRAM")
            assert loaded and all("/opt/any where/lib/outrider/" in p for p in loaded), loaded
            say(f"beside glibc it loaded {len(loaded)} libraries, all of the tarball")

            for distribution, bundle in CA_BUNDLES.items():
                for folder in ("etc/ssl", "etc/pki"):
                    shutil.rmtree(root / folder, ignore_errors=True)
                (root / bundle).parent.mkdir(parents=True)
                shutil.copyfile(kafka.authority.path, root / bundle)
                stop_cleanly(relay.start(program=program, timeout_s=TIMEOUT_S))
                say(f"logs in to both servers with the CA layout of {distribution}")


def _rpm_installs(release, root):
    """Debian's rpm, with the scripts run in the root; it knows no glibc there, hence --nodeps."""
    rpm = ["rpm", "--root", root, "--dbpath", "/var/lib/rpm"]
    assert "enable --now" in _output(*rpm, "-i", "--nodeps", _one(release, "outrider-[0-9]*.rpm"))
    clean_root.run(str(root), "outrider", "--version")
    owner = clean_root.run(str(root), "stat", "-c", "%U:%G %a", "/etc/outrider").stdout
    assert owner.strip() == "root:outrider 750", owner
    assert "pg_drop_replication_slot" in _output(*rpm, "-e", "outrider")
    assert not (root / "usr/bin/outrider").exists() and not (root / "usr/lib/outrider").exists()
    say("the .rpm installs, runs and is removed")


def _released_debs(folder):
    """By that release's own script and history, which gives the version."""
    source = Path(cleanup.temporary_directory("outrider-released-"), "source")
    _output("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, source)
    _output("git", "-C", source, "checkout", "--quiet", "--detach", released.LATEST)
    _output(source / "packaging/make-deb.sh", released.binary(), folder)


def _install(root, folder):
    """Returns the version and the files of the two packages."""
    debs = [f"/{path.relative_to(root)}" for path in (root / folder).glob("*.deb")]
    # The answer that dpkg suggests when both the package and the operator changed example.yaml.
    options = ["-qy", "--no-install-recommends", "-oDpkg::Options::=--force-confold"]
    clean_root.run(str(root), "apt-get", "install", *options, *debs)
    files = clean_root.run(str(root), "dpkg", "-L", "outrider", "outrider-dev").stdout.split("\n")
    return clean_root.run(str(root), "dpkg-query", "-Wf${Version}", "outrider").stdout, set(files)


def _deb_upgrades(release, root):
    _released_debs(root / "tmp/old")
    (root / "tmp/new").mkdir()
    for path in release.glob("*.deb"):
        shutil.copy(path, root / "tmp/new")
    clean_root.run(str(root), "apt-get", "update", "-q")
    old_version, old_files = _install(root, "tmp/old")
    with PostgresCluster(start=False) as postgres, KafkaBroker() as kafka:
        # No host in the connection string: the local socket, where Debian's libpq looks for it.
        sockets = cleanup.temporary_directory("outrider-sockets-")
        os.chmod(sockets, 0o777)
        postgres.append_settings({"unix_socket_directories": sockets})
        postgres.start()
        (root / "run/postgresql").symlink_to("/mnt")
        dsn = f"port={postgres.port} dbname=postgres user=postgres"
        workload = Workload(postgres)
        with Relay(pipeline(dsn, kafka.bootstrap_servers, topic="events")) as relay:
            settings = root / "etc/outrider"
            shutil.copyfile(relay.config_path, settings / "shop.yaml")
            with open(settings / "example.yaml", "a", encoding="ascii") as example:
                example.write("# Edited by the operator.\n")
            before = {path: path.read_bytes() for path in settings.iterdir()}
            program = _launcher(
                relay, root, "/usr/bin/outrider", "/etc/outrider/shop.yaml", "outrider", sockets
            )
            relay.start(program=program, timeout_s=TIMEOUT_S)
            new_version, new_files = _install(root, "tmp/new")
            _relay_events(postgres, kafka, relay, workload, "the old relay, during the upgrade")
            assert {path: path.read_bytes() for path in before} == before
            unpromised = ("/usr/share/doc/", "/usr/include/outrider/client/detail/")
            gone = {path for path in old_files - new_files if not path.startswith(unpromised)}
            assert not gone, gone
            clean_root.run(str(root), "apt-get", "autoremove", "-qy")
            relay.start(program=program, timeout_s=TIMEOUT_S)
            loaded = _relay_events(postgres, kafka, relay, workload, "both relays")
            assert loaded and all("/usr/lib/outrider/" in path for path in loaded), loaded
    _output("dpkg", "--compare-versions", old_version, "lt", new_version)
    say(f"apt upgraded {old_version} to {new_version}; the configuration is as it was")
