"""List the proofs, or run some: prove.py [NAME…|all] [--short].

A proof is tests/e2e/<feature>/prove_<name>.py: the first line of its docstring says what it proves,
and prove(short) prints its figures and raises AssertionError when the line does not hold. pytest
collects that function too, and runs the short form.
"""

import argparse
import ast
import glob
import importlib
import os
import sys
import time
import traceback

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))


def paths():
    """{name of a proof: its file, relative to this folder}."""
    return {os.path.basename(path)[len("prove_"):-len(".py")].replace("_", "-"): path
            for path in glob.glob(os.path.join("*", "prove_*.py"), root_dir=HERE)}


def by_feature():
    """{folder: the names of its proofs}, both in alphabetical order."""
    features = {}
    for name, path in sorted(paths().items()):
        features.setdefault(os.path.dirname(path), []).append(name)
    return dict(sorted(features.items()))


def names():
    return [name for group in by_feature().values() for name in group]


def load(name):
    """The module of a proof."""
    return importlib.import_module("e2e." + paths()[name].removesuffix(".py").replace(os.sep, "."))


def description(name):
    """Read, not run: the list needs no package that a proof needs."""
    with open(os.path.join(HERE, paths()[name]), encoding="utf-8") as source:
        return ast.get_docstring(ast.parse(source.read())).splitlines()[0]


def run(name, short):
    """Run one proof; returns whether it holds."""
    began = time.monotonic()
    print(f"\n== proof {name}{' (short form)' if short else ''}: {description(name)}", flush=True)
    try:
        load(name).prove(short)
    except AssertionError as error:
        print(f"-- {name} DOES NOT HOLD: {error}", flush=True)
        return False
    except Exception:
        traceback.print_exc()
        print(f"-- {name} could not be carried out", flush=True)
        return False
    print(f"-- {name} holds ({time.monotonic() - began:.0f} s)", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(prog="./dev prove")
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--short", action="store_true", help="the form that .ci/run runs")
    arguments = parser.parse_args()
    known = names()
    if not arguments.names:
        for feature, group in by_feature().items():
            print(f"\n{feature.replace('_', ' ')}:")
            for name in group:
                print(f"  {name:<24} {description(name)}")
        return 0
    wanted = known if arguments.names == ["all"] else arguments.names
    unknown = [name for name in wanted if name not in known]
    if unknown:
        parser.error(f"no proof \"{unknown[0]}\"; ./dev prove lists them")
    results = [run(name, arguments.short) for name in wanted]
    print(f"\n{sum(results)} passed, {len(results) - sum(results)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
