"""Processes under test: killed, frozen, and what the kernel says of their time and memory."""

import os
import signal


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
        self._process.send_signal(signal.SIGSTOP)

    def thaw(self):
        self._process.send_signal(signal.SIGCONT)

    def log_text(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()
