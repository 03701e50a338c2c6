#!/usr/bin/env bash
# Runs a shell command on a new, minimal system, as an ordinary user with sudo, in a copy of the sources without .git.
# usage: new_system.sh [--again] bookworm|trixie|noble|minimal COMMAND
# minimal is Debian 12 without apt, sudo, Python and a compiler, but with this machine's micromamba. The others get its compiler,
# its CMake and the Python of the tests.
# The system is in build/platforms, and shares this machine's network. --again: use that of the last call, with today's sources.
# Packages come from the mirror that apt uses here, or from mmdebstrap's default for a release of another distribution.
set -euo pipefail

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
[[ $$ -eq 1 ]] || exec "$ROOT/tests/support/needs.sh" machines unshare --mount --pid --fork --kill-child --mount-proc "$0" "$@"
AGAIN=no
[[ $1 != --again ]] || { AGAIN=yes && shift; }
readonly ROOT AGAIN SUITE=$1 COMMAND=$2 SYSTEM=$ROOT/build/platforms/$1 AUTHORITIES=/etc/ssl/certs/ca-certificates.crt

make_system() {
  local label=Debian components=main mirror contents
  [[ $SUITE != noble ]] || label=Ubuntu components=main,universe
  # shellcheck disable=SC2016  # apt-get replaces it
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' "Label: $label" | sed -n 1p)
  rm -rf "$SYSTEM"
  mkdir -p "$SYSTEM"
  # Every installed system has procps. As a dependency of cmake, its boot script would count as a new service.
  contents=(--variant=apt '--include=sudo,passwd,mount,procps' "$SUITE")
  [[ $SUITE != minimal ]] || contents=(--variant=essential '--include=passwd,mount' bookworm)
  mmdebstrap --quiet --dpkgopt=force-unsafe-io --components="$components" "${contents[@]}" "$SYSTEM" ${mirror:+"$mirror"} </dev/null
  chroot "$SYSTEM" useradd --uid 1234 --create-home --shell /bin/bash user
  if [[ $SUITE == minimal ]]; then
    install "${KVD_MICROMAMBA:-$(command -v micromamba)}" "$SYSTEM/usr/local/bin/micromamba"
    install -D -m 644 "$AUTHORITIES" "$SYSTEM$AUTHORITIES"
  else
    echo 'user ALL=(ALL) NOPASSWD: ALL' >"$SYSTEM/etc/sudoers.d/user"
  fi
  printf '%s\n' "127.0.0.1 localhost $HOSTNAME" >"$SYSTEM/etc/hosts"
  # pip and npm trust whom this machine trusts.
  cp "$AUTHORITIES" "$SYSTEM/etc/authorities.crt"
}

lend_python() {
  local program prefix
  program=$(realpath -e "$ROOT/build/deps/python/bin/python3")
  prefix=${program%/bin/*}
  [[ $prefix != /usr ]] || return 0 # the system has the same package
  mkdir -p "$SYSTEM$prefix"
  mount --bind -o ro "$prefix" "$SYSTEM$prefix"
  ln -sf "$program" "$SYSTEM/usr/local/bin"
}

[[ $AGAIN == yes ]] || make_system
mkdir -p "$SYSTEM/home/user/kvd" "$SYSTEM/old"
find "$SYSTEM/home/user/kvd" -mindepth 1 -maxdepth 1 ! -name build -exec rm -r {} +
tar --create --format=posix --directory "$ROOT" --exclude=./build --exclude=./.git --owner=1234 --group=1234 --numeric-owner . |
  tar --extract --directory "$SYSTEM/home/user/kvd"

# Not chroot, in which the tests could create no namespaces.
mount --bind "$SYSTEM" "$SYSTEM"
if [[ $SUITE != minimal ]]; then
  "$ROOT/tests/support/lend_toolchain.sh" "$SYSTEM"
  lend_python
  # Some unit tests need this compiler's version.
  cp --remove-destination "$(c++ -print-file-name=libgcc_s.so.1)" "$SYSTEM/lib/$(dpkg-architecture --query DEB_HOST_MULTIARCH)"
fi
cd "$SYSTEM"
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
mount -t tmpfs -o size=90% shm dev/shm
pivot_root . old
umount --lazy old
cd /home/user/kvd
env -i PATH=/usr/local/bin:/usr/bin:/bin HOME=/home/user CI="${CI:-}" PIP_CERT=/etc/authorities.crt \
  NODE_EXTRA_CA_CERTS=/etc/authorities.crt setpriv --reuid=user --regid=user --init-groups bash -ec "$COMMAND"
