#!/usr/bin/env bash
# Makes the files of the last release from its sources, unless DIRECTORY has them: the Debian packages in packages/, the archive in
# archive/, the image in image/kvd.tar, and the Helm chart in chart/. The programs are only lightly optimised.
# usage: last_release.sh DIRECTORY
set -euo pipefail

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
DIRECTORY=$(realpath -m "$1")
COMMIT=$(tail -n 1 "$ROOT/tests/compatibility/releases/commits")
readonly ROOT DIRECTORY COMMIT SOURCE=$DIRECTORY/source BUILD=$DIRECTORY/source/build/release
[[ $(cat "$DIRECTORY/commit" 2>/dev/null) != "$COMMIT" ]] || exit 0

rm -rf "$DIRECTORY"
"$ROOT/tests/support/sources_of.sh" "$COMMIT" "$SOURCE"
mkdir "$SOURCE/build"
ln -s "$ROOT/build/deps" "$SOURCE/build"
cmake -S "$SOURCE" --preset release -DCMAKE_CXX_COMPILER=clang++-22 '-DCMAKE_CXX_FLAGS_RELEASE=-O1 -w' \
  -DKVD_TESTS=OFF -DKVD_WERROR=OFF -DCMAKE_PREFIX_PATH="$ROOT/build/deps/usr"
"$ROOT/tools/devkit/fast_malloc.sh" cmake --build "$BUILD"
cpack --config "$BUILD/CPackConfig.cmake" -D "CPACK_OUTPUT_FILE_PREFIX=$DIRECTORY/packages" -D CPACK_DEBIAN_COMPRESSION_TYPE=gzip \
  -D CPACK_DEBIAN_DEBUGINFO_PACKAGE=OFF -D CPACK_STRIP_FILES=ON
"$SOURCE/tools/devkit/archive.sh" "$BUILD" "$DIRECTORY/archive"
"$SOURCE/tools/devkit/image.sh" "$DIRECTORY/packages" "$DIRECTORY/image"
mv "$SOURCE/tools/packaging/chart" "$DIRECTORY"
rm -rf "$SOURCE"
echo "$COMMIT" >"$DIRECTORY/commit"
