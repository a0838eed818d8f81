"""Runs the README's commands in a clean Debian root that has only git, bash and sudo.

Making the root needs root rights. In it, the commands run as an ordinary user who may use sudo.
The root gets a shallow clone of this repository; changes that are not committed do not count.
"""

import argparse
import os
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path

from support import cleanup
from support.packaging import clean_root

COMMANDS = ("demo", "test")
_MARK = "outrider-clean-root"
_USER = "developer"
_USER_ID = 1000
# As after a login, the PATH has no sbin folder, where some servers' programs are.
_AS_USER = ("setpriv", f"--reuid={_USER}", f"--regid={_USER}", "--init-groups", "--reset-env")


def prepare(suite, keep=None):
    """A root with this repository's HEAD in /src. One that was kept is brought up to date."""
    if keep and os.path.exists(os.path.join(keep, _MARK)) and clean_root.suite_of(keep) == suite:
        source = os.path.join(keep, "src")
        # Git refuses another user's checkout.
        clean_root.run(keep, "chown", "-R", "root:", "/src")
        subprocess.run(["git", "-C", source, "fetch", "-q", clean_root.ROOT, "HEAD"], check=True)
        subprocess.run(["git", "-C", source, "reset", "-q", "--hard", "FETCH_HEAD"], check=True)
        return os.path.abspath(keep)
    if keep and os.path.exists(keep) and os.listdir(keep):
        sys.exit(f'"{keep}" is neither empty nor a root of {suite} that this command has kept')
    root = clean_root.make(include=("git", "ca-certificates", "sudo"), suite=suite, keep=keep)
    clean_root.clone_into(root, shallow=True)
    clean_root.run(root, "useradd", "--create-home", f"--uid={_USER_ID}", _USER)
    Path(root, "etc/sudoers.d", _USER).write_text(f"{_USER} ALL=(ALL) NOPASSWD: ALL\n")
    Path(root, _MARK).touch()
    return root


def _cpu_s():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def run(root, command, environment, shared):
    """Whether `./dev command` succeeds there, and a line of figures."""
    began, cpu_before = time.monotonic(), _cpu_s()
    settings = [f"{name}={value}" for name, value in environment.items()]
    words = clean_root.inside(
        root, *_AS_USER, "env", *settings, "/src/dev", *command.split(), shared=shared
    )
    code = subprocess.call(words, stdin=subprocess.DEVNULL, preexec_fn=cleanup.child_setup())
    took = f"{time.monotonic() - began:.0f} s (CPU {_cpu_s() - cpu_before:.0f} s)"
    return code == 0, f"./dev {command}: exit code {code} after {took}"


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev clean-root", description=__doc__)
    add = parser.add_argument
    add("suite", help="bookworm (Debian 12), trixie (Debian 13) or a later one")
    add("commands", nargs="*", metavar="COMMAND", help=f"of ./dev; default: {COMMANDS}")
    add("--keep", metavar="FOLDER", help="make the root there and keep it, or use the one there")
    add(
        "--ccache", metavar="FOLDER", help="install ccache first, and keep its cache in this folder"
    )
    add("--conda", action="store_true", help="copy micromamba in, and use it in place of apt")
    options = parser.parse_intermixed_args()
    if options.conda and not shutil.which("micromamba"):
        parser.error("--conda needs micromamba on the PATH")
    if not clean_root.possible():
        parser.error("this needs root rights and debootstrap")
    return options


def main():
    options = parse_arguments()
    root = prepare(options.suite, options.keep)
    commit = clean_root.run(root, "git", "-C", "/src", "rev-parse", "--short", "HEAD").stdout
    clean_root.run(root, "chown", "-R", f"{_USER}:", "/src")
    environment, shared = {"LANG": "C.UTF-8"}, None
    if options.ccache:
        shared = os.path.abspath(os.path.join(options.ccache, _MARK))
        os.makedirs(shared, exist_ok=True)
        os.chown(shared, _USER_ID, -1)
        environment["CCACHE_DIR"] = "/mnt"
        clean_root.run(root, "apt-get", "update")
        clean_root.run(root, "apt-get", "install", "-y", "--no-install-recommends", "ccache")
    if options.conda:
        shutil.copy(shutil.which("micromamba"), os.path.join(root, "usr/bin"))
        environment["DEV_PACKAGES"] = "conda"
    outcomes = [run(root, one, environment, shared) for one in options.commands or COMMANDS]
    print(f"\n== Debian {options.suite}, commit {commit.strip()}, an ordinary user with sudo")
    print("\n".join(line for _passed, line in outcomes))
    return 0 if all(passed for passed, _line in outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
