"""The .deb, the systemd unit with its notifications, and the files of a release."""

import glob
import hashlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tarfile
import time

import pytest

from support import cleanup, named_pages
from support.markdown import dead_links
from support.packaging import debian_package, deploy_files, embedded_library, packaged_failures
from support.rigs.relay import EXIT_DUPLICATES_POSSIBLE, EXIT_OK, ROOT, binary, pipeline

WATCHDOG_S = 2.0


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return debian_package.DebianPackage(str(tmp_path_factory.mktemp("package")))


# The package --------------------------------------------------------------------------------------


def test_the_package_holds_what_it_should(package):
    assert package.missing() == []
    files = package.files()
    assert all(owner == "root/root" for _mode, owner in files.values())
    for path, (mode, _owner) in files.items():
        assert mode[5] == "-" and mode[8] == "-", f"{path} may be written by others: {mode}"
        if not mode.startswith("d"):
            assert ("x" in mode) == (path == "/usr/bin/outrider"), f"{path}: {mode}"
            assert path.startswith(("/usr/", "/etc/outrider/")), path


def test_the_links_of_the_packaged_manual_lead_somewhere(package, tmp_path):
    for name, path in (("relay", package.path), ("dev", package.dev)):
        subprocess.run(["dpkg-deb", "--extract", path, tmp_path / name], check=True)
    pages = list(tmp_path.rglob("*.md"))
    assert len(pages) > 40
    assert [(page.name, link) for page in pages for link in dead_links(page)] == []
    (manual,) = re.findall(r"file:///(\S+)", debian_package.unit_text())
    assert tmp_path / "relay" / manual in pages
    named = named_pages.in_sources()
    assert named_pages.not_found(named, tmp_path / "relay/usr/share/doc/outrider") == []


def test_the_package_depends_on_the_libraries_the_binary_loads(package):
    depends = package.fields()["Depends"]
    for library in ("libc6", "libpq5", "librdkafka1", "libfmt", "libyaml-cpp", "libmimalloc",
                    "libmicrohttpd12", "libpcre2-8-0", "adduser"):
        entry = rf"(^|, ){re.escape(library)}[0-9.]*(t64)?(-fmt[0-9]+)?( \(>= [^)]+\))?(,|$)"
        assert re.search(entry, depends), f"{library}: {depends}"
    assert "-dev" not in depends


def test_what_applications_compile_against_is_a_package_of_its_own(package):
    assert not [path for path in package.files() if path.startswith("/usr/include")]
    fields = package.fields(package.dev)
    assert (fields["Package"], fields["Architecture"]) == ("outrider-dev", "all")
    assert fields["Depends"] == "libpq-dev, librdkafka-dev"
    assert fields["Version"] == package.fields()["Version"]
    files = package.files(package.dev)
    assert {path for path in files if path.endswith(".h") and "/examples/" not in path} == {
        f"/usr/{path}"
        for path in glob.glob("include/outrider/client/**/*.h", root_dir=ROOT, recursive=True)}
    assert "/usr/include/outrider/client/detail/kafka.h" in files
    for path in ("/usr/share/cmake/Outrider/OutriderConfig.cmake", "/usr/share/pkgconfig/"
                 "outrider-inbox.pc", "/usr/share/doc/outrider-dev/copyright",
                 "/usr/share/doc/outrider-dev/examples/order-service/README.md"):
        assert path in files, sorted(files)
    assert not subprocess.run(["dpkg-deb", "--info", package.dev, "postinst"], capture_output=True,
                              check=False).stdout


def test_the_package_has_the_release_number_of_the_binary(package):
    told = subprocess.check_output([binary(), "--version"], text=True).split()[1]
    assert package.fields()["Version"].split("+")[0] == told.split("+")[0]


def test_the_version_follows_each_commit_in_a_directory_built_before(tmp_path):
    source, built = tmp_path / "source", tmp_path / "built"
    source.mkdir()
    (source / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 3.20)\nproject(probe NONE)\n"
        f"include({ROOT}/cmake/version.cmake)\noutrider_version(${{CMAKE_SOURCE_DIR}})\n"
        "file(WRITE ${CMAKE_BINARY_DIR}/version ${OUTRIDER_VERSION})\n"
        "add_custom_target(nothing ALL)\n")

    def run(*command):
        return subprocess.run(command, cwd=source, check=True, capture_output=True,
                              text=True).stdout.strip()

    def commit():
        run("git", "-c", "user.name=t", "-c", "user.email=t@example.invalid", "commit",
            "--allow-empty", "-qm", "one more")
        return run("git", "rev-parse", "--short", "HEAD")

    run("git", "init", "-q")
    run("git", "add", ".")
    first = commit()
    run("cmake", "-G", "Ninja", "-S", str(source), "-B", str(built))
    assert first in (built / "version").read_text()
    time.sleep(0.01)
    second = commit()
    run("cmake", "--build", str(built))
    assert second in (built / "version").read_text()


def test_the_configuration_stays_when_the_package_is_renewed(package):
    assert package.control("conffiles").split() == ["/etc/outrider/example.yaml"]
    with open(os.path.join(ROOT, "packaging", "example.yaml"), encoding="utf-8") as file:
        text = file.read()
    done = subprocess.run([binary(), "check-config", "-c", "/dev/stdin"], input=text, text=True,
                          capture_output=True, check=False,
                          env={"PATH": "/usr/bin", "RELAY_PASSWORD": "x"})
    assert done.returncode == EXIT_OK, done.stderr
    assert "warning" not in done.stderr


def test_nothing_is_started_and_a_slot_left_behind_is_warned_of(package):
    postinst = package.control("postinst")
    assert not re.search(r"^\s*systemctl.*\b(start|enable|restart)\b", postinst, flags=re.M)
    for script in ("prerm", "postrm"):
        assert "pg_drop_replication_slot" in package.control(script)
        assert "WAL" in package.control(script)
    # Nobody's configuration is deleted.
    assert "rm -r" not in package.control("postrm")


@pytest.mark.full
def test_the_same_binary_gives_the_same_package(package, tmp_path):
    again = debian_package.DebianPackage(str(tmp_path))
    with open(package.path, "rb") as one, open(again.path, "rb") as two:
        assert hashlib.sha256(one.read()).digest() == hashlib.sha256(two.read()).digest()


# The unit -----------------------------------------------------------------------------------------


def test_systemd_finds_no_fault_in_the_unit(tmp_path):
    code, output = debian_package.verify_unit(str(tmp_path))
    assert code == 0 and "outrider@" not in output, output


def test_the_unit_can_do_little():
    score, table = debian_package.unit_exposure()
    assert score <= debian_package.EXPOSURE_MAX, table


def test_the_unit_follows_the_exit_codes():
    (prevent,) = debian_package.unit_values("RestartPreventExitStatus")
    operations = open(os.path.join(ROOT, "docs/reference/commands.md"), encoding="utf-8").read()
    stay = {code for code, what in re.findall(r"^\| (\d+) \|[^|]*\| (.*) \|$", operations, re.M)
            if what.startswith("do not restart") and code != "0"}
    assert set(prevent.split()) == stay
    (stop,) = debian_package.unit_values("TimeoutStopSec")
    page = open(os.path.join(ROOT, "docs/reference/configuration.md"), encoding="utf-8").read()
    (default,) = re.findall(r"^\| `shutdown_timeout_ms` \|[^|]*\| `(\d+)`", page, re.M)
    assert int(stop) * 1000 > int(default)


# Notifications ------------------------------------------------------------------------------------


class Manager:
    """What systemd is to the relay: a datagram socket."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "notify")
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(self.path)

    def environment(self, watchdog_s):
        return {"NOTIFY_SOCKET": self.path, "WATCHDOG_USEC": str(int(watchdog_s * 1e6))}

    def wait_for(self, text, timeout_s=10):
        """All datagrams up to the first with `text`."""
        seen, deadline = [], time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            self._socket.settimeout(max(0.01, deadline - time.monotonic()))
            try:
                seen.append(self._socket.recv(65536).decode())
            except TimeoutError:
                break
            if text in seen[-1]:
                return seen
        raise AssertionError(f"no {text!r} in {seen}")

    def silent_for(self, seconds):
        self._socket.settimeout(seconds)
        try:
            return self._socket.recv(65536).decode() == ""
        except TimeoutError:
            return True

    def forget(self):
        self._socket.setblocking(False)
        try:
            while True:
                self._socket.recv(65536)
        except BlockingIOError:
            pass


@pytest.fixture
def manager():
    return Manager(cleanup.temporary_directory("outrider-notify-"))


def unreachable():
    """A pipeline whose two servers are away."""
    return pipeline(f"host=127.0.0.1 port={cleanup.free_port()} dbname=none user=nobody",
                    f"127.0.0.1:{cleanup.free_port()}", name="shop")


def test_an_outage_at_the_start_is_no_failed_start(relay_factory, manager):
    relay = relay_factory(unreachable(), env=manager.environment(WATCHDOG_S))
    relay.start(wait_ready=False)
    first = manager.wait_for("READY=1")[-1]
    assert "STATUS=shop: " in first and "WATCHDOG=1" in first
    # And none later: the watchdog is fed while both servers are away.
    beats, began = 0, time.monotonic()
    while time.monotonic() - began < 2 * WATCHDOG_S:
        manager.wait_for("WATCHDOG=1", WATCHDOG_S)
        beats += 1
    assert beats >= 3
    assert relay.running()
    manager.forget()
    relay._process.send_signal(signal.SIGTERM)
    manager.wait_for("STOPPING=1")
    assert relay.wait() in (EXIT_OK, EXIT_DUPLICATES_POSSIBLE)


def test_the_watchdog_barks_when_the_loop_does_not_turn(relay_factory, manager):
    relay = relay_factory(unreachable(), env=manager.environment(WATCHDOG_S))
    relay.start(wait_ready=False)
    manager.wait_for("READY=1")
    relay.freeze()
    manager.forget()
    assert manager.silent_for(2 * WATCHDOG_S)
    relay.thaw()
    manager.wait_for("WATCHDOG=1", WATCHDOG_S)
    relay.stop()


def test_a_wrong_configuration_is_never_ready(manager, tmp_path):
    (tmp_path / "bad.yaml").write_text("version: 1\npipelines: []\n")
    done = subprocess.run([binary(), "run", "-c", str(tmp_path / "bad.yaml")], check=False,
                          capture_output=True, text=True, timeout=20,
                          env={"PATH": "/usr/bin", **manager.environment(WATCHDOG_S)})
    assert done.returncode == 78, done.stderr
    assert manager.silent_for(0.2)


# A release ----------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    folder = str(tmp_path_factory.mktemp("release"))
    done = subprocess.run([os.path.join(ROOT, "packaging", "release-files.sh"), binary(), folder,
                           embedded_library.built()], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return folder


def test_a_release_has_checksums_of_all_its_files(release):
    done = subprocess.run(["sha256sum", "--strict", "-c", "SHA256SUMS"], cwd=release, text=True,
                          capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    named = {line.split(":")[0] for line in done.stdout.splitlines()}
    assert named == set(os.listdir(release)) - {"SHA256SUMS"}
    assert {"outrider.spdx.json", "THIRD-PARTY-NOTICES.txt", "outrider-deployment.tar.gz"} < named


def test_the_sbom_names_every_library_that_is_loaded(release):
    with open(os.path.join(release, "outrider.spdx.json"), encoding="utf-8") as file:
        sbom = json.load(file)
    assert sbom["spdxVersion"] == "SPDX-2.3" and sbom["dataLicense"] == "CC0-1.0"
    ids = [package["SPDXID"] for package in sbom["packages"]]
    assert len(set(ids)) == len(ids)
    versions = {package["name"]: package["versionInfo"] for package in sbom["packages"]}
    for line in subprocess.run(["ldd", binary()], capture_output=True, text=True,
                               check=True).stdout.splitlines():
        path = re.search(r"=> (/\S+)", line)
        if path:
            real = os.path.realpath(path.group(1))
            owner = subprocess.run(f"dpkg -S {real} || dpkg -S {real.removeprefix('/usr')}",
                                   shell=True, capture_output=True, text=True,
                                   check=True).stdout.split(":")[0]
            known = subprocess.run(["dpkg-query", "-W", "-f=${Version}\n", owner], check=True,
                                   capture_output=True, text=True).stdout.split("\n")[0]
            assert versions[owner] == known
    for compiled in ("prometheus-cpp-dev", "libcli11-dev", "libexpected-dev", "rapidjson-dev",
                     "libutfcpp-dev", "libspdlog-dev"):
        assert compiled in versions
    for relation in sbom["relationships"]:
        assert relation["relatedSpdxElement"] in ids
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", sbom["creationInfo"]["created"])


def test_the_notices_hold_the_copyright_of_each_package(release):
    with open(os.path.join(release, "THIRD-PARTY-NOTICES.txt"), encoding="utf-8") as file:
        notices = file.read()
    with open(os.path.join(release, "outrider.spdx.json"), encoding="utf-8") as file:
        others = [p for p in json.load(file)["packages"] if p["name"] != "outrider"]
    for package in others:
        assert f"\n{package['name']} {package['versionInfo']}\n" in notices
    with open("/usr/share/doc/libpq5/copyright", encoding="utf-8") as file:
        assert file.read().rstrip() in notices


def test_the_deployment_files_are_in_the_release(release):
    with tarfile.open(os.path.join(release, "outrider-deployment.tar.gz")) as archive:
        names = archive.getnames()
    for name in ("docker/Dockerfile", "docker/compose.yaml", "sql/outbox_table.sql",
                 "deploy/kubernetes/base/deployment.yaml",
                 "monitoring/prometheus/outrider-alerts.yaml", "monitoring/grafana/outrider.json"):
        assert name in names
    assert not [name for name in names if "__pycache__" in name]


def test_the_deployment_files_hold_the_source_that_their_dockerfile_builds(release, tmp_path):
    subprocess.run(["tar", "-xzf", os.path.join(release, "outrider-deployment.tar.gz")],
                   cwd=tmp_path, check=True)
    dockerfile = deploy_files.read(tmp_path / "docker" / "Dockerfile")
    for script in ["../dev", *deploy_files.run_scripts(dockerfile)]:
        assert os.access(tmp_path / "packaging" / script, os.X_OK), script
    subprocess.run(["./dev", "help"], cwd=tmp_path, check=True, capture_output=True)
    done = subprocess.run(["cmake", "--preset", "release"], cwd=tmp_path, capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0, done.stderr
    version = (tmp_path / "VERSION").read_text().split()[0]
    assert "+" in version
    assert f'"{version}"' in (tmp_path / "build/release/src/base/version.cc").read_text()


def test_the_rpm_and_the_tarball_hold_the_files_of_the_deb(release, package):
    wanted = {path for path, (mode, _owner) in package.files().items() if mode[0] != "d"}
    (rpm,) = glob.glob(os.path.join(release, "outrider-[0-9]*.rpm"))
    listed = subprocess.check_output(["rpm", "-qpl", rpm], text=True).split()
    assert wanted - set(listed) == {"/usr/share/zsh/vendor-completions/_outrider"}
    assert "/usr/share/zsh/site-functions/_outrider" in listed
    assert subprocess.check_output(["rpm", "-qpc", rpm], text=True).split() == [
        "/etc/outrider/example.yaml"]
    (tarball,) = glob.glob(os.path.join(release, "outrider-*-linux-*.tar.gz"))
    with tarfile.open(tarball) as archive:
        names = {"/" + name.partition("/")[2] for name in archive.getnames()}
    assert {path.removeprefix("/usr") for path in wanted} <= names
    assert {"/include/outrider/client/emit.h", "/share/doc/outrider/outrider.spdx.json",
            "/share/doc/outrider/THIRD-PARTY-NOTICES.txt"} <= names


def test_only_the_deb_has_the_library_and_gets_no_dependency_by_it(release, package, tmp_path):
    (deb,) = glob.glob(os.path.join(release, "outrider-dev_*.deb"))
    fields, headers_only = package.fields(deb), package.fields(package.dev)
    assert fields["Architecture"] == package.fields()["Architecture"]
    assert fields["Depends"] == headers_only["Depends"]
    assert {"libpq5", "librdkafka1", "libmicrohttpd12"} < set(fields["Recommends"].split(", "))
    assert not re.search("mimalloc|spdlog|fmt|nats|rabbitmq", fields["Recommends"])
    minor = ".".join(fields["Version"].split(".")[:2])
    added = {path for path, (mode, _owner) in package.files(deb).items() if mode[0] != "d"}
    assert added - set(package.files(package.dev)) == {
        "/usr/include/outrider/embedded.h", "/usr/include/outrider/event_batch.h",
        "/usr/include/outrider/event_batch_testing.h", "/usr/lib/liboutrider-embedded.so",
        f"/usr/lib/liboutrider-embedded.so.{minor}", "/usr/lib/pkgconfig/outrider-embedded.pc",
        "/usr/share/cmake/Outrider/OutriderEmbedded.cmake",
        "/usr/share/doc/outrider-dev/outrider.spdx.json",
        "/usr/share/doc/outrider-dev/THIRD-PARTY-NOTICES.txt"}

    subprocess.run(["dpkg-deb", "--extract", deb, tmp_path], check=True)
    sbom = json.loads((tmp_path / "usr/share/doc/outrider-dev/outrider.spdx.json").read_text())
    own, *others = sbom["packages"]
    library = (tmp_path / "usr/lib/liboutrider-embedded.so").read_bytes()
    assert own["checksums"][0]["checksumValue"] == hashlib.sha256(library).hexdigest()
    names = {other["name"] for other in others}
    assert {"libspdlog-dev", "libfmt-dev", "libpq5"} < names and "libcli11-dev" not in names

    (rpm,) = glob.glob(os.path.join(release, "outrider-devel-*.noarch.rpm"))
    (tarball,) = glob.glob(os.path.join(release, "outrider-*-linux-*.tar.gz"))
    for command in (["rpm", "-qpl", rpm], ["tar", "-tzf", tarball]):
        assert not re.search("(?i)embedded[.]", subprocess.check_output(command, text=True))


@pytest.fixture(scope="module")
def installed(release, tmp_path_factory):
    """The relay of the release's .deb, outside the checkout."""
    folder = tmp_path_factory.mktemp("installed")
    (deb,) = glob.glob(os.path.join(release, "outrider_*.deb"))
    subprocess.run(["dpkg-deb", "--extract", deb, folder], check=True)
    return folder / "usr/bin/outrider"


def test_the_symbols_of_a_release_resolve_a_crash_of_its_relay(release, installed):
    packaged_failures.check_crash(installed, release)


def test_the_packaged_relay_recovers_a_lost_slot(installed, victim_postgres, victim_kafka):
    packaged_failures.check_lost_slot(installed, victim_postgres, victim_kafka)


def test_an_install_elsewhere_leaves_the_system_alone(tmp_path):
    """A plain cmake --install touches nothing outside its prefix."""
    if not shutil.which("ninja"):
        pytest.fail("ninja is missing: run ./dev setup test")
    build = tmp_path / "build"
    subprocess.run(["cmake", "-S", os.path.join(ROOT, "packaging"), "-B", str(build),
                    f"-DOUTRIDER_PROGRAM={binary()}", "-DOUTRIDER_PLAIN=ON",
                    f"-DCMAKE_INSTALL_PREFIX={tmp_path}/prefix"], check=True, capture_output=True)
    done = subprocess.run(["cmake", "--install", str(build)], check=True, capture_output=True,
                          text=True).stdout
    for path in re.findall(r"-- (?:Installing|Up-to-date): (\S+)", done):
        assert path.startswith(f"{tmp_path}/prefix"), path
    assert os.access(tmp_path / "prefix" / "bin" / "outrider", os.X_OK)
