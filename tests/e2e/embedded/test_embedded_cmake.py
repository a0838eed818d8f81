"""How a project gets Outrider::embedded. No test here compiles the relay."""

import os
import re

import pytest

from support.packaging import embedded_library
from support.packaging.client_project import ClientProject, run
from support.rigs.relay import EXIT_CONFIGURATION, ROOT, binary

SERVICE = """
#include <outrider/embedded.h>

#include <cstdio>

int main() try {
  outrider::EmbeddedRelay relay({"missing.yaml"});
} catch (const outrider::RelayError& error) {
  std::printf("%d", error.exit_code());
}
"""
HOST_WITH_ITS_OWN_TARGETS = f"""
add_library(fmt::fmt INTERFACE IMPORTED GLOBAL)
add_library(spdlog::spdlog INTERFACE IMPORTED GLOBAL)
add_compile_options(-fno-rtti)
set(OUTRIDER_EMBEDDED ON)
add_subdirectory("{ROOT}" outrider)
link_libraries(Outrider::embedded)
"""


def soname():
    return "liboutrider-embedded.so." + re.search(r"\d+\.\d+", run(binary(), "--version"))[0]


def test_pkg_config_finds_an_installation_that_was_moved(tmp_path):
    prefix = tmp_path / "moved"
    run("cp", "-a", embedded_library.installed(), prefix)
    (file,) = prefix.rglob("outrider-embedded.pc")
    environment = os.environ | {"PKG_CONFIG_PATH": str(file.parent)}
    flags = run("pkg-config", "--cflags", "--libs", "outrider-embedded", env=environment).split()
    assert all(str(prefix) in flag for flag in flags if flag.startswith(("-I", "-L")))
    service = tmp_path / "service"
    run("g++", "-std=c++17", "-xc++", "-", "-o", service, *flags, input=SERVICE)
    assert f"[{soname()}]" in run("readelf", "--dynamic", service)
    loader = {"LD_LIBRARY_PATH": str(file.parents[1])}
    assert run(service, env=loader, cwd=tmp_path) == str(EXIT_CONFIGURATION)


@pytest.mark.parametrize("generator", ["Ninja Multi-Config", "Unix Makefiles"])
def test_a_subdirectory_builds_the_library_apart_from_its_host(tmp_path, generator):
    project = ClientProject(tmp_path, HOST_WITH_ITS_OWN_TARGETS)
    flags = ["-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_CXX_FLAGS=-fno-exceptions"]
    flags += [f"-DCMAKE_PREFIX_PATH={tmp_path}/one;{tmp_path}/two"]
    run("cmake", "-G", generator, "-S", tmp_path, "-B", project.build_folder, *flags)
    run("cmake", "--build", project.build_folder, "--target", "outrider_embedded_build-configure")
    assert not re.search("spdlog_DIR|fmt_DIR|CMAKE_C_COMPILER:", project.cache())

    inner = project.build_folder / "outrider/packaging/client/embedded"
    cache = (inner / "CMakeCache.txt").read_text()
    assert "CMAKE_BUILD_TYPE:STRING=Release\n" in cache
    assert f"CMAKE_PREFIX_PATH:STRING={tmp_path}/one;{tmp_path}/two\n" in cache
    assert not re.search("CLI11|OUTRIDER_MIMALLOC:|NATS|RABBITMQ|CPACK_BINARY", cache)
    commands = (inner / "compile_commands.json").read_text()
    assert "private_fmt.cc" in commands
    assert not re.search("-fno-rtti|-fno-exceptions|-Werror|src/commands/", commands)


def test_headers_alone_say_how_to_get_the_library(tmp_path):
    """An install must also work where the library was configured, but never built."""
    build, prefix = tmp_path / "build", tmp_path / "prefix"
    run("cmake", "-GNinja", "-S", ROOT, "-B", build, "-DOUTRIDER_EMBEDDED_ONLY=ON")
    assert "was not built" in run("cmake", "--install", build, "--prefix", prefix)
    assert not list(prefix.rglob("*mbedded*"))
    project = ClientProject(
        tmp_path / "shop", "find_package(Outrider REQUIRED COMPONENTS embedded)"
    )
    with pytest.raises(AssertionError, match="OUTRIDER_EMBEDDED_ONLY=ON"):
        project.configure(f"-DCMAKE_PREFIX_PATH={prefix}")
