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
    # The first releases had no folders in docs/.
    generated_into = "docs" if "docs/CONFIGURATION.md" in text else "docs/reference"
    # A command that prints a page names a file to write, and not one to read.
    text = re.sub(r"(print|-docs >) docs/\S+", "", text)
    named = {
        (page, anchor or section.lower().replace(" ", "-"))
        for page, anchor, section in _PATH.findall(text)
    }
    for link, anchor in _LINK.findall(text):
        named.add((posixpath.normpath(f"{generated_into}/{link}"), anchor))
    return named


def _lines(revision, *paths):
    """The lines that name a page, each with the next one, in which a string may go on."""
    command = ["git", "grep", "-h", "-A1", r"\.md", *([revision] if revision else []), "--", *paths]
    return subprocess.check_output(command, cwd=CHECKOUT, text=True)


def in_sources(revision=None):
    """What users of a release can come across, or with no revision users of the working tree."""
    code = _lines(revision, "src", "include", ":!*CMakeLists.txt")
    if revision:
        code = re.sub(r"// .*", "", code)  # No user of a release sees its comments.
    code = re.sub(r'"\n\s*"', "", code)  # Joins the pieces of a C++ string.
    folders = ("monitoring", "deploy", "docker", "packaging", "sql")
    shipped = _lines(revision, *folders, ":!packaging/moved-pages.*")
    return in_text(code + shipped)


def write_redirects(folder):
    """Writes the pages that a package installs beside the manual, in the package's layout."""
    script = CHECKOUT / "packaging/moved-pages.cmake"
    subprocess.run(["cmake", f"-DMOVED_PAGES_FOLDER={folder}", "-P", script], check=True)


def not_found(named, *roots):
    """Those of the named pages and anchors that none of the folders has."""

    def is_in(root, page, anchor):
        path = Path(root, page)
        return path.is_file() and (not anchor or anchor in anchors(path.read_text("utf-8")))

    return sorted(each for each in named if not any(is_in(root, *each) for root in roots))
