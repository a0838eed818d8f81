"""Distance on one machine: a network namespace with one delay line for each round trip.

The calling thread, and all that it starts, moves into the namespace; the machine's own network is
not touched. A server that listens on near(ms) is reached at far(ms) with that round trip.
"""

import contextlib
import ctypes
import os
import subprocess

from support import cleanup

ROUND_TRIPS_MS = (2, 20)
_CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)


def near(round_trip_ms):
    """In the range that RFC 2544 sets aside for benchmarks."""
    return f"198.18.{round_trip_ms}.1" if round_trip_ms else "127.0.0.1"


def far(round_trip_ms):
    return f"198.18.{round_trip_ms}.2" if round_trip_ms else "127.0.0.1"


def _checked(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _ip(*words):
    subprocess.run(["ip", *words], check=True, capture_output=True)


def _present_namespace():
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


class Network:
    """OSError without the right to make a namespace or a TUN device."""

    def __init__(self, programs):
        self._outside = _present_namespace()
        self._lines = []
        try:
            _checked(_libc.unshare(_CLONE_NEWNET))
        except OSError:
            os.close(self._outside)
            raise
        try:
            _ip("link", "set", "lo", "up")
            for round_trip_ms in ROUND_TRIPS_MS:
                self._add_line(programs, round_trip_ms)
        except BaseException:
            self.close()
            raise

    def _add_line(self, programs, round_trip_ms):
        device = f"far{round_trip_ms}"
        line = subprocess.Popen(
            [os.path.join(programs, "delay_line"), device, str(round_trip_ms * 1000)],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            preexec_fn=cleanup.child_setup(),
        )
        self._lines.append(line)
        said = line.stdout.readline().strip()
        if said != "ready":
            raise OSError(said)
        _ip("address", "add", near(round_trip_ms) + "/24", "dev", device)
        _ip("link", "set", device, "txqueuelen", "10000", "up")

    @contextlib.contextmanager
    def outside(self):
        """For downloads."""
        inside = _present_namespace()
        _checked(_libc.setns(self._outside, _CLONE_NEWNET))
        try:
            yield
        finally:
            _checked(_libc.setns(inside, _CLONE_NEWNET))
            os.close(inside)

    def close(self):
        for line in self._lines:
            line.kill()
            line.communicate()
        _checked(_libc.setns(self._outside, _CLONE_NEWNET))
        os.close(self._outside)
