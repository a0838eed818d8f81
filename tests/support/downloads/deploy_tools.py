"""Helm, kubectl, Compose and the Kubernetes servers, from conda-forge into build/deploy-tools.

They run with an empty environment and a home of their own, so they never see the caller's
kubeconfig or Docker engine.
"""

import fcntl
import functools
import os
import shutil
import subprocess
from pathlib import Path

from support import cleanup
from support.paths import CHECKOUT

ROOT = CHECKOUT
_FOLDER = ROOT / "build" / "deploy-tools"
_GROUPS = {
    "client": ["kubernetes-helm>=3.19", "kubernetes-client>=1.30", "docker-compose>=2.30"],
    "server": ["kubernetes-server>=1.30", "etcd"],
}
_SERVERS = ("etcd", "kube-apiserver", "kube-controller-manager")


def fetch(group="client"):
    """The folder with the group's programs, or None without micromamba and conda."""
    prefix = _FOLDER / group
    complete = prefix / "complete"
    installer = shutil.which("micromamba") or shutil.which("conda")
    _FOLDER.mkdir(parents=True, exist_ok=True)
    with open(_FOLDER / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            if installer is None:
                return None
            shutil.rmtree(prefix, ignore_errors=True)
            options = ["-y", "-q", "--override-channels", "-c", "conda-forge", "-p", prefix]
            _output([installer, "create", *options, *_GROUPS[group]])
            complete.touch()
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
