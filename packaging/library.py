#!/usr/bin/env python3
"""Copies the file of Outrider::embedded to FOLDER, for the package outrider-dev.

Usage: library.py LIBRARY FOLDER. The copy is stripped and named as its SONAME, and its path is
printed. FOLDER/needed-packages lists Debian's packages that it loads.
"""

import re
import sys
from pathlib import Path

import origins


def _dynamic_entries(library: Path, tag: str) -> list[str]:
    return re.findall(rf"\({tag}\).*\[(.*)\]", origins.output("readelf", "--dynamic", library))


def stage(library: Path, folder: Path) -> Path:
    loaded = origins.libraries(library)
    if any(each.conda for each in loaded):
        # A process has one libpq, OpenSSL and librdkafka, and a service's are the distribution's.
        raise SystemExit(
            f'library.py: "{library}" loads libraries of conda-forge; '
            "build it by ./dev build ship-embedded, outside of any conda environment"
        )
    (soname,) = _dynamic_entries(library, "SONAME")
    copy = folder / soname
    folder.mkdir(parents=True)
    origins.output("strip", "--strip-unneeded", "-o", copy, library)

    needed = _dynamic_entries(library, "NEEDED")
    packages = origins.debian_owners([each.path for each in loaded if each.name in needed])
    (folder / "needed-packages").write_text(", ".join(sorted(packages)) + "\n", encoding="utf-8")
    return copy


if __name__ == "__main__":
    if len(sys.argv) != 3:
        raise SystemExit("usage: library.py LIBRARY FOLDER")
    print(stage(Path(sys.argv[1]), Path(sys.argv[2])))
