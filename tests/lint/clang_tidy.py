"""clang-tidy over many files at the price of a few.

The sources of each unit (units.py) are joined, and the findings are mapped back. They are joined as
text, not by #include, because several checks look at the main file only.
"""

import hashlib
import json
import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

from lint.files import LintError
from lint.units import Unit, packed, packed_by_folder, read

_CACHE = Path("build/lint/clang-tidy")
_ENTRY_POINT = re.compile(r"\bint (main|LLVMFuzzerTestOneInput)\(")
_DIAGNOSTIC = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:warning|error): )", re.M)
_DOES_NOT_COMPILE = "[clang-diagnostic-error]"
# The compiler finds reserved names for nothing; clang-tidy's own check takes a fifth of its time.
_WARNINGS = ("-Wno-everything", "-Wreserved-identifier")


def check(singles: list[Unit], files: list[str], deep: bool, jobs: int) -> str:
    """What these units show in any of the files. Only `deep` runs the path-sensitive analyser."""
    command = ["clang-tidy", "--quiet", "--config-file=.clang-tidy", "--header-filter=.*"]
    if not deep:
        command.append("--checks=-clang-analyzer-*")
    _CACHE.mkdir(parents=True, exist_ok=True)
    units = sorted((packed_by_folder if deep else packed)(singles), key=Unit.lines, reverse=True)
    with ThreadPoolExecutor(jobs) as pool:
        results = list(pool.map(lambda unit: _cached(unit, command), units))
    # A header's finding comes once from each unit that includes it.
    findings = dict.fromkeys(finding for result in results for finding in result)
    return "".join(one for one in findings if _place(one) in files or _DOES_NOT_COMPILE in one)


def _cached(unit: Unit, command: list[str]) -> list[str]:
    inputs = [(path, read(path)) for path in sorted({*unit.reach(), ".clang-tidy", __file__})]
    key = hashlib.sha256(repr((_version(), command, unit, inputs)).encode()).hexdigest()
    entry = _CACHE / f"{key}.json"
    if entry.exists():
        return json.loads(entry.read_text())

    findings = _run(unit, command)
    broken = {_place(one) for one in findings if _DOES_NOT_COMPILE in one}
    if broken and len(unit.files) > 1:
        # Two files may have private helpers of one name; the error is then in the later one, or in
        # a header that it includes.
        apart = tuple(path for path in unit.files if Unit((path,), unit.flags).reach() & broken)
        if len(apart) in (0, len(unit.files)):
            apart = unit.files[len(unit.files) // 2 :]
        rest = tuple(path for path in unit.files if path not in apart)
        findings = [f for part in (rest, apart) for f in _cached(Unit(part, unit.flags), command)]
    # A missing library may be installed by the next run, and that would not change the key.
    if not any(_DOES_NOT_COMPILE in one for one in findings):
        draft = entry.with_suffix(f".{os.getpid()}")
        draft.write_text(json.dumps(findings))
        draft.replace(entry)
    return findings


def _run(unit: Unit, command: list[str]) -> list[str]:
    lines: list[str] = []
    origins: list[str] = []
    for path in unit.files:
        text = f'#include "{os.path.abspath(path)}"' if path.endswith(".h") else read(path)
        # A unit may hold several programs, so each entry point gets a name of its own.
        text = _ENTRY_POINT.sub(rf"int \1_{len(lines)}(", text)
        for number, line in enumerate(text.split("\n"), 1):
            lines.append(line)
            origins.append(f"{path}:{number}")

    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".cc") as joined:
        joined.write("\n".join(lines))
        joined.flush()
        flags = [word for flag in unit.flags for word in flag]
        done = subprocess.run(
            [*command, joined.name, "--", *_WARNINGS, *flags],
            capture_output=True,
            encoding="utf-8",
            errors="replace",
        )
    output = re.sub(
        rf"{re.escape(joined.name)}:(\d+)", lambda m: origins[int(m[1]) - 1], done.stdout
    )
    findings = _DIAGNOSTIC.split(output.replace(f"{os.getcwd()}/", ""))[1:]
    if done.returncode != (1 if findings else 0):
        raise LintError(f"clang-tidy failed on {' '.join(unit.files)}:\n{output}{done.stderr}")
    return findings


def _place(finding: str) -> str:
    return os.path.normpath(re.split(r":\d+:", finding, maxsplit=1)[0])


@cache
def _version() -> str:
    return subprocess.check_output(["clang-tidy", "--version"], text=True)
