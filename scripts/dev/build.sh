# Part of ./dev: configuring and building a preset.
# shellcheck shell=bash

# Preset test adds the tests to the folder of preset release, so the product is compiled once.
folder_of() { if [[ $1 == test ]]; then echo build/release; else echo "build/$1"; fi; }

# configure <preset>: only when needed (ninja itself sees changed CMake files).
configure() {
  local preset=$1 dir
  dir=$(folder_of "$preset")
  if [[ -f $dir/build.ninja && ! CMakePresets.json -nt $dir/build.ninja ]]; then
    [[ $preset == test && $(<"$dir/CMakeCache.txt") != *OUTRIDER_TESTS:BOOL=ON* ]] || return 0
  fi
  say "configuring preset $preset"
  step "configure-$preset" cmake --preset "$preset" --log-level=WARNING || die "cmake failed"
  touch "$dir/build.ninja"
}

# build <preset> [target…]
build() {
  local preset=$1 targets=() PATH=$PATH
  shift
  [[ $# -gt 0 ]] && targets=(--target "$@")
  if [[ $preset == conda* ]]; then
    need_conda
    PATH=$CONDA_ENV/bin:$PATH
  fi
  configure "$preset"
  say "building preset $preset"
  step "build-$preset${1:+-$1}" cmake --build "$(folder_of "$preset")" "${targets[@]}" ||
    die "the build failed"
}

# build [PRESET [TARGET…]]
command_build() {
  local preset=${1:-$(uses_apt && echo release || echo conda)}
  case $preset in
    conda*) ;;
    # The folder may have the tests too.
    release) setup build; [[ $# -gt 1 ]] || set -- release outrider ;;
    ship*) setup build ;;
    clang | fuzz) setup clang ;;
    *) setup test ;;
  esac
  build "$preset" "${@:2}"
}
