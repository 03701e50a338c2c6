#!/usr/bin/env bash
# Unpacks the sources of COMMIT in DIRECTORY. A shallow clone fetches them. In a source archive, the test is skipped with exit code 77.
# usage: sources_of.sh COMMIT DIRECTORY
set -euo pipefail

readonly COMMIT=$1 DIRECTORY=$2
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# The checkout may belong to another user, for example in the containers of continuous integration. Git refuses that by default.
readonly GIT=(git -c safe.directory='*' -C "$ROOT" --git-dir=.git)

# Tests run in parallel, and git fails if another one is fetching.
if ! "${GIT[@]}" cat-file -e "$COMMIT^{commit}" 2>/dev/null && ! flock "$ROOT" "${GIT[@]}" fetch --quiet --depth 1 origin "$COMMIT"; then
  echo "SKIPPED: needs commit ${COMMIT:0:7}, which a complete clone has"
  exit 77
fi
mkdir -p "$DIRECTORY"
"${GIT[@]}" archive "$COMMIT" | tar --extract --directory "$DIRECTORY"
