#!/usr/bin/env bash
# Builds the release on a clean Debian, as root: build-deb.sh OUTPUT_FOLDER
#
# The first stage of the image (docker/Dockerfile). Prints the path of the relay's .deb last.
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
[[ $# == 1 ]] || die "usage: build-deb.sh OUTPUT_FOLDER"
output=$(realpath -m "$1")
# The image has no use for the library, which would double the time.
OUTRIDER_LIBRARY="" "$ROOT/dev" package "$output"
echo "$output"/outrider_*.deb
