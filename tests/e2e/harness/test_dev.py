"""How ./dev chooses its packages, on made-up machines: a PATH with only the programs given."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
BASICS = "awk bash cat cp dirname id mkdir mktemp paste rm sed sha256sum sleep sort tail tr".split()


class Machine:
    def __init__(self, folder):
        self.checkout = folder / "checkout"
        self._bin = folder / "bin"
        shutil.copytree(ROOT / "scripts", self.checkout / "scripts")
        for name in ("dev", "environment.yml"):
            shutil.copy(ROOT / name, self.checkout)
        (self.checkout / "tests/support").mkdir(parents=True)
        for name in ("summary.py", "failures.py"):
            shutil.copy(ROOT / "tests/support" / name, self.checkout / "tests/support")
        self._bin.mkdir()
        for name in BASICS:
            (self._bin / name).symlink_to(shutil.which(name))

    def program(self, name, script):
        (self._bin / name).write_text(f"#!/bin/sh\n{script}\n")
        (self._bin / name).chmod(0o755)

    def debian(self, glibc, offered, installed=""):
        """apt offers that PostgreSQL major version; `installed` are names of packages."""
        (self._bin / "dpkg").symlink_to(shutil.which("dpkg"))
        self.program("apt-get", "exit 1")
        self.program("apt-cache", f"echo 'Depends: postgresql-{offered}'")
        listing = f'for name in {installed}; do echo "installed $name"; done'
        self.program("dpkg-query", f'case "$*" in *libc-bin) echo {glibc};; *) {listing};; esac')

    def bash(self, script):
        return subprocess.run(
            ["bash", "-c", script],
            cwd=self.checkout,
            env={"PATH": str(self._bin)},
            capture_output=True,
            text=True,
            timeout=120,
        )


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


@pytest.mark.parametrize("old_debian", [False, True])
@pytest.mark.parametrize("command", ["build", "demo", "test", "test quick"])
def test_without_usable_packages_one_line_says_what_to_install(machine, command, old_debian):
    if old_debian:
        machine.debian(glibc="2.35-0ubuntu3", offered=14)
    done = machine.bash(f"bash dev {command}")
    assert done.returncode == 1
    assert re.fullmatch(r"dev: install micromamba or conda .*\n", done.stderr)


@pytest.mark.parametrize("program", ["micromamba", "conda"])
def test_the_environment_is_made_once_for_each_state_of_the_manifest(machine, program):
    machine.program(program, 'echo "$*" >> calls; mkdir build/conda-env')
    setup = "bash dev setup demo"
    done = machine.bash(f"{setup} && {setup} && echo '  - zstd' >> environment.yml && {setup}")
    assert done.returncode == 0, done.stderr
    calls = (machine.checkout / "calls").read_text().splitlines()
    assert len(calls) == 2
    assert f"--prefix {machine.checkout}/build/conda-env" in calls[1]
    assert "zstd" in Path(calls[1].partition("--file ")[2]).read_text()


@pytest.mark.parametrize("apt, why", [(False, "needs apt"), (True, "unknown checksum")])
def test_without_the_pinned_source_of_rabbitmq_c_the_environment_serves(machine, apt, why):
    machine.program("micromamba", "mkdir build/conda-env")
    if apt:
        files = "echo a >librabbitmq_1.orig.tar.gz; echo b >librabbitmq_1-1.debian.tar.xz"
        machine.program("apt-get", files)
        machine.program("apt-cache", "echo 'Version: 1-1'")
        machine.program("patch", "")
        machine.program("tar", f"echo >{machine.checkout}/unpacked")
    done = machine.bash("bash dev setup conda")
    assert done.returncode == 0, done.stderr
    assert why in done.stderr and "without the RabbitMQ sink" in done.stderr
    assert not (machine.checkout / "unpacked").exists()


@pytest.mark.parametrize(
    "installed, expected",
    [
        ("", ["postgresql-23", "postgresql-23-wal2json"]),
        ("postgresql-16 postgresql-21 postgresql-16-wal2json", ["postgresql-21-wal2json"]),
        ("postgresql-13", ["postgresql-23", "postgresql-23-wal2json"]),
    ],
)
def test_postgres_is_the_newest_installed_or_the_distributions(machine, installed, expected):
    machine.debian(glibc="2.50-1", offered=23, installed=installed)
    done = machine.bash(
        "source scripts/dev/packages.sh; uses_apt && missing_packages $PACKAGES_DEMO"
    )
    assert [name for name in done.stdout.split() if name.startswith("postgresql")] == expected


def test_no_package_name_holds_a_version():
    for path in (ROOT / "dev", *ROOT.glob("scripts/dev/*.sh")):
        assert not re.findall(r"(?:postgresql|jdk|clang[a-z-]*|llvm|g\+\+)-\d", path.read_text())
