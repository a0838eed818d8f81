# Part of ./dev: the servers, tools and released relay that tests need beside the packages.
# shellcheck shell=bash

# download <name…>: servers and tools of the tests, as tests/support/downloads/__main__.py lists them.
download() {
  step "download-$1" env PYTHONPATH=tests "$PYTHON" -m support.downloads "$@" ||
    die "a download failed"
}

# Where Chromium is not to be had by apt, the tests take one on the PATH or are skipped.
browser() {
  if apt_offers "$PACKAGES_BROWSER"; then need "the test of the status page" "$PACKAGES_BROWSER"; fi
}

# released [--optimised]: the relay of the last release, to upgrade from and to compare with.
released() {
  say "building the released relay${*:+ ($*)}"
  step build-released env PYTHONPATH=tests "$PYTHON" -m support.downloads.released "$@" ||
    die "the released relay could not be built"
}

fetch_brokers() {
  setup test
  download kafka elasticmq rabbitmq aws webhooks nats
}

fetch_test_tools() {
  setup lint
  browser
  download postgres promtool patroni aws deploy-tools kafka elasticmq rabbitmq webhooks nats otlp
  download pgbouncer wal2json
  if has_conda; then need_librdkafka; fi
  # This writes the tests' bytecode, which all workers would otherwise compile side by side. The
  # run itself reports what cannot be collected.
  "$PYTHON" -m pytest -c tests/pytest.ini --collect-only tests/e2e >/dev/null 2>&1 || true
}
