# shellcheck shell=bash
# Sourced by tools/dev. Takes the toolchain and other programs from conda-forge. Needs no root, and writes only to build/.

readonly CONDA=$ROOT/build/conda

find_conda() { command -v micromamba || command -v mamba || command -v conda || command -v "${MAMBA_EXE:-${CONDA_EXE:-}}"; }

# conda_create PREFIX CACHE PACKAGE...: creates an environment, unless it already has these packages. CACHE gets the downloads.
conda_create() {
  local prefix=$1 cache=$2 conda file
  shift 2
  [[ $(cat "$prefix/fetched" 2>/dev/null) != "$*" ]] || return 0
  conda=$(find_conda) || return
  say "fetching from conda-forge into ${prefix#"$ROOT"/}: $*"
  rm -rf "$prefix" && mkdir -p "$cache"
  # These programs list what they install in the home directory, so they get another one, but the user's mirrors and proxies.
  for file in ~/.condarc ~/.mambarc ~/.netrc; do
    [[ ! -e $file ]] || ln -sf "$file" "$cache"
  done
  local create=(env HOME="$cache" XDG_CACHE_HOME="$cache/cache" MAMBA_ROOT_PREFIX="$cache/root" CONDA_PKGS_DIRS="$cache/pkgs"
    timeout --foreground "${CONDA_SECONDS:-600}"
    "$conda" create --yes --prefix "$prefix" --override-channels --channel conda-forge "$@")
  if "${create[@]}" &>"$cache/log" || { rm -rf "$prefix" && "${create[@]}" &>"$cache/log"; }; then
    echo "$*" >"$prefix/fetched"
  else
    tail -n 15 "$cache/log" >&2
    say "${conda##*/} could not fetch them; a mirror or a proxy can be set in ~/.condarc"
    rm -rf "$prefix"
    return 1
  fi
}

# conda_packages: prints the packages of environment.yml.
conda_packages() {
  sed -nE "1,/^dependencies:/d; s/linux-64/linux-${HOSTTYPE/x86_/}/; s/^  - ([^ ]+).*/\\1/p" "$ROOT/tools/devkit/environment.yml"
}

# enter_conda: provides the toolchain, and makes this shell use it and none of the system's libraries. The downloads are kept, since
# only they have the licences, and most of their files are hard links.
enter_conda() {
  local prefix=$CONDA/env packages
  [[ -e $prefix/fetched ]] || find_conda >/dev/null ||
    fail "install micromamba (one file, no root: see \"Micromamba Installation\" in the Mamba manual), mamba or conda," \
      "so that GCC $OLDEST_GCC, CMake $OLDEST_CMAKE and the libraries can come from conda-forge"
  mapfile -t packages < <(conda_packages)
  CONDA_SECONDS=7200 conda_create "$prefix" "$CONDA/cache" "${packages[@]}" || fail "could not create $prefix"
  [[ $PATH == "$prefix/bin:"* ]] || PATH=$prefix/bin:$PATH
  export KVD_TOOLCHAIN=conda CXX=$prefix/bin/g++ CMAKE_PREFIX_PATH=$prefix PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig
  export PYTHONNOUSERSITE=1 KVD_TEST_TOOLS=${KVD_TEST_TOOLS:-$prefix/bin} CCACHE_DIR=$CONDA/ccache
  unset PKG_CONFIG_PATH PYTHONHOME PYTHONPATH
}

is_conda_build() { grep -qs '^CMAKE_CXX_COMPILER:.*/build/conda/env/' "$ROOT/build/$1/CMakeCache.txt"; }

# wants_conda GROUP...: whether these groups of packages come from conda-forge. They do if something is missing that apt cannot
# provide, like a compiler that is new enough, and from then on. The environment has only the groups build, run and quick.
wants_conda() {
  local missing
  [[ "$* " =~ ^((build|run|quick)\ )+$ ]] || return 1
  case ${KVD_TOOLCHAIN:-} in
    conda) return 0 ;;
    system) return 1 ;;
    ?*) usage_error "KVD_TOOLCHAIN may be conda or system" ;;
  esac
  if is_conda_build release || is_conda_build dev || [[ -n $(missing_toolchain) ]]; then return 0; fi
  missing=$(missing_of "$@")
  [[ -n $missing ]] || return 1
  ! has_apt || { grep -qv ' unpack$' <<<"$missing" && ! can_be_root; }
}

# provide_toolchain [GROUP...]: provides the compiler, the libraries and these groups of packages, with apt or from conda-forge.
provide_toolchain() {
  if wants_conda build "$@"; then
    enter_conda
    install_python "$@"
  else
    install_packages build "$@"
  fi
}
