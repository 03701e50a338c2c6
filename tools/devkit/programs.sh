# shellcheck shell=bash
# Sourced by tools/dev. Provides programs for tests that Debian lacks, in build/deps. Nothing outside of build/ is changed.

readonly KUBERNETES=1.34.3

# fetch_from_conda DIRECTORY PACKAGE...: installs packages of conda-forge in build/deps/DIRECTORY. If that is not possible, the tests look
# for the programs elsewhere, and are skipped without them (tests/support/needs.sh).
fetch_from_conda() {
  local prefix=$DEPS/$1 cache=$DEPS/conda conda file
  shift
  [[ $(cat "$prefix/fetched" 2>/dev/null) != "$*" ]] || return 0
  conda=$(command -v micromamba || command -v mamba || command -v conda) || return 0
  say "fetching from conda-forge into ${prefix#"$ROOT"/}: $*"
  rm -rf "$prefix" && mkdir -p "$cache"
  # These programs list what they install in the home directory, so they get another one, but the user's mirrors and proxies.
  for file in ~/.condarc ~/.mambarc ~/.netrc; do
    [[ ! -e $file ]] || ln -sf "$file" "$cache"
  done
  if env HOME="$cache" XDG_CACHE_HOME="$cache/cache" MAMBA_ROOT_PREFIX="$cache/root" CONDA_PKGS_DIRS="$cache/pkgs" \
    timeout 900 "$conda" create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$@" >/dev/null; then
    echo "$*" >"$prefix/fetched"
  else
    say "${conda##*/} could not fetch them"
    rm -rf "$prefix"
  fi
  rm -rf "$cache"
}

# fetch_kubernetes: the control plane, kubeadm and kubectl, unless KVD_KUBERNETES names a directory with them.
fetch_kubernetes() {
  [[ -n ${KVD_KUBERNETES:-} ]] || fetch_from_conda kubernetes "kubernetes-server=$KUBERNETES" "kubernetes-client=$KUBERNETES"
}
