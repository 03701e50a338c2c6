#!/usr/bin/env bash
# Prints the oldest version of glibc that has the symbols of all programs and libraries in DIRECTORY.
# usage: needed_glibc.sh DIRECTORY [LIMIT]
# With LIMIT, fails if a file needs a newer version, or one without a number, like GLIBC_PRIVATE or GLIBC_ABI_DT_RELR.
set -euo pipefail
export LC_ALL=C

readonly LIMIT=${2:-}
find "$1" -type f | while read -r file; do
  cmp -s -n 4 "$file" <(printf '\177ELF') || continue
  readelf --version-info --wide "$file" | sed -n '/^Version needs/,$s/.*Name: GLIBC_\([^ ]*\).*/\1/p' | while read -r version; do
    if [[ -n $LIMIT ]] && ! printf '%s\n' "$version" "$LIMIT" | sort --check=quiet --version-sort; then
      echo "${file#"$1"/} needs GLIBC_$version, which glibc $LIMIT lacks" >&2
      exit 1
    fi
    echo "$version"
  done
done | grep '^[0-9]' | sort --version-sort | tail -n 1
