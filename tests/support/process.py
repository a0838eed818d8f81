"""Processes under test: killed, frozen, and what the kernel says of their time and memory."""

import os
import signal
import subprocess
from pathlib import Path

from support import cleanup, janitor


def start_server(command, log_path=os.devnull, death_signal=signal.SIGKILL, **options):
    """Starts a process that appends its output to a log, and gets `death_signal` if Python dies.

    It has a session of its own, so that Ctrl-C reaches the test, which stops its servers in order.
    """
    with open(log_path, "ab") as log:
        server = subprocess.Popen(cleanup.with_death_signal(command, death_signal),
                                  stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                  start_new_session=True, **options)
    janitor.watch_server(server.pid, death_signal)
    return server


def freeze(pid):
    """SIGSTOP, and wait for it: until one thread has taken the signal, the others go on working."""
    def runs(thread):
        try:
            return (thread / "stat").read_text().rpartition(")")[2].split()[0] not in "TZX"
        except OSError:
            return False

    os.kill(pid, signal.SIGSTOP)
    threads = Path(f"/proc/{pid}/task")
    cleanup.wait_until(lambda: not any(map(runs, threads.glob("*"))), 30, f"{pid} to stop", 0.001)


def cpu_seconds(pid):
    """User and system time so far; 0 for a process that is gone."""
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as stat:
            fields = stat.read().rpartition(")")[2].split()
    except OSError:
        return 0.0
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_kb(pid):
    """(resident now, peak) in KiB."""
    sizes = {"VmRSS": 0, "VmHWM": 0}
    try:
        with open(f"/proc/{pid}/status", encoding="ascii", errors="replace") as status:
            for line in status:
                name, _colon, value = line.partition(":")
                if name in sizes:
                    sizes[name] = int(value.split()[0])
    except OSError:
        pass
    return sizes["VmRSS"], sizes["VmHWM"]


class OwnedProcess:
    """May be killed and frozen; whoever derives starts it: `_process`, and `log_path`."""

    _process = None
    log_path = None

    def running(self):
        return self._process is not None and self._process.poll() is None

    def kill(self):
        """SIGKILL."""
        if self.running():
            self._process.kill()
            self._process.wait(20)

    def freeze(self):
        if self.running():
            freeze(self._process.pid)

    def thaw(self):
        self._process.send_signal(signal.SIGCONT)

    def log_text(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()
