"""Checks the links of Markdown pages, in the repository or in an unpacked package."""

import re
from collections import Counter


def without_blocks(text):
    return re.sub(r"^```.*?^```", "", text, flags=re.M | re.S)


def anchors(text):
    """The anchors that GitHub makes of the headings."""
    text = re.sub(r"\]\([^)]*\)", "]", without_blocks(text))
    counts = Counter(
        re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        for heading in re.findall(r"^#+ (.*)$", text, flags=re.M)
    )
    return {*counts, *(f"{name}-{n}" for name, count in counts.items() for n in range(1, count))}


def dead_links(page):
    """The page's local links whose file or heading does not exist."""
    dead = []
    for link in re.findall(r"\]\((?!https?:)([^)\s]+)\)", without_blocks(page.read_text("utf-8"))):
        name, _, anchor = link.partition("#")
        target = page.parent / name if name else page
        if not target.exists() or (anchor and anchor not in anchors(target.read_text("utf-8"))):
            dead.append(link)
    return dead
