# Part of ./dev: `lint` and `format`.
# shellcheck shell=bash

# lint_program <argument…>: tests/lint, which fetches ruff and mypy into build/lint on first use.
lint_program() { run env PYTHONPATH=tests "$PYTHON" -m lint "$@"; }

# lint_new <name> [--deep]: a step of a test run. The packages are installed and preset ci is
# configured.
lint_new() {
  local name=pytest-$1 once=()
  [[ -z $PART ]] || once=("${REMEMBERED[@]}" once "$PART/$name")
  say "lint of the new files"
  step "$name" "${once[@]}" env PYTHONPATH=tests "$PYTHON" -m lint --junit "$RESULTS/$name.xml" \
    "${@:2}"
}

# lint [--all|--deep] [FILE…]: the files that are new since the first release, or the given ones.
command_lint() {
  setup lint
  configure ci
  say "lint"
  lint_program "$@" || FAILED=1
  [[ $FAILED == 0 ]] || die "lint did not pass; see above"
  echo "no findings"
}

# format [--check] [FILE…]: the C++ and Python among the same files.
command_format() {
  local mode="write"
  if [[ ${1:-} == --check ]]; then mode="check"; shift; fi
  need "formatting" git clang-format python3-venv
  lint_program --format "$mode" "$@"
}
