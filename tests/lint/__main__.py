"""Lint the files that are new since the first release, or the given ones.

clang-tidy is slow, so it reads only what has changed since the commit in tests/lint/passed-at.txt.
Exit code 0: no findings. 1: findings. 2: the checks could not be carried out.
"""

import argparse
import fcntl
import os
import shutil
import subprocess
import sys
import time
import xml.etree.ElementTree as xml
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from lint import clang_tidy, selection, units
from lint.files import LintError, git, language, new_files

#: Older files predate these checks, and are not rewritten for them.
BASELINE = "4cbaf54"
_REQUIREMENTS = Path(__file__).resolve().with_name("requirements.txt")
_VENV = _REQUIREMENTS.parents[2] / "build" / "lint" / "venv"

Check = Callable[[list[str]], str]


@dataclass
class Outcome:
    tool: str
    findings: str
    seconds: float


def complaints(*command: str) -> str:
    """What a tool said if it failed; empty if it succeeded."""
    done = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace")
    if done.returncode == 0:
        return ""
    return done.stdout + done.stderr or f"{command[0]} ended with {done.returncode}\n"


@cache
def python_tool(name: str) -> str:
    """The path of a tool of requirements.txt, which is installed on first use."""
    installed = _VENV / _REQUIREMENTS.name
    _VENV.parent.mkdir(parents=True, exist_ok=True)
    with open(_VENV.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != _REQUIREMENTS.read_text():
            print("   installing ruff and mypy", flush=True)
            pip = (f"{_VENV}/bin/pip", "install", "--quiet", "--no-compile", "--only-binary=:all:")
            failure = complaints(sys.executable, "-m", "venv", "--clear", str(_VENV))
            if failure := failure or complaints(*pip, "--requirement", str(_REQUIREMENTS)):
                raise LintError(f"ruff and mypy could not be installed:\n{failure}")
            shutil.copy(_REQUIREMENTS, installed)
    return str(_VENV / "bin" / name)


def ruff(*arguments: str) -> Check:
    return lambda files: complaints(python_tool("ruff"), *arguments, "--quiet", *files)


def system_tool(*command: str) -> Check:
    return lambda files: complaints(*command, *files)


def mypy(files: list[str]) -> str:
    # New code may call older code, which has no annotations and is not asked for any.
    options = ("--strict", "--allow-untyped-calls", "--follow-imports=silent")
    command = (python_tool("mypy"), *options, "--cache-dir=build/lint/mypy", "--no-error-summary")
    # One at a time: these are scripts in several folders, whose names may repeat.
    return "".join(complaints(*command, path) for path in files)


def plan(options: argparse.Namespace) -> list[tuple[str, Check, list[str]]]:
    """Each tool with its files, the quick ones first."""

    def tidy(files: list[str]) -> str:
        # This example is a project of its own, and includes a header that its build generates.
        ours = [path for path in files if not path.startswith("docs/examples/order-service/")]
        singles = units.single_units(ours, options.build)
        if not (options.all or options.deep or options.files):
            singles, reason = selection.affected(singles)
            print(f"   clang-tidy reads {len(singles)} of {len(ours)} files: {reason}", flush=True)
        return clang_tidy.check(singles, ours, options.deep, options.jobs)

    chosen = options.files or new_files(options.since)
    if unknown := [path for path in options.files if language(path) is None]:
        raise LintError(f'"{unknown[0]}" is not C++, Python or shell')
    cpp, python, shell = (
        [path for path in chosen if language(path) == name] for name in ("c++", "python", "shell")
    )
    formatters = [
        ("clang-format", system_tool("clang-format", "--dry-run", "-Werror"), cpp),
        ("ruff format", ruff("format", "--diff"), python),
    ]
    if options.format == "check":
        return formatters
    if options.format == "write":
        return [
            ("clang-format", system_tool("clang-format", "-i"), cpp),
            ("ruff format", ruff("format"), python),
        ]
    return [
        *formatters,
        ("ruff check", ruff("check", "--output-format=concise"), python),
        ("mypy", mypy, [path for path in python if not path.startswith("tests/")]),
        ("shellcheck", system_tool("shellcheck", "--external-sources", "--format=gcc"), shell),
        ("clang-tidy", tidy, cpp),
    ]


def write_junit(path: Path, outcomes: list[Outcome]) -> None:
    suite = xml.Element("testsuite", name="lint", tests=str(len(outcomes)))
    for one in outcomes:
        case = xml.SubElement(
            suite, "testcase", classname="lint", name=one.tool, time=f"{one.seconds:.2f}"
        )
        if one.findings:
            xml.SubElement(case, "failure", message="findings").text = one.findings
    path.parent.mkdir(parents=True, exist_ok=True)
    xml.ElementTree(suite).write(path, encoding="utf-8", xml_declaration=True)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev lint", description=__doc__)
    add = parser.add_argument
    add("files", nargs="*", metavar="FILE", help="check these, whether new or old")
    add("--all", action="store_true", help="have clang-tidy read the unchanged new files too")
    add("--deep", action="store_true", help="as --all, with clang's static analyser, which is slow")
    add("--format", choices=("check", "write"), help="run the formatters only")
    add("--since", default=BASELINE, metavar="REVISION", help="default: %(default)s")
    add("--build", type=Path, default=Path("build/ci"), help="has compile_commands.json")
    add("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="clang-tidy processes")
    add("--junit", type=Path, metavar="XML", help="write one test case for each tool")
    options = parser.parse_args()
    for path in options.files:
        if not os.path.isfile(path):
            parser.error(f'"{path}" is not a file')
    options.files = [os.path.relpath(path) for path in options.files]
    return options


def main() -> int:
    options = parse_arguments()
    outcomes = []
    try:
        if git("rev-parse", "--show-prefix").strip():
            raise LintError("run this in the top folder of the repository")
        for tool, check, files in plan(options):
            if not files:
                continue
            began = time.monotonic()
            outcome = Outcome(tool, check(files), time.monotonic() - began)
            outcomes.append(outcome)
            verdict = "FAILED" if outcome.findings else "ok"
            print(f"   {tool}, {len(files)} files: {verdict} after {outcome.seconds:.0f} s")
            print(outcome.findings, end="", flush=True)
        code = 1 if any(outcome.findings for outcome in outcomes) else 0
    except (LintError, OSError) as error:
        print(f"lint: {error}", file=sys.stderr)
        outcomes.append(Outcome("setup", str(error), 0))
        code = 2
    if options.junit:
        write_junit(options.junit, outcomes)
    return code


if __name__ == "__main__":
    sys.exit(main())
