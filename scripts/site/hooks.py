"""MkDocs hooks that lay the site out like the repository.

The README is the first page, and the manual is below docs/. No link has to be rewritten, and a path
that a message names is also a path on the site.
"""

import json
import re
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File, Files  # type: ignore[import-not-found]

ROOT = Path(__file__).resolve().parents[2]
BESIDE_THE_MANUAL = ("README.md", "LICENSE", "scripts/site/site.css")
NOT_SEARCHED = "docs/internals/"


def on_files(files: Any, config: Any) -> Any:
    of_the_theme = [file for file in files if file.src_dir != config.docs_dir]
    paths = [
        f"docs/{file.src_uri}"
        for file in files
        if file.src_dir == config.docs_dir and file.inclusion.is_included()
    ]
    ours = [
        File(path, str(ROOT), config.site_dir, config.use_directory_urls)
        for path in (*BESIDE_THE_MANUAL, *paths)
    ]
    return Files([*of_the_theme, *ours])


def on_page_content(html: str, **_context: Any) -> str:
    """Unescapes the bars in a table's code spans, as GitHub does."""
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)


def on_post_build(config: Any) -> None:
    """Takes the internals out of the search, where they would crowd out the pages for users."""
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text("utf-8"))
    index["docs"] = [
        entry for entry in index["docs"] if not entry["location"].startswith(NOT_SEARCHED)
    ]
    path.write_text(json.dumps(index), "utf-8")
