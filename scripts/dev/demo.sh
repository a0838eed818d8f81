# Part of ./dev: `demo`.
# shellcheck shell=bash

command_demo() {
  if ! uses_apt; then
    need_conda
    [[ -n ${OUTRIDER_BIN:-} ]] || build conda outrider
    PATH=$CONDA_ENV/bin:$PATH exec "${OUTRIDER_BIN:-build/conda/src/app/outrider}" demo "$@"
  fi
  # The tests bring the binary they have built.
  if [[ -n ${OUTRIDER_BIN:-} ]]; then
    setup demo
  else
    # shellcheck disable=SC2086  # A list of words.
    setup_first demo $PACKAGES_BUILD
    start packages setup demo
    build release outrider
    finish packages || exit 1
  fi
  exec "${OUTRIDER_BIN:-build/release/src/app/outrider}" demo "$@"
}
