# Part of ./dev: building from Debian's source packages. rabbitmq-c and nats.c go into the conda
# environment as static libraries, since conda-forge has neither.
# shellcheck shell=bash

# SHA-256 of the upstream archives that may be used. The distribution's patches are not pinned: they
# change with each security update, which we want, and apt checks them against its signed index.
readonly SOURCE_ARCHIVES=(
  437d45e0e35c18cf3e59bcfe5dfe37566547eb121e69fca64b98f5d2c1c2d424  # rabbitmq-c 0.11.0
  7b652df52c0de4d19ca36c798ed81378cba7a03a0f0c5d498881ae2d79b241c2  # rabbitmq-c 0.15.0
  1765533bbc1270ab7c89e3481b4778db7d1e7b4db2fa906b6602cd5c02846222  # nats.c 3.10.1
  4d53568c13717b167d12c7b2a0fe12aeb5d6bfe02de53df5b68f86d870a81b33  # librdkafka 2.14.2
)

# debian_source <empty folder> <package> [<suite>]: unpacks it, patched, as source/ there. apt gets
# lists of its own, so this needs no root rights and changes nothing.
debian_source() (
  local mirror file version sum own=(-q -o "Dir::Etc::SourceList=$1/none" -o "Dir::Etc::SourceParts=$1/apt"
    -o "Dir::State::Lists=$1/lists" -o "Dir::Cache=$1/cache" -o "APT::Sandbox::User=$(id -un)")
  cd "$1" && mkdir -p apt lists/partial cache source || return
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
    [[ -r $file ]] || continue
    sed -e '/^deb-src/d' -e 's/^deb\([[:space:]]\)/deb-src\1/' -e 's/^Types:.*/Types: deb-src/' \
      "$file" >"apt/${file##*/}"
  done
  apt-get "${own[@]}" update || true  # Others' repositories may have no sources.
  if [[ -n ${3:-} ]]; then
    # shellcheck disable=SC2016  # apt fills it in.
    mirror=$(apt-get "${own[@]}" indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    rm -f apt/*
    echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $3 main" \
      >apt/suite.list
    apt-get "${own[@]}" update || return
  fi
  apt-get "${own[@]}" source --only-source --diff-only "$2" || return
  # The newest patches need their upstream archive, which a mirror may hold for an earlier revision.
  file=$(echo "$2"_*.debian.tar.xz)
  for version in $(apt-cache "${own[@]}" showsrc --only-source "$2" |
    sed -n 's/^Version: //p'); do
    [[ $2_${version%-*} == "${file%-*}" ]] || continue
    if apt-get "${own[@]}" source --only-source --tar-only "$2=$version"; then break; fi
  done
  sum=$(sha256sum "${file%-*}.orig.tar.gz") || return
  if [[ " ${SOURCE_ARCHIVES[*]} " != *" ${sum%% *} "* ]]; then
    echo "unknown checksum: $sum; see ${BASH_SOURCE[0]}"
    return 1
  fi
  tar -xf "${file%-*}.orig.tar.gz" -C source --strip-components=1 && tar -xf "$file" -C source &&
    cd source || return
  [[ -f debian/patches/series ]] || return 0
  while read -r file _ || [[ -n $file ]]; do
    [[ -z $file || $file == "#"* ]] || patch -p1 --batch -i "debian/patches/$file" || return
  done <debian/patches/series
)

hardening_flags() { grep '^-' packaging/hardening-flags | paste -sd " "; }

# build_source <folder> <target> <CMake's option…>
build_source() {
  CFLAGS="-ffile-prefix-map=$1/= $(hardening_flags)" LDFLAGS="" \
    in_conda cmake -S "$1/source" -B "$1/build" \
    -G Ninja -Wno-dev -DCMAKE_POLICY_VERSION_MINIMUM=3.5 -DCMAKE_BUILD_TYPE=Release \
    -DCMAKE_C_COMPILER="$CONDA_ENV/bin/gcc" -DCMAKE_POSITION_INDEPENDENT_CODE=ON \
    -DCMAKE_{INSTALL_PREFIX,PREFIX_PATH}="$CONDA_ENV" -DCMAKE_INSTALL_LIBDIR=lib "${@:3}" &&
    in_conda cmake --build "$1/build" --target "$2"
}

# Without TLS, which libcurl does.
install_librabbitmq() {
  debian_source "$1" librabbitmq &&
    build_source "$1" install -DBUILD_STATIC_LIBS=ON \
      -D{BUILD_{SHARED_LIBS,EXAMPLES,TESTS,TESTING,TOOLS,API_DOCS},ENABLE_SSL_SUPPORT}=OFF
}

# Its pkg-config file names the archive libnats.a.
install_nats.c() {
  debian_source "$1" nats.c trixie &&
    build_source "$1" install -DNATS_BUILD_{TLS_USE_OPENSSL_1_1_API,NO_SPIN}=ON \
      -D{NATS_BUILD_{LIB_SHARED,EXAMPLES,STREAMING},BUILD_TESTING}=OFF &&
    ln -sf libnats_static.a "$CONDA_ENV/lib/libnats.a"
}

source_version() { sed -n '1s/.*(\(.*\)).*/\1/p' "$1/source/debian/changelog"; }

# record_source <folder> <record's folder>: what packaging/sbom.py says of the package.
record_source() {
  mkdir -p "$2" && cat "$1"/source/{LICENSE*,debian/copyright} >"$2/copyright" &&
    source_version "$1" >"$2/version"
}

# install_source <empty folder> <package>
install_source() {
  local record=$CONDA_ENV/share/$2
  "install_$2" "$1" && record_source "$1" "$record" && hardening_flags >"$record/flags"
}

# need_source <package> <sink>: where it is not to be had, the relay is built without that sink.
SOURCES_TRIED=""
need_source() {
  local work built=$CONDA_ENV/share/$1/flags
  if [[ -f $built && $(<"$built") == "$(hardening_flags)" ]]; then return 0; fi
  [[ $SOURCES_TRIED != *"$1"* ]] || return 0
  SOURCES_TRIED+=" $1"
  if ! command -v apt-get >/dev/null || ! command -v patch >/dev/null; then
    echo "dev: building without the $2 sink: its library's source needs apt and patch" >&2
    return 0
  fi
  say "building $1 from Debian's source package"
  work=$(mktemp -d)
  if run_quietly "$1" install_source "$work" "$1"; then
    rm -f build/conda{,-debug,-ship}/build.ninja  # CMake has to look again.
  else
    echo "dev: building without the $2 sink; see above" >&2
  fi
  rm -rf "$work"
}
