"""RabbitMQ and its Erlang: Debian's in build/rabbitmq, and conda-forge's 4.x in build/rabbitmq-4.

Debian's packages are only unpacked, because an installation would start the broker and epmd as
services. Tests use them unless they ask for the other, or TEST_RABBITMQ is 4.
"""

import fcntl
import os
import re
import shutil
import subprocess

from support.paths import BUILD

_FOLDER = BUILD / "rabbitmq"
_FOLDER_4 = _FOLDER.with_name("rabbitmq-4")
_REQUIREMENT_4 = "rabbitmq-server=4.2"
#: Those that a node of version 4 can enable.
_PLUGINS_4 = (
    "rabbitmq_auth_backend_oauth2",
    "rabbitmq_auth_mechanism_ssl",
    "rabbitmq_recent_history_exchange",
)


def fetch():
    """The tests' usual broker: (the folder of Erlang, the folder of RabbitMQ)."""
    return fetch_4() if os.environ.get("TEST_RABBITMQ") == "4" else _fetch_debian()


def can_fetch_4():
    return (_FOLDER_4 / "complete").exists() or _installer() is not None


def fetch_4():
    """As fetch(), for RabbitMQ 4."""
    _FOLDER_4.mkdir(parents=True, exist_ok=True)
    # The installer writes this path into files, so it must not lead through a link.
    prefix = _FOLDER_4.resolve() / "env"
    home = prefix / "lib" / "rabbitmq"
    complete, wanted = _FOLDER_4 / "complete", " ".join((_REQUIREMENT_4, *_PLUGINS_4))
    with open(_FOLDER_4 / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists() or complete.read_text() != wanted:
            if _installer() is None:
                raise RuntimeError("RabbitMQ 4 needs micromamba or conda on the PATH")
            print("   fetching RabbitMQ 4 and Erlang (conda-forge)", flush=True)
            shutil.rmtree(prefix, ignore_errors=True)
            options = ["-y", "-q", "--override-channels", "-c", "conda-forge", "-p", prefix]
            plain = {name: text for name, text in os.environ.items() if name != "LD_LIBRARY_PATH"}
            _run(_installer(), "create", *options, _REQUIREMENT_4, env=plain, cwd=prefix.parent)
            _remove_plugins(home, _PLUGINS_4)
            complete.write_text(wanted)
    return prefix / "lib" / "erlang", home


def _installer():
    return shutil.which("micromamba") or shutil.which("conda")


def _fetch_debian():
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
            _remove_plugins(_debian_home(fresh))
            fresh.rename(unpacked)
    return unpacked / "usr" / "lib" / "erlang", _debian_home(unpacked)


def _debian_home(root):
    (home,) = root.glob("usr/lib/rabbitmq/lib/rabbitmq_server-*")
    return home


def _download(folder):
    only_depends = ["--no-recommends", "--no-suggests", "--no-conflicts", "--no-breaks"]
    only_depends += ["--no-replaces", "--no-enhances"]
    tree = _run("apt-cache", "depends", "--recurse", *only_depends, "rabbitmq-server")
    erlang = set(re.findall(r"^erlang-\S+", tree, flags=re.M)) - {"erlang-base-hipe"}
    _run("apt-get", "download", "-q", "rabbitmq-server", *sorted(erlang), cwd=folder)


def _remove_plugins(home, kept=()):
    """A booting node loads even disabled plugins, which takes a third of its time."""
    unused = {path.stem: path for path in home.glob("plugins/*/ebin/*.app")}
    needed = ["rabbit", *kept]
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
