"""What failed in a test run, each failure with its last lines, for the end of the run's output.

A step (scripts/dev/results.sh) that did not end well leaves NAME.step with its exit code or the
word "stopped", and NAME.log with its output. Needs only the standard library.
"""

import re
from typing import NamedTuple

LINES_EACH = 20
LINES_IN_ALL = 200
LINE_WIDTH = 240

_GOOGLE_CASE = re.compile(r"^\[ RUN      \] (\S+)\n", re.M)
_GOOGLE_PASSED = re.compile(r"^\[ +(OK|SKIPPED) \] ", re.M)
_GOOGLE_FAILED = re.compile(r"^\[  FAILED  \] .* \(\d+ ms\)", re.M)
_BUILD_ERROR = re.compile(r"^FAILED: |\berror\b:|undefined reference")
_OUTCOME = re.compile(r"\b(PASSED|FAILED|ERROR|SKIPPED|XFAIL|XPASS)\b")
_TIMEOUT_CODES = ("124", "137")


class Failure(NamedTuple):
    suite: str
    name: str
    lines: list


def _lines(text):
    return [line.rstrip() for line in text.splitlines() if line.strip()]


def of_pytest(suite, case):
    """Also for lint, which writes its findings in the same form."""
    parts = [part for kind in ("failure", "error") for part in case.findall(kind)]
    lines = _lines("\n".join(part.text or part.get("message") or "" for part in parts))
    module = case.get("classname") or ""
    file = module.replace(".", "/") + ".py::" if module and module != "lint" else ""
    # A long message, such as one with the relay's log, would push out the line that says what.
    first = next((at for at, line in enumerate(lines) if line.startswith("E ")), len(lines))
    if first < len(lines) - LINES_EACH:
        lines = [*lines[max(first - 2, 0) : first + 1], "…", *lines[4 - LINES_EACH :]]
    return [Failure(suite, file + case.get("name"), lines)]


def of_ctest(suite, case):
    """Each GoogleTest case that failed or did not end, or else the entry as a whole."""
    output = case.findtext("system-out") or ""
    _before, *parts = _GOOGLE_CASE.split(output)
    found = [
        Failure(suite, f"{case.get('name')}: {name}", _lines(_GOOGLE_FAILED.split(text)[0]))
        for name, text in zip(parts[::2], parts[1::2], strict=True)
        if not _GOOGLE_PASSED.search(text)
    ]
    return found or [Failure(suite, case.get("name"), _lines(output))]


def of_steps(directory, explained):
    """The steps that failed. A suite in `explained` has failed tests that account for its code."""
    found = []
    for path in sorted(directory.glob("*.step")):
        ended = path.read_text().strip()
        cut_short = ended == "stopped" or ended in _TIMEOUT_CODES
        if path.stem in explained and ended in ("1", "8"):  # pytest's code, and ctest's.
            continue
        log = path.with_suffix(".log")
        lines = _lines(log.read_text(errors="replace")) if log.exists() else []
        if path.stem.startswith("build"):
            # Other compilers go on after the one that failed.
            lines = [line for line in lines if _BUILD_ERROR.search(line)][:LINES_EACH] or lines
        elif path.stem.startswith("pytest") and cut_short:
            lines += _unfinished_tests(lines, with_failed=path.stem not in explained)
        how = "timed out" if ended in _TIMEOUT_CODES else f"ended with exit code {ended}"
        found.append(Failure(path.stem, "was stopped" if ended == "stopped" else how, lines))
    return found


def _unfinished_tests(lines, with_failed):
    """pytest -v names a test when it begins, and again or on the same line with its outcome."""
    outcomes = {}
    for line in lines:
        if name := re.search(r"\S+\.py::[^\s\[]+(\[.*?\](?= |$))?", line):
            outcome = _OUTCOME.search(line)
            if outcome or name.start() == 0:
                outcomes[name[0]] = outcome[1] if outcome else "still running"
    told = ("FAILED", "ERROR", "still running") if with_failed else ("still running",)
    return [f"{how}: {name}" for how in told for name in outcomes if outcomes[name] == how]


def report(found):
    """Many failures share LINES_IN_ALL, and each keeps its name."""
    share = min(LINES_EACH, max(LINES_IN_ALL // max(len(found), 1), 1))
    lines = []
    for one in found:
        lines.append(f"   failed: {one.suite}: {one.name}")
        lines += [f"      | {line[:LINE_WIDTH]}" for line in one.lines[-share:]]
    return lines
