"""Which C++ files clang-tidy reads together, with which flags, and what they include.

Much of its time goes into the headers of the standard library and GoogleTest, once for each
translation unit. So the files are packed into as few units as their names and size allow.
"""

import json
import os
import re
import shlex
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from lint.files import LintError

# This bounds a unit's memory, and leaves work for a second core.
_LINES_MAX = 20_000
_INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.M)
# The formatter puts what a namespace declares, and nothing else, at the beginning of a line.
_ANONYMOUS_NAMESPACE = re.compile(r"^namespace \{\n(.*?)^\}  // namespace$", re.M | re.S)
_DECLARATION = re.compile(
    r"^(?:(?:struct|class|enum class|enum) (\w+)"
    r"|(?!namespace|using namespace)[A-Za-z\[][^(={\n]*?[ &*](\w+)(?:\(| =|\{|\[|;))",
    re.M,
)
_NAMESPACE = re.compile(r"^namespace (\S+)", re.M)
_TYPE = re.compile(r"^(?:(?:struct|class|enum class|enum) (\w+)[^;\n]*\{|using (\w+) =)", re.M)

Flag = tuple[str, ...]


@dataclass(frozen=True)
class Unit:
    """Files that are checked as one translation unit."""

    files: tuple[str, ...]
    flags: tuple[Flag, ...]

    def reach(self) -> set[str]:
        """These files, and those that they include from folders other than the system's."""
        folders = tuple(flag[1] for flag in self.flags if flag[0] in ("-I", "-iquote"))
        reached, pending = set(self.files), list(self.files)
        while pending:
            path = pending.pop()
            included = {_find(name, os.path.dirname(path), folders) for name in _includes(path)}
            pending += included - reached - {None}
            reached |= included - {None}
        return reached

    def lines(self) -> int:
        return sum(read(path).count("\n") for path in self.files)


def single_units(files: list[str], build: Path) -> list[Unit]:
    """A unit for each file, with the flags that it has in this build."""
    known = _flags_by_source(build)

    @cache
    def flags_in(folder: str) -> list[Flag]:
        nearest = max(known, key=lambda other: len(os.path.commonprefix([folder, other])))
        if Path(nearest).parts[:1] == Path(folder).parts[:1]:
            return known[nearest]
        # The client's headers have no neighbour in the build, and may need any of its libraries.
        libraries = {flag for flags in known.values() for flag in flags if flag[0] == "-isystem"}
        return known[nearest] + sorted(libraries)

    def flags_of(path: str) -> tuple[Flag, ...]:
        # A header, or a source that the build has not seen yet, borrows its nearest neighbour's.
        folder = os.path.dirname(path)
        own = known.get(path) or flags_in(f"{folder}/")
        # Programs that tests compile by themselves need the client's headers.
        return (*own, ("-I", os.path.abspath("include")), ("-iquote", os.path.abspath(folder)))

    return [Unit((path,), flags_of(path)) for path in files]


@dataclass(frozen=True)
class _Pack:
    """Files that can be joined, as far as their text tells. clang_tidy.py parts the others."""

    unit: Unit
    lines: int
    private_names: frozenset[str]
    names_in_headers: frozenset[str]
    header_of_type: dict[str, str]

    @classmethod
    def of(cls, single: Unit) -> "_Pack":
        private = "".join(_ANONYMOUS_NAMESPACE.findall(read(single.files[0])))
        headers = sorted(path for path in single.reach() if path.endswith(".h"))
        public = frozenset().union(*(_declared_names(read(path)) for path in headers))
        types = {name: path for path in headers for name in _defined_types(path)}
        return cls(single, single.lines(), _declared_names(private), public, types)

    def fits(self, other: "_Pack") -> bool:
        return (
            self.lines + other.lines <= _LINES_MAX
            and self.private_names.isdisjoint(other.private_names)
            and self.private_names.isdisjoint(other.names_in_headers - self.names_in_headers)
            and other.private_names.isdisjoint(self.names_in_headers - other.names_in_headers)
            and all(self.header_of_type.get(t, h) == h for t, h in other.header_of_type.items())
        )

    def joined(self, other: "_Pack") -> "_Pack":
        flags = tuple(dict.fromkeys(self.unit.flags + other.unit.flags))
        return _Pack(
            Unit(self.unit.files + other.unit.files, flags),
            self.lines + other.lines,
            self.private_names | other.private_names,
            self.names_in_headers | other.names_in_headers,
            self.header_of_type | other.header_of_type,
        )


def packed(singles: list[Unit]) -> list[Unit]:
    """Few units that reach all of these files. A header that a source includes needs no place."""
    sources = [one for one in singles if not one.files[0].endswith(".h")]
    reached = {path for one in sources for path in one.reach()}
    packs: list[_Pack] = []
    for new in map(_Pack.of, sources + [one for one in singles if one.files[0] not in reached]):
        for number, pack in enumerate(packs):
            if pack.fits(new):
                packs[number] = pack.joined(new)
                break
        else:
            packs.append(new)
    return [pack.unit for pack in packs]


def packed_by_folder(singles: list[Unit]) -> list[Unit]:
    """For the analyser, which does not start from a function that it has met in another one."""
    folders: dict[tuple[str, ...], list[Unit]] = {}
    for single in singles:
        folders.setdefault(Path(single.files[0]).parent.parts[:2], []).append(single)
    return [unit for members in folders.values() for unit in packed(members)]


@cache
def _declared_names(text: str) -> frozenset[str]:
    return frozenset(match[1] or match[2] for match in _DECLARATION.finditer(text))


@cache
def _defined_types(header: str) -> list[str]:
    """Their names, each with the header's first namespace."""
    namespace = _NAMESPACE.findall(read(header))[:1]
    return ["::".join([*namespace, one[1] or one[2]]) for one in _TYPE.finditer(read(header))]


def _flags_by_source(build: Path) -> dict[str, list[Flag]]:
    database = build / "compile_commands.json"
    if not database.exists():
        raise LintError(f"{database} is missing: configure that build first")
    found: dict[str, list[Flag]] = {}
    for entry in json.loads(database.read_text()):
        flags = _preprocessor_flags(entry["command"])
        sources = [entry["file"]]
        if Path(entry["file"]).parent.name == "Unity":
            sources = _includes(entry["file"])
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
            # Files are joined with all their flags, and only the newer standard reads them all.
            flags.append(("-std=c++20",))
        elif option := re.fullmatch(r"(-I|-D|-isystem)(.*)", word):
            flags.append((option[1], option[2] or next(words)))
    return flags


@cache
def _includes(path: str) -> list[str]:
    return _INCLUDE.findall(read(path))


def _find(name: str, beside: str, folders: tuple[str, ...]) -> str | None:
    return next(filter(None, (_file_in(folder, name) for folder in (beside, *folders))), None)


@cache
def _file_in(folder: str, name: str) -> str | None:
    path = os.path.join(folder, name)
    return os.path.relpath(path) if os.path.isfile(path) else None


@cache
def read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8", errors="replace")
