#!/usr/bin/env bash
# Builds kvd from the sources of COMMIT, as DIRECTORY/kvd, unless this file exists. Then runs COMMAND.
# usage: baseline.sh COMMIT DIRECTORY [COMMAND...]
# If KVD_CACHE names a directory, other clones find the program there. BASELINE_PROGRAMS names others to build instead;
# register_node is today's test program with the libraft of COMMIT.
set -euo pipefail

DIRECTORY=$(realpath -m "$2")
readonly COMMIT=$1 DIRECTORY
SOURCE=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
readonly SOURCE WORK=$DIRECTORY/work
declare -rA TEST_PROGRAMS=([register_node]=$SOURCE/tests/chaos/register_node.cc)

# cache_of PROGRAM: prints where KVD_CACHE keeps it, if there is a cache.
cache_of() {
  local key=$1-$COMMIT
  [[ -z ${TEST_PROGRAMS[$1]:-} ]] || key+=-$(sha256sum <"${TEST_PROGRAMS[$1]}" | cut -c 1-16)
  echo "${KVD_CACHE:+$KVD_CACHE/$key}"
}

missing=()
for program in ${BASELINE_PROGRAMS:-kvd}; do
  [[ ! ${TEST_PROGRAMS[$program]:-} -nt $DIRECTORY/$program ]] || rm -f "$DIRECTORY/$program"
  cached=$(cache_of "$program")
  [[ -x $DIRECTORY/$program || ! -x $cached ]] || install -D "$cached" "$DIRECTORY/$program"
  [[ -x $DIRECTORY/$program ]] || missing+=("$program")
done
((${#missing[@]} > 0)) || {
  "${@:3}"
  exit
}

# Parsing these headers takes most of the build time, so they are precompiled.
common_headers() {
  printf '#include <%s>\n' algorithm atomic charconv chrono condition_variable deque expected filesystem fstream functional future \
    map memory mutex optional set span sstream string thread unordered_map variant vector \
    boost/asio.hpp boost/json.hpp google/protobuf/{arena,extension_set,generated_message_reflection,message,repeated_field}.h
}

rm -rf "$WORK"
"$SOURCE/tests/support/sources_of.sh" "$COMMIT" "$WORK/source"
for program in "${missing[@]}"; do
  [[ -z ${TEST_PROGRAMS[$program]:-} ]] ||
    echo "kvd_tool($program STATIC_MODULES SOURCES \"${TEST_PROGRAMS[$program]}\" LINKS raft_node)" >>"$WORK/source/CMakeLists.txt"
done
common_headers >"$WORK/headers.h"
gcc=$(dirname "$("${CXX:-c++}" -print-libgcc-file-name)") # by itself, clang would take the libstdc++ of Debian's older GCC
export CXXFLAGS="--gcc-install-dir='$gcc'" LDFLAGS="-Wl,-rpath,'$gcc'"
clang++-22 "--gcc-install-dir=$gcc" -std=c++23 -fPIC -w -isystem "$SOURCE/build/deps/usr/include" -fvisibility=hidden -fvisibility-inlines-hidden \
  -Xclang -fno-pch-timestamp -fpch-instantiate-templates -x c++-header "$WORK/headers.h" -o "$WORK/headers.pch"
# raft_core and the programs are compiled with other options, so they cannot use the precompiled headers.
cat >"$WORK/options.cmake" <<'END'
set(library $<STREQUAL:$<TARGET_PROPERTY:TYPE>,STATIC_LIBRARY>)
set(core $<STREQUAL:$<TARGET_PROPERTY:NAME>,raft_core>)
add_compile_options(-w "$<$<AND:${library},$<NOT:${core}>>:SHELL:-include-pch ${CMAKE_CURRENT_LIST_DIR}/headers.pch>")
END
cmake -S "$WORK/source" -B "$WORK/build" -G Ninja -DCMAKE_CXX_COMPILER=clang++-22 -DCMAKE_BUILD_TYPE=None \
  -DCMAKE_PROJECT_INCLUDE="$WORK/options.cmake" -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=0 -DKVD_TESTS=OFF \
  -DBUILD_SHARED_LIBS=OFF -DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON -DCMAKE_PREFIX_PATH="$SOURCE/build/deps/usr"
CCACHE_DISABLE=1 "$SOURCE/tools/devkit/fast_malloc.sh" cmake --build "$WORK/build" --target "${missing[@]}"
for program in "${missing[@]}"; do
  mv "$WORK/build/bin/$program" "$DIRECTORY/"
  cached=$(cache_of "$program")
  [[ -z $cached ]] || { install -D "$DIRECTORY/$program" "$cached.$$" && mv "$cached.$$" "$cached"; }
done
rm -rf "$WORK"
"${@:3}"
