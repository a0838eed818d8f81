"""Sum up a test run: summary.py RESULTS [EXIT CODE]. The last line is "N passed, N failed".

RESULTS has ctest's and pytest's JUnit files, and the steps that did not end well (failures.py).
A file NAME.passed stands for a step that is one test. A ctest entry that is a GoogleTest program
counts by its cases, which are read from its output. NAME.remembered lists the tests that
`./dev test full` left out because they had passed; there a program counts as one.
Exit code 1 when something failed or nothing ran.
"""

import re
import sys
import xml.etree.ElementTree as xml
from pathlib import Path

if __package__:
    from . import failures
else:  # ./dev runs this file as a script.
    import failures

_RAN = re.compile(r"^\[=+\] (\d+) tests? from \d+ test suites? ran", re.M)
_OK = re.compile(r"^\[       OK \] ", re.M)
_SKIPPED = re.compile(r"^\[  SKIPPED \] \S+ \(", re.M)
_FAILED_CASE = re.compile(r"^\[  FAILED  \] \S+.* \(\d+ ms\)", re.M)


def count_ctest(case):
    """(passed, failed, skipped) of one ctest entry."""
    output = case.findtext("system-out") or ""
    failed_entry = case.get("status") not in ("run",) or case.find("failure") is not None
    if case.get("status") in ("disabled", "notrun") or case.find("skipped") is not None:
        return (0, 1, 0) if case.get("status") == "notrun" else (0, 0, 1)
    if "[==========] Running" not in output:
        return (0, 1, 0) if failed_entry else (1, 0, 0)
    passed, failed = len(_OK.findall(output)), len(_FAILED_CASE.findall(output))
    if failed_entry and failed == 0:
        failed = 1  # Crashed or timed out in the middle of a case.
    return passed, failed, len(_SKIPPED.findall(output))


def count_pytest(case):
    if case.find("failure") is not None or case.find("error") is not None:
        return 0, 1, 0
    return (0, 0, 1) if case.find("skipped") is not None else (1, 0, 0)


def cases_of(path):
    """None of a file that was cut off; its step says why."""
    try:
        return list(xml.parse(path).getroot().iter("testcase"))
    except xml.ParseError:
        return []


def step_times(directory):
    """The table of the file that `timed` in scripts/dev/results.sh writes."""
    path = Path(directory, "times")
    steps = [line.split() for line in path.read_text().splitlines()] if path.exists() else []
    lines = [f"   {name:<40} {wall:>5} s {cpu:>6} s of CPU" for name, wall, cpu in steps]
    cpu_in_all = sum(int(cpu) for _name, _wall, cpu in steps)
    return [*lines, f"   {'all steps, of which some overlap':<48} {cpu_in_all:>6} s of CPU", ""]


def costliest_files(directory):
    """Of the tables that support/file_times.py writes."""
    texts = (path.read_text() for path in Path(directory).glob("*.times"))
    files = [line.split() for text in texts for line in text.splitlines()]
    files.sort(key=lambda file: float(file[2]), reverse=True)
    lines = [
        f"   {name:<56} {wall:>6} s {cpu:>6} s of CPU {cases:>4} cases"
        for name, wall, cpu, cases in files[:5]
    ]
    return [*lines, f"   all {len(files)} files are in {directory}/*.times", ""] if files else []


def remembered_by_step(directory):
    paths = sorted(Path(directory).glob("*.remembered"))
    return {path.stem: count for path in paths if (count := len(path.read_text().splitlines()))}


def main(directory, exit_code="0"):
    total = [len(list(Path(directory).glob("*.passed"))), 0, 0]
    found, table = [], []
    for path in sorted(Path(directory).glob("*.xml")):
        name = path.stem.removesuffix(".first")  # The tests that failed last time run apart.
        is_pytest = name.startswith("pytest")
        count = count_pytest if is_pytest else count_ctest
        sums = [0, 0, 0]
        for case in cases_of(path):
            if case.get("name") is None:
                continue  # What pytest writes for the test in which it was interrupted.
            for index, value in enumerate(count(case)):
                sums[index] += value
            if count(case)[1]:
                found += (failures.of_pytest if is_pytest else failures.of_ctest)(name, case)
        table.append(f"   {name:<40} {sums[0]:>5} passed {sums[1]:>3} failed {sums[2]:>3} skipped")
        total = [left + right for left, right in zip(total, sums)]
    remembered = remembered_by_step(directory)
    table += [f"   {name:<40} {count:>5} remembered" for name, count in remembered.items()]
    earlier = sum(remembered.values())
    total[0] += earlier
    broken = failures.of_steps(Path(directory), explained={one.suite for one in found})
    if exit_code != "0" and not found + broken:
        broken = [failures.Failure("dev", f"ended with exit code {exit_code}; see above", [])]
    total[1] += len(broken)
    times = costliest_files(directory) + step_times(directory)
    for line in times + table + failures.report(found + broken):
        print(line)
    if total[0] + total[1] == 0:
        print("   no test ran")
    if total[2]:
        print(f"   {total[2]} skipped")
    if earlier:
        print(f"   {total[0] - earlier} passed now, and {earlier} earlier with the same inputs")
    print(f"{total[0]} passed, {total[1]} failed")
    return 1 if total[1] or not total[0] else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
