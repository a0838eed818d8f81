# Part of ./dev: `test`, and `check`, which is what CI runs.
# shellcheck shell=bash

# A worker with the tests of CI and its servers keeps a good quarter of a core busy.
readonly CI_WORKERS_PER_CORE=4

# test_alone <pytest argument…>: the tests whose time limits hold only while no other test runs.
test_alone() { python_tests alone tests/e2e "$@"; }

# The contributor's suite; tests/support/suites.py selects its end-to-end tests. Downloads run
# beside the compiler.
test_suite() {
  # shellcheck disable=SC2086  # A list of words.
  setup_first test $PACKAGES_BUILD_TESTS python3
  start fetch fetch_brokers
  build "$PRESET" suite
  finish fetch || exit 1
  ctest_run "$PRESET" suite -L "^($SUITE_LABELS)\$"
  python_tests suite -n "$(test_workers $CI_WORKERS_PER_CORE)" \
    tests/e2e -m "suite and not full and not spare"
}

unchanged_parts() { env PYTHONPATH=tests "$PYTHON" -m support.unchanged; }

# What CI runs. As a part of the full test it also runs the spare tests, and those whose inputs have
# not changed. Builds and lint end before any test begins, so that they make none miss a time limit.
test_ci() {
  local marks="not full" has_mutants=true ctest_options=() ignored=() part
  # shellcheck disable=SC2086  # A list of words.
  setup_first lint $PACKAGES_BUILD_TESTS python3
  start fetch fetch_test_tools
  build "$PRESET"
  finish fetch || exit 1
  if [[ -z $PART ]]; then
    marks+=" and not spare"
    for part in $(unchanged_parts); do
      echo "   left out, because its inputs have not changed: $part"
      if [[ $part == mutants ]]; then has_mutants=false; else ignored+=("--ignore=$part"); fi
    done
  fi
  if $has_mutants; then build "$PRESET" simulators; else ctest_options=(-LE '^mutant$'); fi
  lint_new lint || FAILED=1
  ctest_run "$PRESET" all "${ctest_options[@]}"
  if has_conda; then test_merging_sink "$PRESET"; fi
  python_tests ci -n "$(test_workers $CI_WORKERS_PER_CORE)" "${ignored[@]}" \
    tests/e2e -m "$marks and not alone"
  test_alone "${ignored[@]}" -m "$marks and alone"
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
    all) test_suite ;;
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

command_check() {
  PRESET=ci
  record_results
  test_ci
  exit "$FAILED"
}
