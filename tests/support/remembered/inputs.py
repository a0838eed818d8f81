"""What the outcome of a test may depend on.

Every test depends on the machine, on its program, and on each file of the checkout but the test
modules and unit tests. A Python test also depends on its own module and on those that it names. A
test that may read the checkout at large depends on all of it, and on the commit.
"""

import hashlib
import importlib.metadata
import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

from support.paths import CHECKOUT

_TEST_MODULE = re.compile(r"tests/e2e/(?:.*/)?((?:test|prove)_\w+)\.py")
_UNIT_TEST = re.compile(r"tests/unit/.*_test\.cc")
_MODULE_NAME = re.compile(r"\b(?:test|prove)_\w+")
_READS_THE_CHECKOUT = re.compile(r"\b(ROOT|CHECKOUT|__file__|named_tests|support\.packaging)\b")

# A variable counts if the tests' code names it, or if it is meant for a library or a tool.
_QUOTED_NAME = re.compile(r"""["']([A-Z][A-Z0-9_]+)["']""")
_FOR_A_TOOL = re.compile(
    r"OUTRIDER_|TEST_|GTEST_|PYTEST_ADDOPTS|PYTHON|LD_|PG|KRB5|SSL_|OPENSSL_|JAVA|MIMALLOC_"
    r"|LANG|LC_|TZ$|PATH$|CC$|CXX|.*SAN_OPTIONS|.*_(?i:proxy)$"
)
# These only set the pace of a run, or differ between terminals.
_WITHOUT_EFFECT = {"TEST_WORKERS", "TEST_TIMEOUT", "TEST_TIME_SCALE", "TERM"}


def _digest(*parts):
    return hashlib.sha256(repr(parts).encode()).hexdigest()


def _stamp(path):
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size


def _output(*command):
    return subprocess.run(command, cwd=CHECKOUT, stdout=subprocess.PIPE, check=True).stdout


@dataclass(frozen=True)
class Inputs:
    """`key` is the same for the same inputs. `stamps` has each file's time and size."""

    key: str
    stamps: tuple[tuple[str, tuple[int, int] | None], ...] = ()

    @classmethod
    def of_file(cls, path):
        stamp, content = _stamp(path), None
        if os.path.isfile(path):
            with open(path, "rb") as file:
                content = hashlib.file_digest(file, "sha256").hexdigest()
        return cls(_digest(str(path), content, os.access(path, os.X_OK)), ((str(path), stamp),))

    @classmethod
    def joined(cls, parts):
        parts = list(parts)
        stamps = tuple(stamp for part in parts for stamp in part.stamps)
        return cls(_digest([part.key for part in parts]), stamps)

    def were_edited(self):
        """Whether a file was written since it was read, so that the key may no longer be true."""
        return any(_stamp(path) != stamp for path, stamp in self.stamps)


def _machine(named_variables):
    """The versions of what is installed, and the environment."""
    variables = {
        name: value
        for name, value in sorted(os.environ.items())
        if (name in named_variables or _FOR_A_TOOL.match(name)) and name not in _WITHOUT_EFFECT
    }
    programs = sorted(path for folder in os.get_exec_path() for path in Path(folder).glob("*"))
    return _digest(
        _output("dpkg-query", "--show"),
        [(path, _stamp(path)) for path in programs],
        sorted({f"{one.name} {one.version}" for one in importlib.metadata.distributions()}),
        (os.uname().release, os.geteuid(), variables),
    )


class Snapshot:
    """The checkout and the machine as they are before a step's first test."""

    def __init__(self):
        listed = _output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
        paths = sorted(set(os.fsdecode(listed).split("\0")[:-1]))
        self._files = {path: Inputs.of_file(CHECKOUT / path) for path in paths}
        self._code = {
            path: (CHECKOUT / path).read_text(errors="replace")
            for path in paths
            if re.fullmatch(r"tests/.*\.(py|cc|h)", path) and (CHECKOUT / path).is_file()
        }
        self._modules = {}
        for match in filter(None, map(_TEST_MODULE.fullmatch, self._code)):
            self._modules.setdefault(match[1], []).append(match[0])

        variables = {name for text in self._code.values() for name in _QUOTED_NAME.findall(text)}
        machine = Inputs(_machine(variables))
        commit = Inputs(_output("git", "rev-parse", "HEAD").decode())
        shared = (
            file
            for path, file in self._files.items()
            if not _TEST_MODULE.fullmatch(path) and not _UNIT_TEST.fullmatch(path)
        )
        self.shared = Inputs.joined([machine, *shared])
        self.everything = Inputs.joined([machine, commit, *self._files.values()])

    def of_module(self, path):
        """The inputs of the tests in a Python file, apart from the relay."""
        if path not in self._code:
            return Inputs.joined([self.everything, Inputs.of_file(CHECKOUT / path)])
        reached, pending = {path}, [path]
        while pending:
            text = self._code[pending.pop()]
            if _READS_THE_CHECKOUT.search(text):
                return self.everything
            names = _MODULE_NAME.findall(text)
            named = {module for name in names for module in self._modules.get(name, ())}
            pending += named - reached
            reached |= named
        return Inputs.joined([self.shared, *(self._files[one] for one in sorted(reached))])
