"""nats-py, the independent reader, and the generations of nats-server from Debian's suites.

A single server is the installed one, unless a test asks for a generation or TEST_NATS names one.
"""

import importlib
import os
import shutil
import sys

from support.downloads.fetch import fetched, python_with, run

_CLIENT = "nats-py==2.16.0\nnkeys==0.2.1\n"
GENERATIONS = {"2.9": "bookworm", "2.10": "trixie", "newest": "testing"}
#: A cluster of 2.9 loses acknowledged events, so 2.9 is supported only as a single server.
CLUSTER_GENERATIONS = ("2.10", "newest")
_KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def fetch():
    """The folder that holds the client."""
    (folder,) = python_with("nats/client", _CLIENT).parent.parent.glob("lib/python*/site-packages")
    return str(folder)


def library(module="nats"):
    if (folder := fetch()) not in sys.path:
        sys.path.append(folder)
    return importlib.import_module(module)


def asked_for():
    """The generation that this run of the tests is for, or None."""
    return os.environ.get("TEST_NATS")


def for_clusters():
    """The generation that this run of the tests takes for clusters."""
    return asked_for() if asked_for() in CLUSTER_GENERATIONS else CLUSTER_GENERATIONS[0]


def server(generation=None):
    """The path of the program."""
    generation = generation or asked_for()
    installed = shutil.which("nats-server", path=f"{os.defpath}:/usr/sbin")
    if installed and (not generation or f"v{generation}." in run(installed, "--version")):
        return installed
    suite = GENERATIONS[generation or "2.10"]
    return str(
        fetched(f"nats/{suite}", "1", lambda to: _unpack(suite, to)) / "usr/sbin/nats-server"
    )


def _unpack(suite, folder):
    """From the machine's own mirror. apt gets lists of its own, so nothing else changes."""
    mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
    if not mirrors:
        raise RuntimeError("other versions of nats-server need Debian's package lists")
    apt = folder / "apt"
    (apt / "lists/partial").mkdir(parents=True)
    (apt / "own.list").write_text(f"deb [signed-by={_KEYRING}] {mirrors[0]} {suite} main\n")
    own = {
        "Dir::Etc::SourceList": apt / "own.list",
        "Dir::Etc::SourceParts": apt / "none",
        "Dir::State::Lists": apt / "lists",
        "Dir::State::Status": os.devnull,
        "Dir::Cache": apt,
        "Acquire::Languages": "none",
    }
    options = [f"-o{name}={value}" for name, value in own.items()]
    run("apt-get", *options, "-q", "update")
    run("apt-get", *options, "-q", "download", "nats-server", cwd=apt)
    run("dpkg-deb", "-x", *apt.glob("*.deb"), folder)
    shutil.rmtree(apt)
