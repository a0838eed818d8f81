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

# timed <name> <command…>: notes its wall and CPU seconds in the file `times`. It has to be
# started as a subshell, so that the CPU time of that shell's children is the command's alone.
timed() {
  local began=$SECONDS child code=0 stat
  trap 'kill -TERM $!; wait $!; exit 130' TERM HUP
  "${@:2}" <&0 &
  child=$!
  wait "$child" || code=$?
  read -r -a stat <"/proc/$BASHPID/stat"
  echo "$1 $((SECONDS - began)) $(((stat[15] + stat[16]) / 100))" >>"$RESULTS/times"
  return "$code"
}

# step <name> <command…>: as run. In a test run, NAME.step says how it ended unless that was well,
# and NAME.log keeps its output. A terminal gets the output directly, with its colours.
step() {
  local path=$RESULTS/$1 code=0
  [[ -n $RECORDING ]] || { run "${@:2}"; return; }
  echo stopped >"$path.step"
  if [[ -t 1 ]]; then
    run timed "$@" || code=$?
  else
    : >"$path.log"
    timed "$@" <&0 >>"$path.log" 2>&1 &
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

# test_step <name> <command…>: a step that is a test in itself and writes no JUnit file.
test_step() {
  step "$@" || return
  [[ -z $RECORDING ]] || : >"$RESULTS/$1.passed"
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
