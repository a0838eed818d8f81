"""Which files are new or have changed, and which language each one is in."""

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

_SUFFIXES = {".cc": "c++", ".h": "c++", ".py": "python", ".sh": "shell", ".bash": "shell"}
# Without -l0 git gives up on renames when many files move at once.
_RENAMES = ("--find-renames", "-l0", "--name-status", "-z")


class LintError(Exception):
    """The checks could not be carried out."""


def git(*arguments: str, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, env=env)
    if done.returncode != 0:
        raise LintError(f"git {arguments[0]}: {done.stderr.strip()}")
    return done.stdout


def _present_files() -> list[str]:
    """Tracked files, and untracked ones that are not ignored."""
    listed = git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return sorted({path for path in listed if os.path.isfile(path) and not os.path.islink(path)})


def new_files(since: str) -> list[str]:
    """The files of the working tree that the revision did not have under any name."""
    try:
        old = set(git("ls-tree", "-r", "-z", "--name-only", since).split("\0"))
    except LintError:
        raise LintError(f"this clone lacks commit {since}: run git fetch --unshallow") from None

    overall, uncommitted = _changes_since(since), _changes_since("HEAD")
    # Commit by commit as well: a file that was moved and then edited may no longer resemble itself.
    history = git("log", "--reverse", "--topo-order", "--format=", *_RENAMES, f"{since}..HEAD")

    for changes in (history, uncommitted, overall):
        for status, source, target in _entries(changes):
            if status.startswith("R") and source in old:
                old.add(target)
    return [path for path in _present_files() if path not in old]


def changed_files(since: str) -> set[str]:
    """The files that were added, edited or deleted. One that was only moved is not among them."""
    return {target for status, _, target in _entries(_changes_since(since)) if status != "R100"}


def _changes_since(revision: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        # An index of our own, so that git also recognises a move that is not staged yet.
        env = {**os.environ, "GIT_INDEX_FILE": f"{folder}/index"}
        shutil.copy2(git("rev-parse", "--git-path", "index").strip(), env["GIT_INDEX_FILE"])
        git("add", "--intent-to-add", ".", env=env)
        return git("diff", *_RENAMES, revision, "--", env=env)


def _entries(changes: str) -> Iterator[tuple[str, str, str]]:
    """Each change's status, with the file's path before and after it."""
    fields = iter(changes.split("\0")[:-1])
    for status in map(str.strip, fields):
        path = next(fields)
        yield status, path, next(fields) if status.startswith("R") else path


def language(path: str) -> str | None:
    suffix = Path(path).suffix
    if suffix in _SUFFIXES:
        return _SUFFIXES[suffix]
    if suffix in (".cpp", ".cxx", ".hpp", ".hh"):
        raise LintError(f'"{path}": C++ files end in .cc or .h here; rename it')
    with open(path, "rb") as file:
        interpreter = re.match(rb"#!.*\b(?:(python)|(?:ba|da)?sh\b)", file.readline(200))
    if not interpreter:
        return None
    return "python" if interpreter[1] else "shell"
