"""Instructions a row, of each micro-benchmark and each build of them that is given.

Usage: instructions.py BEFORE NOW. valgrind counts, so the machine may be busy. Two runs of different
lengths are subtracted, so that what a program does once is not in it.
"""

import os
import re
import subprocess
import sys
import tempfile

ROWS = (1_000, 3_000)


def names(program):
    done = subprocess.run([program, "--benchmark_list_tests"], capture_output=True, text=True,
                          check=True)
    # "pgoutput_row/iterations:1000" where the number of rows is given.
    return [line.partition("/")[0] for line in done.stdout.split()]


def counted(program, name, rows):
    """Instructions of a whole run."""
    with tempfile.NamedTemporaryFile(prefix="outrider-callgrind-") as out:
        done = subprocess.run(
            ["valgrind", "--tool=callgrind", f"--callgrind-out-file={out.name}", program,
             f"--benchmark_filter=^{name}(/|$)"],
            env={**os.environ, "BENCH_ROWS": str(rows)}, capture_output=True, text=True, check=True)
    return int(re.search(r"Collected : (\d+)", done.stderr).group(1))


def main(before, now):
    print(f"{'instructions a row':<28} {'before':>10} {'now':>10}")
    for name in names(now):
        few, many = ROWS
        old, new = ((counted(program, name, many) - counted(program, name, few)) / (many - few)
                    for program in (before, now))
        print(f"{name:<28} {old:>10,.0f} {new:>10,.0f}  {new / old - 1:+.1%}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
