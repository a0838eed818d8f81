"""What must not be left behind: processes and directories are ended and removed at exit.

Works on return, exception, Ctrl-C, SIGTERM and SIGHUP. A SIGKILL of Python cannot be caught; for
that case children carry a parent-death signal (see child_setup), and support/janitor.py follows.
"""

import atexit
import ctypes
import os
import random
import shutil
import signal
import socket
import sys
import tempfile
import threading
import time

from support import janitor

_LIBC = ctypes.CDLL(None, use_errno=True)
_PR_SET_PDEATHSIG = 1
_SETPRIV = shutil.which("setpriv") or "setpriv"  # Of util-linux.
# Below the ports that the kernel gives to outgoing connections, which may come at any moment.
_PORTS = range(12_000, 32_000)
_port_locks = []
_callbacks = []
_stopping = False

# What _slowness() computes takes this long on an idle machine for which the time limits are ample.
_REFERENCE_S = 0.125
_SLOWNESS_MAX = 6


def _slowness():
    """By wall time, so that other load on the machine counts as well."""
    began = time.monotonic()
    sum(number * number for number in range(3_000_000))
    return round(min(max((time.monotonic() - began) / _REFERENCE_S, 1), _SLOWNESS_MAX), 1)


#: Multiplies the time limits of the tests. The first process measures it, and its children inherit.
TIME_SCALE = float(os.environ.get("TEST_TIME_SCALE") or _slowness())
os.environ["TEST_TIME_SCALE"] = str(TIME_SCALE)


def at_exit(callback):
    """Run callback at exit, last registered first, each at most once; returns a cancel function."""
    _callbacks.append(callback)

    def cancel():
        if callback in _callbacks:
            _callbacks.remove(callback)

    return cancel


def run_callbacks():
    # A second Ctrl-C must not leave half of the servers running.
    if threading.current_thread() is threading.main_thread():
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
    while _callbacks:
        callback = _callbacks.pop()
        try:
            callback()
        except Exception as error:  # The others must still run.
            print(f"cleanup: {error}", file=sys.stderr)


def _on_signal(number, _frame):
    # timeout(1) signals its child and then its process group, so one stop can arrive twice. A
    # second exception would abort the `finally` blocks that the first one is running.
    global _stopping
    if _stopping:
        return
    _stopping = True
    # Not SystemExit: pytest takes that for a failed test and goes on with the next one.
    raise KeyboardInterrupt(f"signal {number}")


atexit.register(run_callbacks)
if threading.current_thread() is threading.main_thread():
    for _number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(_number) in (signal.SIG_DFL, None):
            signal.signal(_number, _on_signal)


def child_setup(death_signal=signal.SIGKILL):
    """A preexec_fn that ends the child when Python dies, or None outside the main thread.

    The kernel watches the thread that forked, so a child started by a short-lived thread would be
    ended with that thread.
    """
    if threading.current_thread() is not threading.main_thread():
        return None
    return lambda: _LIBC.prctl(_PR_SET_PDEATHSIG, int(death_signal), 0, 0, 0)


def with_death_signal(command, death_signal=signal.SIGKILL):
    """As child_setup, by a prefix of the command. A preexec_fn makes Python copy its whole address
    space for each child, which counts for the programs that most tests start."""
    if threading.current_thread() is not threading.main_thread():
        return command
    return [_SETPRIV, "--pdeathsig", death_signal.name, *command]


def temporary_directory(prefix, owner=None, parent=None):
    """Make a directory, owned by (uid, gid) when given, that is removed at exit."""
    path = tempfile.mkdtemp(prefix=prefix, dir=parent)
    janitor.watch_folder(path)
    if owner is not None:
        os.chown(path, *owner)
    at_exit(lambda: shutil.rmtree(path, ignore_errors=True))
    return path


def server_directory(prefix, owner=None):
    """A temporary directory for a server's data, in TEST_SERVER_DIR if that is set."""
    return temporary_directory(prefix, owner, os.environ.get("TEST_SERVER_DIR") or None)


def free_port():
    """A loopback TCP port nobody listens on; never one that this or another test run has been given.

    A socket with the port's name in the abstract namespace is the lock: it goes with the process.
    """
    while True:
        port = random.choice(_PORTS)
        lock = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            lock.bind(f"\0outrider-test-port-{port}")
            with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            lock.close()
            continue
        _port_locks.append(lock)
        return port


def wait_until(condition, timeout_s, what, interval_s=None):
    """Call condition until it returns something true, and return that; TimeoutError after.

    Without `interval_s`, a condition that takes long, such as one that starts a process, is called
    less often. It would otherwise take the processor from what the test is waiting for.
    """
    timeout_s *= TIME_SCALE
    deadline = time.monotonic() + timeout_s
    while True:
        began = time.monotonic()
        value = condition()
        if value:
            return value
        now = time.monotonic()
        if now >= deadline:
            raise TimeoutError(f"waited {timeout_s:g} s for {what}")
        time.sleep(min(max(4 * (now - began), 0.05), 0.3) if interval_s is None else interval_s)
