"""Finds the pages and sections of the manual that a program or a deployment file names."""

import posixpath
import re
import subprocess
from pathlib import Path

from support.markdown import anchors
from support.paths import CHECKOUT

_PATH = re.compile(
    r"(?:/usr/share/doc/outrider/|(?<![\w/])(?=docs/))([\w/-]+\.md)"
    r'(?:#([\w-]+)|, \\?"([\w -]+)\\?")?'
)
_LINK = re.compile(r"\]\(([\w./-]+\.md)(?:#([\w-]+))?\)")


def in_text(text):
    """Returns (page, anchor) for each path in the text, and each link of a generated page."""
    # A command that prints a page names a file to write, and not one to read.
    text = re.sub(r"(print|-docs >) docs/\S+", "", text)
    named = {
        (page, anchor or section.lower().replace(" ", "-"))
        for page, anchor, section in _PATH.findall(text)
    }
    for link, anchor in _LINK.findall(text):
        named.add((posixpath.normpath(f"docs/reference/{link}"), anchor))
    return named


def _lines(*paths):
    """The lines that name a page, each with the next one, in which a string may go on."""
    command = ["git", "grep", "-h", "-A1", r"\.md", "--", *paths]
    return subprocess.check_output(command, cwd=CHECKOUT, text=True)


def in_sources():
    """What users can come across in messages and shipped files."""
    code = _lines("src", "include", ":!*CMakeLists.txt")
    code = re.sub(r'"\n\s*"', "", code)  # Joins the pieces of a C++ string.
    folders = ("monitoring", "deploy", "docker", "packaging", "sql")
    shipped = _lines(*folders)
    return in_text(code + shipped)


def not_found(named, *roots):
    """Those of the named pages and anchors that none of the folders has."""

    def is_in(root, page, anchor):
        path = Path(root, page)
        return path.is_file() and (not anchor or anchor in anchors(path.read_text("utf-8")))

    return sorted(each for each in named if not any(is_in(root, *each) for root in roots))
