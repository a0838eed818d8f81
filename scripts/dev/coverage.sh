# Part of ./dev: `coverage`, which tells the lines of src/ that tests have run.
# shellcheck shell=bash
# shellcheck disable=SC2034  # The runners read PRESET.
#
# Tests kill most relays, and `run` ends by _Exit, so counters that are written at exit, as gcov's
# are, would be lost. The preset `coverage` has clang keep them in a mapped file.

readonly COVERAGE=build/coverage

# coverage_report <program…>: a table by folder on the terminal, and every line in HTML.
coverage_report() {
  local data=$COVERAGE/merged.profdata programs=("$1") program
  for program in "${@:2}"; do programs+=(-object "$program"); done
  run llvm-profdata merge -sparse -o "$data" "$COVERAGE"/profiles/*.profraw ||
    die "no program has left a profile"
  run llvm-cov show -instr-profile "$data" -format=html -output-dir="$COVERAGE/html" \
    "${programs[@]}" src || die "llvm-cov failed"
  say "lines that were run; each is shown in $COVERAGE/html/index.html"
  llvm-cov export -instr-profile "$data" -summary-only "${programs[@]}" src |
    "$PYTHON" tests/support/coverage_table.py
}

# coverage [unit | PYTEST ARGUMENT…]: of the tests of `./dev test`, of the unit tests, or of the
# chosen end-to-end tests.
command_coverage() {
  local programs=("$COVERAGE/src/app/outrider") OUTRIDER_BIN=""
  PRESET=coverage
  record_results
  setup clang
  rm -rf "$COVERAGE/profiles" "$COVERAGE/html"
  case ${1:-} in
    "") test_suite ;;
    unit) build coverage suite; ctest_labels coverage unit ;;
    *)
      download kafka
      build coverage outrider
      python_tests coverage -m "not full" "$@"
      ;;
  esac
  if [[ ${1:-unit} == unit ]]; then
    mapfile -t -O 1 programs < <(find "$COVERAGE/tests" -name CMakeFiles -prune -o \
      -type f -executable -print)
  fi
  coverage_report "${programs[@]}"
  exit "$FAILED"
}
