"""Runs MkDocs, which is installed into build/mkdocs on first use. The arguments are its own."""

import os
import sys

from support.downloads.fetch import python_with
from support.paths import CHECKOUT, SUPPORT


def command(*arguments):
    requirements = (SUPPORT / "downloads/mkdocs-requirements.txt").read_text()
    python = python_with("mkdocs", requirements)
    return [python, "-m", "mkdocs", *arguments, "--config-file", CHECKOUT / "mkdocs.yml"]


if __name__ == "__main__":
    words = command(*(sys.argv[1:] or ["build"]))
    os.execv(words[0], words)
