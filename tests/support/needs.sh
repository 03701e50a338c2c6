#!/usr/bin/env bash
# Runs a test that needs more than an ordinary user has, or skips it with exit code 77 and says why. With CI=true it fails instead.
# usage: needs.sh WHAT COMMAND...
#   dpkg      a system with Debian's tools for packages
#   root      root, if necessary through sudo
#   mounts    mount and network namespaces; a user namespace can take the place of root
#   networks  the same, with PID namespaces, bridges and veth devices
#   machines  root, dpkg, and the namespaces and file systems of containers
#   kubernetes  root, namespaces, and the programs of Kubernetes: in the directory KVD_KUBERNETES, in build/deps, or on the PATH
#   twin      networks, Go, and the etcd that tools/dev builds with it
set -euo pipefail

readonly WHAT=$1
shift

skip() {
  if [[ ${CI:-} == true ]]; then
    echo "this test $1, and with CI=true it must not be skipped"
    exit 1
  fi
  echo "SKIPPED: $1"
  exit 77
}

if [[ $WHAT == dpkg || $WHAT == machines ]]; then
  command -v apt-get >/dev/null || skip "needs dpkg and apt"
  [[ $WHAT == machines ]] || exec "$@"
fi

if [[ $WHAT == kubernetes ]]; then
  deps=$(cd "$(dirname "$0")/../.." && pwd)/build/deps
  export KVD_PROGRAMS_PATH=${KVD_KUBERNETES:+$KVD_KUBERNETES:}$deps/kubernetes/bin:$deps/chart_tools/bin:$deps/etcd/bin:$PATH:$deps/usr/bin
  for program in kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl; do
    PATH=$KVD_PROGRAMS_PATH command -v $program >/dev/null ||
      skip "needs $program: install micromamba, with which tools/dev fetches it, or name its directory in KVD_KUBERNETES"
  done
fi

if [[ $WHAT == twin ]]; then
  command -v go >/dev/null || skip "needs Go, for etcd 3.7 and its client"
  [[ -x ${KVD_TEST_TOOLS:-$(dirname "$0")/../../build/deps/etcd/bin}/etcd ]] || skip "needs etcd 3.7, which tools/dev etcd builds"
  exec "$0" networks env "PATH=$PATH" "$@" # sudo has another PATH, which may lack Go
fi

as_root=()
if [[ $(id -u) -eq 0 ]]; then
  :
elif [[ $WHAT == mounts || $WHAT == networks ]] && unshare --map-root-user --mount mount -t tmpfs probe /mnt 2>/dev/null; then
  # Tests reserve ports in a directory that is named after their user.
  as_root=(unshare --map-root-user env "KVD_TEST_USER=$UID")
elif sudo -n true 2>/dev/null; then
  as_root=(sudo -n env)
  for name in "${!KVD_@}" "${!TMPDIR@}" CI; do as_root+=("$name=${!name:-}"); done
else
  skip "needs root, or sudo"
fi

case $WHAT in
  root) probe=(true) ;;
  mounts) probe=(unshare --mount --net mount -t tmpfs probe /mnt) ;;
  kubernetes | networks)
    probe=(unshare --mount --net --uts --pid --fork --mount-proc env "PATH=$PATH:/usr/sbin:/sbin"
      sh -ec 'mount -t tmpfs probe /mnt; ip link add lan type bridge; ip link add type veth')
    ;;
  machines)
    probe=(unshare --mount --net --uts --ipc --cgroup --pid --fork --mount-proc sh -ec 'mount -t tmpfs probe /mnt; cd /mnt
      mkdir a b c d; mount -t overlay -o metacopy=on,lowerdir=a,upperdir=b,workdir=c overlay d; mount -t cgroup2 cgroup2 d')
    ;;
esac
refusal=$("${as_root[@]}" "${probe[@]}" 2>&1) || skip "needs namespaces (${refusal%%$'\n'*})"
PATH=$PATH:/usr/sbin:/sbin exec "${as_root[@]}" "$@"
