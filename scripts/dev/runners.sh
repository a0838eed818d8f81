# Part of ./dev: how ctest and pytest are run. A failure sets FAILED, and the run goes on.
# shellcheck shell=bash
# shellcheck disable=SC2034  # Other parts read FAILED and PRESET.

FAILED=0
PRESET=${DEV_PRESET:-test}
# ctest's labels of the programs in CMake's target `suite`.
readonly SUITE_LABELS='unit|tidy|sim|fault'

# The part of `test full` that is running. Only then are passes remembered.
PART=""
readonly REMEMBERED=(env PYTHONPATH="$PWD/tests" "$PYTHON" -m support.remembered)

# ctest_step <name> <ctest argument…>: output goes through the terminal as it comes. This timeout
# sets no limit, but passes a signal on to the tests, which ctest does not.
ctest_step() {
  local name=ctest-$1 ctest=(ctest)
  [[ -z $PART ]] || ctest=("${REMEMBERED[@]}" ctest "$PART/$name")
  step "$name" timeout 0 "${ctest[@]}" "${@:2}" \
    --output-on-failure --test-output-size-passed 1000000 --test-output-size-failed 1000000 \
    --no-tests=error --output-junit "$PWD/$RESULTS/$name.xml" || FAILED=1
}

# ctest_run <preset> <name> [ctest argument…]: seven of the jobs are for the fault tests, which
# mostly wait.
ctest_run() {
  say "ctest, preset $1: $2"
  ctest_step "$1-$2" --test-dir "$(folder_of "$1")" "${@:3}" -j $(($(nproc) + 7))
}

# ctest_labels <preset> <label regex>
ctest_labels() { ctest_run "$1" "${2//|/-}" -L "^($2)\$"; }

# queue_program <test's name> <path from the top folder> <argument…>: a test for run_queued.
QUEUED=()
queue_program() {
  QUEUED+=("add_test($1 $(printf '[[%s]] ' "$PWD/$2" "${@:3}"))"
    "set_tests_properties($1 PROPERTIES WORKING_DIRECTORY [[$PWD]])")
}

# run_queued <name>: has ctest run the queued programs, one on each core.
run_queued() {
  local folder=build/queued/$1
  mkdir -p "$folder"
  printf '%s\n' "${QUEUED[@]}" >"$folder/CTestTestfile.cmake"
  QUEUED=()
  ctest_step "$1" --test-dir "$folder" -j "$(nproc)" --test-output-truncation head
}

# python_tests <name> <pytest argument…>: a run that hangs is ended, its servers with it.
python_tests() {
  local name=$1 built pytest=("$PYTHON" -m pytest)
  built=$PWD/$(folder_of "$PRESET")/src/app/outrider
  shift
  [[ -z $PART ]] || pytest=(env PYTHONPATH="$PWD/tests" "${pytest[@]}"
    -p support.remembered.plugin --remember="$PART/pytest-$name")
  say "pytest: $name"
  step "pytest-$name" env OUTRIDER_BIN="${OUTRIDER_BIN:-$built}" \
    timeout --kill-after=60 "${TEST_TIMEOUT:-4200}" "${pytest[@]}" \
    -c tests/pytest.ini --durations=10 --junitxml "$RESULTS/pytest-$name.xml" \
    -o junit_logging=system-out "$@" || FAILED=1
}

# test_workers [PER_CORE]: each worker runs servers of its own, and most tests wait more than they
# compute. The long ones compute more, and have two workers a core.
# shellcheck disable=SC2120  # Other parts pass the argument.
test_workers() {
  local per_core=${1:-2} cores
  cores=$(nproc)
  echo "${TEST_WORKERS:-$((per_core * (cores < 4 ? cores : 4)))}"
}

# tests_then_alone <name> <folder…> -m <marks>: in parallel, and then those marked `alone`.
tests_then_alone() {
  local folders=("${@:2:$#-3}") marks=${*: -1}
  python_tests "$1" -n "$(test_workers)" "${folders[@]}" -m "${marks:+$marks and }not alone"
  python_tests "$1-alone" "${folders[@]}" -m "${marks:+$marks and }alone"
}
