# A tag vN.N.N: tarball, .deb, .rpm and image of one build for each architecture, with SBOM,
# notices, deployment files and checksums, to be looked at and published by a person.
name: package

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  package:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476  # v3.0.0
        with:
          init-shell: none
      - run: ./dev package
      - name: The RabbitMQ sink is built in
        run: build/conda-ship/src/app/outrider --version 2>&1 | grep '^rabbitmq-c [0-9]'
      - name: The NATS sink is built in
        run: build/conda-ship/src/app/outrider --version 2>&1 | grep '^nats.c [0-9]'
      - name: The .rpm installs and runs on glibc 2.28
        run: >-
          docker run --rm --volume "$PWD/build/package:/package:ro" almalinux:8
          sh -c 'dnf install -y /package/outrider-[0-9]*.rpm && outrider --version'
      - name: The image, of the same .deb
        run: |
          image="outrider:${GITHUB_REF_NAME#v}"
          docker build --file docker/Dockerfile --build-context package=build/package --tag "$image" .
          cd build/package
          docker save "$image" | gzip -n >"outrider-image-$(uname -m).tar.gz"
          sha256sum outrider-image-*.tar.gz >>SHA256SUMS
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f  # v7.0.0
        with:
          name: packages-${{ matrix.architecture }}
          path: build/package
          if-no-files-found: error
