"""The two builds of Outrider that are compared, and the librdkafka that each of them loads.

`./dev bench` gives a binary that it has built the folder of the packages' librdkafka, in
BENCH_LIBRARIES or BENCH_RELEASED_LIBRARIES. A binary that the user has named finds its own.
"""

import os
import subprocess

from support.downloads import released
from support.rigs.relay import environment


def released_path():
    return os.path.abspath(os.environ.get("RELEASED_BIN") or released.optimised_path())


def _described(path, libraries):
    """Its version and its librdkafka, as it names them when a contestant's script starts it."""
    variables = environment()
    if libraries:
        variables["LD_LIBRARY_PATH"] = libraries
    try:
        said = subprocess.run(
            [path, "--version"], capture_output=True, text=True, env=variables, check=True
        )
    except (OSError, subprocess.CalledProcessError):
        return "none that runs"
    kafka = [line for line in said.stderr.splitlines() if line.startswith("librdkafka ")]
    return f"{said.stdout.strip()} with {', '.join(kafka) or 'a librdkafka that it does not name'}"


def facts(outrider):
    return {
        "build": _described(outrider, os.environ.get("BENCH_LIBRARIES")),
        "release": _described(released_path(), os.environ.get("BENCH_RELEASED_LIBRARIES")),
    }
