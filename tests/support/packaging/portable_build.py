"""Commands of ./dev that write to build/conda, which tests in several processes share."""

import fcntl
import subprocess

from support.paths import BUILD
from support.rigs.relay import ROOT, environment


def dev_in_turn(*arguments):
    """Two builds in one folder would overwrite each other's files, so the second one waits."""
    plain = {name: value for name, value in environment().items() if name != "LD_LIBRARY_PATH"}
    BUILD.mkdir(exist_ok=True)
    with open(BUILD / "conda.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["./dev", *arguments], cwd=ROOT, env=plain, check=True)
