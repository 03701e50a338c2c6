#!/usr/bin/env bash
# Checks, unpacks and uses the relocatable archive in DIRECTORY, with nothing but what a minimal Debian has.
# usage: run_archive.sh DIRECTORY
set -euo pipefail

work=$(mktemp -d "/tmp/any place.XXXXXX")
(cd "$1" && sha256sum --check SHA256SUMS | grep 'tar.gz: OK')
tar --extract --file "$1"/kvd-v*-linux-"$(dpkg --print-architecture)".tar.gz --directory "$work"
cd "$work"
mkdir bin
ln -s "$work"/kvd-v*/kv{d,ctl,snap,wal} bin
PATH=$work/bin:$PATH

port=$((20000 + RANDOM % 10000))
while (: <>"/dev/tcp/127.0.0.1/$port") || (: <>"/dev/tcp/127.0.0.1/$((port + 1))"); do port=$((port + 2)); done 2>/dev/null
export KVCTL_ENDPOINTS=http://127.0.0.1:$port
kvd --data-dir data --{listen,advertise}-client-urls="$KVCTL_ENDPOINTS" \
  --{listen,initial-advertise}-peer-urls="http://127.0.0.1:$((port + 1))" &
trap 'kill $!; wait; rm -r "$work"' EXIT
kvctl wait quorum --timeout 60s
kvctl put greeting hello
kvctl snapshot save backup
[[ $(kvsnap get backup greeting --print-value-only) == hello ]]
kvwal grep greeting data
