"""With TEST_POSTGRES=19, that version takes the installed server's place in all tests.

It runs with its default wal_level and output_plugin_libraries. It comes without other makers'
modules, and the releases refuse it, so the tests that need those are skipped.
"""

import os
import unittest

MAJOR = 19
IS_CHOSEN = os.environ.get("TEST_POSTGRES") == str(MAJOR)
LACKING = ("wal2json", "decoderbufs", "pg_repack") if IS_CHOSEN else ()
# This version refuses "off", the value that could change the meaning of a script.
ODDEST_CONFORMING_STRINGS = "on" if IS_CHOSEN else "off"

if os.environ.get("TEST_POSTGRES") and not IS_CHOSEN:
    raise RuntimeError(f"TEST_POSTGRES can only be {MAJOR}")


def available(*modules: str) -> tuple[str, ...]:
    return tuple(module for module in modules if module not in LACKING)


def skip_without(module: str | None) -> None:
    if module in LACKING:
        raise unittest.SkipTest(f"PostgreSQL {MAJOR} comes without {module}")
