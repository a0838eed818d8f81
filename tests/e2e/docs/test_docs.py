"""The documentation says what is so: links, commands, exit codes, options, metrics, rooms."""

import functools
import glob
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from support import named_pages
from support.markdown import dead_links, without_blocks
from support.rigs.relay import ROOT, binary

PAGES = ["README.md"] + sorted(
    os.path.relpath(path, ROOT) for path in glob.glob(os.path.join(ROOT, "docs", "**", "*.md"),
                                                      recursive=True))
pytestmark = pytest.mark.smoke

SECTIONS = ("log", "http", "control", "source", "outbox", "route", "kafka", "delivery",
            "dead_letters", "limits", "rabbitmq", "sqs", "webhook", "nats")


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        return file.read()


def code_spans(text):
    return re.findall(r"`([^`\n]+)`", without_blocks(text))


def shell_lines(text):
    """Lines of the sh blocks, joined where a backslash continues them, without comments."""
    for block in re.findall(r"^```sh\n(.*?)^```", text, flags=re.M | re.S):
        block = re.sub(r"<<'(\w+)'.*?^\1$", "", block.replace("\\\n", " "), flags=re.M | re.S)
        for line in block.splitlines():
            yield re.sub(r"(^|\s)#.*", "", line)


def commands(text):
    """Words of each `outrider …` or `./dev …` in the shell blocks and in code spans."""
    for line in list(shell_lines(text)) + code_spans(text):
        for part in re.split(r"&&|\||;", line):
            words = [word for word in part.split() if not re.fullmatch(r"[A-Z_]+=\S*", word)]
            if words and words[0] in ("outrider", "./dev"):
                yield words


@functools.cache
def outrider_help(*arguments):
    return subprocess.run([binary(), *arguments, "--help"], capture_output=True, text=True,
                          timeout=30, check=True).stdout


# Links, pictures, decisions ----------------------------------------------------------------------


@pytest.mark.parametrize("page", PAGES)
def test_links_lead_somewhere(page):
    assert dead_links(Path(ROOT, page)) == []


def test_pages_and_sections_that_the_sources_name_exist():
    named = named_pages.in_sources()
    assert len(named) > 50
    assert named_pages.not_found(named, ROOT) == []


def test_earlier_releases_are_named_only_where_an_upgrade_needs_them():
    _present, *earlier = re.findall(r"^## (\d[\d.]+)", read("docs/CHANGELOG.md"), flags=re.M)
    numbers = "|".join(map(re.escape, earlier))
    # A figure names the build that was measured, such as 0.5.0+1183, and that is no release.
    release = re.compile(rf"(?<![\w.])({numbers})(?![\w+]|\.\d)")
    assert [page for page in PAGES if release.search(without_blocks(read(page)))] == [
        "docs/CHANGELOG.md", "docs/guides/upgrading.md", "docs/internals/stored-formats.md"]


def test_every_page_is_once_in_the_navigation_which_begins_with_the_main_path():
    listed = re.findall(r"^ +- (?:[\w ]+: )?(\S+\.md)$", read("mkdocs.yml"), flags=re.M)
    assert sorted(listed) == sorted(PAGES)
    main_path = re.findall(r"^\d\. .*?\]\((.*?)\)", read("docs/README.md"), flags=re.M)
    assert listed[:9] == [os.path.normpath(f"docs/{link}") for link in main_path]


def test_the_navigation_groups_the_guides_as_the_contents_do():
    table = read("docs/README.md").partition("## Guides")[2].partition("\n## ")[0]
    contents = [(task, [f"docs/{link}" for link in re.findall(r"\]\((.*?)\)", links)])
                for task, links in re.findall(r"^\| (.*?) \| (\[.*) \|$", table, flags=re.M)]
    groups = re.findall(r'^  - "Guides: (.*)":\n((?: {6}- .*\n)+)', read("mkdocs.yml"), flags=re.M)
    assert [(task, re.findall(r"\S+\.md", pages)) for task, pages in groups] == contents
    grouped = {page for _task, pages in contents for page in pages}
    assert {page for page in PAGES if page.startswith("docs/guides/")} <= grouped


@pytest.mark.parametrize("page", ["stored-formats.md", "dependencies.md"])
def test_files_that_the_lists_of_the_internals_name_exist(page):
    files = [str(path) for folder in ("src", "include", "sql", "tests", "packaging")
             for path in Path(ROOT, folder).rglob("*.*")]
    named = {span for span in code_spans(read(f"docs/internals/{page}"))
             if span.endswith((".h", ".cc", ".sql", ".py"))} - {"rdkafka_mock.h"}
    assert len(named) > 10
    assert [name for name in named if not any(file.endswith(f"/{name}") for file in files)] == []


def test_each_of_our_tables_is_among_the_stored_formats():
    scripts = "".join(path.read_text() for path in Path(ROOT, "sql").glob("*.sql"))
    tables = set(re.findall(r"TABLE IF NOT EXISTS outrider\w*\.(\w+)", scripts))
    assert len(tables) > 10
    assert tables - set(code_spans(read("docs/internals/stored-formats.md"))) == set()


def test_every_page_can_be_reached_from_the_readme():
    linked = set()
    for page in PAGES:
        for target in re.findall(r"\]\(([^)#\s]+)", read(page)):
            linked.add(os.path.normpath(os.path.join(os.path.dirname(page), target)))
    lost = [page for page in PAGES[1:]
            if page not in linked and os.path.dirname(page) not in linked]
    assert not lost


@pytest.mark.parametrize("script, picture", [("outbox.py", "outbox.svg"),
                                             ("lost_slot.py", "lost-slot.svg")])
def test_a_picture_is_what_its_source_makes(script, picture):
    source = os.path.join(ROOT, "docs", "images", script)
    made = subprocess.run([sys.executable, source], capture_output=True, text=True,
                          encoding="utf-8", check=True).stdout
    assert read(f"docs/images/{picture}") == made, (
        f"run docs/images/{script} > docs/images/{picture}")
    assert "prefers-color-scheme: dark" in made


def test_each_decision_says_what_it_costs_and_what_would_change_it():
    notes = [page for page in PAGES if "/design/" in page and not page.endswith("README.md")]
    assert len(notes) > 5
    for note in notes:
        text = " ".join(read(note).split())
        parts = re.findall(r"\*\*What (it costs|would change this)\.\*\*", text)
        # The note on the catalog is about one decision, and the others have one in each section.
        decisions = 1 if note.endswith("/catalog.md") else read(note).count("\n## ")
        assert parts == ["it costs", "would change this"] * decisions, note


# Commands, exit codes, options, metrics ----------------------------------------------------------


@pytest.mark.parametrize("page", PAGES)
def test_commands_and_flags_exist(page):
    known = set(re.findall(r"^  (\w[\w-]*) ", outrider_help(), flags=re.M))
    known |= {"config-docs", "metrics-docs", "debezium-docs"}  # The help leaves these out.
    dev = read("dev")
    for words in commands(read(page)):
        if words[0] == "./dev":
            assert len(words) == 1 or f"    {words[1]}" in dev.partition("main() {")[2], words
            continue
        if len(words) == 1:
            continue
        if words[1].startswith("-"):
            assert words[1] in outrider_help(), words
            continue
        assert words[1] in known, f"{page}: {' '.join(words)}"
        flags = [word.partition("=")[0] for word in words[2:] if re.match(r"--?[a-z]", word)]
        text = outrider_help(*words[1:3 if words[1] in ("dead-letters", "gaps", "inbox") else 2])
        for flag in flags:
            assert re.search(rf"(^|[\s,]){re.escape(flag)}\b", text), f"{page}: {' '.join(words)}"


def exit_codes():
    header = read("src/base/exit_code.h")
    named = dict(re.findall(r"(kExit\w+) = (\d+)", header))
    table = header.partition("kExitCodes")[2]
    rows = re.findall(r"\{(kExit\w+|\d+),\s*\"", table)
    return {int(named.get(row, row)) for row in rows}


def test_the_one_table_of_exit_codes_is_complete():
    tables = [(page, table) for page in PAGES for table in
              re.findall(r"^\| (?:exit )?code \|.*?\n\n", read(page), flags=re.M | re.S | re.I)
              if re.search(r"^\| \d+ \|", table, flags=re.M)]  # Errors have codes too.
    assert [page for page, _table in tables] == ["docs/reference/commands.md"]
    table = tables[0][1]
    assert {int(code) for code in re.findall(r"^\| (\d+) \|", table, flags=re.M)} == exit_codes()


@pytest.mark.parametrize("page", PAGES)
def test_exit_codes_that_are_named_exist(page):
    for code in re.findall(r"(?:[Ee]xit codes?|exits? with)\s\**(\d+)", read(page)):
        assert int(code) in exit_codes(), f"{page}: exit code {code}"


def options():
    """Every option's path without the list it stands in."""
    found = set()
    section = ""
    for line in read("docs/reference/configuration.md").splitlines():
        if heading := re.match(r"### `([^`]+)`", line):
            section = re.sub(r"^pipelines\[\]\.?", "", heading.group(1))
        elif line.startswith("##"):
            section = ""
        elif row := re.match(r"\| `([a-z0-9_.]+)` \|", line):
            found.add(f"{section}.{row.group(1)}".lstrip("."))
    return found


# The members of stored records look like options.
@pytest.mark.parametrize("page", sorted(
    set(PAGES) - {"docs/reference/configuration.md", "docs/internals/stored-formats.md"}))
def test_options_that_are_named_exist(page):
    known = options()
    last_words = {option.rpartition(".")[2] for option in known}
    sections = {option.rpartition(".")[0] for option in known}
    for span in code_spans(read(page)):
        name = span.partition(":")[0].strip()
        if re.fullmatch(r"[a-z_]+(\.[a-z_]+)+", name) and name.split(".")[0] in SECTIONS:
            if name.startswith("outbox.event") or name.endswith(".yaml") or name == "kafka.offset":
                continue  # A topic, a file or a span's attribute.
            assert name in known or name in sections, f"{page}: {span}"
        elif re.fullmatch(r"[a-z_]+_(ms|us)|[a-z]+_[a-z_]*_max", name):
            assert name in last_words, f"{page}: {span}"


@pytest.mark.parametrize("page", PAGES)
def test_metrics_that_are_named_exist(page):
    listed = re.findall(r"^\| `(outbox_\w+)`", read("docs/reference/metrics.md"), flags=re.M)
    assert len(listed) > 50, "the table of the generated page"
    for name in re.findall(r"`(outbox_[a-z_]+_(?:total|seconds|bytes))(?:\{[a-z,]*\})?`", read(page)):
        assert name in listed, f"{page}: {name}"


# Rooms -------------------------------------------------------------------------------------------


def test_the_table_of_rooms_is_the_one_that_tidy_holds():
    rules = read("tests/tidy/tidy_rules.cc")
    held = {}
    body = re.search(r"room_table\(\) \{.*?return table;", rules, flags=re.S).group(0)
    body = re.sub(r"\s+", "", body)
    for name, rest in re.findall(r'\{"([\w/]+)",\{(.*?)\}\}(?=,\{"|,\};|\};)', body):
        held[name] = (set(re.findall(r'"([^"]+)"', rest)), rest.endswith("true"))
    assert len(held) > 10, held
    written = {}
    tables = read("docs/internals/architecture.md").split("| module |")[1:]
    for composes, table in zip((False, True), tables, strict=True):
        for name, may in re.findall(r"^\| `([\w/]+)` \|[^|]*\|([^|]*)\|", table, flags=re.M):
            written[name] = ({word.strip(" `") for word in may.split(",")} - {"–"}, composes)
    assert written == held


def test_the_table_of_rooms_names_their_libraries():
    rules = read("tests/tidy/tidy_rules.cc")
    held = {}
    for prefix, rooms in re.findall(r'\{"([\w/.+-]+)", \{([^}]*)\}, (?:true|false)\}', rules):
        for room in re.findall(r'"([\w/]+)"', rooms):
            held.setdefault(room, set()).add(prefix)
    table = read("docs/internals/architecture.md").partition("| module |")[2].partition("\n\n")[0]
    rows = re.findall(r"^\| `([\w/]+)` \|[^|]*\|[^|]*\|([^|]*)\|", table, flags=re.M)
    for name, libraries in rows:
        words = {word.strip(" `") for word in libraries.split(",")} - {"–"}
        assert words == held.get(name, set()), name
