"""Every kind of crash, in every kind of thread, is reported and ends the process by its signal."""

import fcntl
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

from support.crash_reports import resolved
from support.rigs.relay import binary

SIGNALS = {
    "null": signal.SIGSEGV,
    "call": signal.SIGSEGV,
    "overflow": signal.SIGSEGV,
    "bus": signal.SIGBUS,
    "illegal": signal.SIGILL,
    "arithmetic": signal.SIGFPE,
    "abort": signal.SIGABRT,
    "exception": signal.SIGABRT,
    "smash": signal.SIGABRT,
}
#: The driver puts this in the exception's message, and over its return address.
SECRET = "hunter22"


def driver():
    return Path(binary()).parents[2] / "tests/e2e/crash_driver"


def crash(fault, thread, stderr=subprocess.PIPE):
    command = ["prlimit", "--core=0", "--stack=1048576", driver(), fault, thread]
    done = subprocess.run(command, stderr=stderr, text=True, timeout=60, check=False)
    assert done.returncode == -SIGNALS[fault], done.stderr
    return done.stderr


@pytest.mark.parametrize("thread", ["main", "several", "librdkafka"])
@pytest.mark.parametrize("fault", SIGNALS)
def test_a_crash_is_reported_once_and_without_data(fault, thread):
    if fault == "call" and os.uname().machine != "x86_64":
        pytest.skip("only on x86-64 does the backtrace continue past a bad call")
    report = crash(fault, thread)
    assert re.findall(r"crashed with (\w+) in thread", report) == [SIGNALS[fault].name]
    assert ("in thread rdk:" in report) == (thread == "librdkafka")
    assert ("exception of type St13runtime_error\n" in report) == (fault == "exception")
    assert "  version 1.2.3\n" in report
    assert "commit_fault" in resolved(report, driver())
    assert SECRET not in report and SECRET[:0:-1].encode().hex() not in report


def test_a_backtrace_begins_at_the_fault_and_has_a_limit():
    assert re.match(r".*commit_fault.*\nmain ", resolved(crash("null", "main"), driver()))
    assert crash("overflow", "main").count("\n  at ") == 64


@pytest.mark.parametrize("pipe", ["full", "closed"])
def test_a_log_that_nobody_reads_does_not_change_the_end(pipe):
    read_end, write_end = os.pipe()
    with open(read_end, "rb") as reader, open(write_end, "wb", buffering=0) as writer:
        if pipe == "full":
            writer.write(bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        else:
            reader.close()
        crash("null", "librdkafka", stderr=writer)
