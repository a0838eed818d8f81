"""The librdkafka that the packages carry, for a relay that was built against the system's.

It comes from conda-forge into build/shipped-librdkafka, in the version that environment.yml names.
`python -m support.downloads.shipped_librdkafka` prints the folder to put in LD_LIBRARY_PATH.
"""

import fcntl
import os
import re
import shutil
import subprocess
from pathlib import Path

from support.paths import BUILD, CHECKOUT

_FOLDER = BUILD / "shipped-librdkafka"
_PREFIX = _FOLDER / "env"
_LIBRARIES = _FOLDER / "lib"
_COMPLETE = _FOLDER / "complete"


def available():
    return _fetched() or _installer() is not None


def environment():
    """Variables for Relay(env=...). Skips the test where there is no micromamba or conda."""
    import pytest

    if not available():
        pytest.skip("the shipped librdkafka needs micromamba or conda on the PATH")
    return {"LD_LIBRARY_PATH": fetch()}


def fetch():
    """The folder with librdkafka and what it loads; installs them if they are not there."""
    _FOLDER.mkdir(parents=True, exist_ok=True)
    with open(_FOLDER / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not _fetched():
            _install()
    return str(_LIBRARIES)


def _installer():
    return shutil.which("micromamba") or shutil.which("conda")


def _requirement():
    manifest = (CHECKOUT / "environment.yml").read_text(encoding="utf-8")
    return re.search(r"^\s*- (librdkafka\b[^#\n]*)", manifest, re.M).group(1).strip()


def _fetched():
    return _COMPLETE.exists() and _COMPLETE.read_text(encoding="utf-8") == _requirement()


def _install():
    if _installer() is None:
        raise RuntimeError("the shipped librdkafka needs micromamba or conda on the PATH")
    for folder in (_PREFIX, _LIBRARIES):
        shutil.rmtree(folder, ignore_errors=True)
    plain = {name: value for name, value in os.environ.items() if name != "LD_LIBRARY_PATH"}
    options = ["-y", "-q", "--override-channels", "-c", "conda-forge", "-p", _PREFIX]
    done = subprocess.run(
        [_installer(), "create", *options, _requirement(), "patchelf"],
        capture_output=True,
        text=True,
        env=plain,
        check=False,
    )
    if done.returncode != 0:
        raise RuntimeError(f"librdkafka could not be installed:\n{done.stdout}{done.stderr}")
    # Not all of env/lib: its ncurses and others would displace the system's in every child.
    library = _PREFIX / "lib" / "librdkafka.so.1"
    loaded = subprocess.check_output(["ldd", library], text=True, env=plain)
    _LIBRARIES.mkdir()
    for path in [library, *map(Path, re.findall(r"=> (/.+) \(", loaded))]:
        if path.resolve().is_relative_to(_PREFIX.resolve()):
            (_LIBRARIES / path.name).symlink_to(path.resolve())
    _COMPLETE.write_text(_requirement(), encoding="utf-8")


if __name__ == "__main__":
    print(fetch())
