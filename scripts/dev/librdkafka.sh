# Part of ./dev: the librdkafka that the packages carry, which merges Produce requests.
#
# It is Debian's source package with packaging/librdkafka added, built against the libraries of the
# conda environment. The relay is linked with conda-forge's build, and the packages get this one in
# its place. With --stock-librdkafka they keep conda-forge's.
# shellcheck shell=bash

# lib/ has the library and links to all that it loads. alone/ leaves out those that a system has
# too, because the servers and tools of a test must keep the system's OpenSSL and libcurl.
readonly SHIPPED_LIBRDKAFKA=$PWD/build/shipped-librdkafka

# librdkafka_source <empty folder>: in source/ there.
librdkafka_source() {
  local name file
  debian_source "$1" librdkafka sid || return
  in_conda python3 packaging/librdkafka/add_merging.py "$1/source" || return
  # Debian's patches expect these files where its build generates them anew.
  for name in common metrics resource; do
    mkdir -p "$1/source/src/opentelemetry/proto/$name/v1"
    for file in "$name".pb.{c,h}; do
      ln -s "../../../$file" "$1/source/src/opentelemetry/proto/$name/v1/$file" || return
    done
  done
  # This probe then fails, and POSIX threads are used. ThreadSanitizer crashes in those of C11.
  : >"$1/source/packaging/cmake/try_compile/c11threads_test.c"
}

# compile_librdkafka <folder> [<sanitizer>]: from source/ there to lib/.
compile_librdkafka() {
  local version optimised="-O2 -DNDEBUG" compiler=$CONDA_ENV/bin/gcc
  version=$(source_version "$1")
  if [[ -n ${2:-} ]]; then  # With the compiler whose sanitizer the tests' programs have.
    optimised="-O1 -g1 -fno-omit-frame-pointer -fsanitize=$2 -U_FORTIFY_SOURCE"
    compiler=$(command -v gcc)
  fi
  # CMake's build lacks these two, and rd_atomic32_set() then returns the new value for the old one.
  # Each feature is required by name, since one whose headers are missing is left out in silence.
  # Its functions for threads have the names of glibc's, so it must be bound to its own.
  build_source "$1" rdkafka -DCMAKE_C_COMPILER="$compiler" \
    -DCMAKE_CXX_COMPILER="${compiler%cc}++" \
    -DCMAKE_C_FLAGS_RELEASE="$optimised -DHAVE_ATOMICS_32_ATOMIC=1 -DHAVE_ATOMICS_64_ATOMIC=1 \
-DLIBRDKAFKA_GIT_VERSION='\"${version%-*}+merge\"'" \
    -DWITH_{SSL,SASL,CURL,ZLIB,ZSTD,PLUGINS}=ON -DRDKAFKA_BUILD_{EXAMPLES,TESTS}=OFF \
    -DCMAKE_SKIP_RPATH=ON \
    -DCMAKE_SHARED_LINKER_FLAGS=-Wl,-z,relro,-z,now,-z,noexecstack,-Bsymbolic-functions || return
  # shellcheck disable=SC2016  # The loader fills it in.
  cp "$1/build/src/librdkafka.so.1" "$1/lib/" &&
    in_conda patchelf --force-rpath --set-rpath '$ORIGIN' "$1/lib/librdkafka.so.1"
}

# fill_librdkafka <empty folder> [<sanitizer>]: version and copyright are for packaging/origins.py.
fill_librdkafka() {
  local libraries stock name
  libraries=$(realpath "$CONDA_ENV/lib")
  stock=$libraries/librdkafka.so.1
  mkdir "$1"/{lib,alone} || return
  if [[ -n ${STOCK_LIBRDKAFKA:-} ]]; then
    ln -s "$stock" "$1/lib/"
  else
    librdkafka_source "$1" && compile_librdkafka "$@" && record_source "$1" "$1" || return
    rm -rf "$1"/{apt,lists,cache,*.tar.*,build/src}
  fi
  # Not all of the environment: its ncurses and others would displace the system's in every child.
  for name in $(LD_LIBRARY_PATH="" ldd "$stock" | awk '$2 == "=>" { print $1 }'); do
    [[ ! -e $libraries/$name ]] || ln -s "$libraries/$name" "$1/lib/" || return
  done
  (cd "$1/alone" && ln -s ../lib/{librdkafka,libsasl2}.so.* .)
}

# update_librdkafka <folder> [<sanitizer>]: unless it was made of the same inputs.
update_librdkafka() {
  local inputs
  need_conda_packages
  inputs="${STOCK_LIBRDKAFKA:+stock }$(cat environment.yml packaging/hardening-flags \
    packaging/librdkafka/*.{c,py} scripts/dev/{librdkafka,debian_sources}.sh | sha256sum)"
  [[ ! -f $1/.complete || $(<"$1/.complete") != "$inputs" ]] || return 0
  say "preparing librdkafka${2:+ with the $2 sanitizer}"
  rm -rf "$1"
  mkdir "$1"
  run_quietly librdkafka fill_librdkafka "$@" ||
    die "librdkafka could not be built with merged requests; see above. To go on with" \
      "conda-forge's build, which is slower with many partitions, add --stock-librdkafka"
  echo "$inputs" >"$1/.complete"
}

# need_librdkafka [<sanitizer>]: in SHIPPED_LIBRDKAFKA, or with -SANITIZER after that name. Several
# tests may ask at once.
# shellcheck disable=SC2120  # Other parts pass the argument.
need_librdkafka() {
  mkdir -p build
  { flock 9 && update_librdkafka "$SHIPPED_LIBRDKAFKA${1:+-$1}" "$@"; } 9>"$SHIPPED_LIBRDKAFKA.lock"
}
