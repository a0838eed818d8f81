"""A test run that is told to stop finishes its clean-up."""

import subprocess
import sys
from pathlib import Path

import pytest

SIGNALLED_TWICE = """
import signal, sys
for number in (signal.SIGTERM, signal.SIGHUP):
    signal.signal(number, signal.SIG_DFL)  # nohup leaves SIGHUP ignored.
import support.cleanup
try:
    signal.raise_signal(signal.SIGTERM)
except KeyboardInterrupt:
    signal.raise_signal(signal.Signals[sys.argv[1]])
    print("cleaned up")
"""


@pytest.mark.parametrize("second", ["SIGTERM", "SIGHUP"])
def test_a_second_signal_does_not_interrupt_the_clean_up(second):
    result = subprocess.run(
        [sys.executable, "-c", SIGNALLED_TWICE, second],
        cwd=Path(__file__).resolve().parents[2],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (result.returncode, result.stdout) == (0, "cleaned up\n"), result.stderr
