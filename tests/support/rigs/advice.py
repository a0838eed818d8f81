"""Takes the commands that `repair` and `adopt` advise from their output, and types them as is."""

import re
import shlex
import subprocess

from support.rigs.relay import binary, environment


def advised(told, words):
    """The one advised command line that contains these words."""
    (line,) = [each for each in re.findall(r": (outrider .*)", told) if words in each]
    return line


def as_printed(told, words, code=0):
    """Gives that line to a shell, insists on its exit code, and returns its output."""
    script = f'outrider() {{ {shlex.quote(binary())} "$@"; }}\n{advised(told, words)}'
    done = subprocess.run(
        ["sh", "-c", script],
        capture_output=True,
        text=True,
        timeout=180,
        env=environment(),
        stdin=subprocess.DEVNULL,
        check=False,
    )
    assert done.returncode == code, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout
