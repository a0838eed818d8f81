"""A command that waits says for whom, and the application's writers do not queue behind it."""

import contextlib
import re
import subprocess

import pytest

from support.cleanup import wait_until
from support.rigs import control
from support.rigs.relay import binary, environment

pytestmark = pytest.mark.default_timers

SECRET = "what-the-application-sent"


@contextlib.contextmanager
def blocked(r, statement, *words, told_in=None):
    """Runs a command while a transaction that has run `statement` is open, then lets it finish."""
    log = f"{r.relay.directory}/command.log"
    with (
        contextlib.closing(r.cluster.connect(r.dbname, autocommit=False)) as holder,
        open(log, "w", encoding="utf-8") as out,
    ):
        holder.cursor().execute(f"{statement} -- {SECRET}")
        process = subprocess.Popen(
            [binary(), *words, "-c", r.relay.config_path], stdout=out, stderr=out, env=environment()
        )
        named = rf'process {holder.get_backend_pid()} \(role postgres, application \\?"test\\?", '
        named += r"(transaction \d+, )?open for \d+ s\)"

        def output():
            with open(log, encoding="utf-8") as file:
                return file.read()

        def has_named_it():
            assert process.poll() is None, output()
            return re.search(named, (told_in or output)())

        try:
            wait_until(has_named_it, 50, "the command to name the transaction")
            yield output
            holder.commit()
            assert process.wait(90) == 0, output()
        finally:
            process.kill()
            process.wait()
        assert SECRET not in output() + (told_in or output)()


def test_a_new_slot_names_the_open_transaction(rig):
    r = rig()
    with blocked(r, "INSERT INTO outbox DEFAULT VALUES", "init", "--role", "", "--apply"):
        pass
    assert r.cluster.slot(r.slot)["confirmed_flush_lsn"] is not None


@pytest.mark.parametrize(
    ("words", "step"),
    [
        (["init", "--role", "", "--apply", "--only", "outbox_notify"], "wakes the relay"),
        (["teardown", "--tables", "--yes"], "with all its rows ..."),
    ],
    ids=["init", "teardown"],
)
def test_writers_get_through_while_ddl_waits_for_a_long_transaction(rig, words, step):
    r = rig()
    waits = "SELECT 1 FROM pg_locks WHERE relation = 'outbox'::regclass AND NOT granted"
    with blocked(r, "INSERT INTO outbox DEFAULT VALUES", *words) as output:
        wait_until(lambda: r.sql(waits), 50, "the next attempt", 0.005)
        # The long transaction is still open, so this returns only if the command gives way.
        r.sql("SET LOCAL lock_timeout = '5s'; INSERT INTO outbox DEFAULT VALUES")
    assert output().count(step) == 1 and "failed" not in output()


def test_readers_name_who_has_locked_the_outbox(rig):
    r = rig()
    control.socket_in(r.relay)
    r.start()
    r.insert("one")
    r.expect(["one"])
    with blocked(r, "LOCK TABLE outbox", "verify"):
        pass
    # The relay does the reading for this command.
    with blocked(
        r, "LOCK TABLE outbox", "republish", "--where", "true", told_in=r.relay.log_text
    ) as output:
        wait_until(lambda: "waits for a lock of process" in output(), 50, "the command's reason")
    r.expect(["one", "one"])
