"""A program on a pseudo-terminal, with the test in the place of the person who types."""

import contextlib
import os
import pty
import re
import select
import signal
import subprocess
import termios
import time

from support import cleanup


class Keyboard:
    """Owns the program and its process group. `screen` is all that the terminal has shown."""

    def __init__(self, words, **options):
        self._master, self._slave = pty.openpty()
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), self._slave)
        # A test run in the background ignores SIGINT, and the program must not inherit that.
        command = ["env", "--default-signal=INT", "setsid", "--ctty", *words]
        self.process = subprocess.Popen(command, **streams, **options)
        self._cancel = cleanup.at_exit(self._kill)
        self.screen = ""
        self._seen = 0

    def type(self, text):
        os.write(self._master, text.encode())

    def expect(self, pattern, timeout_s=240):
        """Waits for the pattern, and returns its match in the text since the previous match."""
        deadline = time.monotonic() + timeout_s * cleanup.TIME_SCALE
        while not (found := re.search(pattern, self.screen[self._seen :], flags=re.S)):
            assert self._read() and time.monotonic() < deadline, f"no {pattern}:\n{self.screen}"
        self._seen += found.end()
        return found

    def exit_code(self, timeout_s=240):
        deadline = time.monotonic() + timeout_s * cleanup.TIME_SCALE
        while self._read():
            assert time.monotonic() < deadline, self.screen
        return self.process.returncode

    def echoes(self):
        return bool(termios.tcgetattr(self._master)[3] & termios.ECHO)

    def _read(self):
        """Returns False once the program has ended and all its output is read."""
        has_ended = self.process.poll() is not None
        if not select.select([self._master], [], [], 0.1)[0]:
            return not has_ended
        self.screen += os.read(self._master, 65536).decode(errors="replace").replace("\r", "")
        return True

    def _kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(60)

    def __enter__(self):
        return self

    def __exit__(self, *_unused):
        self._kill()
        self._cancel()
        os.close(self._master)
        os.close(self._slave)
