"""A consumer that uses outrider/client/inbox.h, as a process: tests/e2e/client/inbox_driver.cc."""

import fcntl
import glob
import os
import signal
import subprocess

from support import cleanup
from support.process import OwnedProcess, start_server
from support.paths import CHECKOUT

ROOT = str(CHECKOUT)
_HEADERS = os.path.join(ROOT, "include", "outrider", "client")
#: As strict as another project may be with headers that are not the system's.
_FLAGS = ["-std=c++17", "-O0", "-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow",
          "-Wold-style-cast", "-Werror"]

EFFECTS = """
CREATE TABLE effects (number bigint GENERATED ALWAYS AS IDENTITY, event_id text NOT NULL,
                      key text, payload text, at timestamptz DEFAULT clock_timestamp());
"""


def program(name="inbox_driver", compiler="g++", flags=(), variant="", root=ROOT):
    """The driver's path; compiled if it is older than what it is made from."""
    path = os.path.join(ROOT, "build", f"{name}-{os.path.basename(compiler)}{variant}")
    source = os.path.join(ROOT, "tests", "e2e", "client", f"{name}.cc")
    sources = [source, *glob.glob(f"{_HEADERS}/**/*.h", recursive=True)]
    with open(f"{path}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # One worker compiles for all.
        if os.path.exists(path) and os.path.getmtime(path) > max(map(os.path.getmtime, sources)):
            return path
        libraries = subprocess.check_output(
            ["pkg-config", "--cflags", "--libs", "libpq", "rdkafka"], text=True).split()
        done = subprocess.run([compiler, *_FLAGS, "-I", os.path.join(root, "include"), source,
                               "-o", f"{path}.new", *flags, *libraries],
                              capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        os.replace(f"{path}.new", path)
    return path


def service_driver(compiler="g++"):
    """The driver that uses every header, under the sanitizers."""
    return program("service_driver", compiler,
                   ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-lpqxx"])


class InboxConsumer(OwnedProcess):
    """Owns the process; start() may be called again after any end. Its partitions come back at once."""

    def __init__(self, dsn, bootstrap_servers, topic, *, consumer="emails", dead_letters="",
                 instance="one", driver=None, **properties):
        self._command = [
            driver or program(), dsn, consumer, topic, dead_letters,
            f"bootstrap.servers={bootstrap_servers}",
            *[f"group.instance.id={instance}"] * bool(instance), "reconnect.backoff.max.ms=500",
            *(f"{name.replace('_', '.').replace('..', '_')}={value}" for name, value in properties.items())]
        self.log_path = os.path.join(cleanup.temporary_directory("outrider-inbox-"), "log")
        cleanup.at_exit(self.kill)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_unused):
        self.kill()

    def start(self):
        self._process = start_server(self._command, self.log_path)
        return self

    @property
    def pid(self):
        return self._process.pid

    def stop(self):
        """SIGTERM; returns the exit code."""
        self._process.send_signal(signal.SIGTERM)
        return self._process.wait(30)

    def wait(self, timeout_s=30):
        """The exit code of a process that ends by itself."""
        return self._process.wait(timeout_s)
