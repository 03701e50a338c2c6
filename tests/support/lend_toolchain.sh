#!/usr/bin/env bash
# Makes this machine's compiler and CMake available in another system, whose own are too old. Needs a mount namespace.
# usage: lend_toolchain.sh ROOT
set -euo pipefail

readonly SYSTEM=$1
compiler=$(realpath "$(c++ -print-search-dirs | sed -n 's/^install: //p')/../../../..")
cmake=$(dirname "$(dirname "$(realpath "$(command -v cmake)")")")

for prefix in "$compiler" "$cmake"; do
  [[ $prefix != /usr ]] || continue # the system has the same packages
  mkdir -p "$SYSTEM$prefix"
  mount --bind -o ro "$prefix" "$SYSTEM$prefix"
done
for name in c++ g++ cmake cpack ctest; do
  program=$(realpath "$(command -v $name)")
  case $program in
    /usr/bin/*) ;;
    "$compiler"/* | "$cmake"/*) ln -sf "$program" "$SYSTEM/usr/local/bin/$name" ;;
    *) cp "$program" "$SYSTEM/usr/local/bin/$name" ;; # a script that calls it
  esac
done
# Its libstdc++ replaces the system's, as it would if a package had installed it.
runtime=$(realpath "$(c++ -print-file-name=libstdc++.so)") libraries=$SYSTEM/usr/lib/$(dpkg-architecture --query DEB_HOST_MULTIARCH)
[[ -e $libraries/${runtime##*/} ]] || cp "$runtime" "$libraries"
ln -sf "${runtime##*/}" "$libraries/libstdc++.so.6"
