# shellcheck shell=bash
# Sourced by tools/dev. `tools/dev test platforms`: other systems, processors and ways to build.

readonly PLATFORMS=$ROOT/tests/platforms

# The preset dev compiles every source by itself.
platform_sources() {
  step "each source by itself" "$ROOT/tools/dev" build dev
}

# An ordinary user without apt, sudo and a compiler, and the release that this user makes.
platform_minimal() {
  local built=$ROOT/build/platforms/minimal/home/user/kvd/build system=("$PLATFORMS/new_system.sh" --again minimal)
  KVD_MICROMAMBA=$(command -v micromamba) || fail "test platforms minimal: needs micromamba"
  export KVD_MICROMAMBA
  step "minimal run" "$PLATFORMS/new_system.sh" minimal 'tests/platforms/confined.sh tools/dev run'
  [[ -d $built ]] || return 0  # skipped
  step "minimal test" "${system[@]}" 'tests/platforms/confined.sh tools/dev test'
  ! grep ': warning:' "$LOGS/minimal-run.log" "$built/logs/quick-compiler.log" || fail "conda-forge's g++ warns"
  step "minimal release" "${system[@]}" 'tests/platforms/confined.sh tools/dev release; tests/packages/run_archive.sh build/dist'
  install_packages package rpm
  step "Debian packages" "$ROOT/tools/dev" package
  step "archive and RPM as services" "$ROOT/tests/support/needs.sh" machines "$ROOT/tests/documents/debian.sh" --bare \
    "$PYTHON" -B "$ROOT/tests/packages/portable_test.py" "$built/dist"
  step "archive in a mixed cluster" "$PYTHON" -B "$PLATFORMS/release_cluster.py" "$built"/dist/*.tar.gz "$ROOT/build/packages" \
    "$built"/conda/env/*-conda-linux-gnu/sysroot
}

# The newest clang with the newest libraries. Its warnings do not depend on the optimisation.
platform_clang() (
  local wanted prefix=$CONDA/clang build=$ROOT/build/clang
  mapfile -t wanted < <(conda_packages)
  conda_create "$prefix" "$CONDA/cache" "${wanted[@]}" clangxx || fail "test platforms clang: needs micromamba, mamba or conda"
  export PATH=$prefix/bin:$PATH PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig
  step "clang configure" cmake -S "$ROOT" -B "$build" --preset release -DCMAKE_CXX_COMPILER="$prefix/bin/clang++" \
    -DCMAKE_CXX_FLAGS_RELEASE=-O0 -DCMAKE_PREFIX_PATH="$prefix" '-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local'
  step "clang build" compile clang all
  step "clang demo" "$ROOT/tools/devkit/run.sh" "$build/bin" --size 100
)

platform_cmake() {
  step "plain CMake and subprojects" "$PYTHON" -B "$PLATFORMS/cmake_test.py" Build
}

# The newest OpenSSL, with the other libraries of the system.
platform_openssl() {
  local prefix=$CONDA/openssl
  conda_create "$prefix" "$CONDA/cache" 'openssl>=4' || fail "test platforms openssl: needs micromamba, mamba or conda"
  step "openssl configure" configure release -B "$ROOT/build/openssl" -DCMAKE_CXX_FLAGS_RELEASE=-O0 -DOPENSSL_ROOT_DIR="$prefix" \
    -DCMAKE_BUILD_WITH_INSTALL_RPATH=OFF
  step "openssl build" compile openssl kvd kvctl kvsnap kvwal socket_test server_test
  step "openssl tests" check openssl -j "$(nproc)" -R '^(socket_test|server_test|tls|certificates|certificate_rules|cert_create|jwt)$'
}

platform_arm64() {
  install_packages arm64
  step "native programs" "$ROOT/tools/dev" build
  step "arm64 archive and image" "$ROOT/tools/dev" image arm64
  step "arm64 in a mixed cluster" "$PYTHON" -B "$PLATFORMS/mixed_cluster.py"
  configure_cross arm64
  step "arm64 build" compile arm64 fuzz_test unit_tests threaded_tests
  step "arm64 unit tests" check arm64 -j "$(nproc)" -L 'unit|fuzz'
}

# The user has Debian 12's usual Boost, which is too old and must stay.
platform_debian12() {
  local packages=home/user/kvd/build/packages
  step "Debian 12" "$PLATFORMS/new_system.sh" bookworm 'sudo apt-get update -qq; sudo apt-get install -qq libboost-dev
    tests/platforms/unchanged.sh "tools/dev run; tools/dev package"'
  [[ -d $ROOT/build/platforms/bookworm ]] || return 0  # skipped
  step "a bare Debian 13" "$PLATFORMS/new_system.sh" trixie true
  as_root cp -r "$ROOT/build/platforms/bookworm/$packages" "$ROOT/build/platforms/trixie/srv"
  step "archive of Debian 12 on 13" "$PLATFORMS/new_system.sh" --again trixie 'tests/packages/run_archive.sh /srv/packages'
}

platform_debian13() {
  step "Debian 13" "$PLATFORMS/new_system.sh" trixie 'tests/platforms/unchanged.sh "tools/dev run; tools/dev test; tools/dev test full"'
}

# Fetches the newest age and rclone into build/conda/remotes. They are looked up again each day.
fetch_newest_age_and_rclone() {
  find "$CONDA/remotes/fetched" -mtime +0 -delete 2>/dev/null || true
  conda_create "$CONDA/remotes" "$CONDA/cache" age rclone || fail "test platforms: needs micromamba, mamba or conda"
}

# test_remotes_with NAME DIRECTORY: the programs in DIRECTORY take the place of those of the system.
test_remotes_with() {
  local script with=(env KVD_TEST_TOOLS="$2" PATH="$2:$(printenv PATH)")
  say "$1: age $("${with[@]}" age --version), $("${with[@]}" rclone version | sed -n 1p)"
  for script in remote_backup reading service; do
    step "$1 $script" "$ROOT/tests/support/needs.sh" mounts "${with[@]}" "$PYTHON" -B "$ROOT/tests/backups/${script}_test.py"
  done
}

# The oldest age and rclone that kvsnap(1) allows, and the newest. KVD_BIN_DIR can name programs that are already built.
platform_remotes() {
  local oldest=$DEPS/oldest_age
  [[ -n ${KVD_BIN_DIR:-} ]] || step "programs" "$ROOT/tools/dev" build
  command -v go >/dev/null || fail "test platforms remotes: needs Go, to build age 1.0"
  step "age 1.0" env GOBIN="$oldest" go install filippo.io/age/cmd/...@v1.0.0
  fetch_newest_age_and_rclone
  [[ $(rclone version) == "rclone v1.60."* ]] || say "the oldest rclone, 1.60, is that of Debian 12; this system's is used instead"
  test_remotes_with oldest "$oldest"
  test_remotes_with newest "$CONDA/remotes/bin"
}

# test_guide_on SUITE FILE...: the machines have no network, so apt downloads beforehand what they will install.
test_guide_on() {
  local suite=$1 top=$ROOT/build/platforms/$1
  step "a new $suite" "$PLATFORMS/new_system.sh" "$suite" 'sudo apt-get update -qq; sudo apt-get install -qq --no-install-recommends systemd'
  [[ -d $top ]] || return 0  # skipped
  as_root cp "${@:2}" "$top/srv"
  step "downloads for $suite" "$PLATFORMS/new_system.sh" --again "$suite" \
    'shopt -s nullglob; sudo apt-get install -qq --download-only age rclone /srv/*.deb'
  step "guide to backups on $suite" "$ROOT/tests/support/needs.sh" machines env BARE_SYSTEM="$top" BARE_MACHINES='a b c' \
    "$ROOT/tests/documents/debian.sh" --bare "$PYTHON" -B "$ROOT/tests/packages/backup_guide.py" "$top/srv" "$CONDA/remotes/bin/rclone"
}

# The guide to backups, with the packages of Debian 12 there, and with their archive on Debian 13. KVD_PACKAGES can name their directory.
platform_backups() {
  local packages=${KVD_PACKAGES:-$ROOT/build/packages}
  if [[ -z ${KVD_PACKAGES:-} ]]; then
    grep -qx VERSION_CODENAME=bookworm /etc/os-release || fail "test platforms backups: needs Debian 12, or its packages in KVD_PACKAGES"
    step "Debian packages" "$ROOT/tools/dev" package
  fi
  fetch_newest_age_and_rclone
  test_guide_on bookworm "$packages"/{kv*,lib*[0-9]_*}.deb
  test_guide_on trixie "$packages"/kvd-v*-linux-"$(dpkg --print-architecture)".tar.gz
}

# Two clones of the last commit, whose paths differ in length, make a release each.
platform_reproducible() {
  local clones=("$ROOT/build/platforms/reproducible/"{first,another}) clone
  rm -rf "$ROOT/build/platforms/reproducible"
  for clone in "${clones[@]}"; do
    git clone --quiet "$ROOT" "$clone"
    step "release in ${clone##*/}" env KVD_CACHE= "$clone/tools/dev" release
  done
  step "equal releases" diff --recursive --report-identical-files "${clones[@]/%//build/dist}"
}

# test_platforms [PART...]
test_platforms() {
  local part
  [[ $# -gt 0 ]] || set -- sources cmake minimal clang openssl arm64 debian12 debian13 remotes reproducible backups
  for part; do
    declare -F "platform_$part" >/dev/null || usage_error "test platforms: unknown part '$part'"
  done
  install_packages build test
  keep_sudo
  use_memory
  for part; do "platform_$part"; done
}
