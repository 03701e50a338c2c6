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

# configure_cross ARCHITECTURE [CMAKE ARGUMENT...]: configures a release build, whose programs run under qemu-user. The packaged cross
# compilers of GCC are older than kvd requires. So clang compiles, with the libstdc++ of the required GCC from conda-forge.
configure_cross() {
  local top=$ROOT/build/$1 processor=x86_64 platform=linux-64 cpu=max gcc
  # With qemu's own hash for the authentication of pointers, the tests run several times faster than with Arm's.
  [[ $1 == amd64 ]] || processor=aarch64 platform=linux-aarch64 cpu=max,pauth-impdef=on
  install_packages build cross
  make_sysroot "$1" "$top/sysroot"
  conda_create "$top/gcc" "$CONDA/cache" {libstdcxx,libgcc}"-devel_$platform=$OLDEST_GCC" ||
    fail "a build for $1 needs micromamba, mamba or conda, to fetch the libstdc++ of GCC $OLDEST_GCC"
  gcc=$(echo "$top"/gcc/lib/gcc/*/*)
  cat >"$top/toolchain.cmake" <<END
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR $processor)
set(CMAKE_CXX_COMPILER clang++-$OLDEST_CLANG --target=$processor-linux-gnu "--gcc-install-dir=$gcc")
set(CMAKE_LINKER_TYPE LLD)
set(CMAKE_STRIP llvm-strip-$OLDEST_CLANG CACHE FILEPATH "")
set(CMAKE_SYSROOT "$top/sysroot")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-$processor -cpu $cpu -L "$top/sysroot" -E "LD_LIBRARY_PATH=$gcc")
set(ENV{PKG_CONFIG_SYSROOT_DIR} "$top/sysroot")
set(ENV{PKG_CONFIG_LIBDIR} "$top/sysroot/usr/lib/$processor-linux-gnu/pkgconfig")
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE $1)
END
  configure release -B "$top" --toolchain "$top/toolchain.cmake" "${@:2}" >/dev/null
}
