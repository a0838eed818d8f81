"""`pytest -p support.remembered.plugin --remember=PART/STEP` leaves out the tests that have passed,
and begins with those that failed.

Under xdist only the controller uses the ledger. It hands its lists to the workers, which collect.
"""

import os

import pytest

from support.paths import CHECKOUT
from support.remembered.inputs import Inputs, Snapshot
from support.remembered.ledger import Ledger, tell_summary


def pytest_addoption(parser):
    parser.addoption("--remember", metavar="PART/STEP", help="the name of this run in the ledger")


@pytest.hookimpl(tryfirst=True)  # The environment is read before conftest.py changes it.
def pytest_configure(config):
    if hasattr(config, "workerinput"):
        known = config.workerinput["remembered"]
    else:
        recorder = Recorder(config)
        config.pluginmanager.register(recorder)
        known = recorder.known
    config.pluginmanager.register(Selection(**known))


def _file_of(test):
    return test.partition("::")[0]


class Selection:
    def __init__(self, passed, failed):
        self._passed = set(passed)
        self._failed = set(failed)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config, items):
        """This runs after -m and -k, so that only the step's own tests are counted."""
        left_out = [item for item in items if item.nodeid in self._passed]
        items[:] = [item for item in items if item.nodeid not in self._passed]
        config.hook.pytest_deselected(items=left_out)
        if getattr(config, "workerinput", {}).get("workerid", "gw0") == "gw0":
            tell_summary(config.option.remember, [item.nodeid for item in left_out])

        # A file's tests share fixtures, so they stay together.
        files = sorted({_file_of(test) for test in self._failed})
        rank = {file: number for number, file in enumerate(files)}
        items.sort(
            key=lambda item: (
                rank.get(_file_of(item.nodeid), len(rank)),
                item.nodeid not in self._failed,
            )
        )


class Recorder:
    def __init__(self, config):
        self._root = config.rootpath
        self._ledger = Ledger(config.option.remember)
        self._relay = Inputs.of_file(os.environ["OUTRIDER_BIN"])
        self._snapshot = Snapshot()
        self._inputs_by_file = {}
        self._passed_so_far = set()
        self.known = {
            "passed": sorted(self._ledger.passed(self._inputs_of)),
            "failed": sorted(self._ledger.failed()),
        }

    def _inputs_of(self, test):
        file = _file_of(test)
        if file not in self._inputs_by_file:
            module = self._snapshot.of_module(os.path.relpath(self._root / file, CHECKOUT))
            self._inputs_by_file[file] = Inputs.joined([self._relay, module])
        return self._inputs_by_file[file]

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node):
        node.workerinput["remembered"] = self.known

    def pytest_runtest_logreport(self, report):
        """A test has passed once its teardown has. A skipped test is tried again."""
        test = report.nodeid
        if report.failed:
            self._passed_so_far.discard(test)
            self._ledger.note_failure(test)
        elif report.when == "call" and report.passed:
            self._passed_so_far.add(test)
        elif report.when == "teardown" and test in self._passed_so_far:
            self._ledger.note_pass(test, self._inputs_of(test))

    def pytest_sessionfinish(self, session, exitstatus):
        if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and self.known["passed"]:
            session.exitstatus = pytest.ExitCode.OK
        if session.exitstatus == pytest.ExitCode.OK:
            self._ledger.note_success_of_step()
