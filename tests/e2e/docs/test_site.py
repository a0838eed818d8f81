"""The manual builds as a site, with MkDocs's strict checks of links, anchors and navigation."""

import json
import re

import pytest

from support import manual_site, named_pages
from support.cleanup import wait_until
from support.clients.browser import Browser
from support.downloads.fetch import run
from support.markdown import anchors
from support.paths import CHECKOUT

LAPTOP_WIDTH = 1280
# Both a table and the element in which the theme's script wraps it hide what does not fit.
CUT_TABLES = """[...document.querySelectorAll(".rst-content table")]
  .filter(table => table.scrollWidth > table.parentElement.clientWidth + 1)
  .map(table => table.rows[0].innerText)"""
IS_LAID_OUT = """document.readyState === "complete"
  && !document.querySelector(".rst-content :not(.wy-table-responsive) > table")"""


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
    check_search_has_every_page_but_the_internals(site)
    check_tables_are_shown_whole(site)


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


def search_entries(site):
    return json.loads((site / "search/search_index.json").read_text("utf-8"))["docs"]


def check_search_finds_an_alert_once(site):
    entries = search_entries(site)
    found = [entry["location"] for entry in entries if entry["title"] == "OutriderSlotLost"]
    assert found == ["docs/reference/alerts.html#outriderslotlost"]


def check_search_has_every_page_but_the_internals(site):
    searched = {site / entry["location"].partition("#")[0] for entry in search_entries(site)}
    internals = set(site.glob("docs/internals/**/*.html"))
    assert internals
    assert searched == {site / "index.html", *site.glob("docs/**/*.html")} - internals


def cut_tables(browser, page):
    browser.open(page.as_uri())
    is_open = f"location.href === {json.dumps(page.as_uri())} && {IS_LAID_OUT}"
    wait_until(lambda: browser.script(is_open), 30, f"{page} to be shown")
    return browser.script(CUT_TABLES)


def check_tables_are_shown_whole(site):
    pages = [page for page in site.rglob("*.html") if "<table" in page.read_text("utf-8")]
    assert len(pages) > 20
    with Browser(width=LAPTOP_WIDTH) as browser:
        cut = {page.name: tables for page in pages if (tables := cut_tables(browser, page))}
    assert cut == {}
