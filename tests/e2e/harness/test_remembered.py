"""`./dev test full` repeats nothing that has passed, and forgets a pass with any of its inputs."""

import os
import sys

import pytest

from support.cleanup import wait_until
from support.small_project import Project, summary_of

# A test adds its name to build/ran. A file in build/, which is no input, makes it fail or hang.
PROGRAM = """#!/bin/sh
case $1 in [a-z]*) name=$1 ;; *) name=$(basename $0) ;; esac
cd FOLDER/build
echo $name >>ran
if [ -e $name.hangs ]; then exec sleep 600; fi
if [ -e $name.edits ]; then echo >>../docs/guide.md; fi
[ ! -e $name.fails ]
"""
RELAY = "build/ci/src/app/outrider"


def python_tests(*names, beginning=""):
    call = "    assert not subprocess.call(['sh', 'unit', '{}'])\n"
    tests = "".join(f"def test_{name}():\n{call.format(name)}" for name in names)
    return f"import subprocess\n{beginning}\n{tests}"


class Remembering(Project):
    def __init__(self, folder):
        super().__init__(folder)
        for name in ("unit", "sanitized"):
            self.program(name)
        self.write(RELAY, "a binary")
        self.write("docs/guide.md", "A guide.\n")

    def program(self, path):
        self.write(path, PROGRAM.replace("FOLDER", str(self.folder)))
        (self.folder / path).chmod(0o755)

    def append(self, path):
        with open(self.folder / path, "a") as file:
            file.write("\n")

    def ran(self):
        """The tests that have begun since the last call."""
        path = self.folder / "build/ran"
        names = path.read_text().split() if path.exists() else []
        path.unlink(missing_ok=True)
        return names

    def stop_in(self, test, *command, once_printed):
        """Interrupts a command while that test runs, and returns the tests that it began."""

        def has_come_so_far():
            logs = "".join(path.read_text() for path in self.folder.glob("build/results/*.log"))
            return once_printed in logs and test in (self.folder / "build/ran").read_text().split()

        self.write(f"build/{test}.hangs", "")
        self.write("build/ran", "")
        process = self.start(*command)
        try:
            wait_until(has_come_so_far, 120, f"the test {test} to hang")
        finally:
            process.terminate()
        assert summary_of(process)[0] == 130
        (self.folder / f"build/{test}.hangs").unlink()
        return self.ran()

    def python(self, *words, **variables):
        """Runs a step's Python alone, which is quicker than ./dev. Returns the tests that ran."""
        variables |= {"PYTHONPATH": "tests", "OUTRIDER_BIN": RELAY}
        process = self.start("/usr/bin/env", "-C", self.folder, sys.executable, *words, **variables)
        self.output = process.communicate(timeout=120)[0]
        self.code = process.returncode
        return self.ran()

    def pytest(self, **variables):
        plugin = ("-p", "support.remembered.plugin", "--remember=ci/pytest-ci")
        return self.python(
            "-m", "pytest", *plugin, "-c", "tests/pytest.ini", "tests/e2e", **variables
        )

    def remembered(self, *words):
        return self.python("-m", "support.remembered", *words)


@pytest.fixture
def project(tmp_path):
    return Remembering(tmp_path)


def in_order(names):
    """ctest starts its two programs at the same time."""
    return sorted(names[:2]) + names[2:]


def test_an_interrupted_run_goes_on_and_only_the_full_test_remembers(project):
    project.write("tests/e2e/test_three.py", python_tests("first", "second", "third"))
    full = ("dev", "test", "full", "ci")
    began = project.stop_in("second", *full, once_printed="::test_second")
    assert in_order(began) == ["sanitized", "unit", "first", "second"]

    code, end = project.run(*full)
    assert (code, project.ran()) == (0, ["second", "third"]), end
    assert end.endswith("2 passed now, and 5 earlier with the same inputs\n7 passed, 0 failed\n")

    code, end = project.run(".ci/run")
    assert code == 0, end
    assert in_order(project.ran()) == ["sanitized", "unit", "first", "second", "third"]
    assert "earlier" not in end


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two cores")
def test_fuzzers_run_side_by_side_and_each_is_remembered_for_its_own_program(project):
    for name in ("fuzz_a", "fuzz_b"):
        project.program(f"build/fuzz/tests/fuzz/{name}")
    full = ("dev", "test", "full", "fuzz")
    assert sorted(project.stop_in("fuzz_a", *full, once_printed="Passed")) == ["fuzz_a", "fuzz_b"]
    assert (project.run(*full)[0], project.ran()) == (0, ["fuzz_a"])

    project.append("build/fuzz/tests/fuzz/fuzz_b")
    assert (project.run(*full)[0], project.ran()) == (0, ["fuzz_b"])


def test_no_pass_outlives_one_of_its_inputs(project):
    project.write("tests/e2e/test_alone.py", python_tests("single"))
    project.write("tests/e2e/test_base.py", python_tests("lender"))
    project.write("tests/e2e/test_user.py", python_tests("borrower", beginning="import test_base"))
    project.write("tests/e2e/test_wide.py", python_tests("reader", beginning="HERE = __file__"))
    project.write("tests/support/seeds.py", 'import os\nSEED = os.environ.get("SEED")\n')
    project.write("build/kafka/.complete", "1")
    every = ["single", "lender", "borrower", "reader"]
    assert project.pytest() == every, project.output

    project.write("build/nats/.complete", "a download that came later")
    assert (project.pytest(SSH_TTY="another"), project.code) == ([], 0), project.output

    for path, repeated in (
        ("tests/e2e/test_base.py", ["lender", "borrower", "reader"]),
        ("tests/support/process.py", every),
        ("docs/guide.md", every),
        ("docs/untracked.md", every),
        (RELAY, every),
        ("build/kafka/.complete", every),
    ):
        project.append(path)
        assert project.pytest() == repeated, path
    assert project.pytest(SEED="2") == every

    project.program("build/bin/node")
    path = f"{project.folder}/build/bin:{os.environ['PATH']}"
    assert project.pytest(PATH=path) == every
    project.append("build/bin/node")
    assert project.pytest(PATH=path) == every


def test_a_pass_during_an_edit_does_not_count_when_the_edit_is_undone(project):
    project.write("tests/e2e/test_two.py", python_tests("before", "during"))
    project.write("build/during.edits", "")
    assert project.pytest() == ["before", "during"]
    project.write("docs/guide.md", "A guide.\n")
    assert project.pytest() == ["during"]


def test_failed_tests_and_their_parts_run_first(project):
    teardown = "import pytest\n@pytest.fixture(autouse=True)\ndef bad():\n    yield\n    1 / 0"
    project.write("tests/e2e/test_a.py", python_tests("one"))
    project.write("tests/e2e/test_b.py", python_tests("two", "three"))
    project.write("tests/e2e/test_c.py", python_tests("four", beginning=teardown))
    project.write("build/three.fails", "")
    assert project.pytest() == ["one", "two", "three", "four"]
    assert (project.pytest(), project.code) == (["three", "four"], 1)
    project.append(RELAY)
    assert project.pytest() == ["three", "two", "four", "one"]

    project.remembered("order", "long", "ci", "fuzz")
    assert project.output == "ci long fuzz\n"


def test_ctest_begins_with_its_failures(project):
    tests = [f"add_test({name} {project.folder}/unit {name})\n" for name in ("one", "two")]
    project.write("build/small/CTestTestfile.cmake", "".join(tests))
    ctest = ("ctest", "asan/ctest-all", "--test-dir", "build/small")
    project.write("build/two.fails", "")
    assert project.remembered(*ctest) == ["one", "two"], project.output
    project.append("docs/guide.md")
    assert (project.remembered(*ctest), project.code) == (["two", "one"], 8)
    (project.folder / "build/two.fails").unlink()
    assert (project.remembered(*ctest), project.code) == (["two"], 0)

    project.remembered("forget", "asan")
    assert project.remembered(*ctest) == ["one", "two"]


def test_lint_is_remembered_for_the_whole_checkout(project):
    lint = ("once", "ci/pytest-lint", "./unit", "lint")
    project.write("build/lint.fails", "")
    assert (project.remembered(*lint), project.code) == (["lint"], 1)
    (project.folder / "build/lint.fails").unlink()
    assert project.remembered(*lint) == ["lint"]
    assert (project.remembered(*lint), project.code) == ([], 0)
    project.append("tests/e2e/test_small.py")
    assert project.remembered(*lint) == ["lint"]
