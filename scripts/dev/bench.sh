# Part of ./dev: `bench`.
# shellcheck shell=bash

# instructions [REVISION]: instructions a row of the hot path's pieces, beside those of an older
# state (by default where this branch left origin/main, or the commit before). Advisory.
instructions() {
  local revision=${1:-} before=$PWD/build/before
  # shellcheck disable=SC2086
  need "counting instructions" $PACKAGES_BUILD $PACKAGES_MICRO git valgrind
  if [[ -z $revision ]]; then
    revision=$(git merge-base HEAD origin/main 2>/dev/null || git rev-parse HEAD)
    [[ $revision != "$(git rev-parse HEAD)" ]] || revision=HEAD~1
  fi
  rm -rf "$before"
  git worktree prune
  run git worktree add --quiet --detach "$before" "$revision" || die "no such revision: $revision"
  # The same benchmarks over the older code.
  rm -rf "$before/tests/bench"
  cp -r tests/bench "$before/tests/bench"
  build release micro
  (cd "$before" && run cmake --preset release -Wno-dev --log-level=WARNING &&
    run cmake --build build/release --target micro) || die "$revision could not be built"
  run "$PYTHON" tests/bench/instructions.py "$before/build/release/tests/bench/micro" \
    build/release/tests/bench/micro
  git worktree remove --force "$before"
}

# bench_part <sinks|receipts|recovery|commands|embedded> [OPTION…]
bench_part() {
  local programs=sink_limits
  [[ $1 != embedded ]] || programs=embedded_service
  setup test
  download kafka
  if [[ -z ${OUTRIDER_BIN:-} && " $* " != *" --help "* ]]; then
    build release outrider "$programs"
    export OUTRIDER_BIN=$PWD/build/release/src/app/outrider
  fi
  run env PYTHONPATH=tests "$PYTHON" -m "bench.$1" "${@:2}"
}

# share_shipped_librdkafka: the relays that were built here load the packages' librdkafka, so that
# the guard covers what ships. A binary that the user has named finds its own.
share_shipped_librdkafka() {
  [[ -z ${OUTRIDER_BIN:-} || -z ${RELEASED_BIN:-} ]] || return 0
  if ! has_conda; then
    say "the packages' librdkafka needs micromamba or conda, so the system's is measured"
    return 0
  fi
  need_librdkafka
  [[ -n ${OUTRIDER_BIN:-} ]] || export BENCH_LIBRARIES=$SHIPPED_LIBRDKAFKA/lib
  [[ -n ${RELEASED_BIN:-} ]] || export BENCH_RELEASED_LIBRARIES=$SHIPPED_LIBRDKAFKA/lib
}

# bench [quick|targets|figures|full|list|report|docs] [OPTION…], and micro: the hot path's pieces alone.
command_bench() {
  if [[ ${1:-} == micro ]]; then
    # shellcheck disable=SC2086
    need "the micro-benchmarks" $PACKAGES_BUILD $PACKAGES_MICRO
    # Always configured: the library may have come since.
    run cmake --preset release -Wno-dev --log-level=WARNING || die "cmake failed"
    build release micro
    run build/release/tests/bench/micro "${@:2}"
    return
  fi
  if [[ ${1:-} =~ ^(sinks|receipts|recovery|commands|embedded)$ ]]; then bench_part "$@"; return; fi
  if [[ ${1:-} == client ]]; then  # It needs no relay.
    setup test
    download kafka
    run env PYTHONPATH=tests "$PYTHON" -m bench.client "${@:2}"
    return
  fi
  if [[ ${1:-} == instructions ]]; then instructions "${@:2}"; return; fi
  if [[ " $* " == *" --help "* || " $* " == *" -h "* || " list report docs " == *" ${1:-none} "* ]]
  then
    need "the benchmark" python3 python3-psycopg2 python3-confluent-kafka
    exec env PYTHONPATH=tests "$PYTHON" -m bench "$@"
  fi
  setup bench
  download kafka
  [[ -n ${OUTRIDER_BIN:-} ]] || build release outrider
  build release bench_programs
  [[ -n ${RELEASED_BIN:-} ]] || released --optimised
  share_shipped_librdkafka
  local code=0
  export OUTRIDER_BIN=${OUTRIDER_BIN:-$PWD/build/release/src/app/outrider}
  run env PYTHONPATH=tests "$PYTHON" -m bench "$@" || code=$?
  if (($# < 2)) && [[ ${1:-} != targets ]]; then bench_part recovery || code=$?; fi
  return "$code"
}
