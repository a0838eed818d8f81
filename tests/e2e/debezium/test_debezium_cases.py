"""The recorded cases of the real connector as data: the list of differences, and the page of it."""

import os

from support import debezium_cases as cases

_PAGE = os.path.join(os.path.dirname(cases.ROOT), "docs", "DEBEZIUM.md")


def test_listed_differences_are_cases_and_have_a_reason():
    known = {case["id"] for case in cases.load()}
    by_case, listed = cases.differences()
    assert set(by_case) <= known
    assert len(by_case) == sum(len(entry["cases"]) for entry in listed.values()), "one listed twice"
    assert all(entry["why"] and entry["cases"] for entry in listed.values())


def test_the_page_tells_the_differences():
    """Written by: python3 -m support.debezium_cases, within tests."""
    with open(_PAGE, encoding="utf-8") as page:
        assert page.read().partition(cases.HEADING)[1:] == (
            cases.HEADING, cases.markdown().partition(cases.HEADING)[2])


def test_statements_are_split_where_psql_would():
    script = "select 'a;''b', $m$;$m$ ; select \";\";\ncommit;"
    assert list(cases.statements(script)) == [
        "select 'a;''b', $m$;$m$", 'select ";"', "commit", ""]
