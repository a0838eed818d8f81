# Part of ./dev: the parts of `test full`.
# shellcheck shell=bash
# shellcheck disable=SC2034  # Other parts read FAILED and PRESET.

# fuzz_all <seconds>: every target for that long; what is new stays in build/fuzz/corpus.
fuzz_all() {
  local seconds=$1 target name passed=0 failed=0
  build fuzz fuzzers
  for target in build/fuzz/tests/fuzz/fuzz_*; do
    [[ -f $target && -x $target ]] || continue
    name=$(basename "$target")
    name=${name#fuzz_}
    mkdir -p "build/fuzz/corpus/$name"
    say "fuzzing $name for $seconds s"
    if test_step "fuzz-$name" "$target" -max_total_time="$seconds" -print_final_stats=1 \
      -verbosity=1 -artifact_prefix="build/fuzz/$name-" "build/fuzz/corpus/$name" \
      "tests/fuzz/corpus/$name"; then
      passed=$((passed + 1))
    else
      failed=$((failed + 1))
      FAILED=1
    fi
  done
  [[ $passed != 0 || $failed != 0 ]] || die "no fuzzer was built"
  say "fuzz targets"
  echo "$passed passed, $failed failed"
}

# test_shipped_librdkafka <marks>: what talks to Kafka once more, with the librdkafka that the
# packages carry.
test_shipped_librdkafka() {
  local folders=(checkpoints dead_letters delivery exactly_once operations polling records security
    setup snapshot verify)
  local -x LD_LIBRARY_PATH
  LD_LIBRARY_PATH=$(PYTHONPATH=tests "$PYTHON" -m support.downloads.shipped_librdkafka) ||
    die "a download failed"
  ctest_labels "$PRESET" 'unit|fault'
  tests_then_alone shipped-librdkafka "${folders[@]/#/tests/e2e/}" -m "$1"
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

# The tests in which helper threads run, under ThreadSanitizer.
test_threads() {
  local PRESET=tsan OUTRIDER_BIN="" reports=$PWD/build/tsan/reports
  local files=(delivery/test_smoke.py operations/test_reload.py operations/test_reload_command.py
    nats/test_nats.py rabbitmq/test_rabbitmq.py schema_registry/test_schema_registry.py)
  fetch_brokers
  download librdkafka
  build tsan outrider unit_loop fault_kafka
  # Debian's librdkafka starts C11 threads, in which the sanitizer crashes.
  local -x LD_LIBRARY_PATH
  LD_LIBRARY_PATH=$(PYTHONPATH=tests "$PYTHON" -m support.downloads.shipped_librdkafka) ||
    die "a download failed"
  # The sanitizer cannot see the libraries' atomic reference counts, and would take their calls of
  # free for races. Reports go to files, because many tests kill the relay and see no exit code.
  local -x TSAN_OPTIONS="ignore_interceptors_accesses=1 log_path='$reports/tsan'"
  rm -rf "$reports"
  mkdir "$reports"
  ctest_run tsan threads -R '^(unit_loop|fault_kafka_[0-9]+)$'
  python_tests tsan -n "$(test_workers)" "${files[@]/#/tests/e2e/}" -m "not full"
  test_step tsan-reports no_reports "$reports" || FAILED=1
}

# The end-to-end tests once more, on PostgreSQL 19 with pgoutput.
test_newest_postgres() {
  python_tests postgres-19-own tests/e2e/compatibility/test_postgres_19.py
  local -x TEST_POSTGRES=19
  local marks="not lint and not full"
  tests_then_alone postgres-19 tests/e2e -m "$marks"
}

readonly FULL_PARTS="ci long deep-lint shipped postgres rabbitmq nats simulator asan tsan clang fuzz"

# test_full [PART…]: all parts together take hours, so each can be run alone.
test_full() {
  local part parts=${*:-$FULL_PARTS} TEST_TIMEOUT=${TEST_TIMEOUT:-14400}
  for part in $parts; do
    [[ " $FULL_PARTS " == *" $part "* ]] || die "the parts of the full test are: $FULL_PARTS"
  done
  PRESET=ci
  for part in $parts; do
    case $part in
      long | shipped | rabbitmq | nats) fetch_test_tools; build ci; released --all ;;
      # No earlier release supports that version of PostgreSQL.
      postgres) fetch_test_tools; build ci ;;
    esac
    case $part in
      ci) test_suite; test_the_rest ;;
      long)
        setup clang
        [[ $EUID != 0 ]] || need "the test of the image" buildah debootstrap
        tests_then_alone long tests/e2e -m "full"
        ;;
      deep-lint) setup lint; configure ci; lint_new --deep || FAILED=1 ;;
      shipped) test_shipped_librdkafka "" ;;
      postgres) test_newest_postgres ;;
      rabbitmq) test_rabbitmq_4 ;;
      nats) test_newer_nats ;;
      simulator)
        setup test; build ci simulators
        say "the simulator, 200,000 more seeds"
        test_step simulator build/ci/tests/sim/sim --from 1000000 --seeds 200000 || FAILED=1
        test_step simulator-receipts build/ci/tests/sim/sim --receipts --from 1000000 \
          --seeds 50000 || FAILED=1
        test_step outages build/ci/tests/sim/outages/sim_outages || FAILED=1
        ;;
      asan) setup test; build asan; ctest_run asan all ;;
      tsan) test_threads ;;
      clang) setup clang; build clang; ctest_run clang all ;;
      fuzz) setup clang; fuzz_all 60 ;;
    esac
  done
}
