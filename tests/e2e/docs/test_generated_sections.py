"""No page has a place for generated results or examples that nothing has filled."""

import re

import pytest

from support.paths import CHECKOUT

pytestmark = pytest.mark.smoke

_SECTION = re.compile(r"<!-- ((?:results|examples)\b.*?) -->(.*?)(?=(<!-- end)|<!--|\Z)", re.S)


def unfilled(text):
    """The sections that have no figure, or no end."""
    sections = _SECTION.findall(text)
    return [name for name, body, end in sections if not end or not re.search(r"\d", body)]


def test_every_generated_section_is_filled():
    for page in [CHECKOUT / "README.md", *CHECKOUT.glob("docs/**/*.md")]:
        assert unfilled(page.read_text(encoding="utf-8")) == [], page


@pytest.mark.parametrize("rest", ["\n<!-- end -->", "\nNot measured.\n<!-- end -->", "\n5 MB\n"])
def test_an_unfilled_section_is_found(rest):
    filled = "<!-- results: b -->\n7 MB\n<!-- end -->"
    assert unfilled(f"<!-- results: a -->{rest}{filled}") == ["results: a"]
