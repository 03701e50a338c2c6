#!/usr/bin/env bash
# Runs a build or a linter with mimalloc and huge pages in place of glibc's malloc. Compilers then take about a tenth less time.
# usage: fast_malloc.sh COMMAND...
library=$(c++ -print-file-name=libmimalloc.so 2>/dev/null)
[[ $library != /* ]] || export LD_PRELOAD=${LD_PRELOAD:+$LD_PRELOAD:}$library MIMALLOC_LARGE_OS_PAGES=1
exec "$@"
