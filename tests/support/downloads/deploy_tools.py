"""Helm, kubectl, Compose and the Kubernetes servers, from conda-forge into build/deploy-tools.

They run with an empty environment and a home of their own, so they never see the caller's
kubeconfig or Docker engine.
"""

import functools
import os
import subprocess
from pathlib import Path

from support import cleanup
from support.downloads.fetch import conda_installer, fetched, from_conda
from support.paths import CHECKOUT

ROOT = CHECKOUT
_GROUPS = {
    "client": ["kubernetes-helm>=3.19", "kubernetes-client>=1.30", "docker-compose>=2.30"],
    "server": ["kubernetes-server>=1.30", "etcd"],
}
_SERVERS = ("etcd", "kube-apiserver", "kube-controller-manager")


def fetch(group="client"):
    """The folder with the group's programs, or None without micromamba and conda."""
    if not conda_installer():
        return None
    packages = _GROUPS[group]
    prefix = fetched(f"deploy-tools/{group}", str(packages), lambda to: from_conda(to, *packages))
    return prefix / "bin"


def program(name):
    """Its path. Skips the test where it cannot be had."""
    import pytest

    folder = fetch("server" if name in _SERVERS else "client")
    if folder is None:
        pytest.skip(f"{name} needs micromamba or conda on the PATH")
    return str(folder / name)


@functools.cache
def _home():
    return cleanup.temporary_directory("outrider-tools-")


def environment(**more):
    return {
        "PATH": os.defpath,
        "HOME": _home(),
        "KUBECONFIG": f"{_home()}/no-cluster",
        "DOCKER_HOST": f"unix://{_home()}/no-engine",
        **more,
    }


class ToolError(RuntimeError):
    """A program has failed; the message has its output."""


def run(name, *arguments, text=None, **variables):
    """Standard output of a program that is given `text` as its input."""
    return _output([program(name), *arguments], input=text or "", env=environment(**variables))


def _output(command, **options):
    done = subprocess.run(
        command, capture_output=True, encoding="utf-8", timeout=1200, check=False, **options
    )
    if done.returncode != 0:
        raise ToolError(f"{Path(command[0]).name} failed:\n{done.stdout}{done.stderr}")
    return done.stdout
