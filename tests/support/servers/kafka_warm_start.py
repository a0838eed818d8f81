"""What makes a test broker start in a third of the time: formatted storage and archived classes.

Both are made once for a set of jars and a JVM, in build/kafka, and shared by all test processes.
"""

import base64
import hashlib
import os
import shutil
from pathlib import Path

from support.file_lock import locked

STORAGE = "storage"
CLASSES = "classes.jsa"


def new_id():
    """An id of a cluster or of a log directory."""
    # A leading letter keeps the id from looking like an option.
    return "O" + base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=")[1:]


def prepared(libs, parent, make):
    """The folder with STORAGE and CLASSES; make(folder) fills it if it is not there yet."""
    # The JVM ignores an archive that was made by another build of it, or of other files.
    inputs = (Path(libs, ".complete"), Path(shutil.which("java")).resolve())
    stamp = " ".join(f"{path} {path.stat().st_mtime_ns}" for path in inputs)
    folder = Path(parent, "warm-" + hashlib.sha256(stamp.encode()).hexdigest()[:12])
    with locked(Path(parent, "warm.lock")):
        if not folder.exists():
            fresh = folder.with_suffix(".new")
            shutil.rmtree(fresh, ignore_errors=True)
            fresh.mkdir()
            make(fresh)
            fresh.rename(folder)
    return folder


def copy_storage(folder, log_dir, cluster_id, node_id):
    """As `kafka-storage.sh format` would leave it for a static quorum."""
    shutil.copytree(folder / STORAGE, log_dir, dirs_exist_ok=True)
    Path(log_dir, "meta.properties").write_text(
        f"version=1\ncluster.id={cluster_id}\nnode.id={node_id}\ndirectory.id={new_id()}\n"
    )
