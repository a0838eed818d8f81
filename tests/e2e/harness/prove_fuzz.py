"""Ten million executions of each fuzzer, with ASan and UBSan, without a finding.

Each starts from a copy of the committed corpus; the long ones run in shares, one on each core.
There is no short form: ctest replays the corpora each time, and fails on an empty one.
"""

import collections
import concurrent.futures
import os
import re
import shutil
import subprocess
import time

from support import cleanup
from support.proofs import Progress, say
from support.rigs.relay import ROOT

__test__ = False  # It takes hours, so only ./dev prove runs it.

EXECUTIONS = 10_000_000
_TESTS = os.path.join(ROOT, "tests", "fuzz")
_BUILD = os.path.join(ROOT, "build", "fuzz")
# Freed memory of so many runs is kept: an input is a few KB, and a run outlives none of it.
_SANITIZERS = {"ASAN_OPTIONS": "quarantine_size_mb=16:malloc_context_size=3",
               "UBSAN_OPTIONS": "print_stacktrace=1"}
# An input costs with its length: the last share has room for the largest sample, the others do not.
_LENGTHS = {"config": (64, 64, 64, 64, 128, 128, 256, 1024),
            "pgoutput": (512, 512, 512, 5120), "wal2json": (1024, 1024, 1024, 16384),
            "conninfo": (128, 128, 128, 4096), "topic_pattern": (128, 128, 128, 4096)}
# The slow ones, in so many processes with seeds of their own.
_SHARES = {name: len(lengths) for name, lengths in _LENGTHS.items()}


def prove(short):
    if short:
        say("has only a long form")
        return
    targets = _targets()
    folder = os.environ.get("OUTRIDER_FUZZERS") or _build()
    jobs = [(name, share) for name in targets for share in range(_SHARES.get(name, 1))]
    jobs.sort(key=lambda job: -_SHARES.get(job[0], 1))
    executed = collections.Counter()
    pool = concurrent.futures.ThreadPoolExecutor(os.cpu_count())
    try:
        for name, count in pool.map(lambda job: _run(folder, *job), jobs):
            executed[name] += count
    finally:  # A finding is told when it is found, not hours later.
        pool.shutdown(cancel_futures=True)
    for name in targets:
        say(f"{name}: {executed[name]:,} executions, no finding")
        assert executed[name] >= EXECUTIONS, f"{name}: only {executed[name]:,} executions"


def _targets():
    with open(os.path.join(_TESTS, "CMakeLists.txt"), encoding="utf-8") as file:
        names = re.findall(r"^ *outrider_fuzz\((\w+) ", file.read(), flags=re.M)
    folders = sorted(os.listdir(os.path.join(_TESTS, "corpus")))
    assert names and sorted(names) == folders, f"targets {names}, corpora {folders}"
    return names


def _corpus(name):
    return os.path.join(_TESTS, "corpus", name)


def _build():
    """The fuzz preset; returns the folder of the programs."""
    if shutil.which("clang++") is None:
        raise RuntimeError("clang is missing: run ./dev setup clang")
    for command in (["cmake", "--preset", "fuzz", "-Wno-dev", "--log-level=WARNING"],
                    ["cmake", "--build", _BUILD, "--target", "fuzzers"]):
        say("building: " + " ".join(command))
        done = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == 0, done.stdout[-3000:]
    return os.path.join(_BUILD, "tests", "fuzz")


def _run(folder, name, share):
    """(name, executions) of one share."""
    runs = -(-EXECUTIONS // _SHARES.get(name, 1))
    title = f"{name}, share {share + 1}" if name in _SHARES else name
    scratch = cleanup.temporary_directory("outrider-fuzz-")
    corpus = os.path.join(scratch, "corpus")
    shutil.copytree(_corpus(name), corpus)
    os.makedirs(_BUILD, exist_ok=True)
    length = [f"-max_len={_LENGTHS[name][share]}"] if name in _LENGTHS else []
    command = [os.path.join(folder, "fuzz_" + name), f"-runs={runs}", f"-seed={share + 1}",
               "-print_final_stats=1", "-entropic=0", *length,
               f"-artifact_prefix={_BUILD}/{name}-", corpus]
    began, last = time.monotonic(), []
    progress = Progress(f"executions of {title}", runs)
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True, errors="replace", cwd=scratch,
                          env={**os.environ, **_SANITIZERS}) as fuzzer:
        cancel = cleanup.at_exit(fuzzer.kill)
        os.setpriority(os.PRIO_PROCESS, fuzzer.pid, 19)
        for line in fuzzer.stderr:
            last = [*last[-60:], line]
            seen = re.match(r"#(\d+)\s.*exec/s: (\d+)", line)
            if seen:
                done, rate = int(seen.group(1)), int(seen.group(2))
                progress(done, f" ({100 * done / runs:.0f} %, {rate:,} a second)")
        fuzzer.wait()
        cancel()
    shutil.rmtree(scratch, ignore_errors=True)
    text = "".join(last)
    assert fuzzer.returncode == 0, f"{name}: a finding (exit code {fuzzer.returncode})\n{text}"
    found = re.search(r"number_of_executed_units: (\d+)", text)
    executed = int(found.group(1)) if found else 0
    took = time.monotonic() - began
    say(f"{title}: {executed:,} executions in {took:.0f} s ({executed / took:,.0f} a second)")
    return name, executed
