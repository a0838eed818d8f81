"""Jars from Maven Central, by a pom of fixed versions, into a folder under build/, once."""

import hashlib
import os
import shutil
import subprocess

_SETTINGS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "maven_settings.xml")
MAVEN = ("mvn", "-q", "-B", "-gs", _SETTINGS)


def fetch_jars(pom, folder, what):
    """Bring all that the pom depends on into the folder unless it is there; returns the folder."""
    with open(pom, "rb") as text:
        stamp = hashlib.sha256(text.read()).hexdigest()
    if complete(folder, stamp):
        return folder
    fresh = f"{folder}.{os.getpid()}"
    shutil.rmtree(fresh, ignore_errors=True)
    done = subprocess.run(
        [*MAVEN, "-f", pom, "dependency:copy-dependencies",
         "-DincludeScope=runtime", f"-DoutputDirectory={fresh}"],
        capture_output=True, text=True, check=False)
    if done.returncode != 0:
        shutil.rmtree(fresh, ignore_errors=True)
        raise RuntimeError(f"maven could not fetch {what}:\n{done.stdout}{done.stderr}")
    with open(os.path.join(fresh, ".complete"), "w", encoding="ascii") as out:
        out.write(stamp)
    shutil.rmtree(folder, ignore_errors=True)
    os.replace(fresh, folder)
    return folder


def complete(folder, stamp):
    """Whether the folder holds what a pom with this digest asks for."""
    try:
        with open(os.path.join(folder, ".complete"), encoding="ascii") as old:
            return old.read() == stamp
    except OSError:
        return False
