"""Prints what `./dev check` may leave out, because its inputs are as in a commit that has passed.

Each line is `mutants` or a file of tests. Without that commit it prints nothing, and so all runs.
"""

from pathlib import Path

from lint.files import LintError, changed_files
from lint.selection import PASSED_AT, passed_commit

_BUILD = ("cmake/", "CMakeLists.txt", "CMakePresets.json")
_OPTIONS = ("src/config/", *(f"{path}/" for path in Path().glob("src/sinks/*/config")))
_DEPLOYMENT = ("deploy/", "docker/", "monitoring/", "packaging/", "tests/support/packaging/")

_MUTANTS = (
    *_BUILD,
    *("src/base/", "src/config/", "src/core/", "src/postgres/"),
    *("src/sinks/kafka/", "src/sinks/keyed/", "tests/sim/", "tests/support/cpp/"),
)
#: {folder of tests/e2e: the beginnings of its inputs' paths, apart from the folder itself}
_FOLDERS = {
    "harness": (
        *("dev", ".ci/", "scripts/", "environment.yml", ".clang-tidy", "ruff.toml"),
        *("tests/audit/", "tests/bench/", "tests/lint/", "tests/support/"),
        *("tests/conftest.py", "tests/e2e/conftest.py", "tests/pytest.ini"),
    ),
    "packaging": (*_BUILD, *_OPTIONS, *_DEPLOYMENT, "dev", ".ci/", ".github/", "scripts/"),
    "deploy": (*_OPTIONS, *_DEPLOYMENT),
    "client": (*_BUILD, "include/", "sql/", "packaging/", "tests/support/"),
}
#: These read the whole checkout, or test the relay itself.
_ALWAYS = {
    *("test_suites.py", "test_proofs.py", "test_version.py", "test_ca_certificates.py"),
    *("test_client_package.py", "test_inbox_letters.py", "test_producer_sql.py"),
}


def unaffected(changed):
    """What needs no run after a change to these paths."""

    def is_touched(*inputs):
        return any(path.startswith(inputs) for path in changed - {PASSED_AT})

    if not is_touched(*_MUTANTS):
        yield "mutants"
    for name, inputs in _FOLDERS.items():
        folder = f"tests/e2e/{name}/"
        if not is_touched(folder, *inputs):
            tests = [*Path(folder).glob("test_*.py"), *Path(folder).glob("prove_*.py")]
            yield from sorted(str(path) for path in tests if path.name not in _ALWAYS)


def main():
    try:
        changed = changed_files(commit) if (commit := passed_commit()) else None
    except LintError:
        return
    if changed is not None:
        for line in unaffected(changed):
            print(line)


if __name__ == "__main__":
    main()
