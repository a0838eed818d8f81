"""The README's quickstart as it is written, in an empty directory and without root."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

from support import cleanup
from support.cleanup import wait_until
from support.rigs.relay import ROOT, binary, environment
from support.servers.postgres_cluster import unprivileged_user

PASSWORD = "the password you chose"


def quickstart_blocks(heading="Quickstart"):
    readme = pathlib.Path(ROOT, "README.md").read_text(encoding="utf-8")
    section = readme.partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)^```", section, flags=re.M | re.S)


class Terminal:
    """Runs the README's commands as a user without privileges, with our servers' addresses."""

    def __init__(self, cluster, kafka, tools=()):
        # The broker is shared, so the event type and with it the topic are our own.
        self.event_type = f"Quickstart{os.getpid()}x{cluster.port}"
        self.topic = f"outbox.event.{self.event_type}"
        user = unprivileged_user()
        owner = (user.pw_uid, user.pw_gid) if user else None
        self.folder = cleanup.temporary_directory("outrider-quickstart-", owner)
        programs = cleanup.temporary_directory("outrider-programs-", owner)
        shutil.copy(binary(), f"{programs}/outrider")
        os.symlink(cluster._tool("psql"), f"{programs}/psql")
        for tool in tools:
            os.symlink(shutil.which(tool, path=os.defpath), f"{programs}/{tool}")
        self._identity = {"user": owner[0], "group": owner[1], "extra_groups": []} if user else {}
        self._environment = {
            **environment(),
            "PATH": programs,
            "HOME": self.folder,
            "PGPASSWORD": cluster.password,
            # Another test may have the default port, or a checkpoint for these names.
            "OUTRIDER_HTTP__LISTEN": f"127.0.0.1:{cleanup.free_port()}",
        }
        if kafka:
            name = "OUTRIDER_PIPELINES__0__DELIVERY__POSITION_TOPIC"
            self._environment[name] = f"positions.{self.event_type}"
        self._addresses = {
            "host=db.internal": f"host={cluster.host} port={cluster.port}",
            "kafka.internal:9092": kafka.bootstrap_servers if kafka else "",
            "OrderPlaced": self.event_type,
        }

    def start(self, commands, **streams):
        for written, ours in self._addresses.items():
            commands = commands.replace(written, ours)
        assert ".internal" not in commands
        # Without a controlling terminal, psql reads the new password from standard input.
        return subprocess.Popen(
            [shutil.which("bash"), "-ec", commands],
            cwd=self.folder,
            env=self._environment,
            text=True,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            **self._identity,
            **streams,
        )

    def run(self, commands):
        shell = self.start(commands, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        output = shell.communicate(timeout=120)[0]
        assert shell.returncode == 0, output
        return output


@contextlib.contextmanager
def first_terminal(terminal, commands, log):
    """Until the relay streams; Ctrl-C at the end."""
    with log.open("w") as output:
        shell = terminal.start(commands, stdin=subprocess.PIPE, stdout=output)
    cancel = cleanup.at_exit(lambda: os.killpg(shell.pid, signal.SIGKILL))
    try:
        shell.stdin.write(f"{PASSWORD}\n{PASSWORD}\n")
        shell.stdin.close()

        def has_socket():
            assert shell.poll() is None, log.read_text()
            return os.path.exists(f"{terminal.folder}/outrider.sock")

        wait_until(has_socket, 180, "the relay's control socket")
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGINT)
        shell.wait(60)
        cancel()
