"""An application's CMake project outside the checkout, which uses the C++ client."""

import pathlib
import subprocess

from support import cleanup
from support.rigs.relay import ROOT

_WRITER = """
#include <cstdio>
#include <outrider/client/emit.h>

int main(int, char** arguments) {
  PGconn* database = PQconnectdb(arguments[1]);
  outrider::run_sql(database, "BEGIN");
  outrider::emit(database, {"OrderPlaced", "16", "{}"});
  outrider::run_sql(database, "ROLLBACK");
  outrider::run_sql(database, "BEGIN");
  std::puts(outrider::emit(database, {"OrderPlaced", "17", R"({"total": 4990})"}).c_str());
  outrider::run_sql(database, "COMMIT");
  PQfinish(database);
}
"""


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def working_tree_repository():
    """The URL of a new repository with the working tree's files."""
    folder = cleanup.temporary_directory("outrider-repository-")
    run("git", "init", "--quiet", "--bare", "--initial-branch=main", folder)
    git = ["git", f"--git-dir={folder}", f"--work-tree={ROOT}", "-c", "commit.gpgsign=false"]
    git += ["-c", "user.name=test", "-c", "user.email=test@example.invalid"]
    run(*git, "add", "--all", cwd=ROOT)
    run(*git, "commit", "--quiet", "--no-verify", "--message=The working tree", cwd=ROOT)
    return f"file://{folder}"


class ClientProject:
    """The program `writer`, which links Outrider::emit; `cmake` is how the project gets that."""

    def __init__(self, folder, cmake):
        self.folder = pathlib.Path(folder)
        self.build_folder = self.folder / "build"
        self.folder.mkdir(exist_ok=True)
        (self.folder / "writer.cc").write_text(_WRITER)
        (self.folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.16)\n"
            "project(shop LANGUAGES CXX)\n"
            f"{cmake}\n"
            "add_executable(writer writer.cc)\n"
            "target_link_libraries(writer PRIVATE Outrider::emit)\n"
        )

    def configure(self, *flags):
        return run("cmake", "-GNinja", "-S", self.folder, "-B", self.build_folder, *flags)

    def build(self):
        """Returns the program."""
        run("cmake", "--build", self.build_folder)
        return self.build_folder / "writer"

    def commands(self):
        """All that a build of everything runs."""
        return run("ninja", "-C", self.build_folder, "-t", "commands", "all").splitlines()

    def cache(self):
        return (self.build_folder / "CMakeCache.txt").read_text()


def only_libpq(folder):
    """CMake flags under which libpq is the only library to be found, and pkg-config is not."""
    root = pathlib.Path(folder, "root")
    (root / "lib").mkdir(parents=True)
    for variable, link, name in (
        ("includedir", "include", "libpq-fe.h"),
        ("includedir", "include", "postgres_ext.h"),
        ("libdir", "lib", "libpq.so"),
    ):
        (root / link).mkdir(exist_ok=True)
        there = run("pkg-config", f"--variable={variable}", "libpq").strip()
        (root / link / name).symlink_to(pathlib.Path(there, name))
    return [
        "-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=ON",
        f"-DCMAKE_FIND_ROOT_PATH={root}",
        "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY",
        "-DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY",
    ]
