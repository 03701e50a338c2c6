#!/usr/bin/env bash
# Builds kvd-vVERSION-linux-ARCHITECTURE.tar.gz from kvd's Debian packages, and SHA256SUMS of the archives and packages in OUTPUT.
# usage: archive.sh PACKAGES OUTPUT
# The programs run wherever the archive is unpacked. It has all their libraries except glibc, which must be at least as new as here.
set -euo pipefail

# shellcheck source=tools/devkit/bundle.sh
source "$(dirname "${BASH_SOURCE[0]}")/bundle.sh"
readonly NAME=kvd-v$VERSION-linux-$ARCHITECTURE
readonly TOP=$WORK/$NAME

mkdir -p "$TOP"/{lib,licenses}
cp -r "$SOURCE"/{LICENSE,README.md,man} "$TOP"
for program in "${PROGRAMS[@]}"; do
  install "$UNPACKED/usr/bin/$program" "$TOP"
  # Unlike a RUNPATH, an RPATH also applies to what the libraries need.
  patchelf --force-rpath --set-rpath "\$ORIGIN/lib" "$TOP/$program"
done
libraries | while read -r library; do
  if [[ $library != "$UNPACKED"/* ]]; then
    package=$(package_of "$library")
    [[ $package != libc6 ]] || continue
    cp -L "$SYSROOT/usr/share/doc/$package/copyright" "$TOP/licenses/$package"
  fi
  install -m 644 "$library" "$TOP/lib"
done

tar --create --directory "$WORK" --sort=name --numeric-owner --owner=0 --group=0 --mtime="@$EPOCH" --mode=u=rwX,go=rX \
  "$NAME" | gzip --no-name >"$OUTPUT/$NAME.tar.gz"
(cd "$OUTPUT" && shopt -s nullglob && sha256sum -- *.tar.gz *.deb >SHA256SUMS)
echo "archive: $OUTPUT/$NAME.tar.gz" >&2
