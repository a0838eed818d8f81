"""tests/lint in a scratch repository: each tool fails a new file, and none looks at an old one."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.rigs.relay import ROOT

COPIED = "struct Big {\n  Big(const Big&);\n  int size() const;\n};\n"
COPIED += "int size_of(Big big) { return big.size(); }\n"
#: Tool: a file with a finding of that tool alone, and what the report says of it.
PLANTED = {
    "clang-format": ("src/a/spaces.cc", "int  one( ) {return 1;}\n", "clang-format-violations"),
    "clang-tidy": ("src/a/copied.cc", COPIED, "performance-unnecessary-value-param"),
    "ruff format": ("tests/quotes.py", "NAME = 'a'\n", '+NAME = "a"'),
    "ruff check": ("tests/unused.py", "import os\n", "F401"),
    "mypy": ("packaging/untyped.py", "def twice(x):\n    return 2 * x\n", "no-untyped-def"),
    "shellcheck": ("packaging/unquoted", "#!/bin/sh\nls $1\n", "SC2086"),
}
IMPLICIT = "#pragma once\nstruct Metres {\n  Metres(int value);\n};\n"


class Repository:
    def __init__(self, folder):
        self.folder = folder
        for name in (".clang-format", ".clang-tidy", ".gitignore", "ruff.toml"):
            shutil.copy(Path(ROOT, name), folder)
        # As in preset ci: one entry for many sources, GCC's options, a precompiled header.
        unity = self.write("build/ci/Unity/unity_0.cxx", f'#include "{folder}/src/a/first.cc"\n')
        command = f"g++ -I{folder}/src -DSIZE=4 -Wno-restrict -Werror -include pch.hxx -std=c++20"
        entry = {"file": str(unity), "command": f"{command} -c {unity}"}
        self.write("build/ci/compile_commands.json", json.dumps([entry]))
        self.git("init")
        self.release()

    def git(self, *arguments):
        identity = ("-c", "user.name=test", "-c", "user.email=test@example.com")
        subprocess.run(["git", *identity, *arguments], cwd=self.folder, check=True)

    def write(self, path, text):
        file = self.folder / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--quiet", "--no-gpg-sign", "--message=change")

    def release(self):
        self.commit()
        self.git("update-ref", "refs/tags/release", "HEAD")

    def pass_here(self):
        """Commits, and names that commit as the one on which the whole lint passed."""
        self.commit()
        head = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=self.folder, text=True)
        self.write("tests/lint/passed-at.txt", f"# A comment.\n{head}")

    def reported(self, *arguments):
        """The names of the files in which clang-tidy finds something."""
        return set(re.findall(r"(\w+\.\w+):\d+:\d+: error", self.lint(*arguments)[1]))

    def lint(self, *arguments):
        """(exit code, output)."""
        done = subprocess.run(
            [sys.executable, "-m", "lint", "--since=release", *arguments],
            cwd=self.folder,
            env={**os.environ, "PYTHONPATH": f"{ROOT}/tests"},
            capture_output=True,
            text=True,
        )
        return done.returncode, done.stdout + done.stderr


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


@pytest.mark.parametrize("tool", PLANTED)
def test_a_finding_in_a_new_file_fails_the_test_run(repository, tool):
    path, text, finding = PLANTED[tool]
    repository.write(path, text)
    repository.commit()
    code, output = repository.lint("--junit=build/results/pytest-lint.xml")
    assert code == 1 and path in output and finding in output, output

    summary = subprocess.run(
        [sys.executable, f"{ROOT}/tests/support/summary.py", repository.folder / "build/results"],
        capture_output=True,
        text=True,
    )
    assert summary.returncode == 1
    assert f"failed: pytest-lint: {tool}\n" in summary.stdout
    assert finding in summary.stdout
    assert summary.stdout.endswith(" passed, 1 failed\n")


def test_old_files_are_left_alone_also_when_they_are_moved_and_edited(repository):
    for path, text, _finding in PLANTED.values():
        repository.write(path, text)
    repository.release()
    assert repository.lint() == (0, "")

    files = [repository.folder / path for path, _text, _finding in PLANTED.values()]
    moved = [file.rename(file.with_name(f"moved_{file.name}")) for file in files]
    assert repository.lint() == (0, ""), "the moves are not staged yet"
    repository.commit()
    assert repository.lint() == (0, "")

    for file in moved:
        file.write_text(file.read_text() + "# Longer than the file was.\n" * 20)
    repository.commit()
    assert repository.lint() == (0, "")


def test_an_untracked_file_is_new_unless_it_is_ignored(repository):
    repository.write("build/unused.py", "import os\n")
    assert repository.lint() == (0, "")
    repository.write("tests/unused.py", "import os\n")
    code, output = repository.lint()
    assert code == 1 and "tests/unused.py:1:8: F401" in output, output


def test_tests_need_no_type_annotations(repository):
    repository.write("tests/untyped.py", PLANTED["mypy"][1])
    code, output = repository.lint()
    assert code == 0 and "ruff check, 1 files: ok" in output, output


def test_a_named_file_is_checked_and_formatted_although_it_is_old(repository):
    old = repository.write("src/a/old.cc", "int  one;\n")
    repository.release()
    new = repository.write("tests/new.py", "ONE=1\n")
    assert repository.lint("--format=check")[0] == 1
    assert repository.lint("--format=write")[0] == 0
    assert (old.read_text(), new.read_text()) == ("int  one;\n", "ONE = 1\n")

    assert repository.lint("src/a/old.cc")[0] == 1
    assert repository.lint("--format=write", "src/a/old.cc")[0] == 0
    assert old.read_text() == "int one;\n"


@pytest.mark.parametrize("source", ['#include "a/old.h"\n\n#include "a/new.h"\n', "int one;\n"])
def test_clang_tidy_reports_new_headers_whether_included_or_not(repository, source):
    repository.write("src/a/old.h", IMPLICIT.replace("Metres", "Feet"))
    repository.release()
    repository.write("src/a/new.h", IMPLICIT)
    repository.write("src/a/user.cc", source)
    code, output = repository.lint()
    assert code == 1 and "src/a/new.h:3:3: error: single-argument constructors" in output, output
    assert "old.h" not in output


def test_a_finding_in_joined_sources_has_its_own_file_and_line(repository):
    repository.write("src/a/first.cc", "namespace n {\nint unused[SIZE];\n}\n")
    repository.write("src/a/second.cc", "namespace m {\nint unused;\n}\nusing m::unused;\n")
    code, output = repository.lint()
    assert code == 1 and "src/a/second.cc:4:10: error: using decl 'unused'" in output, output
    assert "first.cc" not in output


def test_small_programs_share_one_run_and_keep_their_findings(repository):
    main = "int main() { return 0; }\n"
    repository.write("src/a/first.cc", main)
    repository.write("src/b/second.cc", main + COPIED)
    code, output = repository.lint()
    assert code == 1 and "src/b/second.cc:6:17: error: the parameter 'big'" in output, output
    assert len(list(repository.folder.glob("build/lint/clang-tidy/*.json"))) == 1


def test_sources_that_cannot_be_joined_are_checked_apart(repository):
    helper = "static int helper() { return 1; }\n"
    repository.write("src/a/first.cc", helper)
    repository.write("src/a/second.cc", helper + COPIED)
    code, output = repository.lint()
    assert code == 1 and "src/a/second.cc:6:17: error: the parameter 'big'" in output, output
    assert "redefinition" not in output

    repository.write("src/a/second.cc", "int two() { return helper() + missing; }\n")
    code, output = repository.lint()
    assert code == 1 and "undeclared identifier 'missing'" in output, output


def test_names_that_would_clash_are_kept_apart_without_a_failed_run(repository):
    repository.write("src/a/alias.h", "using Field = int;\n")
    repository.write("src/b/type.h", "struct Field {};\n")
    private = "namespace {\nconst int kSize = 1;\n}  // namespace\n"
    repository.write("src/a/first.cc", '#include "a/alias.h"\n' + private)
    repository.write("src/a/second.cc", private)
    repository.write("src/b/third.cc", '#include "b/type.h"\n')
    code, output = repository.lint()
    assert code == 0, output
    assert len(list(repository.folder.glob("build/lint/clang-tidy/*.json"))) == 2


def test_a_cached_result_ends_with_a_change_of_an_included_header(repository):
    repository.write("src/a/big.h", "struct Big {\n  int size() const;\n};\n")
    repository.release()
    repository.write("src/a/user.cc", '#include "a/big.h"\n' + COPIED.partition("};\n")[2])
    assert repository.lint()[0] == 0
    repository.write("src/a/big.h", COPIED.partition("int size_of")[0])
    for _cold_then_cached in range(2):
        code, output = repository.lint()
        assert code == 1 and "src/a/user.cc:2:17" in output, output


@pytest.fixture
def passed(repository):
    """Each source has a finding already in the named commit, which shows whether it is read."""
    repository.write("src/a/inner.h", "int inner();\n")
    repository.release()
    repository.write("src/a/outer.h", '#include "a/inner.h"\n')
    repository.write("src/a/user.cc", '#include "a/outer.h"\nint _User;\n')
    repository.write("src/b/other.cc", "int _Other;\n")
    repository.pass_here()
    return repository


@pytest.mark.parametrize(
    ("changed", "read"),
    [
        ("README.md", set()),
        ("src/b/other.cc", {"other.cc"}),
        ("src/a/inner.h", {"user.cc"}),
        ("src/b/CMakeLists.txt", {"other.cc"}),
        (".clang-tidy", {"user.cc", "other.cc"}),
        ("tests/lint/requirements.txt", {"user.cc", "other.cc"}),
    ],
)
def test_clang_tidy_reads_what_a_change_can_affect(passed, changed, read):
    file = passed.folder / changed
    comment = "// More.\n" if file.suffix in (".cc", ".h") else "# More.\n"
    passed.write(changed, (file.read_text() if file.exists() else "") + comment)
    assert passed.reported() == read


def test_a_moved_file_has_not_changed_until_it_is_edited(passed):
    moved = (passed.folder / "src/b/other.cc").rename(passed.folder / "src/a/moved.cc")
    assert passed.reported() == set()
    passed.commit()
    moved.write_text(moved.read_text() + "int more;\n")
    assert passed.reported() == {"moved.cc"}


def test_clang_tidy_reads_all_on_request_or_without_the_named_commit(passed):
    assert passed.reported("--all") == passed.reported("--deep") == {"user.cc", "other.cc"}
    passed.write("tests/lint/passed-at.txt", "0123456789abcdef\n")
    assert passed.reported() == {"user.cc", "other.cc"}


def test_the_quick_tools_read_unchanged_files_too(repository):
    for tool in ("clang-format", "ruff check", "shellcheck"):
        repository.write(*PLANTED[tool][:2])
    repository.pass_here()
    code, output = repository.lint()
    assert code == 1 and output.count("FAILED") == 3, output


def test_a_reserved_name_is_a_finding(repository):
    repository.write("src/a/first.cc", "int _Count;\n")
    code, output = repository.lint()
    assert code == 1 and "reserved-identifier" in output, output


def test_deep_adds_the_static_analyser(repository):
    repository.write("src/a/null.cc", "int read() {\n  int* none = nullptr;\n  return *none;\n}\n")
    assert repository.lint()[0] == 0
    code, output = repository.lint("--deep")
    assert code == 1 and "src/a/null.cc:3:10" in output and "NullDereference" in output, output


def test_a_header_without_a_neighbour_finds_the_libraries_that_the_build_uses(repository):
    library = repository.write("build/library/library.h", "int version();\n").parent
    entries = [
        {"file": "src/a/first.cc", "command": "g++ -c"},
        {"file": "src/b/second.cc", "command": f"g++ -isystem {library} -c"},
    ]
    repository.write("build/ci/compile_commands.json", json.dumps(entries))
    repository.write("include/client.h", "#pragma once\n#include <library.h>\n")
    code, output = repository.lint("--deep")
    assert code == 0, output


def test_a_clone_without_the_release_fails_and_says_what_to_do(repository):
    repository.git("tag", "--delete", "release")
    code, output = repository.lint()
    assert code == 2 and "git fetch --unshallow" in output, output
