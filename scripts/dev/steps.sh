# Part of ./dev: says what happens, and runs steps so that Ctrl-C ends them.
# shellcheck shell=bash

# Some CI systems start us without a standard input; the children get one that is at its end.
{ : <&0; } 2>/dev/null || exec </dev/null

say() {
  if [[ -t 1 ]]; then printf '\n\033[1m== %s\033[0m\n' "$*"; else printf '\n== %s\n' "$*"; fi
}
die() { printf 'dev: %s\n' "$*" >&2; exit 1; }

# Runs a command so that Ctrl-C and SIGTERM end it, and us only after it has cleaned up.
CHILD=""
on_signal() {
  trap '' INT TERM HUP
  if [[ -n $CHILD ]]; then
    printf '\ndev: stopping what was started\n' >&2
    kill -TERM "$CHILD" 2>/dev/null || true
    wait "$CHILD" 2>/dev/null || true
  fi
  exit 130
}
trap on_signal INT TERM HUP

run() {
  "$@" <&0 &
  CHILD=$!
  local code=0
  wait "$CHILD" || code=$?
  CHILD=""
  return "$code"
}

# Runs a silent command with an elapsed-time line; its output is shown only if it fails.
run_quietly() {
  local what=$1 log began=$SECONDS code=0
  shift
  log=$(mktemp)
  "$@" </dev/null >"$log" 2>&1 &
  CHILD=$!
  while kill -0 "$CHILD" 2>/dev/null; do
    if [[ -t 1 ]]; then
      printf '\r   %s … %d s ' "$what" $((SECONDS - began))
    elif (( (SECONDS - began) % 15 == 14 )); then
      printf '   %s … %d s\n' "$what" $((SECONDS - began))
    fi
    sleep 1
  done
  wait "$CHILD" || code=$?
  CHILD=""
  [[ -t 1 ]] && printf '\r\033[K'
  printf '   %s: %s after %d s\n' "$what" "$([[ $code == 0 ]] && echo "done" || echo FAILED)" \
    $((SECONDS - began))
  if [[ $code != 0 ]]; then cat "$log" >&2; fi
  rm -f "$log"
  return "$code"
}

# start <name> <command…>: runs a step beside the following ones, in a process group of its own.
declare -A STARTED=()
start() {
  local name=$1
  shift
  mkdir -p build
  : >"build/$name.log"
  set -m
  (set +m; "$@") </dev/null >>"build/$name.log" 2>&1 &
  STARTED[$name]=$!
  set +m
}

# finish <name>: shows a started step's output, the rest of it as it comes; returns its exit code.
finish() {
  local name=$1 code=0
  run tail -n +1 -f -s 0.2 --pid "${STARTED[$name]}" "build/$name.log"
  wait "${STARTED[$name]}" || code=$?
  unset "STARTED[$name]"
  return "$code"
}

stop_started() {
  local group
  for group in "${STARTED[@]}"; do
    kill -TERM -- "-$group" 2>/dev/null || true
    wait "$group" 2>/dev/null || true
  done
}
trap stop_started EXIT
