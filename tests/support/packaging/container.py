"""A Launch as a plain process, in place of a container engine or systemd.

Only two things are changed in its command, variables and files. Paths under /etc/outrider, /run and
/var/tmp move into a temporary folder, which has nothing but the launch's own files and folders.
Every address becomes one on loopback. User, mounts and limits are not applied.
"""

import os
import re
import subprocess
import urllib.request
from pathlib import Path

from support import cleanup
from support.process import OwnedProcess
from support.rigs.relay import binary

_PATH = re.compile(r"(?<![\w/.-])(?=/etc/outrider\b|/run/|/var/tmp\b)")
_LISTEN = re.compile(r"\b(0\.0\.0\.0|127\.0\.0\.1):(9\d{3})\b")
_CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
_TIMEOUT_S = 120


class Container(OwnedProcess):
    """`postgres` is a SecurePostgres, `brokers` Kafka's address."""

    def __init__(self, launch, postgres, brokers):
        self.root = cleanup.temporary_directory("outrider-root-")
        self.log_path = f"{self.root}/log"
        self.hosts = set()  # The servers that the launch names.
        self._postgres, self._brokers = postgres, brokers
        self._listens = set()
        self._port = cleanup.free_port()
        self._command = launch.command
        self._environment = {
            "PATH": f"{postgres.bin_dir}:{os.defpath}",
            "HOME": self.root,
            "LD_LIBRARY_PATH": os.environ.get("LD_LIBRARY_PATH", ""),
        }
        for name, value in launch.environment.items():
            if name.endswith("__BOOTSTRAP_SERVERS"):
                value = brokers
            self._environment[name] = self._translate(value)
        for folder in launch.folders:
            Path(self.root + folder).mkdir(parents=True)
        for path, text in launch.files.items():
            self.write(path, text)

    def write(self, path, text):
        file = Path(self.root + path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self._translate(text), encoding="utf-8")

    def start(self):
        with open(self.log_path, "ab") as log:
            self._process = subprocess.Popen(
                self._words(self._command),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self._environment,
                preexec_fn=cleanup.child_setup(),
            )
        return self

    @property
    def pid(self):
        return self._process.pid

    def stop(self):
        """SIGTERM; returns the exit code."""
        self._process.terminate()
        return self._process.wait(_TIMEOUT_S)

    def run(self, *command, expect=0):
        """Output of the launch's command, or of another in its surroundings, run to its end."""
        done = subprocess.run(
            self._words(command or self._command),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            env=self._environment,
            timeout=_TIMEOUT_S,
            check=False,
        )
        assert done.returncode == expect, f"exit code {done.returncode}\n{done.stdout}"
        return done.stdout

    def probe(self, port, path, address="0.0.0.0", token=None):
        """The body of a 200 from the port that the launch listens on at `address`, or None."""
        assert (address, str(port)) in self._listens
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        if token:
            opener.addheaders.append(("Authorization", f"Bearer {token}"))
        try:
            with opener.open(f"http://127.0.0.1:{self._port}{path}", timeout=10) as answer:
                return answer.read().decode()
        except OSError:
            return None

    def wait_for(self, port, path, address="0.0.0.0"):
        def answer():
            assert self.running(), self.log_text()
            return self.probe(port, path, address)

        try:
            return cleanup.wait_until(answer, _TIMEOUT_S, path)
        except TimeoutError as error:
            raise TimeoutError(f"{error}\n{self.log_text()[-3000:]}") from None

    def _words(self, command):
        own = ("/usr/bin/outrider", "outrider")
        return [binary() if word in own else self._translate(word) for word in command]

    def _translate(self, text):
        def listen(match):
            self._listens.add(match.groups())
            return f"127.0.0.1:{self._port}"

        def server(address):
            def replace(match):
                self.hosts.add(match[2])
                return match[1] + address

            return replace

        port = self._postgres.port
        text = _PATH.sub(self.root, _LISTEN.sub(listen, text))
        for pattern, address in (
            (r"(postgresql://\S*@)([\w.:-]+)", f"127.0.0.1:{port}"),
            (r"(\bhost=)(\S+)", f"127.0.0.1 port={port}"),
            (r"(\bpsql .*-h )(\S+)", f"127.0.0.1 -p {port}"),
            (r"(\bbootstrap_servers: )(\S+)", self._brokers),
        ):
            text = re.sub(pattern, server(address), text)
        return text.replace(_CA_BUNDLE, self._postgres.authority.path)
