#!/usr/bin/env python3
"""Copies a binary to FOLDER/bin and the libraries that it brings along to FOLDER/lib/outrider.

Usage: bundle.py BINARY FOLDER. The folder can be moved anywhere. Prints "portable" if it needs only
glibc, or else "system".
"""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import origins

GLIBC_MAX = (2, 28)
# The second is for a package in a root without /proc, where the loader cannot tell $ORIGIN.
_SEARCH_PATH = "$ORIGIN/../lib/outrider:/usr/lib/outrider"


def relocated(content: bytes, placeholder: bytes) -> bytes:
    """Points a library's default paths at folders that only root can write.

    They name configuration and plugins, so with the build folder in them whoever could make that
    folder on a host would run code in the relay. /etc and /var become the host's own. The host's
    openssl.cnf is left unread on purpose: it is written for another build of OpenSSL.
    """

    def replace(match: re.Match[bytes]) -> bytes:
        text = re.sub(re.escape(placeholder) + rb"(?=/(etc|var)\b)", b"", match.group())
        return text.replace(placeholder, b"/usr/lib/outrider").ljust(len(match.group()), b"\0")

    return re.sub(re.escape(placeholder) + rb"[^\0]*", replace, content)


def _content(path: Path, package: origins.CondaPackage | None) -> bytes:
    if package is None:
        return path.read_bytes()
    name = str(path.relative_to(package.prefix))
    content = package.unpacked(name).read_bytes()
    for entry in json.loads(package.unpacked("info/paths.json").read_bytes())["paths"]:
        if entry["_path"] == name and "prefix_placeholder" in entry:
            return relocated(content, entry["prefix_placeholder"].encode())
    return content


def _put(content: bytes, target: Path, mode: int) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_bytes(content)
    subprocess.run(["strip", "--strip-unneeded", target], check=True)
    target.chmod(mode)


def _patchelf(prefix: Path) -> str:
    found = shutil.which("patchelf", path=prefix / "bin") or shutil.which("patchelf")
    if found is None:
        raise SystemExit(f"bundle.py: install patchelf, in {prefix} or on the PATH")
    return found


def _check_glibc(path: Path) -> None:
    needs = origins.output("readelf", "--version-info", "--wide", path)
    for major, minor in re.findall(r"Name: GLIBC_(\d+)\.(\d+)", needs):
        if (int(major), int(minor)) > GLIBC_MAX:
            raise SystemExit(
                f"bundle.py: {path.name} needs glibc {major}.{minor}; "
                "build against the sysroot that environment.yml names"
            )


def bundle(binary: Path, folder: Path) -> bool:
    """Returns whether the result is portable."""
    found = origins.libraries(binary)
    program = folder / "bin" / "outrider"
    _put(binary.read_bytes(), program, 0o755)
    files, prefix = [program], None
    for library in found:
        if library.conda:
            prefix = library.conda.prefix
        if library.is_bundled:
            files.append(folder / "lib" / "outrider" / library.name)
            _put(_content(library.path, library.conda), files[-1], 0o644)
    if prefix:
        # RPATH, not RUNPATH: LD_LIBRARY_PATH must not mix the host's libraries with these.
        command = [_patchelf(prefix), "--force-rpath", "--set-rpath", _SEARCH_PATH, str(program)]
        subprocess.run(command, check=True)
    if not origins.portable(found):
        return False
    for path in files:
        _check_glibc(path)
    return True


if __name__ == "__main__":
    if len(sys.argv) != 3:
        raise SystemExit("usage: bundle.py BINARY FOLDER")
    print("portable" if bundle(Path(sys.argv[1]), Path(sys.argv[2])) else "system")
