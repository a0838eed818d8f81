"""The released relays, each built once from this repository's history.

Upgrade tests let one write what the current build has to pick up. They take the unoptimised build,
which compiles in a fraction of the time and is kept in $XDG_CACHE_HOME/outrider for all checkouts.
The benchmark takes an optimised one from build/released, which has this checkout's compiler.
`.ci/run` builds only LATEST, so a test that needs another release is marked `full`.
"""

import argparse
import contextlib
import functools
import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from support.file_lock import locked
from support.paths import BUILD, CHECKOUT
from support.servers import newest_postgres

# Only the releases that tests tell apart from the others have a name.
FIRST = "4cbaf54"
SECOND = "3226b44"
LAST_WITHOUT_RECEIPTS = "1cc161b1"
FIFTH = FIRST_WITH_RECEIPTS = "13f0b04d"
SIXTH = "e99f0e9d"
#: What each commit calls itself, oldest first. A new release needs only its line here.
VERSIONS = {
    FIRST: "0.1.0-4cbaf54",
    SECOND: "0.1.0-3226b44",
    "6409c65": "0.2.0+g6409c65",
    LAST_WITHOUT_RECEIPTS: "0.3.0+g1cc161b1",
    FIRST_WITH_RECEIPTS: "0.4.0+g13f0b04d",
    SIXTH: "0.5.0+ge99f0e9d",
}
LATEST = list(VERSIONS)[-1]
_FOLDER = BUILD / "released"
_FLAGS = "-O0 -DNDEBUG -w -pthread -DFMT_CONSTEVAL="


def since(oldest):
    """That release and the later ones."""
    revisions = list(VERSIONS)
    return revisions[revisions.index(oldest) :]


def revision_of(program):
    """The release of a path that binary() has returned."""
    return Path(program).name.split("-")[1]


def has_receipts(program):
    return revision_of(program) in since(FIRST_WITH_RECEIPTS)


def optimised_path(revision):
    return _FOLDER / f"outrider-{revision}"


@functools.cache
def binary(revision=LATEST, optimised=False):
    """The path of a released binary, which is built if it is not there."""
    if newest_postgres.IS_CHOSEN:
        raise unittest.SkipTest(f"no earlier release supports PostgreSQL {newest_postgres.MAJOR}")
    fast = optimised_path(revision)
    path = fast if optimised or fast.exists() else _cache() / f"outrider-{revision}-O0"
    with locked(path.with_name(f"lock-{revision}")):
        if not _runs(path):
            _build(revision, path, [] if optimised else _quickly(revision))
    return str(path)


def _cache():
    """The user's cache, or the build folder where that cannot be written."""
    home = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    folder = Path(home, "outrider")
    with contextlib.suppress(OSError):
        folder.mkdir(parents=True, exist_ok=True)
    return folder if os.access(folder, os.W_OK) else _FOLDER


def _runs(path):
    """A kept binary may have outlived the versions of the libraries that it was linked with."""
    if not path.exists():
        return False
    asked = subprocess.run([path, "--version"], capture_output=True, check=False, env={})
    return asked.returncode == 0


def extract(revision, folder):
    """Put the sources of a commit into an empty folder."""
    archive = subprocess.run(
        ["git", "-C", CHECKOUT, "archive", revision], capture_output=True, check=False
    )
    if archive.returncode != 0:
        raise RuntimeError(f"this clone lacks commit {revision}: run git fetch --unshallow")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    if revision in VERSIONS:
        (folder / "VERSION").write_text(f"{VERSIONS[revision]}\n")


def _quickly(revision):
    """CMake's options for the unoptimised build."""
    here = Path(__file__).resolve().parent
    if revision == FIRST:
        injected = here / f"released_{FIRST}.cmake"
        return [f"-DCMAKE_CXX_FLAGS_RELEASE={_FLAGS}", f"-DCMAKE_PROJECT_INCLUDE={injected}"]
    # Under the build type Release the modules would add their own -O flags.
    options = ["-DCMAKE_BUILD_TYPE=None", f"-DCMAKE_CXX_FLAGS={_FLAGS}"]
    if revision == SECOND:
        return options
    if shutil.which("clang++"):
        options.append("-DCMAKE_CXX_COMPILER=clang++")  # It needs less time for this than GCC.
    return [*options, f"-DCMAKE_PROJECT_INCLUDE={here / 'released_prelude.cmake'}"]


def build_unoptimised(source, path):
    """Builds sources that are laid out as those of LATEST, and removes their folder."""
    _compile(source, path, _quickly(LATEST))


def _rename_quoted(source):
    """From GCC 14 on, <chrono> brings std::quoted, which wins over the release's own function."""
    for path in [*source.glob("src/**/*.cc"), *source.glob("src/**/*.h")]:
        text = path.read_text(encoding="utf-8")
        if re.search(r"\bquoted\(", text):
            path.write_text(re.sub(r"\bquoted\b", "quoted_text", text), encoding="utf-8")


def _build(revision, path, options):
    source = _FOLDER / f"source-{revision}"
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir(parents=True)
    extract(revision, source)
    if revision == FIRST:
        _rename_quoted(source)
    _compile(source, path, options)


def _compile(source, path, options):
    cached = {**os.environ, "CCACHE_DEPEND": "1"}
    for arguments in (
        ["--preset", "release", "-Wno-dev", "--log-level=WARNING", *options],
        ["--build", "build/release", "--target", "outrider"],
    ):
        subprocess.run(["cmake", *arguments], cwd=source, env=cached, stdout=sys.stderr, check=True)
    # The cache may be on another file system, where an interrupted move would leave half a file.
    shutil.move(source / "build/release/src/app/outrider", f"{path}.new")
    os.replace(f"{path}.new", path)
    shutil.rmtree(source)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--all", action="store_true", help=f"every release, not only {LATEST}")
    parser.add_argument("--optimised", action="store_true", help="as the benchmark needs it")
    asked = parser.parse_args()
    for one in reversed(VERSIONS) if asked.all else [LATEST]:
        print(binary(one, asked.optimised))
