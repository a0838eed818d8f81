"""With TEST_POSTGRES=19, that version takes the installed server's place in all tests.

It runs with its default wal_level and output_plugin_libraries. It comes without other makers'
modules, and the releases refuse it, so the tests that need those are skipped.
TEST_POSTGRES=18 takes that version instead, which has the newest wal2json and no other module.
"""

import os
import unittest

from support.downloads.unstable_postgres import WITH_WAL2JSON

MAJOR = 19
_LACKING = {
    None: (),
    WITH_WAL2JSON: ("decoderbufs", "pg_repack"),
    MAJOR: ("wal2json", "decoderbufs", "pg_repack"),
}
CHOSEN = int(os.environ.get("TEST_POSTGRES") or 0) or None
if CHOSEN not in _LACKING:
    raise RuntimeError(f"TEST_POSTGRES can only be {WITH_WAL2JSON} or {MAJOR}")

IS_CHOSEN = CHOSEN == MAJOR
LACKING = _LACKING[CHOSEN]
# This version refuses "off", the value that could change the meaning of a script.
ODDEST_CONFORMING_STRINGS = "on" if IS_CHOSEN else "off"


def available(*modules: str) -> tuple[str, ...]:
    return tuple(module for module in modules if module not in LACKING)


def skip_without(module: str | None) -> None:
    if module in LACKING:
        raise unittest.SkipTest(f"PostgreSQL {CHOSEN} comes without {module}")
