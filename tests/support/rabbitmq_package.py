"""Debian's RabbitMQ and its Erlang, unpacked into build/rabbitmq.

They are not installed, because that would start the broker and epmd as services.
"""

import fcntl
import re
import shutil
import subprocess
from pathlib import Path

_FOLDER = Path(__file__).resolve().parents[2] / "build" / "rabbitmq"


def fetch():
    """Unpack the packages unless they are there; returns their usr/lib."""
    _FOLDER.mkdir(parents=True, exist_ok=True)
    unpacked = _FOLDER / "debian"
    with open(_FOLDER / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not unpacked.exists():
            print("   fetching RabbitMQ and Erlang (Debian, about 35 MB)", flush=True)
            fresh = _FOLDER / "download"
            shutil.rmtree(fresh, ignore_errors=True)
            fresh.mkdir()
            try:
                _download(fresh)
            except RuntimeError:
                _run("apt-get", "update", "-q")
                _download(fresh)
            for package in list(fresh.glob("*.deb")):
                _run("dpkg-deb", "-x", package, fresh)
                package.unlink()
            _remove_plugins(fresh)
            fresh.rename(unpacked)
    return unpacked / "usr" / "lib"


def _download(folder):
    only_depends = ["--no-recommends", "--no-suggests", "--no-conflicts", "--no-breaks"]
    only_depends += ["--no-replaces", "--no-enhances"]
    tree = _run("apt-cache", "depends", "--recurse", *only_depends, "rabbitmq-server")
    erlang = set(re.findall(r"^erlang-\S+", tree, flags=re.M)) - {"erlang-base-hipe"}
    _run("apt-get", "download", "-q", "rabbitmq-server", *sorted(erlang), cwd=folder)


def _remove_plugins(root):
    """A booting node loads even disabled plugins, which takes a third of its time."""
    unused = {
        path.stem: path
        for path in root.glob("usr/lib/rabbitmq/lib/rabbitmq_server-*/plugins/*/ebin/*.app")
    }
    needed = ["rabbit"]
    while needed:
        if path := unused.pop(needed.pop(), None):
            for listed in re.findall(r"applications\s*,\s*\[(.*?)\]", path.read_text(), re.S):
                needed += re.findall(r"\w+", listed)
    for path in unused.values():
        shutil.rmtree(path.parents[1])


def _run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, **options)
    if done.returncode != 0:
        raise RuntimeError(f"{command} failed:\n{done.stdout}{done.stderr}")
    return done.stdout
