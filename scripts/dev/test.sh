# Part of ./dev: `test` and `check`, which together are what CI runs.
# shellcheck shell=bash

# A worker with the tests of CI and its servers keeps a good quarter of a core busy.
readonly CI_WORKERS_PER_CORE=4

# The tests whose time limits hold only while no other test runs.
test_alone() { python_tests alone tests/e2e -m "alone and not full"; }

fetch_for_test_and_check() {
  fetch_brokers
  fetch_test_tools
}

# test_suite [--before-check]: the contributor's suite; tests/support/suites.py selects its
# end-to-end tests. Downloads run beside the compiler. The tests leave half of the processor idle,
# so with that option the programs of test_the_rest are built meanwhile.
test_suite() {
  local before_check=false fetch=fetch_brokers
  if [[ ${1:-} == --before-check ]]; then before_check=true fetch=fetch_for_test_and_check; fi
  # shellcheck disable=SC2086  # A list of words.
  setup_first test $PACKAGES_BUILD_TESTS python3
  start fetch "$fetch"
  build "$PRESET" suite
  finish fetch || exit 1
  if $before_check; then start programs when_idle build "$PRESET"; fi
  ctest_run "$PRESET" suite -L "^($SUITE_LABELS)\$"
  python_tests suite -n "$(test_workers $CI_WORKERS_PER_CORE)" tests/e2e -m "suite and not full"
  if $before_check; then finish programs || FAILED=1; fi
}

# All that test_suite leaves out of CI. Lint uses the processor while tests wait for servers.
test_the_rest() {
  # shellcheck disable=SC2086  # A list of words.
  setup_first lint $PACKAGES_BUILD_TESTS python3
  start fetch fetch_test_tools
  build "$PRESET"
  finish fetch || exit 1
  start lint when_idle lint_new lint
  ctest_run "$PRESET" rest -LE "^($SUITE_LABELS)\$"
  python_tests rest -n "$(test_workers $CI_WORKERS_PER_CORE)" \
    tests/e2e -m "not suite and not full and not alone"
  finish lint || FAILED=1
  test_alone
}

# conda-forge has no wal2json, pg_repack or browser, which many end-to-end tests need.
test_in_conda() {
  need_conda
  need_conda_test_tools
  PYTHON=$CONDA_TEST_ENV/bin/python
  export PATH=$CONDA_ENV/bin:$CONDA_TEST_ENV/bin:$PATH JAVA_HOME=$CONDA_TEST_ENV/lib/jvm
  export OUTRIDER_PG_BIN=$CONDA_ENV/bin OUTRIDER_BIN=$PWD/build/conda-debug/src/app/outrider
  build conda-debug
  case $1 in
    all) ctest_run conda-debug all ;;
    quick) ctest_labels conda-debug 'unit|tidy|sim' ;;
    unit) ctest_labels conda-debug 'unit|tidy'; return ;;
    *) ctest_labels conda-debug "$1"; return ;;
  esac
  download kafka
  python_tests smoke tests/e2e -m smoke -k "not wal2json"
  echo "Of the end-to-end tests only the smoke tests ran: the others need Debian's packages."
}

command_test() {
  local kind=${1:-all}
  [[ $# -gt 0 ]] && shift
  record_results
  if ! uses_apt && [[ $kind =~ ^(all|quick|unit|sim|fault)$ ]]; then
    test_in_conda "$kind"
    exit "$FAILED"
  fi
  case $kind in
    all) test_suite "$@" ;;
    quick)
      setup test
      build "$PRESET" suite
      ctest_labels "$PRESET" 'unit|tidy|sim'
      download kafka
      python_tests smoke tests/e2e -m smoke
      ;;
    unit) setup test; build "$PRESET" suite; ctest_labels "$PRESET" 'unit|tidy' ;;
    sim) setup test; build "$PRESET" simulators; ctest_labels "$PRESET" 'sim|mutant' ;;
    fault) setup test; build "$PRESET" suite; ctest_labels "$PRESET" fault ;;
    e2e | integration)
      setup lint; build "$PRESET" outrider bench_programs crash_driver embedding_services
      download kafka postgres; browser
      python_tests e2e -m "not full" "${@:-tests/e2e}"
      ;;
    shipped) fetch_test_tools; build "$PRESET"; test_shipped_librdkafka ;;
    asan) setup test; build asan; ctest_run asan all ;;
    clang) setup clang; build clang; ctest_run clang all ;;
    fuzz) setup clang; fuzz_all "${1:-60}" ;;
    full) test_full "$@" ;;
    *) die "test knows quick, unit, sim, fault, e2e, shipped, asan, fuzz, clang and full" ;;
  esac
  exit "$FAILED"
}

# check [--after CODE]: with that option, the summary includes a `./dev test` that ended so.
command_check() {
  PRESET=ci
  if [[ ${1:-} == --after ]]; then
    [[ ${2:-} == 0 ]] || FAILED=1
    record_results --add
  else
    record_results
  fi
  test_the_rest
  exit "$FAILED"
}
