"""promtool, which checks rules, runs their unit tests and parses queries.

The one on PATH, or Debian's, unpacked into build/promtool and not installed: where it is part of
`prometheus`, that would start a server. A machine that cannot fetch it fails the test.
"""

import glob
import os
import shutil
import subprocess

from support.paths import CHECKOUT

ROOT = str(CHECKOUT)
_FOLDER = os.path.join(ROOT, "build", "promtool")


def fetch():
    """Path of promtool; brings it when it is not there."""
    own = os.path.join(_FOLDER, "usr", "bin", "promtool")
    if shutil.which("promtool"):
        return shutil.which("promtool")
    if not os.path.exists(own):
        fresh = f"{_FOLDER}.{os.getpid()}"
        os.makedirs(fresh)
        try:
            _download(fresh)
            shutil.rmtree(_FOLDER, ignore_errors=True)
            os.replace(fresh, _FOLDER)
        finally:
            shutil.rmtree(fresh, ignore_errors=True)
    return own


def _download(folder):
    got = _apt_download(folder)
    if got.returncode != 0 and os.geteuid() == 0:
        subprocess.run(["apt-get", "update", "-q"], capture_output=True, check=False)
        got = _apt_download(folder)
    packages = glob.glob(os.path.join(folder, "*.deb"))
    if got.returncode != 0 or not packages:
        raise RuntimeError("promtool is missing and its Debian package could not be "
                           "fetched; run: sudo apt-get update\n" + got.stderr)
    subprocess.run(["dpkg-deb", "-x", packages[0], folder], check=True)
    os.remove(packages[0])
    # The rest of the package is 100 MB that nobody needs.
    for server in glob.glob(os.path.join(folder, "usr", "bin", "prometheus")):
        os.remove(server)


def _apt_download(folder):
    for package in ("promtool", "prometheus"):  # A package of its own since Debian 13.
        got = subprocess.run(["apt-get", "download", "-q", package], cwd=folder,
                             capture_output=True, text=True, check=False)
        if got.returncode == 0:
            break
    return got


def run(*arguments):
    """CompletedProcess of one promtool command, its output together in stdout."""
    return subprocess.run([fetch(), *arguments], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
