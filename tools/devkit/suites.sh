# shellcheck shell=bash
# Sourced by tools/dev. Builds the test suites of other projects in build/deps/suites, and runs them (tests/suites/README.md).

readonly H2SPEC=2.2.1 ETCD_ALERTS=3.6.4 APISERVER=0.38.0 APISERVER_GO=1.27.3 KUBE_APISERVER=1.37.3
# Optimising Kubernetes would take longer than its tests do.
readonly UNOPTIMISED='-gcflags=k8s.io/...=-N -l -dwarf=false'

# copy_module MODULE VERSION: Go allows no overlay for files in its cache, so the build uses a copy in ./module, to which ours are added.
copy_module() {
  go mod download "$1@$2"
  rm -rf module
  cp -r --no-preserve=mode "$(go env GOMODCACHE)/$1@$2" module
  go mod edit "-require=$1@$2" "-replace=$1=./module"
}

# build_go_test PACKAGE [OPTION...]: provides what tests/suites/go_tests.py needs.
build_go_test() {
  go test -mod=mod -c -vet=off -ldflags=-w -o suite.test "${@:2}" "$1"
  go build -o test2json cmd/test2json
  ln -sfn "$(go list -f '{{.Dir}}' "$1")" sources
}

# vet_ours PATTERN ARGUMENT...: runs go vet, and fails if it finds something in the files that match, which are ours.
vet_ours() {
  ! { go vet -mod=mod "${@:2}" 2>&1 || true; } | grep -E "$1"
}

# Kubernetes requires its own libraries in version 0.0.0, and finds them in a folder that its module lacks.
build_kube_apiserver() {
  local library
  go mod download "k8s.io/kubernetes@v$KUBE_APISERVER"
  go mod edit "-require=k8s.io/kubernetes@v$KUBE_APISERVER"
  awk '$3 ~ /^\.\/staging/ { print $1 }' "$(go env GOMODCACHE)/k8s.io/kubernetes@v$KUBE_APISERVER/go.mod" | while read -r library; do
    go mod edit "-replace=$library=$library@v0.${KUBE_APISERVER#1.}"
  done
  go build -mod=mod "$UNOPTIMISED" "-ldflags=-w -X k8s.io/component-base/version.gitVersion=v$KUBE_APISERVER" -o kube-apiserver \
    k8s.io/kubernetes/cmd/kube-apiserver
}

# provide_suite NAME: Go's caches make all but the first call fast.
provide_suite() (
  mkdir -p "$DEPS/suites/$1"
  cd "$DEPS/suites/$1" || exit
  [[ -f go.mod ]] || go mod init suite
  case $1 in
    h2spec)
      go get "github.com/summerwind/h2spec/cmd/h2spec@v$H2SPEC+incompatible"
      go build -o h2spec github.com/summerwind/h2spec/cmd/h2spec
      ;;
    etcd-common)
      go get -t "go.etcd.io/etcd/tests/v3/common@v$ETCD"
      build_go_test go.etcd.io/etcd/tests/v3/common -tags e2e
      ;;
    etcd-e2e)
      copy_module go.etcd.io/etcd/tests/v3 "v$ETCD" # some tests write to their own folder
      build_go_test go.etcd.io/etcd/tests/v3/e2e
      ;;
    etcd-robustness)
      copy_module go.etcd.io/etcd/tests/v3 "v$ETCD"
      cp "$ROOT/tests/suites/go/robustness_test.go" module/robustness/kvd_test.go
      cp "$ROOT/tests/suites/go/robustness_log.go" module/robustness/report/kvd.go
      sed -i 's/report\.PersistedRequestsCluster(/kvdRequests(/' module/robustness/main_test.go
      build_go_test go.etcd.io/etcd/tests/v3/robustness -tags e2e
      vet_ours '/kvd(_test)?\.go:' -tags e2e go.etcd.io/etcd/tests/v3/robustness{,/report}
      ;;
    kubernetes-storage)
      export GOTOOLCHAIN=go$APISERVER_GO+auto
      copy_module k8s.io/apiserver "v$APISERVER"
      cp "$ROOT/tests/suites/go/storage_server.go" module/pkg/storage/etcd3/testserver/test_server.go
      build_go_test k8s.io/apiserver/pkg/storage/etcd3 "$UNOPTIMISED"
      vet_ours '/test_server\.go:' "$UNOPTIMISED" k8s.io/apiserver/pkg/storage/etcd3/testserver
      ;;
    kubernetes-caches)
      fetch_kubernetes
      build_kube_apiserver
      ;;
    etcd-alerts)
      fetch_promtool
      go mod download "go.etcd.io/etcd/v3@v$ETCD_ALERTS"
      jsonnet --jpath "$(go env GOMODCACHE)/go.etcd.io/etcd/v3@v$ETCD_ALERTS/contrib/mixin" --output-file rules.json \
        --exec '((import "config.libsonnet") + (import "alerts/alerts.libsonnet")).prometheusAlerts'
      ;;
  esac
)

# suites [OPTION...] [SUITE...]
suites() {
  local program=("$PYTHON" -B "$ROOT/tests/suites/suites.py" "$@") names name
  [[ ! " $* " =~ \ (-h|--help|--list)\  ]] || exec_script "${program[@]}"
  install_packages test suites
  names=$("${program[@]}" --list)
  command -v go >/dev/null || fail "the suites are Go modules, and Go is not installed"
  [[ " $* " =~ \ --bin[\ =] ]] || build_tools test >&2
  build_etcd >/dev/null
  for name in $names; do provide_suite "$name" >&2; done
  use_memory
  # etcd's tests use fixed ports, and may leave servers behind.
  exec "$ROOT/tests/support/needs.sh" networks unshare --net --pid --kill-child --mount-proc \
    sh -c 'ip link set lo up && exec "$@"' sh "${program[@]}"
}
