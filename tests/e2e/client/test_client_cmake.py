"""The C++ client by add_subdirectory and find_package, with nothing of the relay."""

import pytest

from support.packaging.client_project import ClientProject, only_libpq, run
from support.rigs.relay import ROOT

SUBDIRECTORY = f'add_subdirectory("{ROOT}" outrider)'
NO_INBOX = 'if(TARGET Outrider::inbox)\nmessage(FATAL_ERROR "librdkafka was found")\nendif()'


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """Installed as the docs say, from the sources alone."""
    folder = tmp_path_factory.mktemp("installed")
    run("cmake", "-S", f"{ROOT}/packaging/client", "-B", folder / "build")
    run("cmake", "--install", folder / "build", "--prefix", folder / "prefix")
    return folder / "prefix"


def test_a_subdirectory_leaves_its_parent_alone(tmp_path):
    (tmp_path / "vendor").mkdir()
    (tmp_path / "vendor" / "CMakeLists.txt").write_text(SUBDIRECTORY)
    (tmp_path / "reader.cc").write_text(
        "#include <outrider/client/inbox.h>\nint main() { return rd_kafka_version() == 0; }\n"
    )
    project = ClientProject(
        tmp_path,
        "add_subdirectory(vendor)\n"
        "add_executable(reader reader.cc)\n"
        "target_link_libraries(reader PRIVATE Outrider::inbox)\n"
        "add_library(events INTERFACE)\n"
        "target_link_libraries(events INTERFACE Outrider::emit)\n"
        "install(TARGETS events EXPORT shop)\n"
        "install(EXPORT shop DESTINATION cmake)",
    )
    project.configure()
    project.configure()  # Now from the cache.
    project.build()
    run(project.build_folder / "reader")

    commands = project.commands()
    assert len(commands) == 4, "two programs are compiled and linked"
    for command in commands:
        assert not any(flag in command for flag in (" -Wall", "NDEBUG", "++20", "ccache "))
        assert "writer" not in command or "rdkafka" not in command
    cache = project.cache()
    assert "CMAKE_BUILD_TYPE:STRING=\n" in cache and "CMAKE_C_COMPILER:" not in cache
    assert not any(name in cache for name in ("spdlog", "fmt_DIR", "CLI11", "CPACK_BINARY"))
    run("cmake", "--install", project.build_folder, "--prefix", tmp_path / "prefix")
    assert [path.name for path in (tmp_path / "prefix").rglob("*.*")] == ["shop.cmake"]


@pytest.mark.parametrize(
    "how", [SUBDIRECTORY, "find_package(Outrider REQUIRED)"], ids=["source", "installed"]
)
def test_emit_needs_only_libpq(tmp_path, prefix, how):
    project = ClientProject(tmp_path, f"{how}\n{NO_INBOX}")
    told = project.configure(f"-DCMAKE_PREFIX_PATH={prefix};/", *only_libpq(tmp_path))
    assert "Outrider::inbox needs librdkafka" in told
    assert project.build().exists()


def test_a_component_without_its_library_says_what_to_install(tmp_path, prefix):
    project = ClientProject(tmp_path, "find_package(Outrider REQUIRED COMPONENTS inbox)")
    with pytest.raises(AssertionError, match=r"install\s+librdkafka-dev"):
        project.configure(f"-DCMAKE_PREFIX_PATH={prefix};/", *only_libpq(tmp_path))
