"""A relay has a control socket without being told, and the lack of one never stops it."""

import contextlib
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support import cleanup
from support.cleanup import wait_until
from support.rigs.relay import EXIT_CONFIGURATION, EXIT_FATAL, binary, environment
from support.servers.postgres_cluster import unprivileged_user

# A relay serves commands while it waits for its servers.
FILE = """version: 1
http: {listen: ""}
pipelines:
  - name: shop
    source: {dsn: host=127.0.0.1 port=1 dbname=shop}
    kafka: {bootstrap_servers: "127.0.0.1:1"}
"""


class Host:
    def __init__(self, stack):
        self._stack = stack
        self.folder = Path(cleanup.temporary_directory("outrider-host-"))
        self.folder.chmod(0o1777)

    def file(self, name="shop"):
        path = self.folder / f"{name}.yaml"
        path.write_text(FILE)
        path.chmod(0o644)
        return path

    def start(self, file, temporary=None, user=None):
        """Returns the process, and the socket that it logs."""
        program, identity = binary(), {}
        if user:
            program = shutil.copy(program, self.folder)
            identity = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
        relay = subprocess.Popen(
            [program, "run", "-c", file],
            env=environment() | {"TMPDIR": str(temporary or self.folder), "HOME": "/nowhere"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            **identity,
        )
        self._stack.enter_context(relay)
        self._stack.callback(relay.terminate)
        line = next(each for each in relay.stdout if "outrider starts" in each)
        return relay, re.search(r"control_socket=(\S+)", line)[1]

    @staticmethod
    def status(file):
        words = [binary(), "status", "--json", "-c", file]
        return subprocess.run(words, capture_output=True, text=True, env=environment(), check=False)

    def pid_for(self, file):
        wait_until(lambda: self.status(file).stdout, 30, "a status")
        return json.loads(self.status(file).stdout)["pid"]


@pytest.fixture
def host():
    with contextlib.ExitStack() as stack:
        yield Host(stack)


def test_each_file_leads_to_its_own_relay_whatever_its_tmpdir(host):
    one, other = host.file("one"), host.file("other")
    assert host.status(one).returncode == EXIT_FATAL
    too_long = host.folder / ("x" * 100)
    too_long.mkdir()
    relays = [host.start(one)[0], host.start(other, too_long)[0]]
    assert [host.pid_for(one), host.pid_for(other)] == [each.pid for each in relays]


def test_any_number_of_relays_run_one_file(host):
    file = host.file()
    started = [host.start(file) for _ in range(9)]
    assert all(relay.poll() is None for relay, _ in started)
    done = host.status(file)
    assert done.returncode == EXIT_CONFIGURATION
    assert all(socket in done.stderr for _, socket in started[:2])


def test_a_relay_runs_without_a_folder_for_its_socket(host):
    relay, socket = host.start(host.file(), host.folder / "missing")
    assert socket == "off" or socket.startswith("/run/outrider/")
    assert relay.poll() is None


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can start a relay as another user")
@pytest.mark.parametrize("temporary", ["/tmp", None], ids=["usual", "own"])
def test_root_finds_the_relay_of_another_user(host, temporary):
    file, user = host.file(), unprivileged_user()
    relay, socket = host.start(file, temporary, user)
    assert os.stat(socket).st_uid == user.pw_uid
    assert host.pid_for(file) == relay.pid


def test_a_broken_file_is_reported_if_no_relay_answers(host):
    file = host.file()
    file.write_text("version: 1\ncontrol: {socket: /run/shop.sock\n")
    done = host.status(file)
    assert done.returncode == EXIT_CONFIGURATION and "shop.yaml:" in done.stderr
