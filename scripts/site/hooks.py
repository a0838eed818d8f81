"""MkDocs hooks that lay the site out like the repository.

The README is the first page, and the manual is below docs/. No link has to be rewritten, and a path
that a message names is also a path on the site. Former pages get the redirects of a package.
"""

import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File, Files, InclusionLevel  # type: ignore[import-not-found]

ROOT = Path(__file__).resolve().parents[2]
BESIDE_THE_MANUAL = ("README.md", "LICENSE", "scripts/site/site.css")


def redirects(config: Any) -> Iterator[Any]:
    with tempfile.TemporaryDirectory() as folder:
        script = ROOT / "packaging/moved-pages.cmake"
        subprocess.run(["cmake", f"-DMOVED_PAGES_FOLDER={folder}", "-P", script], check=True)
        for page in sorted(Path(folder).rglob("*.md")):
            yield File.generated(
                config,
                page.relative_to(folder).as_posix(),
                content=page.read_text(encoding="utf-8"),
                inclusion=InclusionLevel.NOT_IN_NAV,
            )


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
    return Files([*of_the_theme, *ours, *redirects(config)])


def on_page_content(html: str, **_context: Any) -> str:
    """Unescapes the bars in a table's code spans, as GitHub does."""
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)


def on_post_build(config: Any) -> None:
    """Takes the redirects out of the search, which would otherwise find each alert four times."""
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text(encoding="utf-8"))
    moved = {
        entry["location"] for entry in index["docs"] if entry["title"] == "This page has moved"
    }
    index["docs"] = [
        entry for entry in index["docs"] if entry["location"].partition("#")[0] not in moved
    ]
    path.write_text(json.dumps(index), encoding="utf-8")
