"""docs/examples/order-service, built outside the checkout as its README says."""

import pathlib
import shutil

from support import cleanup
from support.packaging.client_project import run
from support.rigs.relay import ROOT, binary, environment

SOURCE = pathlib.Path(ROOT, "docs", "examples", "order-service")
SCHEMA = (SOURCE / "schema.sql").read_text()


def installed_headers():
    """Installs the client, and returns the CMake flag that finds it."""
    folder = cleanup.temporary_directory("outrider-headers-")
    run("cmake", "-S", f"{ROOT}/packaging/client", "-B", f"{folder}/build")
    run("cmake", "--install", f"{folder}/build", "--prefix", f"{folder}/prefix")
    return f"-DCMAKE_PREFIX_PATH={folder}/prefix"


def build(*flags, source=SOURCE, targets=("all",)):
    """Returns the folder with the programs."""
    copy = pathlib.Path(cleanup.temporary_directory("outrider-example-"), "shop")
    shutil.copytree(source, copy)
    strict = "-DCMAKE_CXX_FLAGS=-Wall -Wextra -Werror"
    run("cmake", "-GNinja", "-S", copy, "-B", copy / "build", strict, *flags)
    run("cmake", "--build", copy / "build", "--target", *targets)
    return copy / "build"


def run_its_tests(programs, cluster, database):
    cluster.psql(SCHEMA, database)
    run(
        *(binary(), "init", "--dsn", cluster.dsn(database), "--only", "outbox_table,emit,inbox"),
        *("--payload-type", "bytea"),
        "--apply",
        env=environment(),
    )
    assert run(programs / "service_test", cluster.dsn(database)) == "all tests passed\n"
