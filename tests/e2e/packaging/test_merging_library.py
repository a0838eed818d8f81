"""Our addition to librdkafka (packaging/librdkafka), without the relay.

The C programs in librdkafka/ run on the library that the packages carry. With
TEST_LIBRDKAFKA_SANITIZER they take its build with that sanitizer, which `./dev test full` makes.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.downloads import shipped_librdkafka
from support.downloads.fetch import for_a_tool, run
from support.paths import BUILD, CHECKOUT
from support.servers.login_endpoints import loopback_only

SANITIZER = os.environ.get("TEST_LIBRDKAFKA_SANITIZER")
CONDA = BUILD / "conda-env"
FEATURES = """
import ctypes, sys
library, value = ctypes.CDLL(sys.argv[1]), ctypes.create_string_buffer(512)
library.rd_kafka_conf_new.restype = ctypes.c_void_p
conf = ctypes.c_void_p(library.rd_kafka_conf_new())
library.rd_kafka_conf_get(conf, b"builtin.features", value, ctypes.byref(ctypes.c_size_t(512)))
print(value.value.decode())
"""


@pytest.fixture(scope="module")
def folder():
    shipped_librdkafka.merging_environment()
    plain = shipped_librdkafka.folder()
    return BUILD / f"{plain.name}-{SANITIZER}" if SANITIZER else plain


def compiled(name, folder, directory, sanitizers):
    program = directory / name
    run(
        *("cc", "-g1", "-w", Path(__file__).with_name("librdkafka") / f"{name}.c", "-o", program),
        "-ftrivial-auto-var-init=pattern",  # A variable that is read unset then causes a crash.
        *([f"-fsanitize={sanitizers}", "-fno-sanitize-recover=all"] if sanitizers else []),
        *(f"-I{path}" for path in (folder / "source/src", folder / "build/generated/dummy")),
        *("-idirafter", CONDA / "include", "-DHAVE_ATOMICS_32_ATOMIC", "-DHAVE_ATOMICS_64_ATOMIC"),
        *(
            folder / "lib/librdkafka.so.1",
            "-lz",
            f"-Wl,-rpath,{folder}/lib,--allow-shlib-undefined",
        ),
    )
    return program


def output(*command, **options):
    variables = for_a_tool(os.environ)
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=3_000, **{"env": variables, **options}
    )
    assert done.returncode == 0, done.stdout[-8_000:] + done.stderr[-8_000:]
    return done.stdout


@pytest.fixture(scope="module")
def checks(folder, tmp_path_factory):
    return compiled("merge_checks", folder, tmp_path_factory.mktemp("checks"), SANITIZER)


def test_it_has_every_feature_of_the_stock_library(folder):
    ours, stock = (
        set(output(sys.executable, "-c", FEATURES, path / "lib/librdkafka.so.1").strip().split(","))
        for path in (shipped_librdkafka.folder(), CONDA)
    )
    assert ours >= stock >= {"sasl_scram", "sasl_oauthbearer", "sasl_gssapi", "oidc", "zstd"}


def test_it_calls_its_own_thread_functions_wherever_it_stands_in_the_loaders_order(folder):
    imported = output("objdump", "--dynamic-reloc", folder / "lib/librdkafka.so.1")
    assert "pthread_create" in imported
    assert re.findall(r" (?:thrd|mtx|cnd)_\w+", imported) == []


@pytest.mark.parametrize(
    "name", ["hold", "one-batch", "new-leader", "limit", "slow-round", "purge", "all-brokers-down"]
)
def test_rule(checks, name):
    output(checks, name)


# The seed chooses the version of Produce, from 3 to 10, and the codec.
@pytest.mark.parametrize("seed", range(7))
def test_leader_changes_errors_and_disconnects_lose_and_reorder_nothing(checks, seed):
    output(checks, "faults", str(seed))


@pytest.mark.parametrize("rounds", [30_000, pytest.param(3_000_000, marks=pytest.mark.full)])
def test_responses_are_split_as_they_were_written(folder, tmp_path, rounds):
    program = compiled("split_fuzz", folder, tmp_path, SANITIZER or "address")
    counts = [int(count) for count in re.findall(r"\d+", output(program, "1", str(rounds)))]
    # Valid, cut and mutated responses each reached the library's parser, and each the refusal.
    assert len(counts) == 6 and min(counts) > rounds / 100, counts


def test_a_source_that_has_changed_at_an_insertion_is_refused(folder, tmp_path):
    shutil.copytree(folder / "source/src", tmp_path / "src", symlinks=True)
    (tmp_path / "src/rdkafka_conf.h").write_text("")
    script = CHECKOUT / "packaging/librdkafka/add_merging.py"
    done = subprocess.run([script, tmp_path], capture_output=True, text=True)
    assert done.returncode == 1 and "rdkafka_conf.h has" in done.stderr


@pytest.mark.full
@pytest.mark.skipif(os.geteuid() != 0, reason="they look up foreign hosts, and so need a namespace")
def test_the_librarys_own_tests_that_need_no_cluster(folder, tmp_path):
    variables = {**for_a_tool(os.environ), "PATH": f"{CONDA}/bin:{os.environ['PATH']}"}
    configure = ["cmake", "-S", folder / "source", "-B", tmp_path, "-G", "Ninja", "-Wno-dev"]
    configure += [f"-DCMAKE_PREFIX_PATH={CONDA}", "-DRDKAFKA_BUILD_EXAMPLES=OFF"]
    configure += [
        "-DCMAKE_EXE_LINKER_FLAGS=-rdynamic"
    ]  # A test's plugin uses the runner's symbols.
    output(*configure, "-DCMAKE_C_COMPILER=gcc", "-DCMAKE_CXX_COMPILER=g++", env=variables)
    output("cmake", "--build", tmp_path, env=variables)
    shutil.copy(folder / "lib/librdkafka.so.1", tmp_path / "src")
    (tmp_path / "tests/fixtures").symlink_to(folder / "source/tests/fixtures")
    # The runner's switch for shared machines. Its limits on latency need a quiet one.
    variables["CI"] = "true"
    # Test 0144, and a case of 0105 that -Q leaves out, script the answers to several batches of one
    # partition that are in flight together. Merging rules that out. Test 0055 counts requests for
    # metadata, and a timer adds one if it fires in the middle of a slow round.
    for partitions, skipped, options in ((1, "0055", []), (10_000, "0144", ["-Q"])):
        command = ["./test-runner", "-p8", "-l", *options]
        (tmp_path / "tests/test.conf").write_text(f"produce.request.max.partitions={partitions}\n")
        variables["TESTS_SKIP"] = skipped
        with loopback_only():
            report = output(*command, cwd=tmp_path / "tests", env=variables)
        passed = re.findall(r" (\w+) +\| +PASSED", report)
        print(f"{len(passed)} tests passed with up to {partitions} partitions in a request")
        assert len(passed) > 50 and "0000_unittests" in passed
