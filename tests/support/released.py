"""The released relay, built once from this repository's history into build/released.

Upgrade tests let it write what the current build has to pick up. They take the unoptimised build,
which compiles in a fraction of the time; the benchmark takes the optimised one.
"""

import fcntl
import re
import shutil
import subprocess
import sys
from pathlib import Path

REVISION = "4cbaf54"
_ROOT = Path(__file__).resolve().parents[2]
_FOLDER = _ROOT / "build" / "released"
_QUICKLY = [
    "-DCMAKE_CXX_FLAGS_RELEASE=-O0 -DNDEBUG -w",
    f"-DCMAKE_PROJECT_INCLUDE={Path(__file__).resolve().with_suffix('.cmake')}",
]


def binary(optimised=False):
    """The path of the released binary, which is built if it is not there."""
    fast = _FOLDER / f"outrider-{REVISION}"
    path = fast if optimised or fast.exists() else _FOLDER / f"outrider-{REVISION}-O0"
    _FOLDER.mkdir(parents=True, exist_ok=True)
    with open(_FOLDER / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            _build(path, [] if optimised else _QUICKLY)
    return str(path)


def extract(folder):
    """Put the released sources into an empty folder."""
    archive = subprocess.run(
        ["git", "-C", _ROOT, "archive", REVISION], capture_output=True, check=False
    )
    if archive.returncode != 0:
        raise RuntimeError(f"this clone lacks commit {REVISION}: run git fetch --unshallow")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    (folder / "VERSION").write_text(f"0.1.0-{REVISION}\n")


def _rename_quoted(source):
    """From GCC 14 on, <chrono> brings std::quoted, which wins over the release's own function."""
    for path in [*source.glob("src/**/*.cc"), *source.glob("src/**/*.h")]:
        text = path.read_text(encoding="utf-8")
        if re.search(r"\bquoted\(", text):
            path.write_text(re.sub(r"\bquoted\b", "quoted_text", text), encoding="utf-8")


def _build(path, options):
    source = _FOLDER / "source"
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir()
    extract(source)
    _rename_quoted(source)
    for arguments in (
        ["--preset", "release", "-Wno-dev", "--log-level=WARNING", *options],
        ["--build", "build/release", "--target", "outrider"],
    ):
        subprocess.run(["cmake", *arguments], cwd=source, stdout=sys.stderr, check=True)
    (source / "build/release/src/app/outrider").rename(path)
    shutil.rmtree(source)


if __name__ == "__main__":
    print(binary(optimised="--optimised" in sys.argv))
