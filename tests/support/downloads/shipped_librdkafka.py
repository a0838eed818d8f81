"""The librdkafka that the packages carry, for a relay that was built against the system's.

It comes from conda-forge into build/shipped-librdkafka, in the version that environment.yml names.
`python -m support.downloads.shipped_librdkafka` prints the LD_LIBRARY_PATH for a whole test run.
"""

import re
import shutil
from pathlib import Path

from support.downloads.fetch import conda_installer, fetched, from_conda, run
from support.paths import CHECKOUT


def environment():
    """Variables for Relay(env=...). Skips the test where there is no micromamba or conda."""
    import pytest

    if not conda_installer():
        pytest.skip("the shipped librdkafka needs micromamba or conda on the PATH")
    return {"LD_LIBRARY_PATH": fetch()}


def fetch():
    """The folder with librdkafka and what it loads; installs them if they are not there."""
    return str(fetched("shipped-librdkafka", _requirement(), _install) / "lib")


def for_every_program():
    """A folder without OpenSSL and libcurl, because servers and tools must keep the system's."""
    libraries = Path(fetch())

    def link(folder):
        for name in ("librdkafka", "libsasl2"):
            for library in libraries.glob(f"{name}.so.*"):
                shutil.copy(library, folder, follow_symlinks=False)

    return fetched("shipped-librdkafka/alone", _requirement(), link)


def _requirement():
    manifest = (CHECKOUT / "environment.yml").read_text(encoding="utf-8")
    return re.search(r"^\s*- (librdkafka\b[^#\n]*)", manifest, re.M).group(1).strip()


def _install(folder):
    prefix, libraries = folder / "env", folder / "lib"
    from_conda(prefix, _requirement(), "patchelf")
    # Not all of env/lib: its ncurses and others would displace the system's in every child.
    library = prefix / "lib" / "librdkafka.so.1"
    loaded = run("ldd", library)
    libraries.mkdir()
    for path in [library, *map(Path, re.findall(r"=> (/.+) \(", loaded))]:
        if path.resolve().is_relative_to(prefix.resolve()):
            (libraries / path.name).symlink_to(path.resolve())


if __name__ == "__main__":
    print(for_every_program())
