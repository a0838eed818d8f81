"""wal2json on a busy database: the advice to use pgoutput, and the manual's steps for that."""

import contextlib
import itertools
import json
import re
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cleanup import wait_until
from support.clients.workload import small_foreign_transactions
from support.paths import CHECKOUT
from support.rigs.large_transactions import TABLES, bulk, events, expect
from support.rigs.neighbours import outrider
from support.rigs.receipts import status_of
from support.rigs.relay import EXIT_OK
from support.rigs.status_page import assert_fits

NOTICE = "most transactions have no event"
ON_THE_PAGE = '[data-field="plugin-notice"]'


def told(rig, command):
    return " ".join(outrider(command, "-c", rig.relay.config_path).stdout.split())


def plugin_check(rig):
    checks = json.loads(outrider("doctor", "-c", rig.relay.config_path, "--json").stdout)["checks"]
    return next(check for check in checks if check["number"] == 35)


def test_status_and_doctor_tell_of_many_transactions_without_an_event(init_rig, browser):
    rig = init_rig(TABLES, plugin="wal2json").init().start()
    # The server's rate then does not depend on how long it has served other tests.
    rig.sql("SELECT pg_stat_reset_replication_slot(%s)", (rig.slot,))
    rig.write("1")
    small_foreign_transactions(rig.cluster, 1_000, rig.dbname)
    expect(rig, [1])
    assert NOTICE not in told(rig, "status")
    assert plugin_check(rig)["verdict"] == "pass"
    browser.open(f"http://127.0.0.1:{rig.relay.http_port}/")
    browser.wait_text("#overall", "✓ ready")
    assert browser.text(ON_THE_PAGE) is None

    small_foreign_transactions(rig.cluster, 100_000, rig.dbname)
    rig.wait_confirmed(60)
    counts = status_of(rig.relay)["recent_transactions"]
    assert counts["with_event"] == 1
    assert counts["without_event"] >= 101_000
    status = outrider("status", "-c", rig.relay.config_path).stdout
    assert status.splitlines()[0] == "pipeline test: ready, streaming"
    assert NOTICE in status
    assert "docs/guides/plugins.md" in status
    assert "docs/guides/plugins.md" in browser.wait_text(ON_THE_PAGE, NOTICE)
    browser.wait_text("#overall", "✓ ready")
    assert_fits(browser, "plugin-notice")
    check = plugin_check(rig)
    assert check["verdict"] == "warn"
    assert check["found"].startswith(NOTICE)

    rig.stop()
    assert f"by the server's statistics, {NOTICE}" in told(rig, "doctor")
    # Now the server no longer knows how many events the slot has sent.
    rig.sql("SELECT pg_stat_reset()")
    assert NOTICE not in told(rig, "doctor")


def documented_commands(rig, plugin):
    """The arguments of the guide's commands, for this rig and plugin."""
    guide = (CHECKOUT / "docs/guides/plugins.md").read_text(encoding="utf-8")
    own = {
        "outrider.yaml": rig.relay.config_path,
        "$ADMIN": rig.cluster.dsn(rig.dbname),
        "source.plugin=pgoutput": f"source.plugin={plugin}",
    }
    lines = re.findall(r"^ +outrider (take-over .*)", guide, flags=re.M)
    # --settle only spares the wait for a reader that might come back.
    return [[*(own.get(word, word) for word in shlex.split(line)), "--settle=0"] for line in lines]


@contextlib.contextmanager
def steady_writes(rig):
    """Commits numbered events among other transactions. Yields the list of those committed."""
    written = []
    ending = threading.Event()

    def write():
        with contextlib.closing(rig.cluster.connect(rig.dbname)) as connection:
            execute = connection.cursor().execute
            for number in itertools.count(1):
                # Each event's transaction stays open for a moment, so that the steps meet one.
                execute(f"BEGIN; {events(number)}; SELECT pg_sleep(0.003); COMMIT")
                written.append(number)
                for _ in range(4):
                    execute(bulk(1))
                if ending.is_set():
                    return

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield written
        finally:
            ending.set()
            writer.result()


@pytest.mark.parametrize(
    ("old", "new"),
    [("wal2json", "pgoutput"), pytest.param("pgoutput", "wal2json", marks=pytest.mark.full)],
)
@pytest.mark.usefixtures("reporting")
def test_the_documented_steps_lose_and_repeat_nothing_under_load(init_rig, old, new):
    rig = init_rig(TABLES, plugin=old).init().start()
    prepare, apply = documented_commands(rig, new)
    with steady_writes(rig) as written:

        def let_events_commit():
            enough = len(written) + 20
            wait_until(lambda: len(written) >= enough, 30, "more events")

        let_events_commit()
        outrider(*prepare)
        let_events_commit()
        assert rig.relay.stop() == EXIT_OK
        let_events_commit()
        last_line = outrider(*apply).stdout.splitlines()[-1]
        assert f'slot "{rig.slot}" is ready for {new}' in last_line
        assert "any --set that you gave" in last_line
        let_events_commit()
        rig.configure({"source": {"plugin": new}}).start()
        let_events_commit()
    expect(rig, written)
    status = status_of(rig.relay)
    assert (status["plugin"], status["ready"], status["gaps"]) == (new, True, [])
    outrider("doctor", "-c", rig.relay.config_path)
