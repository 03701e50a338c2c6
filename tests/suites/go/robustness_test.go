// Joins etcd's robustness tests. Their own two entry points skip a server without gofail's failpoints, so this one runs the same
// scenarios with the faults that work on any program.
package robustness

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/failpoint"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/scenarios"
)

// kvdRequests is what main_test.go calls instead of reading etcd's WAL. Each scenario sets it.
var kvdRequests func(*zap.Logger, *e2e.EtcdProcessCluster) ([]model.EtcdRequest, error)

func TestKvd(t *testing.T) {
	testRunner.BeforeTest(t)
	faults := map[string]failpoint.Failpoint{
		"Kill": failpoint.KillFailpoint, "Blackhole": failpoint.BlackholePeerNetwork, "BlackholeUntilSnapshot": failpoint.BlackholeUntilSnapshot,
		"Delay": failpoint.DelayPeerNetwork, "Drop": failpoint.DropPeerNetwork, "MemberReplace": failpoint.MemberReplace,
	}
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		for _, scenario := range scenarios.Exploratory(t) { // each call draws new settings
			if scenario.Cluster.ClusterSize == 1 && name != "Kill" {
				continue
			}
			if name == "BlackholeUntilSnapshot" { // with more entries, etcd does not choose this fault
				scenario.Cluster.ServerConfig.SnapshotCount, scenario.Cluster.ServerConfig.SnapshotCatchUpEntries = 50, 100
			}
			scenario.Failpoint = faults[name]
			t.Run(scenario.Name+"/"+name, func(t *testing.T) { runOnKvd(t, scenario) })
		}
	}
	for _, scenario := range scenarios.Regression(t) {
		if scenario.Cluster.GoFailEnabled {
			scenario.Failpoint = failpoint.KillFailpoint
		}
		t.Run(scenario.Name, func(t *testing.T) { runOnKvd(t, scenario) })
	}
}

func runOnKvd(t *testing.T, scenario scenarios.TestScenario) {
	logger := zaptest.NewLogger(t)
	scenario.Cluster.Logger, scenario.Cluster.GoFailEnabled = logger, false
	cluster, err := e2e.NewEtcdProcessCluster(t.Context(), t, e2e.WithConfig(&scenario.Cluster))
	require.NoError(t, err)
	defer forcestopCluster(cluster)

	var log report.KvdLog
	var opener sync.WaitGroup
	dataDirs := slices.Collect(maps.Values(report.ServerDataPaths(cluster)))
	opener.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(50 * time.Millisecond) {
			log.OpenNewFiles(dataDirs)
		}
	})
	t.Cleanup(func() {
		opener.Wait()
		log.Close()
	})
	kvdRequests = func(*zap.Logger, *e2e.EtcdProcessCluster) ([]model.EtcdRequest, error) {
		return committedRequests(t, cluster, &log)
	}
	testRobustness(t.Context(), t, logger, scenario, cluster)
}

// committedRequests retries, because an idle member writes its commit index only after a second.
func committedRequests(t *testing.T, cluster *e2e.EtcdProcessCluster, log *report.KvdLog) (requests []model.EtcdRequest, err error) {
	statuses, err := cluster.Etcdctl().Status(t.Context())
	if err != nil {
		return nil, err
	}
	var lastIndex uint64
	for _, status := range statuses {
		lastIndex = max(lastIndex, status.RaftAppliedIndex)
	}
	for range 20 {
		if requests, err = log.Requests(lastIndex); err == nil {
			break
		}
		time.Sleep(250 * time.Millisecond)
	}
	if err == nil && len(requests) == 0 { // or else only linearizability would be validated
		err = errors.New("the log has no writes")
	}
	return requests, err
}
