"""clang-tidy over many files at the price of a few.

Nearly all of its time goes into the headers of the standard library and GoogleTest, once for each
translation unit. So the sources of a module are joined into one unit, and the findings are mapped
back. They are joined as text, not by #include, because several checks look at the main file only.
"""

import hashlib
import json
import os
import re
import shlex
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from lint.files import LintError

_CACHE = Path("build/lint/clang-tidy")
_INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.M)
_ENTRY_POINT = re.compile(r"\bint (main|LLVMFuzzerTestOneInput)\(")
_DIAGNOSTIC = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:warning|error): )", re.M)
_DOES_NOT_COMPILE = "[clang-diagnostic-error]"
# The compiler finds reserved names for nothing; clang-tidy's own check takes a fifth of its time.
_WARNINGS = ("-Wno-everything", "-Wreserved-identifier")
# Modules with at most this many files share one unit per top-level folder.
_SMALL_MODULE = 6

Flag = tuple[str, ...]


@dataclass(frozen=True)
class Unit:
    """Files that are checked as one translation unit."""

    files: tuple[str, ...]
    flags: tuple[Flag, ...]

    def reach(self) -> set[str]:
        """These files, and those that they include from folders other than the system's."""
        folders = [flag[1] for flag in self.flags if flag[0] in ("-I", "-iquote")]
        reached, pending = set(self.files), list(self.files)
        while pending:
            path = pending.pop()
            for name in _INCLUDE.findall(_read(path)):
                places = (os.path.join(one, name) for one in (os.path.dirname(path), *folders))
                found = next((os.path.relpath(p) for p in places if os.path.isfile(p)), None)
                if found and found not in reached:
                    reached.add(found)
                    pending.append(found)
        return reached


def check(files: list[str], build: Path, deep: bool, jobs: int) -> str:
    """The findings in these files. Only `deep` runs the path-sensitive analyser."""
    command = ["clang-tidy", "--quiet", "--config-file=.clang-tidy", "--header-filter=.*"]
    if not deep:
        command.append("--checks=-clang-analyzer-*")
    _CACHE.mkdir(parents=True, exist_ok=True)
    units = sorted(_units(files, _flags_by_source(build)), key=lambda unit: -len(unit.files))
    with ThreadPoolExecutor(jobs) as pool:
        results = list(pool.map(lambda unit: _cached(unit, command), units))
    # A header's finding comes once from each unit that includes it.
    findings = dict.fromkeys(finding for result in results for finding in result)
    return "".join(one for one in findings if _place(one) in files or _DOES_NOT_COMPILE in one)


def _flags_by_source(build: Path) -> dict[str, list[Flag]]:
    database = build / "compile_commands.json"
    if not database.exists():
        raise LintError(f"{database} is missing: configure that build first")
    found: dict[str, list[Flag]] = {}
    for entry in json.loads(database.read_text()):
        flags = _preprocessor_flags(entry["command"])
        sources = [entry["file"]]
        if Path(entry["file"]).parent.name == "Unity":
            sources = _INCLUDE.findall(_read(entry["file"]))
        for source in map(os.path.relpath, sources):
            # The simulator's mutants compile a source again, with altered headers in front.
            found[source] = min(found.get(source, flags), flags, key=len)
    return found


def _preprocessor_flags(command: str) -> list[Flag]:
    """Clang cannot use GCC's warning options or precompiled headers, and needs neither."""
    words = iter(shlex.split(command))
    flags: list[Flag] = []
    for word in words:
        if word.startswith("-std="):
            flags.append((word,))
        elif option := re.fullmatch(r"(-I|-D|-isystem)(.*)", word):
            flags.append((option[1], option[2] or next(words)))
    return flags


def _units(files: list[str], known: dict[str, list[Flag]]) -> list[Unit]:
    def flags_of(path: str) -> list[Flag]:
        # A header, or a source that the build has not seen yet, borrows its nearest neighbour's.
        like = _beside_sources(path)
        nearest = max(known, key=lambda other: len(os.path.commonprefix([like, other])))
        own = known.get(path, known[nearest])
        return [*own, ("-iquote", os.path.abspath(os.path.dirname(path)))]

    def grouped(paths: list[str]) -> list[Unit]:
        modules: dict[str, list[str]] = {}
        for path in paths:
            module = "/".join(Path(_beside_sources(path)).parent.parts[:2])
            modules.setdefault(module, []).append(path)
        for module in [name for name, members in modules.items() if len(members) <= _SMALL_MODULE]:
            members = modules.pop(module)
            modules.setdefault(module.partition("/")[0] + "/*", []).extend(members)
        return [
            Unit(tuple(members), tuple(dict.fromkeys(f for m in members for f in flags_of(m))))
            for members in modules.values()
        ]

    sources = [path for path in files if not path.endswith(".h")]
    reached = {path for unit in grouped(sources) for path in unit.reach()}
    return grouped([path for path in files if path in sources or path not in reached])


def _beside_sources(path: str) -> str:
    return re.sub(r"^include/outrider/", "src/", path)


def _cached(unit: Unit, command: list[str]) -> list[str]:
    inputs = [(path, _read(path)) for path in sorted({*unit.reach(), ".clang-tidy", __file__})]
    key = hashlib.sha256(repr((_version(), command, unit, inputs)).encode()).hexdigest()
    entry = _CACHE / f"{key}.json"
    if entry.exists():
        return json.loads(entry.read_text())

    findings = _run(unit, command)
    broken = {_place(one) for one in findings if _DOES_NOT_COMPILE in one}
    if broken and len(unit.files) > 1:
        # Two files may have private helpers of one name; the error is then in the later one.
        apart = tuple(path for path in unit.files if path in broken)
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
        text = f'#include "{os.path.abspath(path)}"' if path.endswith(".h") else _read(path)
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
def _read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8", errors="replace")


@cache
def _version() -> str:
    return subprocess.check_output(["clang-tidy", "--version"], text=True)
