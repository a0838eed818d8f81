"""Programs from later suites of Debian, unpacked into a folder with their libraries.

apt gets lists of its own, so nothing is installed. The programs need a newer C library than the
machine's, and so each is started by a script, through the loader that came with them.
"""

import os
import re
import tempfile
from pathlib import Path

from support.downloads.fetch import run

_KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
_STARTER = """#!/bin/sh
self=$(/usr/bin/readlink -f "$0")
root=${{self%/*}}/{up}
exec "$root/{loader}" --library-path "$root/{loader.parent}" --argv0 "$self" "$self.real" "$@"
"""


def _own_lists(folder, suites):
    """Returns the options with which apt knows only these suites."""
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    (folder / "lists/partial").mkdir(parents=True)
    (folder / "status").touch()
    lines = (f"deb [signed-by={_KEYRING}] {mirror} {suite} main\n" for suite in suites)
    (folder / "sources.list").write_text("".join(lines))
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


def unpack(folder, suites, wanted, programs):
    """`programs` is their folder within the packages, to which `bin` then leads."""
    with tempfile.TemporaryDirectory() as lists:
        options = _own_lists(Path(lists), suites)
        packages, new = set(), set(wanted)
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
        program.write_text(
            _STARTER.format(loader=loader, up=os.path.relpath(folder, program.parent))
        )
        program.chmod(0o755)
    (folder / "bin").symlink_to(programs)
