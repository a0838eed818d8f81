# Part of ./dev: the conda-forge environments, for machines whose own packages do not serve and for
# the portable release. They live below build/ and are never activated.
# shellcheck shell=bash

readonly CONDA_ENV=$PWD/build/conda-env  # Also named in CMakePresets.json.
readonly CONDA_TEST_ENV=$PWD/build/conda-test-env

# conda_environment <manifest> <folder> [<build folder>…]: made anew whenever the manifest has
# changed. The builds go with it, since new packages may bring headers with old dates.
conda_environment() {
  local manifest=$1 folder=$2 create
  local stamp=$folder/manifest.yml
  [[ -f $stamp && $(<"$stamp") == "$(<"$manifest")" ]] && return 0
  if command -v micromamba >/dev/null; then
    create=(micromamba create --yes --override-channels --channel conda-forge)
  elif command -v conda >/dev/null; then
    create=(conda env create)
  else
    die "install micromamba or conda and put it on the PATH, then try again"
  fi
  say "installing from conda-forge: $manifest"
  rm -rf "${@:2}"
  mkdir -p build
  # The sysroot is the one package with the processor in its name.
  sed "s/sysroot_linux-64/sysroot_linux-${HOSTTYPE/x86_64/64}/" "$manifest" >"$folder.yml"
  run_quietly "packages" "${create[@]}" --quiet --prefix "$folder" --file "$folder.yml" ||
    die "${create[0]} could not make the environment; see above"
  cp "$manifest" "$stamp"
}

has_conda() { command -v micromamba >/dev/null || command -v conda >/dev/null; }
need_conda_packages() { conda_environment environment.yml "$CONDA_ENV" build/conda{,-debug,-ship}; }
need_conda() {
  need_conda_packages
  need_source librabbitmq RabbitMQ
  need_source nats.c NATS
}
need_conda_test_tools() { conda_environment tests/environment.yml "$CONDA_TEST_ENV"; }

# in_conda <command…>: with the environment's programs first on the PATH.
in_conda() { PATH=$CONDA_ENV/bin:$PATH "$@"; }
