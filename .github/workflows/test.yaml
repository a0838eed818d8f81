# Every push and pull request: what a developer's machine does, on a clean Debian 12.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    container: debian:bookworm
    timeout-minutes: 90
    steps:
      - name: Git, so that the version is known
        run: apt-get update -q && apt-get install -q -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: The checkout belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # For the tests on the librdkafka that the packages carry.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476  # v3.0.0
        with:
          init-shell: none
      - run: .ci/run
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f  # v7.0.0
        if: always()
        with:
          name: test-results
          path: build/results
