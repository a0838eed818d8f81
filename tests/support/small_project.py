"""A small project with our scripts, for the tests of ./dev and .ci/run.

cmake, ctest and pytest are the real ones. Nothing is installed or downloaded.
"""

import json
import os
import shutil
import subprocess

from support.paths import CHECKOUT

NOTHING_TO_FETCH = """
uses_apt() { true; }
setup() { true; }
setup_first() { true; }
setup_full() { true; }
fetch_brokers() { true; }
fetch_test_tools() { true; }
test_alone() { true; }
test_merging_sink() { true; }
unchanged_parts() { cat unchanged; }
released() { true; }
lint_new() { true; }
"""
CMAKE = """
cmake_minimum_required(VERSION 3.25)
project(small NONE)
enable_testing()
add_custom_target(suite ALL sh ${CMAKE_SOURCE_DIR}/compile)
add_custom_target(simulators touch has_simulators)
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
HOLD = """
import pytest
@pytest.mark.suite
def test_holds():
    assert 1 < 2
def test_holds_outside_the_suite():
    assert 1 < 2
"""


class Project:
    def __init__(self, folder):
        self.folder = folder
        for name in ("scripts", ".ci", "tests/support/remembered"):
            shutil.copytree(CHECKOUT / name, folder / name)
        support = self._support(
            "summary", "failures", "cleanup", "interrupts", "janitor", "paths", "process"
        )
        for name in (".gitignore", "tests/pytest.ini", *support):
            self.write(name, (CHECKOUT / name).read_text())
        dev = (CHECKOUT / "dev").read_text()
        self.write("dev", dev.replace('\nmain "$@"', NOTHING_TO_FETCH + 'main "$@"'))
        (folder / "dev").chmod(0o755)
        self.write("CMakeLists.txt", CMAKE)
        self.write("CMakePresets.json", json.dumps(PRESETS))
        self.write("tests/conftest.py", "from support.interrupts import pytest_sessionfinish\n")
        for name in ("compile", "unit", "sanitized"):
            self.write(name, "true\n")
        self.write("unchanged", "")
        self.python_tests("")
        identity = ("-c", "user.name=test", "-c", "user.email=test@example.com")
        for words in (["init"], ["commit", "--allow-empty", "--no-gpg-sign", "--message=first"]):
            subprocess.run(["git", *identity, *words, "--quiet"], cwd=folder, check=True)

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
