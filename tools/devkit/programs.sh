# shellcheck shell=bash
# Sourced by tools/dev. Provides programs for tests that Debian lacks, in build/deps. Nothing is installed elsewhere.

readonly KUBERNETES=1.34.3 HELM=4.2.0 ETCD=3.7.5

# fetch_from_conda DIRECTORY PACKAGE...: installs packages of conda-forge in build/deps/DIRECTORY. If that is not possible, the tests look
# for the programs elsewhere, and are skipped without them (tests/support/needs.sh).
fetch_from_conda() {
  conda_create "$DEPS/$1" "$DEPS/conda" "${@:2}" || true
  rm -rf "$DEPS/conda"
}

# fetch_kubernetes: the control plane, kubeadm and kubectl, unless KVD_KUBERNETES names a directory with them.
fetch_kubernetes() {
  [[ -n ${KVD_KUBERNETES:-} ]] || fetch_from_conda kubernetes "kubernetes-server=$KUBERNETES" "kubernetes-client=$KUBERNETES"
}

fetch_helm() {
  fetch_from_conda chart_tools "kubernetes-helm=$HELM"
}

# In Debian 12, promtool is part of the package of the server.
fetch_promtool() {
  local package=prometheus
  if has_apt && [[ ! -x $DEPS/usr/bin/promtool ]] && ! command -v promtool >/dev/null; then
    ! apt-cache show promtool 2>/dev/null | grep -q . || package=promtool
    apt_unpack "$package"
  fi
}

# build_etcd: builds etcd, etcdctl and etcdutl in the version that kvd reports, and prints their directory. Go keeps the modules and
# what it has compiled in its own caches, and KVD_CACHE keeps the programs.
build_etcd() (
  directory=$DEPS/etcd kept=${KVD_CACHE:+$(realpath -m "$KVD_CACHE")/etcd-$ETCD}
  is_built() { [[ $(cat "$directory/built" 2>/dev/null) == "$ETCD" ]]; }
  # copy FROM TO: TO appears whole or not at all.
  copy() {
    { mkdir -p "${2%/*}" && cp -rT "$1" "$2.$$" && mv -T "$2.$$" "$2"; } || rm -rf "$2.$$"
  }
  if ! is_built && [[ -d $kept ]]; then
    rm -rf "$directory" && copy "$kept" "$directory"
  fi
  if ! is_built; then
    command -v go >/dev/null || fail "etcd $ETCD is built with Go, which is not installed"
    say "building etcd, etcdctl and etcdutl $ETCD from their Go modules in ${directory#"$ROOT"/}"
    rm -rf "$directory" && mkdir -p "$directory" && cd "$directory" || exit
    { go mod init etcd && go get go.etcd.io/etcd/{server,etcdctl,etcdutl}/"v3@v$ETCD"; } 2>go.log || fail "$(tail go.log)"
    for program in etcd etcdctl etcdutl; do
      go build -o "bin/$program" "go.etcd.io/etcd/${program/%etcd/server}/v3" >&2 || fail "go could not build $program"
    done
    echo "$ETCD" >built
  fi
  [[ -z $kept || -d $kept ]] || copy "$directory" "$kept"
  echo "$directory/bin"
)
