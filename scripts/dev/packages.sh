# Part of ./dev: the packages that each command needs, and installing them by apt.
# shellcheck shell=bash
# shellcheck disable=SC2034  # The lists are also for those who source this file.

# Only names that every release knows. MAJOR stands for PostgreSQL's major version.
readonly PACKAGES_BUILD="g++ cmake ninja-build pkgconf libpq-dev librdkafka-dev libspdlog-dev \
libfmt-dev libyaml-cpp-dev libcli11-dev libexpected-dev prometheus-cpp-dev \
libmicrohttpd-dev libpcre2-dev libmimalloc-dev rapidjson-dev libutfcpp-dev libcurl4-openssl-dev \
libssl-dev librabbitmq-dev libnats-dev"
readonly PACKAGES_BUILD_TESTS="$PACKAGES_BUILD git ccache libgtest-dev libgmock-dev \
libbenchmark-dev"
readonly PACKAGES_DEMO="$PACKAGES_BUILD postgresql-MAJOR postgresql-MAJOR-wal2json kcat"
readonly PACKAGES_TEST="$PACKAGES_DEMO $PACKAGES_BUILD_TESTS postgresql-MAJOR-repack \
libpqxx-dev default-jre-headless maven python3 python3-psycopg2 python3-pytest \
python3-asyncpg python3-psycopg libprotobuf-dev protobuf-compiler \
dpkg-dev file rpm shellcheck systemd strace time pgbouncer python3-yaml python3-jsonschema \
python3-pytest-xdist python3-pika postgresql-MAJOR-decoderbufs python3-confluent-kafka \
python3-sqlalchemy python3-venv nats-server redis-server libhiredis-dev locales"
readonly PACKAGES_BROWSER="chromium-headless-shell"  # About 105 MB; the status page only.
readonly PACKAGES_MICRO="libbenchmark-dev"
readonly PACKAGES_PACKAGE="git ca-certificates cmake dpkg-dev file python3 rpm"
readonly PACKAGES_CLANG="clang llvm libclang-rt-dev"
readonly PACKAGES_LINT="clang clang-tidy clang-format shellcheck"

# Whether the distribution's own packages serve. The C library tells its age: with one older than
# Debian 12's, the compiler, CMake and librdkafka are too old as well.
uses_apt() {
  case ${DEV_PACKAGES:-} in
    apt) return 0 ;;
    conda) return 1 ;;
    "") ;;
    *) die "DEV_PACKAGES is apt or conda, not \"$DEV_PACKAGES\"" ;;
  esac
  command -v apt-get >/dev/null && command -v dpkg-query >/dev/null &&
    dpkg --compare-versions "$(dpkg-query -W -f='${Version}' libc-bin 2>/dev/null)" ge 2.36
}

apt_offers() { [[ -n $(apt-cache show --no-all-versions "$1" 2>/dev/null) ]]; }

# The newest server that is installed, which demo and tests will take; else the distribution's.
# Prints nothing on a machine that has no package lists yet.
postgres_major() {
  local major
  major=$(dpkg-query -W -f='${db:Status-Status} ${Package}\n' 'postgresql-[0-9]*' 2>/dev/null |
    sed -n 's/^installed postgresql-\([0-9]*\)$/\1/p' | sort -n | tail -n 1) || true
  if ((${major:-0} >= 14)); then echo "$major"; return; fi
  apt-cache show --no-all-versions postgresql 2>/dev/null |
    sed -n 's/^Depends: .*postgresql-\([0-9][0-9]*\).*/\1/p' || true
}

# missing_packages <package…>: those to be installed, each once.
missing_packages() {
  local name installed major=""
  if [[ $* == *MAJOR* ]]; then major=$(postgres_major); fi
  set -- "${@//MAJOR/${major:-MAJOR}}"
  installed=" $(dpkg-query -W -f='${db:Status-Status} ${Package}\n' "$@" 2>/dev/null |
    awk '$1 == "installed" { print $2 }' | tr '\n' ' ' || true) "
  for name in "$@"; do
    [[ $installed == *" $name "* ]] || echo "$name"
  done | awk '!seen[$0]++' | paste -s -d ' '
}

may_install() { [[ $EUID == 0 ]] || sudo -n true 2>/dev/null; }

# install_packages <what for> <names in one word>: or prints the command that would.
install_packages() {
  local purpose=$1 names=$2 as_root=() major
  if ! may_install; then
    [[ $names != *MAJOR* ]] || die "apt has no package lists; run sudo apt-get update and try again"
    die "packages are missing; run this once, then try again:
  sudo apt-get install -y --no-install-recommends $names"
  fi
  [[ $EUID == 0 ]] || as_root=(sudo -n)
  run_quietly "package lists" "${as_root[@]}" apt-get update -q ||
    die "apt-get update failed; see above"
  if [[ $names == *MAJOR* ]]; then
    major=$(postgres_major)
    names=${names//MAJOR/${major:?apt offers no package postgresql}}
  fi
  say "installing for $purpose: $names"
  if [[ $names == *postgresql-[0-9]* && ! -e /etc/postgresql-common/createcluster.conf ]]; then
    # We want the server's programs, not a cluster that runs from now on.
    "${as_root[@]}" mkdir -p /etc/postgresql-common
    echo 'create_main_cluster = false' |
      "${as_root[@]}" tee /etc/postgresql-common/createcluster.conf >/dev/null
  fi
  # In a session of its own apt finishes when we are ended: an interrupted dpkg needs a repair.
  # shellcheck disable=SC2086  # A list of words.
  run_quietly "packages" "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive UCF_FORCE_CONFFOLD=1 \
    setsid --fork --wait apt-get install -q -y --no-install-recommends \
    -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=600 $names ||
    die "apt-get install failed; see above"
}

require_apt() {
  uses_apt || die "$1: this needs the packages of Debian 12 or later, or of a derivative"
}

# need <what for> <package…>: installs what is missing.
need() {
  local missing
  require_apt "$1"
  missing=$(missing_packages "${@:2}")
  [[ -z $missing ]] || install_packages "$1" "$missing"
}

# As need. Some tests are skipped on a server that cannot list its allowed output plugins, which
# came with a minor release; such a server is brought up to date with the first installation.
need_for_tests() {
  local missing major settings
  require_apt "$1"
  missing=$(missing_packages "${@:2}")
  [[ -n $missing ]] || return 0
  major=$(postgres_major)
  if settings=$("/usr/lib/postgresql/$major/bin/postgres" --describe-config 2>/dev/null) &&
    [[ $settings != *output_plugin_libraries* ]]; then
    missing+=" postgresql-$major"
  fi
  install_packages "$1" "$missing"
}

# shellcheck disable=SC2086  # Lists of words.
setup() {
  local what=${1:-test}
  if ! uses_apt && [[ $what == build || $what == demo ]]; then what=conda; fi
  case $what in
    build) need "the build" $PACKAGES_BUILD ;;
    demo) need "the demo" $PACKAGES_DEMO ;;
    test) need_for_tests "the tests" $PACKAGES_TEST ;;
    bench) need_for_tests "the benchmark" $PACKAGES_TEST iproute2 ;;
    clang) need_for_tests "clang builds" $PACKAGES_TEST $PACKAGES_CLANG ;;
    lint) need_for_tests "lint" $PACKAGES_TEST $PACKAGES_LINT ;;
    conda) need_conda ;;
    librdkafka) need_librdkafka ;;
    *) die "setup knows build, demo, test, bench, clang, lint, conda and librdkafka, not \"$1\"" ;;
  esac
}

# setup_first <setup's argument> <package…>: installs those that the compiler needs, so that the
# rest can come while it runs. Who may not install learns at once of all that is missing.
setup_first() {
  may_install || setup "$1"
  need "the build" "${@:2}"
}
