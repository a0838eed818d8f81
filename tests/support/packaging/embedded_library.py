"""Outrider::embedded as the build under test has made it."""

from pathlib import Path

from support import cleanup
from support.packaging.client_project import run
from support.rigs.relay import binary


def _build_folder():
    return Path(binary()).parents[2]


def built():
    return _build_folder() / "lib/liboutrider-embedded.so"


def installed():
    """Installs the library and the client by that build's own rules, and returns the prefix."""
    prefix = Path(cleanup.temporary_directory("outrider-prefix-"))
    for component in ("dev", "embedded"):
        run("cmake", "--install", _build_folder(), "--component", component, "--prefix", prefix)
    return prefix
