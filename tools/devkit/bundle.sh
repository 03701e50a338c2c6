# shellcheck shell=bash disable=SC2034  # the variables are for the scripts that source this one
# Sourced by archive.sh and image.sh, with their arguments PACKAGES and OUTPUT. Unpacks kvd's Debian packages, and finds the shared
# libraries that the programs need. No program is run, so they may be for another processor, whose libraries are below SYSROOT.

readonly PACKAGES=$1 OUTPUT=$2 PROGRAMS=(kvd kvctl kvsnap kvwal) SYSROOT=${SYSROOT:-}
SOURCE=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# The time of all files: that of the last commit, which in a source archive is also that of the sources.
EPOCH=${SOURCE_DATE_EPOCH:-$(git --git-dir "$SOURCE/.git" log -1 --format=%ct 2>/dev/null || stat -c %Y "$SOURCE/CMakeLists.txt")}
WORK=$(mktemp -d "${TMPDIR:-/tmp}/kvd-bundle.XXXXXX")
trap 'rm -rf "$WORK"' EXIT
UNPACKED=$WORK/unpacked
umask 022
mkdir -p "$OUTPUT"

VERSION=$(dpkg-deb --field "$PACKAGES"/kvd_*.deb Version)
ARCHITECTURE=$(dpkg-deb --field "$PACKAGES"/kvd_*.deb Architecture)
LIBRARIES=usr/lib/$(dpkg-architecture --host-arch "$ARCHITECTURE" --query DEB_HOST_MULTIARCH 2>/dev/null)
mapfile -t OWN_PACKAGES < <(find "$PACKAGES" -maxdepth 1 -name '*.deb' ! -name '*-dev_*' ! -name '*-dbgsym_*')
for package in "${OWN_PACKAGES[@]}"; do dpkg-deb --extract "$package" "$UNPACKED"; done

# libraries: prints the paths of all shared libraries that the programs need, directly or not, and that of the dynamic linker.
libraries() {
  local files=("${PROGRAMS[@]/#/$UNPACKED/usr/bin/}") next name path
  for ((next = 0; next < ${#files[@]}; next++)); do
    for name in $(patchelf --print-needed "${files[next]}"); do
      path=$UNPACKED/$LIBRARIES/$name
      [[ -e $path ]] || path=$SYSROOT/$LIBRARIES/$name
      [[ -e $path ]] || { echo "${files[next]##*/} needs $name, which is not in ${path%/*}" >&2 && return 1; }
      [[ " ${files[*]} " == *" $path "* ]] || { files+=("$path") && echo "$path"; }
    done
  done
}

ask_dpkg() { dpkg-query --admindir "$SYSROOT/var/lib/dpkg" "$@"; }

# package_of LIBRARY: prints the name of its Debian package. In Debian 12, some packages have their files in /lib, not in /usr/lib.
package_of() {
  local path
  path=/$LIBRARIES/$(basename "$(readlink -f "$1")")
  { ask_dpkg --search "$path" "${path#/usr}" 2>/dev/null || true; } | sed -n '1s/:.*//p'
}
