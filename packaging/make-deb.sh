#!/usr/bin/env bash
# Makes the .deb of a binary that was built, and outrider-dev's, with Outrider::embedded if given:
# make-deb.sh BINARY OUTPUT_FOLDER [LIBRARY]
#
# Needs cmake, python3, dpkg-dev, binutils and file. Prints the paths, the relay's last.
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
[[ $# == [23] ]] || die "usage: make-deb.sh BINARY OUTPUT_FOLDER [LIBRARY]"
prepare "$@"
make_deb
