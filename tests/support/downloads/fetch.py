"""The one way to download: `fetched` fills a folder once, from one of the sources below it."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from support.file_lock import locked
from support.paths import BUILD, SUPPORT

MAVEN = ("mvn", "-q", "-B", "-gs", str(SUPPORT / "downloads/maven_settings.xml"))
_MAVEN_COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy"


def fetched(name, version, fill):
    """The folder build/NAME. Unless it holds that version, it is emptied and given to `fill`.

    Other processes wait meanwhile. A download that was interrupted starts again.
    """
    # Installers write this path into files, so it must not lead through a link.
    folder = (BUILD / name).resolve()
    stamp = folder / ".complete"
    with locked(Path(f"{folder}.lock")):
        if not stamp.exists() or stamp.read_text(encoding="utf-8") != version:
            print(f"   preparing build/{name}", file=sys.stderr, flush=True)
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            fill(folder)
            stamp.write_text(version, encoding="utf-8")
    return folder


def for_a_tool(environment):
    """A tool does not get the libraries that a test gives the relay."""
    return {name: value for name, value in environment.items() if name != "LD_LIBRARY_PATH"}


def run(*command, **options):
    """The output of a tool."""
    plain = for_a_tool(os.environ)
    done = subprocess.run(command, capture_output=True, text=True, **{"env": plain, **options})
    if done.returncode != 0:
        raise RuntimeError(f"{command[0]} failed:\n{done.stdout[-5000:]}{done.stderr[-5000:]}")
    return done.stdout


def conda_installer():
    return shutil.which("micromamba") or shutil.which("conda")


def from_conda(prefix, *packages):
    if conda_installer() is None:
        raise RuntimeError(f"{packages[0]} needs micromamba or conda on the PATH")
    # micromamba refuses a folder that exists and is no environment.
    shutil.rmtree(prefix, ignore_errors=True)
    channel = ("--override-channels", "-c", "conda-forge")
    run(conda_installer(), "create", "-y", "-q", *channel, "-p", prefix, *packages)


def from_debian(folder, packages):
    """Unpacks the packages that `packages()` names. Installing them would start their services."""
    try:
        run("apt-get", "download", "-q", *packages(), cwd=folder)
    except RuntimeError:
        run("apt-get", "update", "-q")
        run("apt-get", "download", "-q", *packages(), cwd=folder)
    for package in list(folder.glob("*.deb")):
        run("dpkg-deb", "-x", package, folder)
        package.unlink()


def from_maven(folder, artifact):
    """Downloads one artifact into an empty folder, and returns its file."""
    run(*MAVEN, _MAVEN_COPY, f"-Dartifact={artifact}", f"-DoutputDirectory={folder}")
    (file,) = folder.iterdir()
    return file


def jars(name, pom):
    """A folder with all that a pom in this folder depends on."""
    path = Path(__file__).with_name(pom)
    command = (*MAVEN, "-f", path, "dependency:copy-dependencies", "-DincludeScope=runtime")
    return fetched(name, path.read_text(), lambda to: run(*command, f"-DoutputDirectory={to}"))


def python_with(name, requirements):
    """The interpreter of a virtual environment for this text of a requirements file."""

    def install(folder):
        run(sys.executable, "-m", "venv", folder)
        (folder / "requirements.txt").write_text(requirements)
        run(folder / "bin/python", "-m", "pip", "install", "-q", "-r", folder / "requirements.txt")

    return fetched(name, requirements, install) / "bin/python"


def node_modules(name, *packages):
    """A folder for NODE_PATH with these packages from npm."""
    command = ("npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", *packages)
    folder = fetched(name, " ".join(packages), lambda to: run(*command, "--prefix", to))
    return folder / "node_modules"
