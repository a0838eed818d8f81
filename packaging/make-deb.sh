#!/usr/bin/env bash
# Makes the .deb of a binary that was built, and outrider-dev's: make-deb.sh BINARY OUTPUT_FOLDER
#
# Needs cmake, python3, dpkg-dev, binutils and file. Prints the paths, the relay's last.
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
[[ $# == 2 ]] || die "usage: make-deb.sh BINARY OUTPUT_FOLDER"
prepare "$1" "$2"
make_deb
