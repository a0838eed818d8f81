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

PASSWORD = "a new password"


def blocks(page, heading, language="sh"):
    text = pathlib.Path(ROOT, page).read_text(encoding="utf-8")
    section = text.partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(rf"^```{language}\n(.*?)^```", section, flags=re.M | re.S)


def quickstart_blocks(heading="Quickstart", language="sh"):
    return blocks("README.md", heading, language)


class Terminal:
    """Runs the README's commands as a user without privileges, with our servers' addresses.

    `login` is a SecureKafka's. Without one, the manual's Kafka login is left out. So is its TLS to
    PostgreSQL, unless `database_ca` is the file of the cluster's certificate authority.
    """

    def __init__(self, cluster, kafka, tools=(), login=None, env=None, database_ca=None):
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
            "TMPDIR": self.folder,
            "PGPASSWORD": cluster.password,
            # Another test may have the default port, or a checkpoint for these names.
            "OUTRIDER_HTTP__LISTEN": f"127.0.0.1:{cleanup.free_port()}",
            **(env or {}),
        }
        if kafka:
            name = "OUTRIDER_PIPELINES__0__DELIVERY__POSITION_TOPIC"
            self._environment[name] = f"positions.{self.event_type}"
        self._addresses = {
            "host=db.internal": f"host={cluster.host} port={cluster.port}",
            "kafka.internal:9092": kafka.bootstrap_servers if kafka else "",
            "OrderPlaced": self.event_type,
        }
        if database_ca:
            readable = shutil.copy(database_ca, f"{programs}/db-ca.pem")
            self._addresses["/etc/outrider/db-ca.pem"] = readable
        else:
            self._addresses["sslmode=verify-full sslrootcert=/etc/outrider/db-ca.pem"] = ""
        self._login = login
        if login:
            self._addresses |= {
                "kafka.internal:9092": login["bootstrap_servers"],
                "/etc/kafka/ca.pem": shutil.copy(login["properties"]["ssl.ca.location"], programs),
                "the Kafka password": login["properties"]["sasl.password"],
            }

    def ours(self, text):
        """The text with our addresses and event type in place of the manual's."""
        for written, ours in self._addresses.items():
            text = text.replace(written, ours)
        assert ".internal" not in text
        if self._login:
            return text
        return re.sub(r"\\\n +-X [^\\\n]*|^ +properties:.*\n( {8}.*\n)+", "", text, flags=re.M)

    def save_configuration(self, text=None):
        """By default the README's."""
        text = text or quickstart_blocks(language="yaml")[0]
        path = pathlib.Path(self.folder, "outrider.yaml")
        path.write_text(self.ours(text), encoding="utf-8")
        path.chmod(0o644)

    def start(self, commands, **streams):
        commands = self.ours(commands)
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

    def wait_for_status(self, word):
        # The status exits with an error until the relay is ready.
        status = "outrider status -c outrider.yaml || true"
        wait_until(lambda: word in self.run(status), 120, f"the status to say {word}", 0.2)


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
            return any(pathlib.Path(terminal.folder).rglob("*.sock"))

        wait_until(has_socket, 180, "the relay's control socket")
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGINT)
        shell.wait(60)
        cancel()
