"""PostgreSQL from Debian's suites sid and experimental, unpacked into build/ with its libraries.

apt gets lists of its own, so nothing is installed. The programs need a newer C library than the
machine's, and so each is started by a script, through the loader that came with them.
"""

import re
import tempfile
from pathlib import Path

from support.downloads.fetch import fetched, run

_PACKAGES = {
    18: ("postgresql-18", "postgresql-18-wal2json"),
    19: ("postgresql-19", "postgresql-client-19"),
}
_KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
_STARTER = """#!/bin/sh
self=$(/usr/bin/readlink -f "$0")
root=${{self%/*}}/../../../../..
exec "$root/{loader}" --library-path "$root/{loader.parent}" --argv0 "$self" "$self.real" "$@"
"""


def home(major):
    packages = " ".join(_PACKAGES[major])
    return str(fetched(f"postgres/{major}", packages, lambda folder: _unpack(folder, major)))


def _own_lists(folder):
    """Returns the options with which apt knows only these two suites."""
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    (folder / "lists/partial").mkdir(parents=True)
    (folder / "status").touch()
    suites = (f"deb [signed-by={_KEYRING}] {mirror} {s} main\n" for s in ("sid", "experimental"))
    (folder / "sources.list").write_text("".join(suites))
    settings = {
        "Dir::Etc::SourceList": folder / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State::Lists": folder / "lists",
        "Dir::State::status": folder / "status",
        "Dir::Cache": folder,
        "Acquire::Languages": "none",
    }
    options = [f"-o{name}={value}" for name, value in settings.items()]
    run("apt-get", *options, "update", "-q")
    return options


def _unpack(folder, major):
    programs = f"usr/lib/postgresql/{major}/bin"
    with tempfile.TemporaryDirectory() as lists:
        options = _own_lists(Path(lists))
        packages, new = set(), set(_PACKAGES[major])
        while new:
            packages |= new
            needs = run("apt-cache", *options, "depends", "--important", *new)
            new = set(re.findall(r"Depends: (z?lib\S+)", needs)) - packages
        run("apt-get", *options, "download", "-q", *packages, cwd=folder)
    for package in list(folder.glob("*.deb")):
        run("dpkg-deb", "-x", package, folder)
        package.unlink()
    loader = next(folder.glob("usr/lib/*/ld-linux-*.so.*")).relative_to(folder)
    for program in list((folder / programs).iterdir()):
        program.rename(f"{program}.real")
        program.write_text(_STARTER.format(loader=loader))
        program.chmod(0o755)
    (folder / "bin").symlink_to(programs)
