"""A clean Debian root in a throw-away folder below build/, for proofs of an empty machine.

Made by debootstrap, so it needs root rights and the package mirror of this machine;
OUTRIDER_CLEAN_ROOT_BASE may name a folder with a root made before, which is copied instead. Network
and clock are this machine's. Each command has its mounts in a namespace of its own, so nothing is
ever mounted below the folder as this machine sees it. The folder is removed at exit.
"""

import os
import shutil
import subprocess
import tempfile

from support import cleanup
from support.paths import CHECKOUT

ROOT = str(CHECKOUT)
_PRIVATELY = ("unshare", "--mount", "--propagation", "private")
_ENTER = """root=$1 shared=$2; shift 2
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
[ -z "$shared" ] || mount --bind "$shared" "$root/mnt"
exec chroot "$root" "$@"
"""


def possible():
    return os.geteuid() == 0 and shutil.which("debootstrap") is not None


def make(include=("ca-certificates",), copied=True, suite="bookworm", keep=None):
    """The path of a new root in which apt works.

    copied=False: a root made before may hold more than `include`, so it is not taken.
    keep: an empty or new folder for a root that stays.
    """
    if keep:
        root = os.path.abspath(keep)
        os.makedirs(root, exist_ok=True)
    else:
        # On the file system of build/, because /tmp may be small or mounted without devices.
        os.makedirs(os.path.join(ROOT, "build"), exist_ok=True)
        root = tempfile.mkdtemp(prefix="clean-root-", dir=os.path.join(ROOT, "build"))
        cleanup.at_exit(lambda: shutil.rmtree(root, ignore_errors=True))
    os.chmod(root, 0o755)
    mirror = _mirror()
    base = os.environ.get("OUTRIDER_CLEAN_ROOT_BASE")
    if base and copied and suite_of(base) == suite:
        print(f"   copying the clean root {base}", flush=True)
        subprocess.run(["cp", "-a", base + "/.", root], check=True)
    else:
        print(f"   making a clean root of Debian {suite} (two minutes)", flush=True)
        subprocess.run([*_PRIVATELY, "debootstrap", "--variant=minbase",
                        "--include=" + ",".join(include), suite, root, mirror], check=True,
                       stdout=subprocess.DEVNULL)
    with open(os.path.join(root, "etc/apt/sources.list"), "w", encoding="utf-8") as out:
        out.write(f"deb {mirror} {suite} main\ndeb {mirror} {suite}-updates main\n"
                  f"deb {mirror}-security {suite}-security main\n")
    # How this machine reaches its mirrors holds for the root too.
    for path in ("etc/apt/apt.conf.d", "etc/resolv.conf", "etc/hosts", "etc/pip.conf",
                 "usr/local/share/ca-certificates", "etc/ssl/certs/ca-certificates.crt"):
        source, target = "/" + path, os.path.join(root, path)
        if os.path.isdir(source):
            shutil.copytree(source, target, dirs_exist_ok=True)
        elif os.path.exists(source):
            shutil.copy(source, target)
    # As in Debian's container images: a package starts no service, which would outlive the root.
    policy = os.path.join(root, "usr/sbin/policy-rc.d")
    with open(policy, "w", encoding="ascii") as out:
        out.write("#!/bin/sh\nexit 101\n")
    os.chmod(policy, 0o755)
    run(root, "update-ca-certificates")
    return root


def suite_of(root):
    """The code name of the Debian release in the folder; None if there is none."""
    try:
        with open(os.path.join(root, "usr/lib/os-release"), encoding="utf-8") as lines:
            return dict(line.strip().partition("=")[::2] for line in lines).get("VERSION_CODENAME")
    except OSError:
        return None


def clone_into(root, working_tree=False, shallow=False):
    """The repository as /src; with working_tree, what is not committed too."""
    target = os.path.join(root, "src")
    source = ["--depth=1", f"file://{ROOT}"] if shallow else ["--no-hardlinks", ROOT]
    subprocess.run(["git", "clone", "--quiet", *source, target], check=True)
    if working_tree:
        files = subprocess.run(["git", "-C", ROOT, "ls-files", "-co", "--exclude-standard", "-z"],
                               check=True, capture_output=True).stdout.split(b"\0")
        there = b"\0".join(name for name in files
                           if name and os.path.exists(os.path.join(os.fsencode(ROOT), name)))
        packed = subprocess.run(["tar", "-C", ROOT, "--null", "-T", "-", "-cf", "-"], input=there,
                                check=True, capture_output=True).stdout
        subprocess.run(["tar", "-C", target, "-xf", "-"], input=packed, check=True)


def inside(root, *command, environment=None, shared=None):
    """The command line that runs `command` in the root, with a small environment.

    shared: a folder of this machine that the command sees as /mnt.
    """
    values = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/tmp", "LC_ALL": "C.UTF-8",
              "DEBIAN_FRONTEND": "noninteractive", **(environment or {})}
    return [*_PRIVATELY, "sh", "-ec", _ENTER, "enter", root, shared or "", "/usr/bin/env", "-i",
            *(f"{k}={v}" for k, v in values.items()), *command]


def run(root, *command, environment=None, check=True):
    """CompletedProcess, its output together in stdout."""
    done = subprocess.run(inside(root, *command, environment=environment), text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    assert not check or done.returncode == 0, (
        f"{' '.join(command)} ended with {done.returncode}\n{done.stdout[-3000:]}")
    return done


def _mirror():
    """The Debian mirror this machine itself installs from, without the slash at the end."""
    for folder, _dirs, files in os.walk("/etc/apt"):
        for name in files:
            if not name.endswith((".list", ".sources")):
                continue
            with open(os.path.join(folder, name), encoding="utf-8") as lines:
                for word in lines.read().split():
                    if "://" in word and word.rstrip("/").endswith("/debian"):
                        return word.rstrip("/")
    raise RuntimeError("no Debian mirror in /etc/apt")
