"""The end of `.ci/run`'s output names each failure, in a small project with our scripts."""

import json
import os
import re
import signal
import sys

import pytest

from support.cleanup import wait_until
from support.janitor import start_time
from support.small_project import Project, summary_of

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


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_a_good_run_ends_with_its_count(project):
    code, end = project.run()
    assert code == 0 and end.endswith("\n4 passed, 0 failed\n") and "failed:" not in end, end
    timed = re.findall(r"^ +(\S+) +\d+ s +\d+ s of CPU$", end, flags=re.M)
    assert {"build-ci", "ctest-ci-all", "pytest-ci"} <= set(timed), end


def test_a_failure_before_the_tests_is_counted(project):
    dev = (project.folder / "dev").read_text()
    project.write(
        "dev", dev.replace("fetch_test_tools() { true; }", "fetch_test_tools() { false; }")
    )
    code, end = project.run()
    assert code == 1 and end.endswith("\n0 passed, 1 failed\n"), end


def test_only_the_full_test_runs_what_is_spare_or_unchanged(project):
    project.python_tests("@pytest.mark.spare\ndef test_spare():\n    assert 1 < 2\n")
    project.write("tests/e2e/test_old.py", "def test_old():\n    assert 1 < 2\n")
    cmake = (project.folder / "CMakeLists.txt").read_text()
    project.write("CMakeLists.txt", cmake.replace("unit sanitized", "unit sanitized mutant"))
    project.write("mutant", "test -e has_simulators\n")
    project.write("unchanged", "mutants\ntests/e2e/test_old.py\n")
    code, end = project.run()
    assert code == 0 and end.endswith("\n4 passed, 0 failed\n"), end
    assert not (project.folder / "build/ci/has_simulators").exists()
    code, end = project.run("dev", "test", "full", "ci")
    assert code == 0 and end.endswith("\n7 passed, 0 failed\n"), end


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
    assert code == 1 and end.endswith("\n0 passed, 1 failed\n"), end
    assert "failed: build-ci: ended with exit code 1\n" in end and "error: no such name" in end


def test_a_run_that_is_stopped_names_the_test_that_hangs(project):
    project.python_tests(FAILS + HANGS)
    process = project.start()
    try:
        wait_until((project.folder / "hangs").exists, 120, "the test to hang")
        # A worker begins the test before pytest's controller has printed its name.
        log = project.folder / "build/results/pytest-ci.log"
        wait_until(lambda: b"::test_hangs" in log.read_bytes(), 120, "pytest to name the test")
    finally:
        process.terminate()
    code, end = summary_of(process)
    assert code == 130 and end.endswith("\n4 passed, 2 failed\n"), end
    assert "test_small.py::test_fails\n" in end and "failed: pytest-ci: was stopped\n" in end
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
    assert code == 1 and end.endswith(" passed, 1 failed\n"), end
    assert "failed: pytest-ci: timed out\n" in end


@pytest.mark.parametrize("exit_code", [0, 1])
@pytest.mark.parametrize(
    ("part", "runs"),
    [
        ("simulator", ["build/ci/tests/sim/sim"] * 25 + ["build/ci/tests/sim/outages/sim_outages"]),
        ("fuzz", ["build/fuzz/tests/fuzz/fuzz_small"]),
    ],
)
def test_each_run_of_a_simulator_or_fuzzer_counts_as_its_program_ends(
    project, part, runs, exit_code
):
    for program in runs:
        project.write(program, f"#!/bin/sh\nexit {exit_code}\n")
        (project.folder / program).chmod(0o755)
    code, summary = project.run("dev", "test", "full", part)
    assert code == exit_code, summary
    failed = len(runs) * exit_code
    assert summary.endswith(f"{len(runs) - failed} passed, {failed} failed\n"), summary
