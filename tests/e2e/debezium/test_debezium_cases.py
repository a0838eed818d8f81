"""The recorded cases of the real connector as data: the list of differences, and the page of it."""

import dataclasses
import os

import pytest

from support.debezium import debezium_cases as cases
from support.debezium import debezium_files
from support.debezium.debezium_judge import Outcome, amended, cause_of, judge
from support.clients.exact_consumer import ExactRecord

_PAGE = os.path.join(os.path.dirname(cases.ROOT), "docs/reference/debezium.md")


def test_listed_differences_are_cases_and_have_a_reason():
    known = {case["id"] for case in cases.load()}
    by_case, listed = cases.differences()
    assert set(by_case) <= known
    assert len(by_case) == sum(len(entry["cases"]) for entry in listed.values()), "one listed twice"
    assert all(entry["why"] and entry["cases"] for entry in listed.values())


def test_the_page_tells_the_differences():
    """Written by: python3 -m support.debezium.debezium_cases, within tests."""
    with open(_PAGE, encoding="utf-8") as page:
        assert page.read().partition(cases.HEADING)[1:] == (
            cases.HEADING, cases.markdown().partition(cases.HEADING)[2])


def test_statements_are_split_where_psql_would():
    script = "select 'a;''b', $m$;$m$ ; select \";\";\ncommit;"
    assert list(cases.statements(script)) == [
        "select 'a;''b', $m$;$m$", 'select ";"', "commit", ""]


def test_each_failure_has_a_cause_or_is_listed():
    by_case, _listed = cases.differences()
    for case in cases.load():
        failure = amended(case, by_case.get(case["id"], {})).get("failure")
        assert not failure or cause_of(failure["message"]), case["id"]


_RECORD = ExactRecord("t", 0, 0, 5, b"k", b"v", [("id", b"1")])
_CASE = {"id": "c", "records": [
    {"topic": "t", "partition": 0, "timestamp": 5, "key": "k", "value": "v",
     "headers": [["traceparent", "p"], ["id", "1"]]}]}


@pytest.mark.parametrize("other", [
    {"records": []}, {"records": [_RECORD, _RECORD]}, {"code": 70}, {"hangs": True},
    {"records": [dataclasses.replace(_RECORD, value=b"w")]},
    {"records": [dataclasses.replace(_RECORD, headers=[])]}])
def test_a_listed_difference_excuses_no_other(other):
    listed = amended(_CASE, {"without_headers": ["traceparent"]})
    outcome = Outcome([_RECORD], (0, 9))
    assert judge(_CASE, outcome)
    assert not judge(listed, outcome)
    assert judge(listed, dataclasses.replace(outcome, **other))


def test_a_failure_needs_the_same_cause():
    case = {"records": [], "failure": {"message": "nope is not a valid field name"}}

    def faults(code, *errors):
        log = "".join(f"2026-01-01T00:00:00.000Z error {error}\n" for error in errors)
        return judge(case, Outcome([], (0, 9), code, log=log))

    assert not faults(78, r'error="no column \"nope\""')
    assert faults(78, r'error="no column \"other\""')
    assert faults(78, r'error="no column \"nope\""', "password authentication failed")
    assert faults(69, r'error="no column \"nope\""')
    assert faults(None)


def test_a_strangers_file_names_only_loopback(tmp_path):
    path = tmp_path / "c.json"
    path.write_text("""{"name": "c", "config": {
        "database.hostname": "db.example", "database.url": "jdbc:postgresql://db.example/x",
        "value.converter.schema.registry.url": "https://a.example:1/x,https://u:p@b.example",
        "producer.override.bootstrap.servers": "kafka.example:9092",
        "schema.history.internal.redis.address": "redis.example:6379",
        "driver.host": "db.example", "slot.name": "s"}}""")
    options = debezium_files.case_of(str(path))["options"]
    assert options["slot.name"] == "s"
    assert "example" not in str(options)
