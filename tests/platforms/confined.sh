#!/usr/bin/env bash
# Runs a command in a clone, and fails if it changes anything in the home directory outside build/.
set -euo pipefail

listing() { find "$HOME" -path "$PWD/build" -prune -o -type d -print -o -printf '%p %T@\n' | sort; }

before=$(listing)
"$@"
diff <(echo "$before") <(listing)
