"""A packaged relay crashes, and loses its slot: what the packaging tests and proofs share."""

import contextlib
import ctypes
import os
import signal
import subprocess
from pathlib import Path
from unittest import mock

from support import cleanup, crash_reports
from support.proofs import say
from support.rigs.neighbours import outrider
from support.rigs.receipts import payloads, rows_sql
from support.rigs.relay import Relay, pipeline
from support.rigs.sending import COMPLETE, SendingRig

PASSWORD = "not-for-the-report"
PATIENCE_S = 60
ROWS = 200


def check_crash(program, release):
    """Returns the resolved backtrace of the main thread."""
    (symbols,) = Path(release).glob("outrider-*.debug")
    assert ".symtab" not in subprocess.check_output(["readelf", "-SW", program], text=True)
    version = subprocess.check_output([program, "--version"], text=True).split()[1]

    report = _crash(program, "outrider")
    assert f"  version {version}\n" in report, report
    functions = crash_reports.resolved(report, symbols)
    assert "outrider::Application::run" in functions and "run_command" in functions, functions
    say(f"a SIGSEGV resolves by {symbols.name}:\n{functions}")

    report = _crash(program, "rdk:main")
    assert "  at librdkafka.so.1+0x" in report, report
    say("a SIGSEGV in a thread of librdkafka is reported too")
    return functions


def _crash(program, thread_name):
    """Sends SIGSEGV to one thread of a relay that waits for its servers; returns the log."""
    dsn = f"host=127.0.0.1 port={cleanup.free_port()} user=nobody password={PASSWORD}"
    with Relay(pipeline(dsn, f"127.0.0.1:{cleanup.free_port()}")) as relay:
        relay.start(program=program, wait_ready=False)
        cleanup.wait_until(lambda: relay.get("/livez")[0] == 200, PATIENCE_S, "the loop to turn")
        cleanup.wait_until(lambda: _signal_thread(relay.pid, thread_name), PATIENCE_S, thread_name)
        assert relay.wait(PATIENCE_S) == -signal.SIGSEGV
        log = relay.log_text()
    assert f"crashed with SIGSEGV from another process in thread {thread_name}." in log, log
    assert PASSWORD not in log
    return log


def _signal_thread(pid, name):
    """The kernel lists the oldest thread first."""
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (task / "comm").read_text().strip() == name:
                return ctypes.CDLL(None).tgkill(pid, int(task.name), signal.SIGSEGV) == 0
    return False


def check_lost_slot(program, postgres, kafka):
    """The packaged program also runs `init`, and `repair` for a second loss."""
    with (
        mock.patch.dict(os.environ, OUTRIDER_BIN=str(program)),
        contextlib.closing(SendingRig(postgres, kafka)) as rig,
    ):
        rig.begin().lose_under_relay(rows_sql(ROWS))
        assert Path(f"/proc/{rig.relay.pid}/exe").samefile(program)
        assert rig.read_all() == ["before", *payloads(ROWS)]
        rig.relay.wait_for_log(COMPLETE)
        rig.wait_confirmed(PATIENCE_S)
        assert (rig.count_missing(), rig.gaps()) == (0, [])
        sent = rig.read()
        rig.lose(rows_sql(ROWS, "second"))
        outrider("repair", "--apply", "-c", rig.relay.config_path)
        assert rig.read() == [*sent, *payloads(ROWS, "second")]
    say(f"the {ROWS} rows of a lost slot arrive once and in order, unaided and by repair")
