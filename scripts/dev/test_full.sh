# Part of ./dev: `test full` and its parts, which remember what has passed.
# shellcheck shell=bash
# shellcheck disable=SC2034  # Other parts read FAILED and PRESET.

readonly FULL_PARTS="ci long deep-lint shipped postgres rabbitmq nats simulator asan tsan clang fuzz"

# fuzz_all <seconds>: every target for that long; what is new stays in build/fuzz/corpus.
fuzz_all() {
  local target name
  build fuzz fuzzers
  for target in build/fuzz/tests/fuzz/fuzz_*; do
    [[ -f $target && -x $target ]] || continue
    name=${target##*/fuzz_}
    mkdir -p "build/fuzz/corpus/$name"
    queue_program "fuzz_$name" "$target" -max_total_time="$1" -print_final_stats=1 -verbosity=1 \
      -artifact_prefix="build/fuzz/$name-" "build/fuzz/corpus/$name" "tests/fuzz/corpus/$name"
  done
  say "fuzzing each target for $1 s"
  run_queued fuzz
}

# The seeds come in shares, so that every core has work and an interruption loses little.
test_simulators() {
  local sim=build/ci/tests/sim/sim first=1000000 share=10000 from
  build ci simulators
  queue_program outages build/ci/tests/sim/outages/sim_outages
  for ((from = first; from < first + 50000; from += share)); do
    queue_program "receipts_from_$from" "$sim" --receipts --from "$from" --seeds "$share"
  done
  for ((from = first; from < first + 200000; from += share)); do
    queue_program "seeds_from_$from" "$sim" --from "$from" --seeds "$share"
  done
  say "the simulators, with 250,000 more seeds and every outage"
  run_queued simulator
}

# load_shipped_librdkafka [<sanitizer>]: sets LD_LIBRARY_PATH, which the caller has made local, to
# the librdkafka that the packages carry.
load_shipped_librdkafka() {
  need_librdkafka "$@"
  LD_LIBRARY_PATH=$SHIPPED_LIBRDKAFKA${1:+-$1}/alone
}

# test_merging_sink <preset> [<sanitizer>]: the Kafka sink's fault tests, with that library.
test_merging_sink() {
  local -x LD_LIBRARY_PATH
  load_shipped_librdkafka "${@:2}"
  ctest_run "$1" merging -R '^fault_kafka_[0-9]+$'
}

# test_sanitized_librdkafka <preset> <sanitizer>: our addition, with the library's own code under
# that sanitizer too.
test_sanitized_librdkafka() {
  local -x TEST_LIBRDKAFKA_SANITIZER=$2
  local -x TSAN_OPTIONS="suppressions='$PWD/tests/e2e/packaging/librdkafka/races.txt'"
  [[ -z ${STOCK_LIBRDKAFKA:-} ]] || return 0
  need_librdkafka "$2"
  python_tests "$1-librdkafka" -n "$(test_workers)" tests/e2e/packaging/test_merging_library.py \
    -m "not full"
  test_merging_sink "$@"
}

# The long tests run with the shipped librdkafka. Those of packaging choose their own libraries.
test_long() {
  python_tests long-packaging -n "$(test_workers)" tests/e2e/packaging -m "full"
  if has_conda; then
    local -x LD_LIBRARY_PATH
    load_shipped_librdkafka
  else
    say "without micromamba or conda the long tests take this system's librdkafka"
  fi
  tests_then_alone long --ignore=tests/e2e/packaging tests/e2e -m "full"
}

# The short tests that talk to Kafka once more, with the shipped librdkafka.
test_shipped_librdkafka() {
  local folders=(checkpoints dead_letters delivery exactly_once operations polling records security
    setup snapshot verify)
  local -x LD_LIBRARY_PATH
  load_shipped_librdkafka
  ctest_labels "$PRESET" 'unit|fault'
  tests_then_alone shipped-librdkafka "${folders[@]/#/tests/e2e/}" -m "not full"
}

# The tests that use RabbitMQ once more, against version 4 from conda-forge.
test_rabbitmq_4() {
  local -x TEST_RABBITMQ=4
  download rabbitmq
  python_tests rabbitmq-4 -n "$(test_workers)" tests/e2e -k rabbit
}

# The tests of NATS once more, against the two newer generations of its server.
test_newer_nats() {
  local -x TEST_NATS
  for TEST_NATS in 2.10 newest; do
    python_tests "nats-$TEST_NATS" -n "$(test_workers)" tests/e2e/nats
  done
}

# no_reports <folder>: prints the files in it, and fails if there is one.
no_reports() { ! grep -rh "" "$1"; }

# test_restarts <preset>: starts and stops embedded relays, with that preset's library.
test_restarts() {
  local PRESET=ci
  local -x TEST_EMBEDDED_BUILD=$PWD/build/$1
  download kafka
  build ci outrider
  build "$1" restarting_service
  python_tests "$1-restarts" tests/e2e/embedded/test_restarts.py -m full
}

# The tests in which helper threads run, under ThreadSanitizer.
test_threads() {
  local PRESET=tsan OUTRIDER_BIN="" reports=$PWD/build/tsan/reports
  local files=(delivery/test_smoke.py operations/test_reload.py operations/test_reload_command.py
    nats/test_nats.py rabbitmq/test_rabbitmq.py schema_registry/test_schema_registry.py)
  fetch_brokers
  build tsan outrider unit_loop fault_kafka
  test_sanitized_librdkafka tsan thread
  # Debian's librdkafka starts C11 threads, in which the sanitizer crashes.
  local -x LD_LIBRARY_PATH
  load_shipped_librdkafka
  # The sanitizer cannot see the libraries' atomic reference counts, and would take their calls of
  # free for races. Reports go to files, because many tests kill the relay and see no exit code.
  local -x TSAN_OPTIONS="ignore_interceptors_accesses=1 log_path='$reports/tsan'"
  # Any test that passed in the last run may have caused one of its reports.
  if [[ -d $reports ]] && ! no_reports "$reports" >/dev/null; then
    "${REMEMBERED[@]}" forget tsan
  fi
  rm -rf "$reports"
  mkdir "$reports"
  ctest_run tsan threads -R '^(unit_loop|fault_kafka_[0-9]+)$'
  python_tests tsan -n "$(test_workers)" "${files[@]/#/tests/e2e/}" -m "not full"
  test_restarts tsan
  test_step tsan-reports no_reports "$reports" || FAILED=1
}

# The short end-to-end tests once more, on PostgreSQL 19 with pgoutput.
test_newest_postgres() {
  local -x TEST_POSTGRES=19
  local marks="not full"
  tests_then_alone postgres-19 tests/e2e -m "$marks"
}

# The installed versions are an input of every test. A package that came with a later part would
# void what the earlier ones have remembered, so all come first.
setup_full() {
  setup lint
  setup clang
  browser
  [[ $EUID != 0 ]] || need "the test of the image" buildah debootstrap
}

test_part() {
  case $PART in
    long | shipped | rabbitmq | nats | postgres) fetch_test_tools; build ci; released ;;
  esac
  case $PART in
    ci) test_ci ;;
    long) test_long ;;
    deep-lint) configure ci; lint_new deep-lint --deep || FAILED=1 ;;
    shipped) test_shipped_librdkafka ;;
    postgres) test_newest_postgres ;;
    rabbitmq) test_rabbitmq_4 ;;
    nats) test_newer_nats ;;
    simulator) test_simulators ;;
    asan)
      build asan; ctest_run asan all
      test_sanitized_librdkafka asan address; test_restarts asan
      ;;
    tsan) test_threads ;;
    clang) build clang; ctest_run clang all ;;
    fuzz) fuzz_all 60 ;;
  esac
}

# test_full [PART…]: all parts together take hours, so each can be run alone.
test_full() {
  local part parts=${*:-$FULL_PARTS} TEST_TIMEOUT=${TEST_TIMEOUT:-14400}
  for part in $parts; do
    [[ " $FULL_PARTS " == *" $part "* ]] || die "the parts of the full test are: $FULL_PARTS"
  done
  PRESET=ci
  setup_full
  # shellcheck disable=SC2086  # A list of words.
  parts=$("${REMEMBERED[@]}" order $parts)
  for PART in $parts; do
    test_part
  done
}
