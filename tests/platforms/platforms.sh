# shellcheck shell=bash
# Sourced by tools/dev. `tools/dev test platforms`: other systems, processors and ways to build.

readonly PLATFORMS=$ROOT/tests/platforms

platform_cmake() {
  step "plain CMake and subprojects" /usr/bin/python3 -B "$PLATFORMS/cmake_test.py" Build
}

platform_arm64() {
  step "native programs" "$ROOT/tools/dev" build
  step "arm64 archive and image" "$ROOT/tools/dev" image arm64
  step "arm64 in a mixed cluster" /usr/bin/python3 -B "$PLATFORMS/mixed_cluster.py"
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

# The versions between and above those of the other parts.
platform_compilers() {
  step "g++ 13 and Boost 1.88" "$PLATFORMS/new_system.sh" trixie 'sudo apt-get update -qq
    sudo apt-get install -qq g++-13 libboost1.88-dev; CXX=g++-13 tools/dev run'
}

# test_platforms [PART...]
test_platforms() {
  local part
  [[ $# -gt 0 ]] || set -- cmake arm64 debian12 debian13 compilers
  for part; do
    declare -F "platform_$part" >/dev/null || usage_error "test platforms: unknown part '$part'"
  done
  install_packages build test
  keep_sudo
  use_memory
  for part; do "platform_$part"; done
}
