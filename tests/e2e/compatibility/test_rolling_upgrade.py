"""Relays of 0.3.0 and of this build take over from each other while rows are written and cleaned.

0.3.0 writes no receipts. Nothing may be lost, no delivered row may be reported as missing, and the
clean-up must empty the table, as 0.3.0 alone would.
"""

import contextlib
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.downloads import released
from support.rigs.control import obeyed, socket_in
from support.rigs.field_faults import EXACTLY_ONCE
from support.rigs.log_messages import GAP_FOUND, GAP_POSSIBLE
from support.rigs.neighbours import outrider
from support.rigs.positions import committed
from support.rigs.published import plain
from support.rigs.relay import EXIT_OK, binary, environment
from support.rigs.rig import first_appearances, merged

pytestmark = pytest.mark.full

PATIENCE_S = 90
#: Longer than a relay's turn, so that each finds rows which the one before it has sent.
RETENTION = {"cleanup": {"retention_ms": 8_000}}


class Fleet:
    """One pipeline under load, whose relay is replaced by way of a standby."""

    def __init__(self, rig):
        self.rig = rig
        self.written = 0
        self._program = self.release = released.binary(released.LAST_WITHOUT_RECEIPTS)

    def begin_with_the_release(self):
        r = self.rig
        words = ["init", "--apply", "--role", r.slot, "--dsn", r.cluster.dsn(r.dbname)]
        words += ["-c", r.relay.config_path]
        subprocess.run([self._program, *words], check=True, timeout=PATIENCE_S, env=environment())
        r.start(program=self._program).wait_first_round()

    @contextlib.contextmanager
    def load(self):
        done = threading.Event()

        def write():
            with contextlib.closing(self.rig.cluster.connect(self.rig.dbname)) as connection:
                while not done.wait(0.005):
                    connection.cursor().execute(
                        "INSERT INTO outbox (payload) VALUES (%s)", (str(self.written),)
                    )
                    self.written += 1

        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                done.set()
                writer.result()

    def work(self):
        goal = self.written + 150
        wait_until(lambda: self.written >= goal, PATIENCE_S, "more rows")
        self.rig.wait_confirmed(PATIENCE_S)

    def roll_to(self, program):
        r = self.rig
        self.expect_no_alarm()
        old, r.relay = r.relay, r.another_relay()
        with old:
            socket_in(r.relay)
            r.start(program=program)
            assert old.stop() == EXIT_OK
        self._program = program
        self.work()

    def expect_no_alarm(self):
        log = self.rig.relay.log_text()
        assert GAP_FOUND not in log and GAP_POSSIBLE not in log, log
        if self._program == binary():
            assert obeyed(self.rig.relay, "status")["pipelines"][0]["gaps"] == []

    def has_receipts(self):
        sql = self.rig.sql
        return sql("SELECT to_regclass('outrider.receipts')") != [(None,)] and bool(
            sql("SELECT 1 FROM outrider.receipts WHERE kind = 's' LIMIT 1")
        )


def case(steps, plugin="pgoutput", delivery=None):
    name = "-".join([*steps.split(), plugin, *(["exactly_once"] if delivery else [])])
    return pytest.param(steps.split(), plugin, delivery or {}, id=name)


@pytest.mark.parametrize(
    ("steps", "plugin", "delivery"),
    [
        case("new old new"),
        case("init new old new"),
        case("new init new"),
        case("init new old"),
        case("new init new old new", "wal2json"),
        case("init new old new", delivery=EXACTLY_ONCE),
    ],
)
def test_nothing_is_lost_reported_or_kept(init_rig, steps, plugin, delivery):
    r = init_rig(plain(), plugin=plugin, over=merged(RETENTION, delivery))
    fleet = Fleet(r)
    fleet.begin_with_the_release()
    with fleet.load():
        fleet.work()
        for step in steps:
            if step == "init":
                r.init()
                fleet.work()
            else:
                fleet.roll_to(binary() if step == "new" else fleet.release)
        assert fleet.has_receipts() == ("init" in steps)
        if "init" in steps:
            told = outrider("verify", "--receipts", "-c", r.relay.config_path, code=None)
            assert " 0 missing\n" in told.stdout, told.stdout + told.stderr
    wait_until(lambda: not r.left(), PATIENCE_S, "the clean-up to empty the table", 0.2)
    fleet.expect_no_alarm()
    assert r.relay.stop() == EXIT_OK
    seen = [int(record.value) for record in committed(r)]
    assert (seen if delivery else first_appearances(seen)) == list(range(fleet.written))
