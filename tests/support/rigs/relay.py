"""The relay under test: one `outrider run` process with a configuration of its own.

The binary is build/release/src/app/outrider or what OUTRIDER_BIN names. The configuration is
written as JSON, which is YAML too. Standard error goes to a file that the tests may search.
"""

import contextlib
import copy
import json
import os
import re
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request

from support import cleanup
from support.process import OwnedProcess, start_server
from support.paths import CHECKOUT
from support.servers import newest_postgres

ROOT = str(CHECKOUT)

EXIT_OK = 0
EXIT_USAGE = 64
EXIT_POISON = 65
EXIT_FATAL = 69
EXIT_DUPLICATES_POSSIBLE = 75
EXIT_CONFIGURATION = 78


def binary():
    """Path of the outrider binary; the newest preset that was built, unless OUTRIDER_BIN says."""
    override = os.environ.get("OUTRIDER_BIN")
    if override:
        return override
    paths = [os.path.join(ROOT, "build", preset, "src", "app", "outrider")
             for preset in ("ci", "release", "debug")]
    built = [path for path in paths if os.access(path, os.X_OK)]
    if not built:
        raise RuntimeError("no outrider binary: run ./dev build first")
    return max(built, key=os.path.getmtime)


def pipeline(dsn, bootstrap_servers, *, name="test", slot="outrider", plugin="auto", topic=None,
             tables=("public.outbox",), source=None, route=None, kafka=None, outbox=None,
             limits=None, sink=None):
    """A pipeline as the configuration wants it, with everything created on request.

    The dicts at the end are laid over the defaults, key by key. Clusters that come and go share a
    broker: under the default slot name each has a position topic of its own, or the next one would
    rightly be refused as another cluster. `sink`, such as {"rabbitmq": {…}}, stands in for Kafka.
    """
    port = re.search(r"port=(\d+)", dsn)
    own = {"delivery": {"position_topic": f"outrider.positions.{port.group(1)}"}} if port else {}
    return {
        "name": name,
        "source": {"dsn": dsn, "slot": slot, "create_slot": True, "publication": slot,
                   "create_publication": True, "plugin": plugin, **(source or {})},
        "outbox": {"tables": list(tables), **(outbox or {})},
        "route": {**({"topic": topic} if topic else {}), **(route or {})},
        **(sink or {"kafka": {"bootstrap_servers": bootstrap_servers,
                              "topics": {"create": True, "partitions": 6, "replication_factor": 1},
                              **(kafka or {})}}),
        **({"limits": limits} if limits else {}),
        **(own if slot == "outrider" and not sink else {}),
    }


def environment():
    """Ours without the OUTRIDER_ variables of the tests: the relay reads each as an option. Without
    the OTEL_ variables too, which would send a test's spans to the machine's own collector."""
    return {name: value for name, value in os.environ.items()
            if not name.startswith(("OUTRIDER_", "OTEL_"))}


def library_versions(variables=None):
    """What --version says of the libraries that a relay with these further variables loads."""
    return subprocess.run([binary(), "--version"], env={**environment(), **(variables or {})},
                          capture_output=True, text=True, check=True).stderr


class Relay(OwnedProcess):
    """Owns the process and its files. start() may be called again after any end."""

    only_reports = False  # See the fixture `reporting`.
    overtakes = False  # See the fixture `overtaking`.

    def __init__(self, *pipelines, log_level="info", log_format="text", config=None, env=None,
                 arguments=(), connector=None):
        """connector: a Debezium connector's settings, in place of pipelines and config."""
        self.directory = cleanup.temporary_directory("outrider-relay-")
        self.config_path = os.path.join(self.directory, "outrider.yaml")
        self.log_path = os.path.join(self.directory, "relay.log")
        self.http_port = cleanup.free_port()
        self._env = env or {}
        self._arguments = list(arguments)
        self._cpu_seconds = 0.0
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        self.config = {
            "version": 1,
            "log": {"level": log_level, "format": log_format},
            "http": {"listen": f"127.0.0.1:{self.http_port}"},
            "pipelines": list(pipelines),
            **(config or {}),
        }
        self._config_flag = "-c"
        if connector is not None:
            self._config_flag = "--debezium"
            self.config = connector
            self._arguments += ["--set", f"http.listen=127.0.0.1:{self.http_port}",
                                "--set", f"log.level={log_level}"]
        self.write_config()

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.close()

    def write_config(self):
        for plugin in newest_postgres.LACKING:
            if f'"plugin": "{plugin}"' in json.dumps(self.config):
                newest_postgres.skip_without(plugin)
        config = copy.deepcopy(self.config)
        for each in config.get("pipelines", []) if self.only_reports else []:
            each.setdefault("delivery", {}).setdefault("on_missed_rows", "report")
        for each in config.get("pipelines", []) if self.overtakes else []:
            each.setdefault("dead_letters", {}).setdefault("on_poison", "dead_letter")
        with open(self.config_path, "w", encoding="utf-8") as out:
            json.dump(config, out, indent=2)

    # Life of the process ----------------------------------------------------------------------

    def start(self, wait_ready=True, timeout_s=30, program=None):
        """program: another binary than the one under test, such as the released one."""
        if self.running():
            raise RuntimeError("the relay runs already")
        self._process = start_server(
            [program or binary(), "run", self._config_flag, self.config_path, *self._arguments],
            self.log_path, cwd=self.directory, env={**environment(), **self._env})
        if wait_ready:
            self.wait_ready(timeout_s)
        return self

    @property
    def pid(self):
        return self._process.pid

    @property
    def process(self):
        """The Popen of the last start, or None."""
        return self._process

    def exit_code(self):
        """Exit code of the last process, or None while it runs; negative after a signal."""
        return None if self._process is None else self._process.poll()

    def wait(self, timeout_s=30):
        """Wait for the process to end by itself; returns the exit code."""
        timeout_s *= cleanup.TIME_SCALE
        try:
            return self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise TimeoutError(f"the relay still runs after {timeout_s} s\n"
                               + self._log_end()) from None

    def stop(self, number=signal.SIGTERM, timeout_s=40):
        """Ask for a clean stop and return the exit code; killed and TimeoutError past the limit."""
        if not self.running():
            return self.exit_code()
        self._note_cpu()
        self._process.send_signal(number)
        try:
            return self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill()
            raise TimeoutError(f"the relay did not stop within {timeout_s} s\n"
                               + self._log_end()) from None

    def kill(self):
        if self.running():
            self._note_cpu()
            super().kill()

    def close(self):
        self._destroy()
        self._cancel_cleanup()

    # Looking at it ----------------------------------------------------------------------------

    def get(self, path, timeout_s=None, token=None):
        """(status, body) of a GET; (0, reason) when nobody answers.

        /livez has to answer soon. For any other path a test wants the answer, even from a relay
        that a busy machine has stalled.
        """
        timeout_s = timeout_s or (2 if path == "/livez" else 10) * cleanup.TIME_SCALE
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.http_port}{path}",
            headers={"Authorization": f"Bearer {token}"} if token else {})
        try:
            with urllib.request.urlopen(request, timeout=timeout_s) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def ready(self):
        return self.get("/readyz")[0] == 200

    def wait_ready(self, timeout_s=30):
        deadline = time.monotonic() + timeout_s * cleanup.TIME_SCALE
        while not self.ready():
            if not self.running():
                raise RuntimeError(f"the relay ended with {self.exit_code()}\n" + self._log_end())
            if time.monotonic() > deadline:
                raise TimeoutError(f"not ready after {timeout_s} s: {self.get('/readyz')}\n"
                                   + self._log_end())
            time.sleep(0.03)

    def metrics(self):
        """{sample name with labels as printed: value} of /metrics."""
        status, body = self.get("/metrics")
        if status != 200:
            raise RuntimeError(f"/metrics answered {status}: {body[:200]}")
        result = {}
        for line in body.splitlines():
            if line and not line.startswith("#"):
                name, _space, value = line.rpartition(" ")
                result[name] = float(value)
        return result

    def metric(self, name):
        """Sum of a metric over all its label sets; 0 when there is none."""
        return sum(value for sample, value in self.metrics().items()
                   if sample == name or sample.startswith(name + "{"))

    def role(self):
        """active, standby or none."""
        (role,) = [re.search(r'role="(\w+)"', sample).group(1)
                   for sample, value in self.metrics().items()
                   if sample.startswith("outbox_role{") and value == 1]
        return role

    def rss_kb(self):
        """(resident now, peak) in KiB."""
        return self._status("VmRSS"), self._status("VmHWM")

    def reset_peak(self):
        """Begin a new peak at the present size."""
        with open(f"/proc/{self.pid}/clear_refs", "w", encoding="ascii") as out:
            out.write("5")

    def cpu_seconds(self):
        """User and system time of all processes this relay has had."""
        self._note_cpu()
        return self._cpu_seconds

    def wait_for_log(self, text, timeout_s=30, after=0):
        """Wait for text in the log beyond character `after`; returns the log's length then."""
        def found():
            log = self.log_text()
            return len(log) if text in log[after:] else 0

        try:
            return cleanup.wait_until(found, timeout_s, f"{text!r} in the relay's log")
        except TimeoutError as error:
            raise TimeoutError(f"{error}\n{self._log_end()}") from None

    # Inside -----------------------------------------------------------------------------------

    def _status(self, name):
        with open(f"/proc/{self.pid}/status", encoding="ascii", errors="replace") as status:
            for line in status:
                if line.startswith(name + ":"):
                    return int(line.split()[1])
        return 0

    def _note_cpu(self):
        """Add what the present process has used since the last look."""
        if not self.running():
            return
        with open(f"/proc/{self.pid}/stat", encoding="ascii", errors="replace") as stat:
            fields = stat.read().rpartition(")")[2].split()
        used = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
        seen_pid, seen = getattr(self, "_cpu_seen", (None, 0.0))
        self._cpu_seconds += used - (seen if seen_pid == self.pid else 0.0)
        self._cpu_seen = (self.pid, used)

    def _log_end(self):
        return "--- end of the relay's log\n" + self.log_text()[-3000:]

    def _destroy(self):
        if self._process is not None and self._process.poll() is None:
            self._process.kill()
            self._process.wait(20)
        # A relay that is killed leaves its socket, and one that fails a note, outside its folder.
        with contextlib.suppress(OSError), open(self.log_path, errors="replace") as log:
            for socket in set(re.findall(r"/[\w./-]+/outrider-\d+/\d+-\d\.sock", log.read())):
                for path in (socket, f"{socket}.exit"):
                    with contextlib.suppress(FileNotFoundError):
                        os.unlink(path)
        shutil.rmtree(self.directory, ignore_errors=True)


def check_config(text_or_dict, *arguments):
    """Run `outrider check-config` on a configuration; returns the CompletedProcess."""
    directory = cleanup.temporary_directory("outrider-config-")
    path = os.path.join(directory, "outrider.yaml")
    with open(path, "w", encoding="utf-8") as out:
        out.write(text_or_dict if isinstance(text_or_dict, str) else json.dumps(text_or_dict))
    try:
        return subprocess.run([binary(), "check-config", "-c", path, *arguments],
                              capture_output=True, text=True, timeout=30, check=False,
                              env=environment())
    finally:
        shutil.rmtree(directory, ignore_errors=True)
