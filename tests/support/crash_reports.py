"""Resolves a crash report by the commands that the manual gives."""

import os
import re
import subprocess
import tempfile
from pathlib import Path

from support.paths import CHECKOUT


def resolved(report, symbols):
    """Returns a line for each of our functions, innermost first. The build ids must agree."""
    page = (CHECKOUT / "docs/reference/errors.md").read_text(encoding="utf-8")
    (commands,) = re.findall(r"```sh\n(.*?)```", page.partition("## Crash reports")[2], re.S)
    variables = {**os.environ, "SYMBOLS": os.path.abspath(symbols)}
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "crash.txt").write_text(report, encoding="utf-8")
        told = subprocess.check_output(
            ["sh", "-ec", commands], cwd=folder, env=variables, text=True
        )
    build_id, _, functions = told.partition("\n")
    assert f"  build id {build_id.split()[-1]}\n" in report, report
    return functions
