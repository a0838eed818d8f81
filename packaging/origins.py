"""The libraries that a binary loads, and the package of conda-forge or Debian that each is from.

SHIPPED_LIBRDKAFKA may name the folder of scripts/dev/librdkafka.sh. Its library then counts in
place of conda-forge's. As a program, this prints where a binary's librdkafka is from.
"""

import functools
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

_GLIBC = re.compile(r"(ld-linux.*|lib(c|dl|m|mvec|pthread|resolv|rt|util))\.so\.\d+")
# Kerberos is the only mechanism that librdkafka takes from Cyrus SASL, which loads it at run time.
_SASL_PLUGIN = "sasl2/libgssapiv2.so"
_LIBRDKAFKA = "librdkafka.so.1"


@dataclass(frozen=True)
class CondaPackage:
    """An installed package; `record` is its file in conda-meta."""

    prefix: Path
    record: dict[str, Any]

    def unpacked(self, path: str) -> Path:
        """A file as the package brought it, before the installer wrote the prefix into it."""
        folder = Path(self.record["extracted_package_dir"])
        if not (folder / "info").is_dir():
            raise SystemExit(
                f"{self.record['name']} is no longer in conda's package cache; "
                f"remove {self.prefix} and try again"
            )
        return folder / path


@dataclass(frozen=True)
class Library:
    """`name` is what the loader asks for; `conda` is None unless conda-forge has built it."""

    name: str
    path: Path
    conda: CondaPackage | None

    @property
    def is_glibc(self) -> bool:
        return _GLIBC.fullmatch(self.name) is not None

    @property
    def source_record(self) -> Path | None:
        """If we have built it, the folder with its source package's version and copyright."""
        folder = self.path.parents[1]
        return folder if self.name == _LIBRDKAFKA and (folder / "copyright").exists() else None

    @property
    def is_bundled(self) -> bool:
        return bool(self.conda or self.source_record)


def output(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True, env={**os.environ, "LC_ALL": "C"})


@functools.cache
def conda_packages(prefix: Path) -> list[CondaPackage]:
    records = sorted((prefix / "conda-meta").glob("*.json"))
    return [CondaPackage(prefix, json.loads(path.read_bytes())) for path in records]


def _conda_owner(path: Path) -> CondaPackage | None:
    for prefix in path.parents:
        for package in conda_packages(prefix):
            if str(path.relative_to(prefix)) in package.record["files"]:
                return package
    return None


def _linked(binary: Path) -> dict[str, Path]:
    text = output("ldd", binary)
    if missing := re.findall(r"(\S+) => not found", text):
        raise SystemExit(f'"{binary}" needs {", ".join(missing)}, which this machine lacks')
    found = re.findall(r"^\s*(\S+) => (/.+) \(", text, flags=re.M)
    return {Path(name).name: Path(path).resolve() for name, path in found}


def libraries(binary: Path) -> list[Library]:
    """All that it loads, directly or not, sorted by name."""
    paths = _linked(binary)
    shipped = os.environ.get("SHIPPED_LIBRDKAFKA")
    if shipped and _conda_owner(paths[_LIBRDKAFKA]):
        own = Path(shipped, "lib", _LIBRDKAFKA).resolve(strict=True)
        paths = {**_linked(own), **paths, _LIBRDKAFKA: own}
    for name, path in list(paths.items()):
        if name.startswith("libsasl2.") and _conda_owner(path):
            plugin = (path.parent / _SASL_PLUGIN).resolve(strict=True)
            paths = {**_linked(plugin), **paths, _SASL_PLUGIN: plugin}
    return [Library(name, path, _conda_owner(path)) for name, path in sorted(paths.items())]


def portable(found: list[Library]) -> bool:
    """Whether glibc is all that it takes from the system."""
    return all(library.is_bundled or library.is_glibc for library in found)


def debian_owners(paths: list[Path]) -> set[str]:
    # dpkg may know a file by its place before the merge of /usr. One call, since each is slow.
    names = {name for path in paths for name in (str(path), str(path).removeprefix("/usr"))}
    done = subprocess.run(["dpkg-query", "-S", *names], capture_output=True, text=True, check=False)
    found = re.findall(r"^([^\s:,]+)\S*(?:, \S+)*: (?:/usr)?(/.*)$", done.stdout, flags=re.M)
    owners = {path: package for package, path in found}
    try:
        return {owners[str(path).removeprefix("/usr")] for path in paths}
    except KeyError as error:
        raise SystemExit(f"no package owns {error}") from None


if __name__ == "__main__":
    print("conda-forge" if _conda_owner(_linked(Path(sys.argv[1]))[_LIBRDKAFKA]) else "system")
