# shellcheck shell=bash
# Sourced by tools/dev. Builds for another processor, arm64 or amd64, in build/ARCHITECTURE.

# make_sysroot ARCHITECTURE DIRECTORY: unpacks the libraries for that processor. apt keeps its lists and downloads in the same
# directory, so the machine needs no foreign architecture, and this needs no root.
make_sysroot() (
  mapfile -t libraries < <(needs_of build test | awk '$2 ~ /^</ { print $1 }')
  [[ $(cat "$2/libraries" 2>/dev/null) != "${libraries[*]}" ]] || return 0
  say "unpacking the libraries for $1 in $2"
  rm -rf "$2"
  mkdir -p "$2"/{apt/{lists,archives}/partial,usr/lib,var/lib/dpkg/info}
  cd "$2" || exit
  ln -s usr/lib lib
  echo '#clear APT::Update; #clear APT::Architectures;' >apt/apt.conf
  apt=(apt-get -qq -c apt/apt.conf -o "APT::Architecture=$1" -o "APT::Architectures=$1" -o "Dir::State=$2/apt"
    -o Dir::State::status=/dev/null -o "Dir::Cache=$2/apt" -o Debug::NoLocking=1 -o "APT::Sandbox::User=$(id -un)")
  "${apt[@]}" update || say "apt could not read all lists of packages"
  "${apt[@]}" install --download-only --no-install-recommends "${libraries[@]}" || fail "apt has no libraries for $1"
  for file in apt/archives/*.deb; do
    # The archive and the image ask dpkg to which package a library belongs.
    dpkg-deb --fsys-tarfile "$file" | tar --extract --verbose --keep-directory-symlink |
      sed -n '/[^/]$/s/^\.//p' >"var/lib/dpkg/info/$(dpkg-deb --field "$file" Package).list"
    printf '%s\nStatus: install ok installed\n\n' "$(dpkg-deb --field "$file")" >>var/lib/dpkg/status
  done
  find . -lname '/*' -printf '%p %l\n' | while read -r link target; do ln -sfnr ".$target" "$link"; done
  rm -r apt
  echo "${libraries[*]}" >libraries
)

# configure_cross ARCHITECTURE [CMAKE ARGUMENT...]: configures a release build, whose programs run under qemu-user.
configure_cross() {
  local sysroot=$ROOT/build/$1/sysroot processor=x86_64 cpu=max
  # With qemu's own hash for the authentication of pointers, the tests run several times faster than with Arm's.
  [[ $1 == amd64 ]] || processor=aarch64 cpu=max,pauth-impdef=on
  install_packages build "$1"
  make_sysroot "$1" "$sysroot"
  cat >"$ROOT/build/$1/toolchain.cmake" <<END
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR $processor)
set(CMAKE_CXX_COMPILER $processor-linux-gnu-g++)
set(CMAKE_SYSROOT "$sysroot")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-$processor -cpu $cpu -L "$sysroot")
set(ENV{PKG_CONFIG_SYSROOT_DIR} "$sysroot")
set(ENV{PKG_CONFIG_LIBDIR} "$sysroot/usr/lib/$processor-linux-gnu/pkgconfig")
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE $1)
END
  configure release -B "$ROOT/build/$1" --toolchain "$ROOT/build/$1/toolchain.cmake" "${@:2}" >/dev/null
}
