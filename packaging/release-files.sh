#!/usr/bin/env bash
# All that a release consists of: release-files.sh BINARY OUTPUT_FOLDER [LIBRARY]
#
# Tarball, .deb and .rpm with the same binary and libraries in each, its debug symbols, the SBOM,
# the third-party notices, the deployment files with the source, and SHA256SUMS over them.
# LIBRARY is the file of Outrider::embedded, for the .deb of outrider-dev.
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
[[ $# == [23] ]] || die "usage: release-files.sh BINARY OUTPUT_FOLDER [LIBRARY]"

# pack <file name> <tar argument…>
pack() {
  tar --sort=name --owner=0 --group=0 --numeric-owner --mode=go-w --mtime="@$SOURCE_DATE_EPOCH" \
    -cf - "${@:2}" | gzip -n >"$OUTPUT/$1"
}

# An installation prefix: bin, lib, share and include, and the example in etc.
make_tarball() {
  local name=outrider-$VERSION
  DESTDIR=$WORK/tarball quietly cmake --install "$WORK/build"
  mv "$WORK/tarball/etc" "$WORK/tarball/usr/"
  mv "$WORK/tarball/usr" "$WORK/tarball/$name"
  pack "$name-linux-$(uname -m).tar.gz" -C "$WORK/tarball" "$name"
}

# make_symbols <binary>: what bundle.py strips from it, to resolve a crash report.
make_symbols() {
  quietly objcopy --only-keep-debug --compress-debug-sections=zlib "$1" "$WORK/symbols"
  install -m 0644 "$WORK/symbols" "$OUTPUT/outrider-$VERSION-linux-$(uname -m).debug"
}

make_rpm() {
  quietly rpmbuild -bb "$WORK/build/outrider.spec" --define "_topdir $WORK/rpm" \
    --define "_tmppath $WORK" --define "_dbpath $WORK/rpm/db"
  cp "$WORK"/rpm/RPMS/*/*.rpm "$OUTPUT/"
}

# With the whole source, which docker/Dockerfile builds. Of a checkout only what git tracks, so that
# nobody's local secrets are released.
make_deployment_files() {
  if [[ -e $ROOT/.git ]] && git -C "$ROOT" rev-parse 2>/dev/null; then
    git -C "$ROOT" ls-files -z | grep -zvxFf <(git -C "$ROOT" ls-files --deleted) >"$WORK/sources"
  else
    echo "release-files.sh: no git here, so outrider-deployment.tar.gz takes all of $ROOT" >&2
    (cd "$ROOT" && find . \( -path ./build -o -path ./VERSION -o -samefile "$OUTPUT" -o -name .git \
      -o -name __pycache__ \) -prune -o ! -type d -printf '%P\0') | sort -z >"$WORK/sources"
  fi
  pack outrider-deployment.tar.gz -C "$ROOT" --null -T "$WORK/sources" -C "$WORK/build" VERSION
}

command -v rpmbuild >/dev/null || die "install rpmbuild (package rpm or rpm-build)"
prepare "$@"
rm -f "$OUTPUT"/outrider* "$OUTPUT"/THIRD-PARTY-NOTICES.txt "$OUTPUT"/SHA256SUMS
make_deb >/dev/null
make_rpm
make_tarball
make_symbols "$1"
make_deployment_files
cp "$WORK/bundle/outrider.spdx.json" "$WORK/bundle/THIRD-PARTY-NOTICES.txt" "$OUTPUT/"
(cd "$OUTPUT" && sha256sum outrider* THIRD-PARTY-NOTICES.txt >SHA256SUMS)
echo "release-files.sh: in $OUTPUT:"
cat "$OUTPUT/SHA256SUMS"
quietly "$WORK/bundle/bin/outrider" --version
for library in rabbitmq-c:RabbitMQ nats.c:NATS; do
  grep -q "^${library%:*} [0-9]" "$WORK/log" ||
    echo "release-files.sh: these packages lack the ${library#*:} sink;" \
      "see docs/guides/installation.md" >&2
done
[[ -n ${3:-} ]] ||
  echo "release-files.sh: outrider-dev lacks the relay as a library; see docs/guides/embedding.md" >&2
if [[ $KIND != portable ]]; then
  echo "release-files.sh: these packages need this system's libraries; for portable ones with a" \
    "current librdkafka, run ./dev package with micromamba or conda on the PATH" >&2
fi
