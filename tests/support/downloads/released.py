"""The relay of the last release, built once from this repository's history.

Upgrade tests let it write what the current build has to pick up, and are marked `full`. They take
the unoptimised build, which compiles in a fraction of the time and is kept in
$XDG_CACHE_HOME/outrider for all checkouts. The benchmark takes an optimised one from
build/released, which has this checkout's compiler.
"""

import argparse
import contextlib
import functools
import os
import shutil
import subprocess
import sys
from pathlib import Path

from support.file_lock import locked
from support.paths import BUILD, CHECKOUT

#: The last release's commit, and what it calls itself.
LATEST = "895d4dc7"
VERSION = "0.6.0+g895d4dc7"
_FOLDER = BUILD / "released"
_FLAGS = "-O0 -DNDEBUG -w -pthread -DFMT_CONSTEVAL="


def optimised_path():
    return _FOLDER / f"outrider-{LATEST}"


@functools.cache
def binary(optimised=False):
    """The path of the released binary, which is built if it is not there."""
    fast = optimised_path()
    path = fast if optimised or fast.exists() else _cache() / f"outrider-{LATEST}-O0"
    with locked(path.with_name(f"lock-{LATEST}")):
        if not _runs(path):
            _build(path, [] if optimised else _quickly())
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


def _quickly():
    """CMake's options for the unoptimised build."""
    # Under the build type Release the modules would add their own -O flags.
    options = ["-DCMAKE_BUILD_TYPE=None", f"-DCMAKE_CXX_FLAGS={_FLAGS}"]
    if shutil.which("clang++"):
        options.append("-DCMAKE_CXX_COMPILER=clang++")  # It needs less time for this than GCC.
    prelude = Path(__file__).resolve().with_name("released_prelude.cmake")
    return [*options, f"-DCMAKE_PROJECT_INCLUDE={prelude}"]


def build_unoptimised(source, path):
    """Builds sources that are laid out as those of LATEST, and removes their folder."""
    _compile(source, path, _quickly())


def _build(path, options):
    source = _FOLDER / f"source-{LATEST}"
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir(parents=True)
    extract(LATEST, source)
    (source / "VERSION").write_text(f"{VERSION}\n")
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
    parser.add_argument("--optimised", action="store_true", help="as the benchmark needs it")
    print(binary(parser.parse_args().optimised))
