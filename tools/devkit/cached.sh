#!/usr/bin/env bash
# Runs a compiler, so that the objects do not contain the path of the clone. If KVD_CACHE names a directory, ccache keeps them there.
# usage: cached.sh COMPILER ARGUMENT...
set -euo pipefail

header= # the precompiled header that this call makes, if any
for argument; do
  [[ ${previous:-} != -o || $argument != *.[gp]ch ]] || header=$argument
  previous=$argument
done
[[ -z $header ]] || rm -f "$header.sum"
root=${0%/tools/devkit/cached.sh}
set -- "${@/#"$PWD"\//}" "-ffile-prefix-map=$root=."
[[ -n ${KVD_CACHE:-} && -n $(command -v ccache) ]] || exec "$@"

# Precompiled headers are not kept: those of clang contain the path of the clone, and ccache overlooks a changed macro in them. As
# they differ each time, the keys of their users contain FILE.sum in their place: a checksum of their text and their macros.
if [[ -n $header ]]; then
  "${@/#-emit-pch/-E}" -E -dD -P -Wno-unused-command-line-argument
  sha256sum <"$header" >"$header.sum"
  exec "$@"
fi

# The direct mode would find nothing, because CMake writes the path of the clone into the files that join the sources.
export CCACHE_DIR=$KVD_CACHE/ccache CCACHE_BASEDIR=$root CCACHE_NOHASHDIR=1 CCACHE_NODIRECT=1 CCACHE_PCH_EXTSUM=1
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime # as its manual asks for precompiled headers
exec ccache "$@"
