"""Contestants: one script each, which anybody can write for another relay.

A script is called with one word: `check` (exit code 0, or a reason in one line), `start` (stays in
the foreground until it is stopped), `stop` (with $BENCH_PID). What it has to do is in the
environment, see Stage.environment. Each of its lines `#: NAME KIND KEY=VALUE…` is one contestant;
the keys come back as $BENCH_KEY. A `relay` sends rows to Kafka: topic $BENCH_TOPIC_PREFIX +
event_type, key aggregate_id, value payload. A `reader` only reads the slot, writes to standard
output when it begins, and closes it at $BENCH_END_LSN.
With $BENCH_KAFKA_CA the brokers want TLS.

A contestant with `resident=yes` lives through all its runs, so that a virtual machine is warm. Its
script is called once with `serve`, which stays in the foreground and is what gets measured; `start`
and `stop` then give it work and take that away. Between runs it is frozen.
"""

import dataclasses
import fcntl
import glob
import os
import re
import shutil
import signal
import subprocess
import threading
import time
import typing

from support import cleanup
from support.process import cpu_seconds, memory_kb

HERE = os.path.dirname(os.path.abspath(__file__))
SAMPLE_INTERVAL_S = 0.1
# Backends are quiet if they use so little CPU for longer than the pause between two sweeps.
QUIET_S, QUIET_CPU_S, QUIET_TIMEOUT_S = 1.5, 0.04, 20
CHECK_TIMEOUT_S = 600  # The first check of Debezium fetches it.


class BrokenContestant(RuntimeError):
    """It could not start, ended, stands still or lost something: no figure, the others go on."""


@dataclasses.dataclass(frozen=True)
class Contestant:
    name: str
    script: str
    kind: str  # relay or reader
    options: tuple

    @property
    def plugin(self):
        return dict(self.options).get("plugin", "pgoutput")

    @property
    def resident(self):
        return dict(self.options).get("resident") == "yes"

    @property
    def receipts(self):
        """Whether its slot is prepared for receipts. Other relays take no notice of that."""
        options = dict(self.options)
        return options.get("receipts") != "off" and options.get("mode") != "polling"

    def cold(self):
        """The same in a process of its own."""
        return dataclasses.replace(self, name=self.name + "-cold", options=tuple(
            option for option in self.options if option[0] != "resident"))

    def environment(self):
        return {f"BENCH_{name.upper()}": value for name, value in self.options}

    def obstacle(self, environment):
        """Why it cannot run, or None."""
        try:
            done = subprocess.run([self.script, "check"], env={**environment, **self.environment()},
                                  capture_output=True, text=True, timeout=CHECK_TIMEOUT_S,
                                  stdin=subprocess.DEVNULL, check=False)
        except (OSError, subprocess.TimeoutExpired) as error:
            return str(error)
        said = (done.stdout + done.stderr).strip().splitlines()
        return None if done.returncode == 0 else (said or [f"exit code {done.returncode}"])[-1]


def find(extra_scripts=()):
    """{name: Contestant} of all scripts here and of those given by path."""
    found = {}
    scripts = sorted(glob.glob(os.path.join(HERE, "contestants", "*")))
    for script in [*scripts, *map(os.path.abspath, extra_scripts)]:
        with open(script, encoding="utf-8") as text:
            for line in re.findall(r"^#: (.+)$", text.read(), flags=re.M):
                name, kind, *options = line.split()
                pairs = tuple(tuple(option.split("=", 1)) for option in options)
                found[name] = Contestant(name, script, kind, pairs)
    return found


class Cpu(typing.NamedTuple):
    """Seconds. `server` is all that the database runs for the relay, and includes `walsender`."""

    relay: float
    walsender: float
    server: float
    broker: float

    def per_million(self, events):
        """The figures of a run that has relayed so many events."""
        seconds = {"cpu": self.relay, "walsender": self.walsender, "server": self.server,
                   "broker": self.broker, "total": self.relay + self.server + self.broker}
        return {f"{name}_s_per_million": used * 1e6 / events for name, used in seconds.items()}


class Sampler(threading.Thread):
    """CPU time and memory of a relay's processes and of its backends, ten times a second.

    `find_backends` gives {process id: whether it is a walsender}. `series` is [(monotonic, Cpu)];
    what a process used before it ended is kept.
    """

    def __init__(self, leader, find_backends, broker):
        super().__init__(daemon=True)
        self._leader = leader
        self._find_backends = find_backends
        self._relay = {leader: 0.0}
        self._walsenders = {}
        self._other_backends = {}
        self._broker = {broker: cpu_seconds(broker)}
        self._before = Cpu(cpu_seconds(leader), 0.0, 0.0, self._broker[broker])
        self._peaks = {}
        self._end = threading.Event()
        self._turns = 0
        self.series = []
        self.start()

    def run(self):
        while not self._end.wait(SAMPLE_INTERVAL_S):
            self.sample()

    def sample(self):
        if self._turns % 10 == 0:
            self._relay.update({pid: self._relay.get(pid, 0.0) for pid in _session(self._leader)})
        # In every turn, because a connection may last less than a second.
        for pid, is_walsender in self._find_backends().items():
            (self._walsenders if is_walsender else self._other_backends).setdefault(pid, 0.0)
        self._turns += 1
        parties = (self._relay, self._walsenders, self._other_backends, self._broker)
        for used in parties:
            for pid in used:
                used[pid] = max(used[pid], cpu_seconds(pid))
        for pid in self._relay:
            self._peaks[pid] = max(self._peaks.get(pid, 0), memory_kb(pid)[1])
        relay, walsenders, others, broker = (sum(used.values()) for used in parties)
        self.series.append((time.monotonic(), Cpu(relay, walsenders, walsenders + others, broker)))

    def processes(self):
        """Process ids of the relay."""
        return _session(self._leader)

    def wait_for_quiet_server(self):
        """A relay may put off work in the database until a backlog is gone. That counts too."""
        deadline = time.monotonic() + QUIET_TIMEOUT_S
        while (self.used(time.monotonic() - QUIET_S).server > QUIET_CPU_S
               and time.monotonic() < deadline):
            time.sleep(SAMPLE_INTERVAL_S)

    def end(self):
        """Take a last sample, while the processes still live."""
        if not self._end.is_set():
            self._end.set()
            self.join()
            self.sample()

    def used(self, since=None, until=None):
        """The Cpu between two moments."""
        first = self._at(since) if since else self._before
        last = self._at(until) if until else self.series[-1][1]
        return Cpu(*(end - begin for begin, end in zip(first, last)))

    def peak_kb(self):
        """Largest resident size of the relay's processes together."""
        return sum(self._peaks.values())

    def _at(self, moment):
        """The last sample before that moment, so that nothing after it is left out."""
        return next((cpu for taken, cpu in reversed(self.series) if taken <= moment), self._before)


def _session(leader):
    """All processes of a session."""
    found = [leader]
    for name in os.listdir("/proc"):
        if name.isdigit() and int(name) != leader:
            try:
                if os.getsid(int(name)) == leader:
                    found.append(int(name))
            except OSError:
                pass
    return found


class Residents:
    """The long-lived process of each resident contestant."""

    def __init__(self):
        self._served = {}

    def wake(self, contestant, environment):
        """(process id, environment for its runs); the first call starts it."""
        if contestant.name not in self._served:
            directory = cleanup.temporary_directory("outrider-bench-")
            own = {"BENCH_RESIDENT_DIRECTORY": directory,
                   "BENCH_RESIDENT_PORT": str(cleanup.free_port())}
            with open(os.path.join(directory, "log"), "ab") as log:
                process = subprocess.Popen(
                    [contestant.script, "serve"], cwd=directory, stdin=subprocess.DEVNULL,
                    env={**environment, **contestant.environment(), **own}, stdout=log, stderr=log,
                    start_new_session=True, preexec_fn=cleanup.child_setup())
            self._served[contestant.name] = process, own
        process, own = self._served[contestant.name]
        process.send_signal(signal.SIGCONT)
        return process.pid, own

    def rest(self, contestant):
        if contestant.name in self._served:
            self._served[contestant.name][0].send_signal(signal.SIGSTOP)

    def close(self):
        while self._served:
            process, _own = self._served.popitem()[1]
            process.kill()
            process.wait(20)


class Run:
    """One contestant at work. Use it in a with statement: nothing is left of it afterwards."""

    def __init__(self, contestant, environment, find_backends, broker, resident=None):
        self.contestant = contestant
        self.directory = cleanup.temporary_directory("outrider-bench-")
        self.log_path = os.path.join(self.directory, "log")
        self._environment = {**environment, **contestant.environment(),
                             "BENCH_DIRECTORY": self.directory,
                             "BENCH_FREE_PORT": str(cleanup.free_port())}
        self._cancel_cleanup = cleanup.at_exit(self._destroy)
        reads = contestant.kind == "reader"
        self.started_at = time.time()
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [contestant.script, "start"], env=self._environment, cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE if reads else log, stderr=log,
                start_new_session=True, preexec_fn=cleanup.child_setup())
        self.sampler = Sampler(resident or self.process.pid, find_backends, broker)

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self.stop()
        self._destroy()
        self._cancel_cleanup()

    def running(self):
        return self.process.poll() is None

    def check(self):
        """BrokenContestant when it has ended."""
        if not self.running():
            raise BrokenContestant(f"ended with {self.process.returncode}: {self.log_end()}")

    def throw_away(self):
        """Read what a reader writes; (moment of the first bytes, of the end, the last words)."""
        pipe = self.process.stdout.fileno()
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, 1 << 20)
        first, words = None, b""
        while data := os.read(pipe, 1 << 20):
            first = first or time.monotonic()
            words = data[-200:]
            # Or each small write of a reader would wake us, at the cost of the reader.
            time.sleep(0.003)
        ended = time.monotonic()
        code = self.stop()
        if code not in (0, -signal.SIGTERM) or first is None:
            raise BrokenContestant(f"ended with {code}: {self.log_end()}")
        return first, ended, words.decode("ascii", "replace").split()

    def stop(self, timeout_s=30):
        """As the script says; returns the exit code, or None when it takes too long."""
        self.sampler.end()
        try:
            if self.running():
                subprocess.run([self.contestant.script, "stop"], check=False, cwd=self.directory,
                               env={**self._environment, "BENCH_PID": str(self.process.pid)},
                               stdin=subprocess.DEVNULL, timeout=timeout_s, capture_output=True)
            return self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return None

    def log_end(self):
        """The last lines it said, for a person who asks why."""
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            lines = [line.strip() for line in log.read()[-4000:].splitlines() if line.strip()]
        return " | ".join(lines[-3:])[-600:] or "it said nothing"

    def _destroy(self):
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except (AttributeError, ProcessLookupError):
            pass
        if hasattr(self, "process"):
            self.process.wait(20)
            if self.process.stdout:
                self.process.stdout.close()
        shutil.rmtree(self.directory, ignore_errors=True)
