# Part of ./dev: `package`, which makes the files of a release.
# shellcheck shell=bash

# Whether this run builds the library for outrider-dev. A service shares libpq, OpenSSL and
# librdkafka with it, so it needs the distribution's own packages, even beside a portable program.
# shellcheck disable=SC2086  # A list of words.
builds_library() {
  [[ -z ${OUTRIDER_BIN:-} && ! -v OUTRIDER_LIBRARY ]] && uses_apt &&
    { may_install || [[ -z $(missing_packages $PACKAGES_BUILD) ]]; }
}

# build_hardened <preset> <target> <its file in the preset's folder>
build_hardened() {
  # Always configured: the version is git's of now.
  say "configuring preset $1"
  run cmake --preset "$1" -Wno-dev --log-level=WARNING || die "cmake failed"
  build "$1" "$2"
  run packaging/hardening.py "build/$1/$3" || die "$3 is not hardened"
}

# package [FOLDER]: the release, of the portable build. Without micromamba and conda it is of a build
# with this system's libraries. OUTRIDER_BIN and OUTRIDER_LIBRARY name files that are built already;
# an empty OUTRIDER_LIBRARY leaves the library out.
# shellcheck disable=SC2086  # Lists of words.
command_package() {
  local preset=conda-ship library=${OUTRIDER_LIBRARY:-} program origin librdkafka=""
  if uses_apt; then need "the packages" $PACKAGES_PACKAGE; fi
  if uses_apt && ! has_conda; then preset=ship; setup build; fi
  # Before conda's programs are on the PATH.
  if builds_library; then
    setup build
    build_hardened ship-embedded outrider_embedded lib/liboutrider-embedded.so
    library=build/ship-embedded/lib/liboutrider-embedded.so
  fi
  if [[ $preset == conda-ship && -z ${OUTRIDER_BIN:-} ]] || ! uses_apt; then
    need_conda
    PATH=$CONDA_ENV/bin:$PATH
  fi
  [[ -n ${OUTRIDER_BIN:-} ]] || build_hardened "$preset" outrider src/app/outrider
  program=${OUTRIDER_BIN:-build/$preset/src/app/outrider}
  origin=$(python3 packaging/origins.py "$program") || die "packaging failed"
  if [[ $origin == conda-forge ]]; then
    need_librdkafka
    librdkafka=$SHIPPED_LIBRDKAFKA
  fi
  say "packaging"
  run env SHIPPED_LIBRDKAFKA="$librdkafka" packaging/release-files.sh "$program" \
    "${1:-build/package}" "$library" || die "packaging failed"
}
