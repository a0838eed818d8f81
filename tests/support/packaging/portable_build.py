"""Commands of ./dev that write to build/conda, which tests in several processes share."""

import subprocess

from support.downloads.fetch import for_a_tool
from support.file_lock import locked
from support.paths import BUILD
from support.rigs.relay import ROOT, environment


def dev_in_turn(*arguments):
    """Two builds in one folder would overwrite each other's files, so the second one waits."""
    with locked(BUILD / "conda.lock"):
        subprocess.run(["./dev", *arguments], cwd=ROOT, env=for_a_tool(environment()), check=True)
