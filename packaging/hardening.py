#!/usr/bin/env python3
"""Checks that a binary is hardened. Usage: hardening.py BINARY. Exit code 1 says what it lacks."""

import re
import sys
from pathlib import Path

import origins

#: What readelf prints of a file that has each protection.
SIGNS = {
    "stack protector": r"\b__stack_chk_fail\b",
    "fortification": r"\b__\w+_chk\b",
    "RELRO": r"\bGNU_RELRO\b",
    "immediate binding": r"\bBIND_NOW\b",
    "position independence": r"Type: +DYN\b",
    "a stack that is not executable": r"GNU_STACK.* RW ",
    "build id": r"Build ID: \w+",
}


def lacking(path: Path) -> list[str]:
    told = origins.output("readelf", "--wide", "--headers", "--dynamic", "--notes", "--syms", path)
    return [name for name, sign in SIGNS.items() if not re.search(sign, told)]


if __name__ == "__main__":
    if len(sys.argv) != 2:
        raise SystemExit("usage: hardening.py BINARY")
    if missing := lacking(Path(sys.argv[1])):
        raise SystemExit(f"hardening.py: {Path(sys.argv[1]).name} lacks: {', '.join(missing)}")
