"""The end of `.ci/run`'s output names each failure, in a small project with our scripts.

cmake, ctest and pytest are the real ones. Nothing is installed or downloaded.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from support.cleanup import wait_until
from support.janitor import start_time

ROOT = Path(__file__).resolve().parents[3]
NOTHING_TO_FETCH = """
uses_apt() { true; }
setup() { true; }
setup_first() { true; }
fetch_brokers() { true; }
fetch_test_tools() { true; }
lint_proofs() { true; }
test_alone() { true; }
released() { true; }
lint_new() { true; }
"""
CMAKE = """
cmake_minimum_required(VERSION 3.25)
project(small NONE)
enable_testing()
add_custom_target(suite ALL sh ${CMAKE_SOURCE_DIR}/compile)
add_custom_target(simulators)
add_custom_target(fuzzers)
foreach(label unit sanitized)
  add_test(${label}_program sh ${CMAKE_SOURCE_DIR}/${label})
  set_tests_properties(${label}_program PROPERTIES LABELS ${label})
endforeach()
"""
PRESETS = {
    "version": 3,
    "configurePresets": [
        {"name": name, "generator": "Ninja", "binaryDir": f"build/{name}"}
        for name in ("ci", "fuzz")
    ],
}
GOOGLE_TEST = """cat <<END
[==========] Running 3 tests from 1 test suite.
[ RUN      ] Suite.Holds
chatter of a passing case
[       OK ] Suite.Holds (0 ms)
[ RUN      ] Suite.Fails
one is not two
[  FAILED  ] Suite.Fails (0 ms)
END
exit 1
"""
CRASH = """cat <<END
[==========] Running 1 test from 1 test suite.
[ RUN      ] Suite.Crashes
heap-use-after-free
END
exit 134
"""
HOLD = """
import pytest
@pytest.mark.suite
def test_holds():
    assert 1 < 2
def test_holds_in_the_second_command():
    assert 1 < 2
"""
FAILS = """
def test_fails():
    raise TimeoutError("no record came\\n" + "a line of the log\\n" * 100 + "the last line")
"""
HANGS = """
def test_hangs():
    import pathlib, threading
    pathlib.Path("hangs").touch()
    threading.Event().wait()
"""
# A server that a thread starts has no parent-death signal. Either a fixture or a thread then keeps
# the process from ending.
HAS_A_SERVER = """
import concurrent.futures, json, pathlib, threading
from support import cleanup, process
@pytest.fixture
def stuck_teardown(worker_id):
    yield
    if worker_id != "master":
        threading.Event().wait()
@pytest.mark.suite
def test_has_a_server(stuck_teardown):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        server = pool.submit(process.start_server, ["sleep", "600"]).result()
    cleanup.at_exit(server.kill)
    threading.Thread(target=server.wait).start()
    made = pathlib.Path("made.new")
    made.write_text(json.dumps([server.pid, cleanup.server_directory("outrider-stopped-")]))
    made.rename("made")
    threading.Event().wait()
"""


class Project:
    def __init__(self, folder):
        self.folder = folder
        for name in ("scripts", ".ci"):
            shutil.copytree(ROOT / name, folder / name)
        support = self._support(
            "summary", "failures", "cleanup", "interrupts", "janitor", "process"
        )
        for name in ("dev", "tests/pytest.ini", *support):
            self.write(name, (ROOT / name).read_text())
        dev = (ROOT / "dev").read_text()
        self.write("dev", dev.replace('\nmain "$@"', NOTHING_TO_FETCH + 'main "$@"'))
        (folder / "dev").chmod(0o755)
        self.write("CMakeLists.txt", CMAKE)
        self.write("CMakePresets.json", json.dumps(PRESETS))
        self.write("tests/conftest.py", "from support.interrupts import pytest_sessionfinish\n")
        for name in ("compile", "unit", "sanitized"):
            self.write(name, "true\n")
        self.python_tests("")

    @staticmethod
    def _support(*names):
        return [f"tests/support/{name}.py" for name in names]

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def python_tests(self, text):
        self.write("tests/e2e/test_small.py", HOLD + text)

    def start(self, program=".ci/run", *words, **more):
        ours = {name: value for name, value in os.environ.items() if "PYTEST" not in name}
        return subprocess.Popen(
            [self.folder / program, *words],
            env={**ours, "TEST_WORKERS": "1", **more},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *command, **more):
        return summary_of(self.start(*command, **more))


def summary_of(process):
    """(exit code, what follows the last heading)."""
    output = process.communicate(timeout=180)[0]
    heading, _, rest = output.rpartition("\n== ")[2].partition("\n")
    assert heading == "summary", output
    return process.returncode, rest


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_a_good_run_ends_with_its_count(project):
    code, end = project.run()
    assert code == 0 and end.endswith("\n4 passed, 0 failed\n") and "failed:" not in end, end
    timed = re.findall(r"^ +(\S+) +\d+ s +\d+ s of CPU$", end, flags=re.M)
    assert {"build-ci-suite", "ctest-ci-rest", "pytest-suite", "pytest-rest"} <= set(timed), end


def test_a_failure_before_the_first_commands_tests_is_counted(project):
    dev = (project.folder / "dev").read_text()
    project.write("dev", dev.replace("fetch_brokers() { true; }", "fetch_brokers() { false; }"))
    code, end = project.run()
    assert code == 1 and end.endswith("\n2 passed, 1 failed\n"), end


def test_each_failed_test_is_named_with_its_last_lines(project):
    project.write("unit", GOOGLE_TEST)
    project.write("sanitized", CRASH)
    project.python_tests(FAILS)
    code, end = project.run()
    assert code == 1 and end.endswith("\n3 passed, 3 failed\n"), end
    assert "unit_program: Suite.Fails\n      | one is not two\n" in end
    assert "sanitized_program: Suite.Crashes\n      | heap-use-after-free\n" in end
    assert re.search(r"test_small.py::test_fails\n.*no record came.*the last line", end, re.S)
    assert "chatter" not in end and len(end.splitlines()) < 50


def test_a_failed_build_ends_with_its_errors(project):
    project.write("compile", "echo 'a.cc:1:2: error: no such name'; seq 100; exit 1\n")
    code, end = project.run()
    assert code == 1 and end.endswith("\n0 passed, 2 failed\n"), end
    assert (
        "failed: build-ci-suite: ended with exit code 1\n" in end and "error: no such name" in end
    )


def test_a_run_that_is_stopped_names_the_test_that_hangs(project):
    project.python_tests(FAILS + HANGS)
    process = project.start()
    try:
        wait_until((project.folder / "hangs").exists, 120, "the test to hang")
        # A worker begins the test before pytest's controller has printed its name.
        log = project.folder / "build/results/pytest-rest.log"
        wait_until(lambda: b"::test_hangs" in log.read_bytes(), 120, "pytest to name the test")
    finally:
        process.terminate()
    code, end = summary_of(process)
    assert code == 130 and end.endswith("\n4 passed, 2 failed\n"), end
    assert "test_small.py::test_fails\n" in end and "failed: pytest-rest: was stopped\n" in end
    assert re.search(r"still running: \S*test_small.py::test_hangs\n", end), end


@pytest.mark.parametrize(
    ("command", "number"),
    [
        (".ci/run", signal.SIGTERM),
        pytest.param(".ci/run", signal.SIGINT, marks=pytest.mark.full),
        pytest.param("pytest -n1", signal.SIGTERM, marks=pytest.mark.full),
        pytest.param("pytest -n1", signal.SIGINT, marks=pytest.mark.full),
        ("pytest", signal.SIGTERM),
        ("pytest", signal.SIGINT),
    ],
)
def test_an_interrupted_run_leaves_no_server_and_no_data(project, command, number):
    project.python_tests(HAS_A_SERVER)
    words = command.split()
    if words[0] == "pytest":
        words = [sys.executable, "-m", *words, "-c", "tests/pytest.ini", "tests/e2e"]
    # A shell's background job, which this run may be, passes SIGINT on as ignored.
    run = project.start("/usr/bin/env", "--default-signal=INT", "-C", project.folder, *words)
    try:
        wait_until((project.folder / "made").exists, 120, "the server")
        run.send_signal(number)
        run.communicate(timeout=120)
    finally:
        run.kill()
    pid, folder = json.loads((project.folder / "made").read_text())
    wait_until(lambda: start_time(pid) is None, 10, "the server to end")
    wait_until(lambda: not os.path.exists(folder), 10, "its data to go")


def test_a_run_that_times_out_is_a_failure(project):
    project.python_tests(HANGS)
    code, end = project.run(TEST_TIMEOUT="1")
    # The first command's tests may or may not end within that second.
    assert code == 1 and re.search(r" passed, [12] failed\n$", end), end
    assert "failed: pytest-rest: timed out\n" in end


@pytest.mark.parametrize("exit_code", [0, 1])
@pytest.mark.parametrize(
    ("part", "runs"),
    [
        ("simulator", ["build/ci/tests/sim/sim"] * 2 + ["build/ci/tests/sim/outages/sim_outages"]),
        ("fuzz", ["build/fuzz/tests/fuzz/fuzz_small"]),
    ],
)
def test_a_part_without_a_junit_file_counts_as_its_program_ends(project, part, runs, exit_code):
    for program in runs:
        project.write(program, f"#!/bin/sh\nexit {exit_code}\n")
        (project.folder / program).chmod(0o755)
    code, summary = project.run("dev", "test", "full", part)
    assert code == exit_code, summary
    failed = len(runs) * exit_code
    assert summary.endswith(f"{len(runs) - failed} passed, {failed} failed\n"), summary
