#!/usr/bin/env bash
# The demo of `tools/dev run`: a cluster of three servers on this machine loses its leader, but no data.
# usage: run.sh BIN_DIRECTORY [--keep] [--size LINES]
set -euo pipefail

HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
readonly HERE DATABASE=/var/lib/dpkg/status READY_SECONDS=30
BIN=$1
shift
KEEP=no LINES_MAX=
while [[ $# -gt 0 ]]; do
  case $1 in
    --keep) KEEP=yes ;;
    --size)
      LINES_MAX=${2:?--size needs a number}
      shift
      ;;
    *)
      echo "tools/dev run: unknown option '$1'; see tools/dev help" >&2
      exit 64
      ;;
  esac
  shift
done

# These settings are for another cluster.
unset "${!KVD_@}" "${!KVCTL_@}" "${!ETCD_@}"

WORK=$(mktemp -d "${TMPDIR:-/tmp}/kvd-run.XXXXXX")
declare -A PIDS
CLIENT_PORTS=() PEER_PORTS=() MEMBERS=

STEP=0
# step TITLE: prints a heading, and below it the explanation from standard input.
step() {
  printf '\n%d. %s\n\n' "$((++STEP))" "$1"
  cat
  echo
}
fail() {
  echo "tools/dev run: $*" >&2
  for log in "$WORK"/n?.log; do
    echo "--- $log" >&2
    tail -n 15 "$log" >&2
  done
  exit 1
}

# show COMMAND...: prints the command line, then runs it.
show() {
  echo "\$ $*"
  "$@" 2>&1
}
kvctl() { "$BIN/kvctl" "$@"; }
kvwal() { "$BIN/kvwal" "$@"; }

clean_up() {
  local status=$? node
  trap - EXIT
  for node in "${!PIDS[@]}"; do kill -TERM "${PIDS[$node]}" 2>/dev/null || true; done
  for node in "${!PIDS[@]}"; do wait "${PIDS[$node]}" 2>/dev/null || true; done
  rm -rf "$WORK"
  exit "$status"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# free_port: chooses a port that nobody listens on, below the range that the kernel assigns automatically.
declare -A TAKEN
free_port() {
  local port
  while :; do
    port=$((20000 + RANDOM % 12000))
    [[ -n ${TAKEN[$port]:-} ]] && continue
    if ! (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
      TAKEN[$port]=yes
      REPLY=$port
      return
    fi
  done
}

choose_ports() {
  local node
  for node in 1 2 3; do
    free_port
    CLIENT_PORTS[node]=$REPLY
    free_port
    PEER_PORTS[node]=$REPLY
    MEMBERS+="${MEMBERS:+,}n$node=http://127.0.0.1:${PEER_PORTS[node]}"
  done
  export KVCTL_ENDPOINTS="127.0.0.1:${CLIENT_PORTS[1]},127.0.0.1:${CLIENT_PORTS[2]},127.0.0.1:${CLIENT_PORTS[3]}"
}

start_node() {
  local node=$1 client="http://127.0.0.1:${CLIENT_PORTS[$1]}" peer="http://127.0.0.1:${PEER_PORTS[$1]}"
  "$BIN/kvd" --name="n$node" --data-dir="$WORK/n$node" \
    --listen-client-urls="$client" --advertise-client-urls="$client" \
    --listen-peer-urls="$peer" --initial-advertise-peer-urls="$peer" \
    --initial-cluster="$MEMBERS" --initial-cluster-token="tools-dev-run" >>"$WORK/n$node.log" 2>&1 &
  PIDS[$node]=$!
}

wait_healthy() {
  local until=$((SECONDS + READY_SECONDS)) node
  while ! kvctl endpoint health >/dev/null 2>&1; do
    for node in "${!PIDS[@]}"; do
      kill -0 "${PIDS[$node]}" 2>/dev/null || fail "n$node has stopped"
    done
    [[ $SECONDS -lt $until ]] || fail "the cluster is not healthy after $READY_SECONDS seconds"
    sleep 0.1
  done
}

# leader_node: prints the number of the leader.
leader_node() {
  local endpoint node
  endpoint=$(kvctl endpoint status -w json 2>/dev/null |
    jq -r '.[] | select(.Status.leader == .Status.header.member_id) | .Endpoint' | head -n 1)
  for node in "${!CLIENT_PORTS[@]}"; do
    [[ $endpoint == *":${CLIENT_PORTS[$node]}" ]] && echo "$node" && return
  done
  fail "the cluster has no leader"
}

milliseconds() { date +%s%3N; }
# checksum: prints a checksum of the keys and values of all packages.
checksum() { kvctl export --prefix dpkg/ --quiet | sha256sum | cut -c1-16; }

start_cluster() {
  step "Start three servers" <<'END'
Together they are one cluster, and each keeps a copy of all data. They elect a leader, which orders the writes.
A write is acknowledged once it is on disk on two of the three. So any one of them can fail, and no data is lost.
END
  choose_ports
  for node in 1 2 3; do start_node "$node"; done
  wait_healthy
  show kvctl endpoint health
}

# package_list: prints dpkg's database. Without dpkg, each program counts as a package.
package_list() {
  cat "$DATABASE" 2>/dev/null || find /usr/bin -type f -printf 'Package: %f\nSize: %s\n\n'
}

load() {
  local source="$WORK/packages.jsonl"
  # JSON allows no control characters, and no bytes that are not UTF-8. iconv removes the latter, and exits with 1 if there were
  # any.
  package_list | tr -d '\000-\010\013-\037' | awk -f "$HERE/dpkg_jsonl.awk" |
    { iconv -c -f UTF-8 -t UTF-8 || true; } >"$source"
  [[ -z $LINES_MAX ]] || sed -i "$((LINES_MAX + 1)),\$d" "$source"
  step "Load some data" <<END
This machine's list of installed packages: $(wc -l <"$source") keys with their values, in a file of $(du -h "$source" | cut -f1).
kvctl prints a key, and its value below it.
END
  echo "\$ kvctl import < packages.jsonl"
  kvctl import <"$source" 2>&1
  show kvctl get dpkg/ --prefix --limit 1
}

conflict() {
  local status=0
  step "Change a setting that another client changes, too" <<'END'
Each key has a version, which increases with every write. Two clients have read version 1, and both write a new value on
the condition that the version is still 1. The first write succeeds. The second write fails: it would overwrite a change
that its client has not seen.
END
  show kvctl put settings/color blue
  show kvctl put settings/color green --if-version 1
  show kvctl put settings/color red --if-version 1 || status=$?
  echo "(exit code $status, which a script can check)"
  [[ $status -eq 2 ]] || fail "a conflict should have exit code 2"
}

kill_the_leader() {
  local leader=$1 before=$2 began took
  step "Kill the leader" <<END
Server n$leader is the leader. Its process is killed without warning. The other two servers see its connections close, and
elect a new leader at once. If its machine lost power instead, they would first wait over a second for its heartbeats.
A write can fail until there is a new leader, so this one is repeated.
END
  echo "\$ kill -KILL ${PIDS[$leader]}"
  echo "\$ until kvctl put settings/color yellow --timeout 500ms; do :; done"
  began=$(milliseconds)
  kill -KILL "${PIDS[$leader]}"
  wait "${PIDS[$leader]}" 2>/dev/null || true
  unset "PIDS[$leader]"
  until kvctl put settings/color yellow --timeout 500ms 2>/dev/null; do
    [[ $(($(milliseconds) - began)) -lt $((READY_SECONDS * 1000)) ]] || fail "no write after the leader's death"
  done
  took=$(($(milliseconds) - began))
  echo
  echo "The write was acknowledged $took ms after the kill. No data is lost: the checksum of all packages was"
  same_data "$before"
}

return_of_the_leader() {
  local leader=$1 before=$2
  step "Start the killed server again" <<END
First, kvwal checks the log that the server left on disk. Then the server starts, and receives the writes that it has
missed from the new leader.
END
  show kvwal verify "$WORK/n$leader"
  start_node "$leader"
  wait_healthy
  echo
  echo "n$leader is running again, and has the same data as the others: the checksum was"
  KVCTL_ENDPOINTS=127.0.0.1:${CLIENT_PORTS[$leader]} same_data "$before"
}

# same_data CHECKSUM: checks that the packages still have this checksum.
same_data() {
  local now
  now=$(checksum)
  echo "$1 before the kill, and is $now now."
  [[ $now == "$1" ]] || fail "the data changed"
}

look_around() {
  printf '\nDone: the cluster lost one of three servers, but no data.\n'
  if [[ $KEEP == no ]]; then
    echo "To try it yourself: tools/dev run --keep keeps the cluster running and prints how to connect to it."
    return
  fi
  cat <<END
The cluster runs until you press Enter. In another terminal:

  export PATH=$BIN:\$PATH KVCTL_ENDPOINTS=$KVCTL_ENDPOINTS
  kvctl get dpkg/bash/ --prefix
  kvctl help
  curl http://127.0.0.1:${CLIENT_PORTS[1]}/metrics
  kill -KILL ${PIDS[1]}    # or ${PIDS[2]}, or ${PIDS[3]}: any one of the three

Data and logs are in $WORK.

END
}

start_cluster
load
conflict
leader=$(leader_node)
before=$(checksum)
kill_the_leader "$leader" "$before"
return_of_the_leader "$leader" "$before"
look_around
if [[ $KEEP == yes && -t 0 ]]; then
  read -r -p "Press Enter to stop the three servers and remove their data: " _ || true
fi
