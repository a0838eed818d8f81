# Part of ./dev: rabbitmq-c for the conda environment, since conda-forge has none. It is built from
# the distribution's source package, as a static library and without TLS, which libcurl does.
# shellcheck shell=bash

# SHA-256 of the upstream archives that may be used. The distribution's patches are not pinned: they
# change with each security update, which we want, and apt checks them against its signed index.
readonly RABBITMQ_C_ARCHIVES=(
  437d45e0e35c18cf3e59bcfe5dfe37566547eb121e69fca64b98f5d2c1c2d424  # 0.11.0: Debian 12
  7b652df52c0de4d19ca36c798ed81378cba7a03a0f0c5d498881ae2d79b241c2  # 0.15.0: Debian 13
)

# rabbitmq_c_source <empty folder>: unpacks it, patched, as source/ there. apt gets lists of its
# own, so this needs no root rights and changes nothing.
rabbitmq_c_source() (
  local file version sum own=(-q -o "Dir::Etc::SourceList=$1/none" -o "Dir::Etc::SourceParts=$1/apt"
    -o "Dir::State::Lists=$1/lists" -o "Dir::Cache=$1/cache" -o "APT::Sandbox::User=$(id -un)")
  cd "$1" && mkdir -p apt lists/partial cache source || return
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
    [[ -r $file ]] || continue
    sed -e '/^deb-src/d' -e 's/^deb\([[:space:]]\)/deb-src\1/' -e 's/^Types:.*/Types: deb-src/' \
      "$file" >"apt/${file##*/}"
  done
  apt-get "${own[@]}" update || true  # Others' repositories may have no sources.
  apt-get "${own[@]}" source --only-source --diff-only librabbitmq || return
  # The newest patches need their upstream archive, which a mirror may hold for an earlier revision.
  file=$(echo librabbitmq_*.debian.tar.xz)
  for version in $(apt-cache "${own[@]}" showsrc --only-source librabbitmq |
    sed -n 's/^Version: //p'); do
    [[ librabbitmq_${version%-*} == "${file%-*}" ]] || continue
    if apt-get "${own[@]}" source --only-source --tar-only "librabbitmq=$version"; then break; fi
  done
  sum=$(sha256sum "${file%-*}.orig.tar.gz") || return
  if [[ " ${RABBITMQ_C_ARCHIVES[*]} " != *" ${sum%% *} "* ]]; then
    echo "unknown checksum: $sum; see ${BASH_SOURCE[0]}"
    return 1
  fi
  tar -xf "${file%-*}.orig.tar.gz" -C source --strip-components=1 && tar -xf "$file" -C source &&
    cd source || return
  while read -r file _ || [[ -n $file ]]; do
    [[ -z $file || $file == "#"* ]] || patch -p1 --batch -i "debian/patches/$file" || return
  done <debian/patches/series
)

# rabbitmq_c_install <empty folder>: share/librabbitmq is for packaging/sbom.py.
rabbitmq_c_install() {
  local record=$CONDA_ENV/share/librabbitmq
  rabbitmq_c_source "$1" &&
    CFLAGS="-ffile-prefix-map=$1/=" LDFLAGS="" in_conda cmake -S "$1/source" -B "$1/build" \
      -G Ninja -Wno-dev -DCMAKE_POLICY_VERSION_MINIMUM=3.5 -DCMAKE_BUILD_TYPE=Release \
      -DCMAKE_C_COMPILER="$CONDA_ENV/bin/gcc" -DCMAKE_POSITION_INDEPENDENT_CODE=ON \
      -DCMAKE_INSTALL_PREFIX="$CONDA_ENV" -DCMAKE_INSTALL_LIBDIR=lib -DBUILD_STATIC_LIBS=ON \
      -D{BUILD_{SHARED_LIBS,EXAMPLES,TESTS,TESTING,TOOLS,API_DOCS},ENABLE_SSL_SUPPORT}=OFF &&
    in_conda cmake --build "$1/build" --target install &&
    mkdir -p "$record" && cat "$1"/source/{LICENSE*,debian/copyright} >"$record/copyright" &&
    sed -n '1s/.*(\(.*\)).*/\1/p' "$1/source/debian/changelog" >"$record/version"
}

# Where it is not to be had, the relay is built without that sink.
RABBITMQ_C_TRIED=""
need_rabbitmq_c() {
  local work
  [[ ! -f $CONDA_ENV/share/librabbitmq/version && -z $RABBITMQ_C_TRIED ]] || return 0
  RABBITMQ_C_TRIED=yes
  if ! command -v apt-get >/dev/null || ! command -v patch >/dev/null; then
    echo "dev: building without the RabbitMQ sink: its library's source needs apt and patch" >&2
    return 0
  fi
  say "building rabbitmq-c from the distribution's source package"
  work=$(mktemp -d)
  if run_quietly "rabbitmq-c" rabbitmq_c_install "$work"; then
    rm -f build/conda/build.ninja build/conda-debug/build.ninja  # CMake has to look again.
  else
    echo "dev: building without the RabbitMQ sink; see above" >&2
  fi
  rm -rf "$work"
}
