"""The manual builds as a site, with MkDocs's strict checks of links, anchors and navigation."""

import json
import re

import pytest

from support import manual_site, named_pages
from support.downloads.fetch import run
from support.markdown import anchors
from support.paths import CHECKOUT


def page_of(site, path):
    return site / re.sub(r"\.md$", ".html", path.replace("README.md", "index.md"))


def heading_ids(html):
    return set(re.findall(r'<h[1-6] id="([^"]+)"', html.read_text("utf-8")))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    run(*manual_site.command("build", "--strict", "--site-dir", folder))
    return folder


# This is one test, because each worker that ran another would build the site again.
def test_the_site_is_the_manual_with_its_anchors_and_search(site):
    check_anchors_are_those_of_github(site)
    check_no_list_item_is_taken_for_text(site)
    check_named_pages_exist(site)
    check_nothing_is_loaded_from_another_host(site)
    check_search_finds_an_alert_once(site)


def check_anchors_are_those_of_github(site):
    for page in (CHECKOUT / "README.md", *CHECKOUT.glob("docs/**/*.md")):
        ids = heading_ids(page_of(site, page.relative_to(CHECKOUT).as_posix()))
        # MkDocs numbers a repeated heading in its own way. A link to one fails the build.
        numbered_alike = {re.sub(r"_(\d+)$", r"-\1", each) for each in ids}
        assert numbered_alike == anchors(page.read_text("utf-8")), page


def check_no_list_item_is_taken_for_text(site):
    """Unlike GitHub, MkDocs needs a blank line between a paragraph and a list item."""
    for page in site.rglob("*.html"):
        prose = re.sub(r"<pre\b.*?</pre>", "", page.read_text("utf-8"), flags=re.S)
        assert re.findall(r"^ *(?:-|\d+\.) \S.*", prose, flags=re.M) == [], page


def check_named_pages_exist(site):
    for page, anchor in named_pages.in_sources():
        ids = heading_ids(page_of(site, page))
        assert not anchor or anchor in ids, f"{page}#{anchor}"


def check_nothing_is_loaded_from_another_host(site):
    remote = re.compile(r'(?:\bsrc="|<link [^>]*href="|url\(["\']?)(?:https?:)?//[^")]+')
    for file in (*site.rglob("*.html"), *site.rglob("*.css")):
        assert remote.findall(file.read_text("utf-8")) == [], file


def check_search_finds_an_alert_once(site):
    entries = json.loads((site / "search/search_index.json").read_text("utf-8"))["docs"]
    found = [entry["location"] for entry in entries if entry["title"] == "OutriderSlotLost"]
    assert found == ["docs/reference/alerts.html#outriderslotlost"]
