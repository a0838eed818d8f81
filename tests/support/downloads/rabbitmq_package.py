"""RabbitMQ and its Erlang: Debian's in build/rabbitmq, and conda-forge's 4.x in build/rabbitmq-4.

Debian's packages are only unpacked, because an installation would start the broker and epmd as
services. Tests use them unless they ask for the other, or TEST_RABBITMQ is 4.
"""

import os
import re
import shutil

from support.downloads.fetch import fetched, from_conda, from_debian, run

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


def fetch_4():
    """As fetch(), for RabbitMQ 4."""

    def install(prefix):
        from_conda(prefix, _REQUIREMENT_4)
        _remove_plugins(prefix / "lib/rabbitmq", _PLUGINS_4)

    prefix = fetched("rabbitmq-4/env", " ".join((_REQUIREMENT_4, *_PLUGINS_4)), install)
    return prefix / "lib/erlang", prefix / "lib/rabbitmq"


def _fetch_debian():
    def unpack(folder):
        from_debian(folder, _debian_packages)
        _remove_plugins(_debian_home(folder))

    root = fetched("rabbitmq/debian", "1", unpack)
    return root / "usr/lib/erlang", _debian_home(root)


def _debian_home(root):
    (home,) = root.glob("usr/lib/rabbitmq/lib/rabbitmq_server-*")
    return home


def _debian_packages():
    only_depends = ["--no-recommends", "--no-suggests", "--no-conflicts", "--no-breaks"]
    only_depends += ["--no-replaces", "--no-enhances"]
    tree = run("apt-cache", "depends", "--recurse", *only_depends, "rabbitmq-server")
    erlang = set(re.findall(r"^erlang-\S+", tree, flags=re.M)) - {"erlang-base-hipe"}
    return ["rabbitmq-server", *sorted(erlang)]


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
