# Shared by the scripts of this folder: the files that every format is made of, and the .deb.
# shellcheck shell=bash
set -euo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
export PYTHONDONTWRITEBYTECODE=1

die() { printf '%s: %s\n' "$(basename "$0")" "$*" >&2; exit 1; }

# quietly <command…>: its output is shown only if it fails.
quietly() {
  "$@" >"$WORK/log" 2>&1 || { cat "$WORK/log" >&2; die "$1 failed"; }
}

# prepare <binary> <output folder> [<library>]: sets OUTPUT, VERSION, KIND (portable or system) and
# WORK, which holds the binary with its libraries, SBOM and notices (bundle/), Outrider::embedded
# with its own (library/), and their install rules (build/).
# Times are those of the last commit, or SOURCE_DATE_EPOCH, so the same binary gives the same bytes.
prepare() {
  [[ -x $1 ]] || die "there is no binary \"$1\"; build it first"
  [[ -z ${3:-} || -f $3 ]] || die "there is no library \"$3\"; build it first"
  mkdir -p "$2"
  OUTPUT=$(cd "$2" && pwd)
  WORK=$(mktemp -d)
  trap 'rm -rf "$WORK"' EXIT
  SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$ROOT" log -1 --format=%ct 2>/dev/null ||
    stat -c %Y "$1")}
  export SOURCE_DATE_EPOCH
  # A folder of a package has the rights that the umask leaves it.
  umask 022
  local program=$WORK/bundle/bin/outrider library=""
  KIND=$("$ROOT/packaging/bundle.py" "$1" "$WORK/bundle")
  quietly "$program" --version
  VERSION=$(sed -n '1s/^outrider //p' "$WORK/log")
  quietly "$ROOT/packaging/sbom.py" "$1" "$VERSION" "$WORK/bundle" "$program"
  if [[ -n ${3:-} ]]; then
    library=$("$ROOT/packaging/library.py" "$3" "$WORK/library")
    quietly "$ROOT/packaging/sbom.py" "$3" "$VERSION" "$WORK/library" "$library"
  fi
  # CMake wants a build tool even where nothing is built, and the conda environment has no make.
  if command -v ninja >/dev/null; then export CMAKE_GENERATOR=Ninja; fi
  quietly cmake -S "$ROOT/packaging" -B "$WORK/build" -DCMAKE_INSTALL_PREFIX=/usr \
    -DOUTRIDER_PROGRAM="$program" -DOUTRIDER_BUNDLE="$WORK/bundle" -DOUTRIDER_BUNDLE_KIND="$KIND" \
    -DOUTRIDER_LIBRARY="$library"
}

# Prints the paths, the relay's last.
make_deb() {
  local package
  quietly cpack --config "$WORK/build/CPackConfig.cmake" -B "$WORK/deb"
  for package in "$WORK"/deb/outrider-dev_*.deb "$WORK"/deb/outrider_*.deb; do
    cp "$package" "$OUTPUT/"
    echo "$OUTPUT/$(basename "$package")"
  done
}
