# Part of ./dev: `prove` and `audit`.
# shellcheck shell=bash

command_prove() {
  # A list needs no package but python; a proof needs the release binary and the test broker.
  if [[ $# == 0 ]]; then
    need "the list of proofs" python3
    exec "$PYTHON" tests/e2e/prove.py
  fi
  setup test
  download kafka
  if [[ " $* " == *" install "* || " $* " == *" all "* ]]; then browser; fi
  if [[ " $* " =~ " "(patroni|all)" " ]]; then need "Patroni" python3-venv; fi
  if [[ " $* " != *" --short "* && " $* " =~ " "(clean-root|install|portable|ship-files|all)" " ]]; then
    need "a clean Debian root" debootstrap
  fi
  # The proof of the release makes a build of its own.
  if [[ -z ${OUTRIDER_BIN:-} && $* != portable && $* != "portable --short" ]]; then
    build release outrider
    if [[ " $* " =~ " "(deployment|all)" " ]]; then build release scripted_service; fi
    export OUTRIDER_BIN=$PWD/build/release/src/app/outrider
  fi
  if [[ " $* " == *" drain "* || " $* " == *" all "* ]]; then build release bench_programs; fi
  if [[ " $* " =~ " "(parcel-service|all)" " && " $* " == *" --short "* ]]; then
    build release outrider_embedded
  fi
  if [[ " $* " == *" simulator "* || " $* " == *" all "* ]]; then build "$PRESET" simulators; fi
  run "$PYTHON" tests/e2e/prove.py "$@"
}

# audit [OPTION…]: exit code 0 holds, 1 does not hold, 2 could not be carried out.
command_audit() {
  if [[ " $* " == *" --help "* || " $* " == *" -h "* ]]; then
    need "the audit" python3 python3-psycopg2 python3-confluent-kafka
    exec env PYTHONPATH=tests "$PYTHON" -m audit "$@"
  fi
  setup test
  [[ " $* " == *" --sink"* ]] || download kafka
  if [[ -z ${OUTRIDER_BIN:-} && " $* " != *" --binary"* && " $* " != *" --relay-command"* &&
        " $* " != *" --report"* ]]; then
    build release outrider
    export OUTRIDER_BIN=$PWD/build/release/src/app/outrider
  fi
  run env PYTHONPATH=tests "$PYTHON" -m audit "$@"
}
