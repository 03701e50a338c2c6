#!/usr/bin/env bash
# Runs a command next to machines with a clean system of this machine's release, on which only those packages are installed that kvd's documents ask
# for. They also get this machine's compiler and CMake, except with --bare.
# usage: debian.sh [--bare] [COMMAND...]
# Runs COMMAND as root while seven machines run: home, a, b, c, d, e and f. Each is a container with its own systemd, whose
# process ID is in $MACHINES/NAME.pid; its root directory is $MACHINES/NAME. They share the source tree, which belongs to the
# user `reader` there, and a network with the addresses 10.0.0.1 to 10.0.0.6 and no connection to the outside. All changes are
# discarded at the end. A machine that reboots keeps its files, gets a new process ID, and starts the units that are enabled.
# --bare: only one machine, a, with the packages that every server has. Packages that kvd may depend on can be installed there
# with apt. BARE_MACHINES can name several machines instead.
# With --bare, BARE_SYSTEM can name the root directory of another system with systemd, which is then used instead.
# Without COMMAND: only installs that Debian, in build/debian or in $KVD_CACHE/debian, unless an earlier run has done so.
set -euo pipefail

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
readonly ROOT DEBIANS=${KVD_CACHE:-$ROOT/build}/debian
# shellcheck source=tools/devkit/install.sh
source "$ROOT/tools/devkit/install.sh"
KIND=${KIND:-full}
if [[ ${1:-} == --bare ]]; then
  KIND=bare
  shift
fi
export KIND
if [[ $KIND == full ]]; then NAMES=(home a b c d e f); else read -ra NAMES <<<"${BARE_MACHINES:-a}"; fi
readonly KIND NAMES
export MACHINES=$ROOT/build/machines

# packages: those that `tools/dev run` and `tools/dev package` install, those that the documents ask for, and those that every
# server has.
packages() {
  if [[ $KIND == bare ]]; then
    printf '%s\n' systemd bash-completion
    return
  fi
  needs_of build run package | cut -d ' ' -f 1
  sed -n 's/^    sudo apt-get install \([^#]*\).*/\1/p' "$ROOT/README.md" "$ROOT"/man/guides/*.md | xargs -r -n 1
  printf '%s\n' passwd sudo systemd
}

# make_debian DIRECTORY PACKAGE...: installs Debian from the mirrors that apt uses on this machine.
make_debian() {
  local made=$DEBIANS/$KIND-unfinished hooks=()
  rm -rf "$DEBIANS/$KIND"-*
  mkdir -p "$made"
  [[ $KIND == full ]] || hooks=(--customize-hook="'$0' --mirror \"\$1\"")
  flock "$ROOT/build" apt-get update -qq # another call of this script may do so at the same time
  # shellcheck disable=SC2016  # apt-get replaces these
  apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Identifier: Packages' "Origin: $(. /etc/os-release && echo "${ID^}")" |
    mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --aptopt='APT::Install-Recommends "false"' \
      --include="${*:2}" "${hooks[@]}" "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$made" -
  if [[ $KIND == bare ]]; then
    echo 'deb [trusted=yes] file:/mirror ./' >"$made/etc/apt/sources.list"
    chroot "$made" apt-get update -qq
  else
    chroot "$made" useradd --uid 1000 --create-home --shell /bin/bash reader
    echo 'reader ALL=(ALL) NOPASSWD: ALL' >"$made/etc/sudoers.d/reader"
  fi
  # As Debian's installer writes it.
  printf '%s\n' '127.0.0.1 localhost' '127.0.1.1 debian' '::1 localhost ip6-localhost ip6-loopback' >"$made/etc/hosts"
  mv "$made" "$1"
}

# make_mirror DIRECTORY: creates a repository in /mirror there, with the packages that kvd is built with, rpm, and all their
# dependencies.
make_mirror() {
  needs_of build rpm | awk '$1 ~ /-dev$|^rpm$/ { print $1 }' |
    APT_CONFIG=$MMDEBSTRAP_APT_CONFIG xargs apt-get install --yes -qq --download-only >/dev/null
  mkdir "$1/mirror"
  find "$1/var/cache/apt/archives" -name '*.deb' -exec mv -t "$1/mirror" {} +
  (cd "$1/mirror" && dpkg-scanpackages --multiversion . >Packages 2>/dev/null)
}

# overlay LOWER DIRECTORY: mounts LOWER at DIRECTORY; changes stay in memory. With metacopy, changing the owner of a file does
# not copy it.
overlay() {
  mkdir -p "$2" "$2.changes" "$2.work"
  mount -t overlay -o "metacopy=on,lowerdir=$1,upperdir=$2.changes,workdir=$2.work" overlay "$2"
}

# run_machine NAME: runs the container until it ends for another reason than a reboot, which the kernel reports as SIGHUP.
run_machine() {
  local target=basic.target status=129
  while [[ $status -eq 129 ]]; do
    mkdir -p "$GROUP/$1"
    status=0
    (
      echo "$BASHPID" >"$GROUP/$1/cgroup.procs"
      exec unshare --mount --uts --ipc --cgroup --pid --fork --kill-child "$0" --boot "$1" $target
    ) || status=$?
    rm -f "$MACHINES/$1.pid"
    find "$GROUP/$1" -depth -type d -exec rmdir {} +
    target=multi-user.target
  done
}

# start_machines DEBIAN: starts the containers, and waits until their systemd has started.
start_machines() {
  local number name source=$MACHINES/source
  ip link set lo up
  for number in 1 2 3 4 5 6; do ip address add "10.0.0.$number/32" dev lo; done
  mount -t tmpfs machines "$MACHINES"
  overlay "$ROOT" "$source"
  # Other tests may delete their files meanwhile.
  find "$source" -path "$source/build/*" ! -path "$source/build/release*" ! -path "$source/build/packages*" -prune -o -exec chown -h 1000:1000 {} + 2>/dev/null || true
  mkdir "$MACHINES/cgroup"
  mount -t cgroup2 cgroup2 "$MACHINES/cgroup"
  for name in "${NAMES[@]}"; do
    overlay "$1" "$MACHINES/$name"
    [[ $KIND == bare ]] || "$ROOT/tests/support/lend_toolchain.sh" "$MACHINES/$name"
    mkdir -p "$MACHINES/$name$ROOT"
    mount --bind "$source" "$MACHINES/$name$ROOT"
    run_machine "$name" >"$MACHINES/$name.log" 2>&1 &
  done
  for name in "${NAMES[@]}"; do
    until [[ -s $MACHINES/$name.pid ]] &&
      nsenter --target "$(<"$MACHINES/$name.pid")" --all systemctl is-active --quiet basic.target 2>/dev/null; do
      [[ $SECONDS -lt 120 ]] || { echo "debian.sh: $name does not start: $(<"$MACHINES/$name.log")" >&2 && exit 1; }
      sleep 0.1
    done
  done
}

stop_machines() {
  while [[ -n $(jobs -pr) ]]; do # a machine may be off already, or between two boots
    cat "$MACHINES"/*.pid 2>/dev/null | while read -r pid; do kill -KILL "$pid"; done 2>/dev/null || true
    sleep 0.1
  done
  find "$GROUP" -depth -type d -exec rmdir {} +
}

# boot NAME TARGET: turns this process into the systemd of the machine.
boot() {
  local root=$MACHINES/$1 device pid
  read -r pid _ </proc/self/stat # the process ID outside of the container
  echo debian >"$root/etc/hostname"
  mount -t proc proc "$root/proc"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
  mount -t tmpfs dev "$root/dev"
  for device in null zero full random urandom tty; do cp -a "/dev/$device" "$root/dev/"; done
  ln -s pts/ptmx "$root/dev/ptmx"
  exec 3>"$MACHINES/$1.pid"
  cd "$root"
  mkdir -p old
  pivot_root . old
  umount --lazy old
  echo "$pid" >&3 # only now does a command that enters the container find its root directory
  exec env -i container=kvd /lib/systemd/systemd --unit="$2" --log-target=null --show-status=0 3>&-
}

case ${1:-} in
  --inside)
    start_machines "$2"
    status=0
    "${@:3}" || status=$?
    stop_machines
    exit $status
    ;;
  --boot) boot "$2" "$3" ;;
  --mirror)
    make_mirror "$2"
    exit
    ;;
esac
[[ $(id -u) -eq 0 ]] || exec sudo KIND="$KIND" BARE_MACHINES="${BARE_MACHINES:-}" BARE_SYSTEM="${BARE_SYSTEM:-}" "$0" "$@"
mapfile -t wanted < <(packages | sort -u)
# A cache outlives upgrades of this machine, after which its programs may need newer libraries.
versions=${KVD_CACHE:+$(dpkg-query --show "${wanted[@]}" libc6 2>/dev/null || true)}
debian=$DEBIANS/$KIND-$({ echo "${wanted[*]}$versions" && grep ^build "$ROOT/tools/devkit/packages" && declare -f make_debian make_mirror; } | sha256sum | cut -c1-16)
[[ $KIND != bare || -z ${BARE_SYSTEM:-} ]] || debian=$(realpath -e "$BARE_SYSTEM")
mkdir -p "$MACHINES"
[[ -d $debian ]] || make_debian "$debian" "${wanted[@]}"
[[ $# -gt 0 ]] || exit 0
export GROUP=$MACHINES/cgroup/kvd-documents-$$
exec unshare --mount --propagation private --net --pid --fork --kill-child --mount-proc "$0" --inside "$debian" "$@"
