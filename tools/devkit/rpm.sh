#!/usr/bin/env bash
# Builds an RPM with the contents of an archive of archive.sh, and SHA256SUMS of the files in OUTPUT.
# usage: rpm.sh ARCHIVE OUTPUT
set -euo pipefail

# shellcheck source=tools/devkit/bundle.sh
source "$(dirname "${BASH_SOURCE[0]}")/bundle.sh"
[[ $1 =~ kvd-v([0-9.]+)-linux-(amd64|arm64)\.tar\.gz$ ]] || { echo "rpm.sh: $1 is no archive of kvd" >&2 && exit 64; }
version=${BASH_REMATCH[1]} processor=x86_64
[[ ${BASH_REMATCH[2]} == amd64 ]] || processor=aarch64

mkdir "$UNPACKED"
tar --extract --file "$1" --directory "$UNPACKED" --strip-components=1
glibc=$("$SOURCE/tools/devkit/needed_glibc.sh" "$UNPACKED")
HOME=$WORK SOURCE_DATE_EPOCH=$EPOCH rpmbuild -bb --quiet --target "$processor-linux" --dbpath "$WORK/database" \
  --define "_topdir $WORK" --define "_tmppath $WORK" --define "kvd_version $version" --define "kvd_glibc $glibc" \
  --define "kvd_tree $UNPACKED" --define "kvd_restarts $SOURCE/tools/packaging/restart_members.sh" \
  "$SOURCE/tools/packaging/kvd.spec" >/dev/null
cp "$WORK"/RPMS/*/*.rpm "$OUTPUT"
write_checksums
echo "RPM: $OUTPUT/kvd-$version-1.$processor.rpm" >&2
