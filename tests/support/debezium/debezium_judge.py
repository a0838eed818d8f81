"""What the relay made of a case, against what Debezium made of it. Pure.

A failure of Debezium's is met only by a failure with the same cause: tests/debezium/causes.json
pairs the messages of both. A listed difference is a set of edits to the case, and the edited case
is compared as exactly as any other.
"""

import copy
import dataclasses
import json
import os
import re

from support.paths import CHECKOUT

CAUSES = os.path.join(CHECKOUT, "tests", "debezium", "causes.json")
RUN_ID = "__debezium.context.runId"
TOPIC_PREFIX = "srv"


@dataclasses.dataclass
class Outcome:
    """One run of the relay."""

    records: list
    span_ms: tuple  # From before its start to after its end.
    code: int | None = None  # None: it ran until it was stopped.
    hangs: bool = False
    log: str = ""

    def last_words(self):
        """The last error of the log; before there is a log, the command's own message."""
        errors = re.findall(r"^\S+Z error (.*)$", self.log, re.MULTILINE)
        if errors:
            return errors[-1].replace('\\"', '"')
        return self.log[max(self.log.rfind("outrider: "), 0) :].strip()


def cause_of(message):
    """The exit `codes` and what the relay `says` where Debezium failed with this message.

    In the relay's pattern § stands for the name that Debezium's pattern captures.
    """
    with open(CAUSES, encoding="utf-8") as source:
        causes = json.load(source)
    for cause in causes:
        if found := re.search(cause["debezium"], message, re.DOTALL):
            name = re.escape(found[1]) if found.groups() else ""
            return {"codes": cause["codes"], "says": cause["relay"].replace("§", name)}
    return None


def amended(case, edits):
    """The case as the relay is to run it. Records are numbered as Debezium sent them.

    changed          {number: fields that are otherwise}
    without_records  numbers
    without_headers  names
    more_records     records that Debezium did not get to
    ends             None: the relay goes on. Else its exit `codes` and what it `says`.
    """
    unknown = set(edits) - {"changed", "without_records", "without_headers", "more_records", "ends"}
    assert not unknown, f"{case['id']}: unknown edits {unknown}"
    case = copy.deepcopy(case)
    for number, fields in edits.get("changed", {}).items():
        case["records"][int(number)].update(fields)
    case["records"] = [
        record
        for number, record in enumerate(case["records"])
        if number not in edits.get("without_records", ())
    ]
    for record in case["records"]:
        record["headers"] = [
            header
            for header in record["headers"]
            if header[0] not in edits.get("without_headers", ())
        ]
    case["records"] += edits.get("more_records", [])
    if "ends" in edits:
        case.pop("failure", None)
        case.pop("hang", None)
        case["ends"] = edits["ends"]
    return case


def judge(case, outcome):
    """What differs from the case, as texts."""
    found = compare(case, outcome.records, outcome.span_ms)
    ends = case.get("ends")
    if "failure" in case:
        ends = cause_of(case["failure"]["message"])
        if not ends:
            return [*found, f"no cause is known for {case['failure']['message']!r}"]
    if not ends and outcome.code is not None:
        found.append(f"the relay ended with exit code {outcome.code}: {outcome.last_words()}")
    elif ends and not (
        outcome.code in ends["codes"] and re.search(ends["says"], outcome.last_words(), re.DOTALL)
    ):
        found.append(
            f"exit code {ends['codes']} with {ends['says']!r} expected, "
            f"not {outcome.code} with: {outcome.last_words()}"
        )
    if ("hang" in case) != outcome.hangs:
        found.append("the relay hangs" if outcome.hangs else "the relay was to hang")
    return found


def compare(case, records, span_ms):
    """Each expected record has its own among those found, in order; nothing else came."""
    left = list(records)
    run_ids = set()
    last = {}
    found = []
    for number, expected in enumerate(case["records"]):
        faults = None
        for record in left:
            faults = _faults(case, expected, record, span_ms, run_ids)
            if not faults:
                break
        if faults is None:
            found.append(f"record {number} to {expected['topic']} is missing")
            continue
        if faults:
            alike = min(
                left,
                key=lambda one, wanted=expected: len(_faults(case, wanted, one, span_ms, run_ids)),
            )
            found.append(
                f"record {number}: " + ", ".join(_faults(case, expected, alike, span_ms, run_ids))
            )
            left.remove(alike)
            continue
        place = (record.topic, record.partition)
        if "partition" not in expected.get("variable", ()) and record.offset < last.get(place, 0):
            found.append(f"record {number} is out of order")
        last[place] = record.offset
        left.remove(record)
    if left:
        found.append(
            f"{len(left)} more records, the first to {left[0].topic} with key {left[0].key!r}"
        )
    return found


def _faults(case, expected, record, span_ms, run_ids):
    variable = set(expected.get("variable", ()))
    faults = []

    def check(what, wanted, got):
        if what not in variable and wanted != got:
            faults.append(f"{what} {got!r:.300} instead of {wanted!r:.300}")

    check("topic", expected["topic"], record.topic)
    check("partition", expected["partition"], record.partition)
    check("key", _bytes(expected["key"]), record.key)
    check("value", _bytes(expected["value"]), record.value)
    if expected["timestamp"] is not None:
        check("timestamp", expected["timestamp"], record.timestamp_ms)
    elif not span_ms[0] <= record.timestamp_ms <= span_ms[1]:
        faults.append(f"timestamp {record.timestamp_ms} is not of this run")
    headers = _headers(case, expected)
    check(
        "header names",
        [name for name, _value in headers],
        [name for name, _value in record.headers],
    )
    for (name, wanted), (_name, got) in zip(headers, record.headers, strict=False):
        if name == RUN_ID:
            run_ids.add(got)
            if (
                not re.search(
                    rb"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-"
                    rb"[0-9a-f]{12}",
                    got or b"",
                )
                or len(run_ids) > 1
            ):
                faults.append(f"run id {got!r}")
        else:
            check(f"header {name}", _bytes(wanted), got)
    return faults


def _headers(case, expected):
    """With the four context headers that the word "context" stands for."""
    headers = []
    for header in expected["headers"]:
        if header != "context":
            headers.append(tuple(header))
            continue
        headers += [*context_headers(case), (RUN_ID, None)]
    return headers


def context_headers(case):
    """The three before the run id."""
    prefix = case.get("options", {}).get("topic.prefix", TOPIC_PREFIX)
    return [
        ("__debezium.context.connectorLogicalName", prefix),
        ("__debezium.context.taskId", "0"),
        ("__debezium.context.connectorName", "postgresql"),
    ]


def _bytes(value):
    if value is None:
        return None
    return bytes.fromhex(value["hex"]) if isinstance(value, dict) else value.encode()
