"""The files in which clang-tidy could find something that it did not find in an earlier commit."""

import os
from pathlib import Path

from lint.files import LintError, changed_files
from lint.units import Unit

PASSED_AT = "tests/lint/passed-at.txt"
# The checks, this program, and what sets the compiler's flags everywhere.
_SETTINGS = (".clang-tidy", "tests/lint/", "cmake/", "CMakeLists.txt", "CMakePresets.json")


def passed_commit() -> str | None:
    text = Path(PASSED_AT).read_text() if os.path.exists(PASSED_AT) else ""
    return next((line for line in text.splitlines() if line and line[0] != "#"), None)


def affected(singles: list[Unit]) -> tuple[list[Unit], str]:
    """Those that have changed or include a changed file, or all of them; and the reason."""
    commit = passed_commit()
    if commit is None:
        return singles, f"{PASSED_AT} names no commit"
    try:
        changed = changed_files(commit) - {PASSED_AT}
    except LintError:
        return singles, f"this clone lacks commit {commit}"
    if settings := sorted(path for path in changed if path.startswith(_SETTINGS)):
        return singles, f"{settings[0]} has changed since {commit}"

    # A folder's CMakeLists.txt sets the flags of the files below it.
    lists = (path for path in changed if path.endswith("/CMakeLists.txt"))
    folders = tuple(path.removesuffix("CMakeLists.txt") for path in lists)
    chosen = [
        one
        for one in singles
        if one.files[0].startswith(folders) or not changed.isdisjoint(one.reach())
    ]
    return chosen, f"the others are as in {commit}"
