"""Where the tests of an earlier commit run now: `./dev test where [REVISION]`.

It prints a line for each test, and then how many went each way. A test whose parameters have
changed counts with its function. One that was renamed or removed is listed as gone, and
`git log -S NAME` finds what took its place.
"""

import collections
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from support import suites
from support.downloads import released
from support.paths import CHECKOUT

_GOOGLE_TEST = re.compile(r"^(?:TYPED_)?TEST(?:_[FP])?\(\s*(\w+),\s*(\w+)\)", re.M)
_GONE = "gone"


def _python_tests(tree, selection=""):
    words = ["-c", "pytest.ini", "--collect-only", "-qq", "-p", "no:warnings", "-m", selection]
    listed = subprocess.check_output(
        [sys.executable, "-m", "pytest", *words], cwd=tree / "tests", text=True
    )
    return [line.split("/", 2)[2] for line in listed.splitlines() if line.startswith("e2e/")]


def _cpp_tests(tree):
    """`./dev test` runs every program that has GoogleTest cases."""
    sources = (path.read_text() for path in sorted(tree.glob("tests/**/*.cc")))
    return [".".join(names) for text in sources for names in _GOOGLE_TEST.findall(text)]


def _places():
    """{test, or function without parameters: command}; a function has that of its earliest case."""
    places = dict.fromkeys(_cpp_tests(CHECKOUT), "./dev test")
    for command, selection in suites.SELECTIONS.items():
        for test in _python_tests(CHECKOUT, selection):
            places[test] = command
            places.setdefault(test.partition("[")[0], command)
    return places


def main(revision=released.LATEST):
    with tempfile.TemporaryDirectory(prefix="outrider-tests-") as folder:
        archive = subprocess.check_output(["git", "-C", CHECKOUT, "archive", revision])
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        earlier = _cpp_tests(Path(folder)) + _python_tests(Path(folder))
    places = _places()
    now = {one: places.get(one) or places.get(one.partition("[")[0], _GONE) for one in earlier}
    for test, place in sorted(now.items(), key=lambda pair: pair[1]):
        print(f"{place:<18} {test}")
    print(f"\n{len(now)} tests of {revision}:")
    for place, count in sorted(collections.Counter(now.values()).items()):
        print(f"{count:>6} {place}")


if __name__ == "__main__":
    main(*sys.argv[1:])
