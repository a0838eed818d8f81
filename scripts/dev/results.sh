# Part of ./dev: what a test run notes on its way, and the summary with which it ends.
# shellcheck shell=bash

readonly RESULTS=build/results
RECORDING=""
TAIL=""

# From here on the run ends with the summary, also after a failed build or a signal.
record_results() {
  rm -rf "$RESULTS"
  mkdir -p "$RESULTS"
  RECORDING=1
  trap 'summarise $?' EXIT
}

# step <name> <command…>: as run. In a test run, NAME.step says how it ended unless that was well,
# and NAME.log keeps its output. A terminal gets the output directly, with its colours.
step() {
  local path=$RESULTS/$1 code=0
  shift
  [[ -n $RECORDING ]] || { run "$@"; return; }
  echo stopped >"$path.step"
  if [[ -t 1 ]]; then
    run "$@" || code=$?
  else
    : >"$path.log"
    "$@" <&0 >>"$path.log" 2>&1 &
    CHILD=$!
    tail -n +1 -f -s 0.2 --pid "$CHILD" "$path.log" &
    TAIL=$!
    wait "$CHILD" || code=$?
    CHILD=""
    wait "$TAIL" || true
    TAIL=""
  fi
  if [[ $code == 0 ]]; then rm "$path.step"; else echo "$code" >"$path.step"; fi
  return "$code"
}

# summarise <exit code so far>: the last line is "N passed, N failed". Fails when no test ran.
summarise() {
  local code=$1
  stop_started
  [[ -z $TAIL ]] || wait "$TAIL" || true
  say "summary"
  if [[ -x $PYTHON ]]; then
    "$PYTHON" tests/support/summary.py "$RESULTS" "$code" && exit 0
  else
    echo "0 passed, 1 failed"  # The packages could not be installed.
  fi
  exit $((code == 0 ? 1 : code))
}
