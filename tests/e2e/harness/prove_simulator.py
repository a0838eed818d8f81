"""10,000 seeds of the simulator hold every invariant, and each deliberately broken core is caught.

The same simulator is linked with mutants of the core (tests/sim/CMakeLists.txt); one that no seed
catches fails the proof.
"""

import json
import os
import subprocess
import time

import pytest

from support.proofs import say
from support.rigs.relay import ROOT, binary


@pytest.mark.full  # ctest runs the same programs, as sim_seeds and sim_catches_*.
def prove(short):
    folder = _folder()
    seeds = 500 if short else 10_000
    _run([os.path.join(folder, "sim"), "--seeds", str(seeds)], f"{seeds:,} seeds hold")
    control = os.path.join(folder, "sim_unchanged_relay")
    _run([control, "--seeds", "300"], "an unchanged core survives")
    listed = subprocess.check_output(["ctest", "--show-only=json-v1", "-R", "^sim_catches_"],
                                     cwd=folder)
    mutants = json.loads(listed)["tests"]
    assert mutants, "no broken core was built"
    for mutant in mutants:
        name = mutant["name"].removeprefix("sim_catches_").replace("_", " ")
        _run(mutant["command"], f"caught: {name}")
    say(f"{len(mutants)} broken cores, all caught")


def _folder():
    """Beside the binary under test, or else of another preset."""
    built = os.path.dirname(os.path.dirname(os.path.dirname(binary())))
    for preset in (built, *(os.path.join(ROOT, "build", name) for name in ("release", "ci"))):
        path = os.path.join(preset, "tests", "sim")
        if os.access(os.path.join(path, "sim"), os.X_OK):
            return path
    raise RuntimeError("the simulator is not built: ./dev build test simulators")


def _run(command, title):
    began = time.monotonic()
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"NOT {title}\n{done.stdout[-2000:]}{done.stderr[-2000:]}"
    say(f"{title} ({time.monotonic() - began:.1f} s)")
