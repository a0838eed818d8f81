"""Reads `llvm-cov export -summary-only`, and prints the line coverage of each folder of src/."""

import collections
import json
import sys
from pathlib import Path


def main():
    covered, lines = collections.Counter(), collections.Counter()
    for file in json.load(sys.stdin)["data"][0]["files"]:
        folder = Path(file["filename"]).resolve().relative_to(Path.cwd()).parent
        for row in ("/".join(folder.parts[:2]), "total"):
            covered[row] += file["summary"]["lines"]["covered"]
            lines[row] += file["summary"]["lines"]["count"]
    for row, count in sorted(lines.items()):
        print(f"   {row:<16} {covered[row]:>7,} of {count:>7,} {covered[row] / count:>7.1%}")


if __name__ == "__main__":
    main()
