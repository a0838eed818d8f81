# Part of ./dev: `package`, which makes the files of a release.
# shellcheck shell=bash

# package [FOLDER]: the release, of the portable build. Without micromamba and conda it is of a build
# with this system's libraries.
# shellcheck disable=SC2086  # Lists of words.
command_package() {
  local preset=conda-ship
  if uses_apt; then need "the packages" $PACKAGES_PACKAGE; fi
  if uses_apt && ! has_conda; then preset=ship; setup build; fi
  if [[ $preset == conda-ship && -z ${OUTRIDER_BIN:-} ]] || ! uses_apt; then
    need_conda
    PATH=$CONDA_ENV/bin:$PATH
  fi
  if [[ -z ${OUTRIDER_BIN:-} ]]; then
    # Always configured: the version is git's of now.
    say "configuring preset $preset"
    run cmake --preset "$preset" -Wno-dev --log-level=WARNING || die "cmake failed"
    build "$preset" outrider
    run packaging/hardening.py "build/$preset/src/app/outrider" || die "the binary is not hardened"
  fi
  say "packaging"
  run packaging/release-files.sh "${OUTRIDER_BIN:-build/$preset/src/app/outrider}" \
    "${1:-build/package}" || die "packaging failed"
}
