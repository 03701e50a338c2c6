#!/usr/bin/env bash
# Builds kvd-vVERSION-linux-ARCHITECTURE.tar.gz from a build directory, the list of its libraries in CycloneDX (NAME.cdx.json), and
# SHA256SUMS of the files in OUTPUT.
# usage: archive.sh BUILD OUTPUT [GLIBC]
# The programs run wherever the archive is unpacked. It has all their libraries except glibc. With GLIBC, fails if a file needs a newer
# version than that. The libraries are those of the conda environment CONDA_ENVIRONMENT, or else Debian's, below SYSROOT.
set -euo pipefail
shopt -s inherit_errexit

# shellcheck source=tools/devkit/bundle.sh
source "$(dirname "${BASH_SOURCE[0]}")/bundle.sh"
readonly BUILD=$1 GLIBC_MAX=${3:-} CONDA_ENVIRONMENT=${CONDA_ENVIRONMENT:-}
readonly OF_GLIBC='^(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|util))\.so\.[0-9]+$'

for component in libraft libkv kvd kvctl kv-tools; do
  DESTDIR=$UNPACKED cmake --install "$BUILD" --prefix /usr --strip --component $component >/dev/null
done
setting() { sed -n "s/^set(CPACK_$1 \"\(.*\)\")\$/\1/p" "$BUILD/CPackConfig.cmake"; }
VERSION=$(setting PACKAGE_VERSION) RUNTIME=$(setting KVD_RUNTIME)
ARCHITECTURE=amd64
[[ $(patchelf --print-interpreter "$UNPACKED/usr/bin/kvd") != *aarch64* ]] || ARCHITECTURE=arm64
LIBRARIES=$(cd "$UNPACKED" && find usr -name "libkv.so.$VERSION" -printf %h)
readonly NAME=kvd-v$VERSION-linux-$ARCHITECTURE
readonly TOP=$WORK/$NAME
readonly LICENSES=$TOP/share/licenses/kvd

# describe_debian LIBRARY, describe_conda LIBRARY: copy the licence of its package, and print the package as a CycloneDX component.
describe_debian() {
  local package text
  package=$(package_of "$1")
  install -D "$SYSROOT/usr/share/doc/$package/copyright" "$LICENSES/$package/copyright"
  for text in /usr/share/common-licenses/*; do
    ! grep -qE "$text([^-]|$)" "$LICENSES/$package/copyright" || cp -L "$text" "$LICENSES/$package"
  done
  ask_dpkg --show "$package:$ARCHITECTURE" | cut -f 2 |
    jq -R --arg name "$package" '{type: "library", $name, version: ., purl: "pkg:deb/debian/\($name)@\(@uri)"}'
}
describe_conda() {
  local record package unpacked folder
  record=$(grep -lF "\"lib/${1##*/}\"" "$CONDA_ENVIRONMENT"/conda-meta/*.json | sed -n 1p)
  package=$(jq -r .name "$record") unpacked=$(jq -r .extracted_package_dir "$record")
  for folder in "$unpacked"/{info,share}/licenses; do
    [[ ! -d $folder ]] || cp -rLT "$folder" "$LICENSES/$package"
  done
  [[ -d $LICENSES/$package ]] || { echo "archive.sh: $unpacked has no licence" >&2 && exit 1; }
  # The packages of GCC's runtime have only its exception to the GPL.
  [[ $(jq -r .license "$record") != GPL-3* ]] ||
    cp "$(jq -r .extracted_package_dir "$CONDA_ENVIRONMENT"/conda-meta/binutils-[0-9]*.json)/info/licenses/COPYING3" "$LICENSES/$package"
  jq '{type: "library", name, version, licenses: [{expression: .license}],
    purl: "pkg:conda/\(.name)@\(.version)?build=\(.build)&channel=conda-forge&subdir=\(.subdir)"}' "$record"
}

# add_runtime: adds the libstdc++ of a compiler that is not Debian's, and prints its component. The licence is that of Debian's.
add_runtime() {
  "$(setting KVD_STRIP)" --strip-unneeded -o "$UNPACKED/$LIBRARIES/libstdc++.so.6" "$RUNTIME"
  describe_debian "/$LIBRARIES/libstdc++.so.6" |
    jq --arg version "$(setting KVD_RUNTIME_VERSION)" '. + {$version, purl: "pkg:generic/gcc@\($version)"}'
}

# forget_environment FILE: conda has written the path of the environment into some libraries. OpenSSL would read its settings and CAs
# from there, on machines where anybody may own that path. Replaces it with a directory of root. Like conda, pads the string with NUL
# bytes, so the result does not depend on the length of the path.
forget_environment() {
  "$CONDA_ENVIRONMENT/bin/python3" - "$1" "$CONDA_ENVIRONMENT" <<'END'
import os, pathlib, re, sys
file, path, safe = pathlib.Path(sys.argv[1]), os.fsencode(sys.argv[2]), b"/usr/lib/kvd"
file.write_bytes(re.sub(re.escape(path) + b"[^\0]*", lambda found: found[0].replace(path, safe).ljust(len(found[0]), b"\0"),
                        file.read_bytes()))
END
}

# add_libraries: prints the components to which they belong.
add_libraries() {
  local library directory=$SYSROOT/$LIBRARIES
  [[ -z $CONDA_ENVIRONMENT ]] || directory=$CONDA_ENVIRONMENT/lib
  [[ -n $CONDA_ENVIRONMENT || -z $RUNTIME ]] || add_runtime
  libraries "$directory" "$OF_GLIBC" | while read -r library; do
    install -m 644 "$library" "$TOP/lib/kvd"
    patchelf --remove-rpath "$TOP/lib/kvd/${library##*/}"
    if [[ $library == "$UNPACKED"/* ]]; then
      continue
    elif [[ -n $CONDA_ENVIRONMENT ]]; then
      forget_environment "$TOP/lib/kvd/${library##*/}"
      strip --strip-unneeded "$TOP/lib/kvd/${library##*/}"
      describe_conda "$library"
    else
      describe_debian "$library"
    fi
  done
}

mkdir -p "$TOP/lib/kvd" "$LICENSES"
cp -a "$UNPACKED"/usr/{bin,share} "$TOP"
cp -a "$UNPACKED"/usr/lib/{systemd,sysusers.d,tmpfiles.d} "$TOP/lib"
mv "$TOP"/share/zsh/{vendor-completions,site-functions} # the first is Debian's alone
cp "$SOURCE"/{LICENSE,README.md,tools/packaging/install.sh} "$TOP"
sed -i -e "\|^\. \./restart_members.sh\$|{r $SOURCE/tools/packaging/restart_members.sh" -e 'd}' "$TOP/install.sh"
cp "$SOURCE/LICENSE" "$LICENSES"
cp -r "$SOURCE/man" "$TOP"/share/doc/kvd/reference/lib{kv,raft} "$TOP" # for the links in README.md and in the guides
for program in "${PROGRAMS[@]}"; do
  # Unlike a RUNPATH, an RPATH also applies to what the libraries need.
  patchelf --force-rpath --set-rpath "\$ORIGIN/../lib/kvd" "$TOP/bin/$program"
  ln -s "bin/$program" "$TOP"
done
add_libraries >"$WORK/components"
find "$LICENSES" -type f -exec chmod 644 {} +

glibc=$("$SOURCE/tools/devkit/needed_glibc.sh" "$TOP" "$GLIBC_MAX")
jq --slurp --arg version "$VERSION" '{bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
  metadata: {component: {type: "application", name: "kvd", $version, licenses: [{expression: "Apache-2.0"}]}},
  components: unique_by(.name)}' "$WORK/components" | tee "$OUTPUT/$NAME.cdx.json" >"$TOP/share/kvd/sbom.cdx.json"
tar --create --directory "$WORK" --sort=name --numeric-owner --owner=0 --group=0 --mtime="@$EPOCH" --mode=u=rwX,go=rX \
  "$NAME" | gzip --no-name >"$OUTPUT/$NAME.tar.gz"
write_checksums
echo "archive for glibc $glibc or newer: $OUTPUT/$NAME.tar.gz" >&2
