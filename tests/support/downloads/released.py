"""The released relays, each built once from this repository's history into build/released.

Upgrade tests let one write what the current build has to pick up. They take the unoptimised build,
which compiles in a fraction of the time; the benchmark takes an optimised one. `.ci/run` builds
only FOURTH, the last without receipts, so a test that needs another one is marked `full`.
"""

import argparse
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

FIRST = "4cbaf54"
SECOND = "3226b44"
THIRD = "6409c65"
FOURTH = "1cc161b1"
#: 0.4.0, the first release with receipts.
FIFTH = "13f0b04d"
SIXTH = "e99f0e9d"
#: The benchmark compares with this one.
LATEST = SIXTH
#: What each calls itself, oldest first.
VERSIONS = {
    FIRST: f"0.1.0-{FIRST}",
    SECOND: f"0.1.0-{SECOND}",
    THIRD: f"0.2.0+g{THIRD}",
    FOURTH: f"0.3.0+g{FOURTH}",
    FIFTH: f"0.4.0+g{FIFTH}",
    SIXTH: f"0.5.0+g{SIXTH}",
}
_FOLDER = BUILD / "released"
_FLAGS = "-O0 -DNDEBUG -w -pthread -DFMT_CONSTEVAL="


def optimised_path(revision):
    return _FOLDER / f"outrider-{revision}"


def binary(revision=FOURTH, optimised=False):
    """The path of a released binary, which is built if it is not there."""
    if newest_postgres.IS_CHOSEN:
        raise unittest.SkipTest(f"no earlier release supports PostgreSQL {newest_postgres.MAJOR}")
    fast = optimised_path(revision)
    path = fast if optimised or fast.exists() else _FOLDER / f"outrider-{revision}-O0"
    with locked(_FOLDER / f"lock-{revision}"):
        if not path.exists():
            _build(revision, path, [] if optimised else _quickly(revision))
    return str(path)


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
    if revision == FIRST:
        options = [f"-DCMAKE_CXX_FLAGS_RELEASE={_FLAGS}"]
    else:
        # Under the build type Release the modules would add their own -O flags.
        options = ["-DCMAKE_BUILD_TYPE=None", f"-DCMAKE_CXX_FLAGS={_FLAGS}"]
    if revision in (THIRD, FOURTH) and shutil.which("clang++"):
        options.append("-DCMAKE_CXX_COMPILER=clang++")  # It needs less time for this than GCC.
    layout = THIRD if revision == FOURTH else revision  # These two declare their modules alike.
    injected = Path(__file__).resolve().with_name(f"released_{layout}.cmake")
    return options + [f"-DCMAKE_PROJECT_INCLUDE={injected}"] * injected.exists()


def build_unoptimised(source, path):
    """Builds sources that are laid out as those of FOURTH, and removes their folder."""
    _compile(source, path, _quickly(FOURTH))


def _rename_quoted(source):
    """From GCC 14 on, <chrono> brings std::quoted, which wins over the release's own function."""
    for path in [*source.glob("src/**/*.cc"), *source.glob("src/**/*.h")]:
        text = path.read_text(encoding="utf-8")
        if re.search(r"\bquoted\(", text):
            path.write_text(re.sub(r"\bquoted\b", "quoted_text", text), encoding="utf-8")


def _build(revision, path, options):
    source = _FOLDER / f"source-{revision}"
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir()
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
    (source / "build/release/src/app/outrider").rename(path)
    shutil.rmtree(source)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--all", action="store_true", help=f"every release, not only {FOURTH}")
    parser.add_argument("--optimised", action="store_true", help=f"without --all: {LATEST}")
    asked = parser.parse_args()
    for one in reversed(VERSIONS) if asked.all else [LATEST if asked.optimised else FOURTH]:
        print(binary(one, asked.optimised))
