# shellcheck shell=bash disable=SC2034  # the variables are for the scripts that source this one
# Sourced by archive.sh, rpm.sh and image.sh, whose second argument is OUTPUT. They put kvd's files into UNPACKED. This finds the
# shared libraries that the programs there need. They may be for another processor, whose libraries are below SYSROOT.

readonly OUTPUT=$2 PROGRAMS=(kvd kvctl kvsnap kvwal) SYSROOT=${SYSROOT:-}
SOURCE=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
EPOCH=$("$SOURCE/tools/devkit/epoch.sh")
WORK=$(mktemp -d "${TMPDIR:-/tmp}/kvd-bundle.XXXXXX")
trap 'rm -rf "$WORK"' EXIT
UNPACKED=$WORK/unpacked
umask 022
mkdir -p "$OUTPUT"

LIBRARIES= # the directory of the libraries below UNPACKED and SYSROOT, which the script sets
VERSION=   # the same for the version of kvd

write_checksums() (
  cd "$OUTPUT" && shopt -s nullglob && sha256sum -- *.tar *.tar.gz *deb *.rpm *.json >SHA256SUMS
)

# libraries DIRECTORY [PATTERN]: prints the paths of all shared libraries that the programs need, directly or not, and that of the
# dynamic linker. Those that are not kvd's are in DIRECTORY. Leaves out names that match PATTERN.
libraries() {
  local files=("${PROGRAMS[@]/#/$UNPACKED/usr/bin/}") next name path
  # kvctl loads this one itself. The link has its SONAME.
  for path in "$UNPACKED/$LIBRARIES"/libkvctl-commands.so.*; do
    [[ ! -L $path ]] || { files+=("$path") && echo "$path"; }
  done
  for ((next = 0; next < ${#files[@]}; next++)); do
    for name in $(patchelf --print-needed "${files[next]}"); do
      [[ ! $name =~ ${2:-^$} ]] || continue
      path=$UNPACKED/$LIBRARIES/$name
      [[ -e $path ]] || path=$UNPACKED/$LIBRARIES/kvd/${VERSION%.*}/$name # the compiler's libstdc++
      [[ -e $path ]] || path=$1/$name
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
  { ask_dpkg --search "$path" "${path#/usr}" "/$LIBRARIES/${1##*/}" 2>/dev/null || true; } | sed -n '1s/:.*//p'
}
