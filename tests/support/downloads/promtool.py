"""promtool, which checks rules, runs their unit tests and parses queries.

The one on PATH, or Debian's, unpacked into build/promtool and not installed: where it is part of
`prometheus`, that would start a server. A machine that cannot fetch it fails the test.
"""

import shutil
import subprocess

from support.downloads.fetch import fetched, from_debian


def fetch():
    """Path of promtool; brings it when it is not there."""
    return shutil.which("promtool") or str(fetched("promtool", "1", _download) / "usr/bin/promtool")


def _download(folder):
    from_debian(folder, _package)
    # The rest of the package is 100 MB that nobody needs.
    (folder / "usr/bin/prometheus").unlink(missing_ok=True)


def _package():
    """promtool has a package of its own since Debian 13."""
    shown = subprocess.run(["apt-cache", "show", "promtool"], capture_output=True, check=False)
    return ["promtool" if b"Filename:" in shown.stdout else "prometheus"]


def run(*arguments):
    """CompletedProcess of one promtool command, its output together in stdout."""
    return subprocess.run([fetch(), *arguments], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
