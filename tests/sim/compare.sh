#!/usr/bin/env bash
# Shows that a refactoring of the core changed nothing: for each seed the simulator of this tree
# gives the same records, confirmations and phases, in the same order, as that of an older revision.
#
# Usage: tests/sim/compare.sh REVISION [SEEDS]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

revision=$(git rev-parse --short "${1:?usage: tests/sim/compare.sh REVISION [SEEDS]}")
seeds=${2:-10000}
older=build/compare/$revision

if [[ ! -d $older ]]; then
  mkdir -p "$older"
  git archive "$revision" | tar -x -C "$older"
fi
# Older revisions compute the hash and do not print it.
cmp -s tests/sim/sim_main.cc "$older/tests/sim/sim_main.cc" ||
  cp tests/sim/sim_main.cc "$older/tests/sim/"

traces() (
  cd "$1"
  [[ -f build/ci/build.ninja ]] || cmake --preset ci -Wno-dev --log-level=WARNING >&2
  cmake --build build/ci --target sim >&2
  build/ci/tests/sim/sim --seeds "$seeds" --traces | grep '^trace '
)

before=$(traces "$older")
after=$(traces .)
same=$(comm -12 <(sort <<<"$before") <(sort <<<"$after") | wc -l)
echo "$same of $seeds seeds give the same trace as at $revision"
if [[ $same != "$seeds" ]]; then
  diff <(echo "$before") <(echo "$after") | head -n 10
  exit 1
fi
