package main

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/plugin/tan"
	"github.com/lni/dragonboat/v4/statemachine"
)

const shard = 1

// dragonboatState is a concurrent state machine, so commands go on while a snapshot is written.
type dragonboatState struct{ *ring }

func (s dragonboatState) Lookup(any) (any, error)       { return s.count(), nil }
func (s dragonboatState) PrepareSnapshot() (any, error) { return s.save(), nil }
func (s dragonboatState) Close() error                  { return nil }

func (s dragonboatState) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	for at := range entries {
		entries[at].Result.Value = s.apply(entries[at].Cmd)
	}
	return entries, nil
}

func (dragonboatState) SaveSnapshot(saved any, to io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	_, err := to.Write(saved.([]byte))
	return err
}

func (s dragonboatState) RecoverFromSnapshot(saved io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	return s.load(saved)
}

type dragonboatNode struct {
	host    *dragonboat.NodeHost
	session *client.Session
	id      uint64
}

// startDragonboat chooses the log tan, a heartbeat of 100 ms and an election timeout of 1 s.
func startDragonboat(given options, state *ring) node {
	for _, name := range []string{"config", "dragonboat", "logdb", "raft", "raftpb", "rsm", "settings", "tan", "transport"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	host := must(dragonboat.NewNodeHost(config.NodeHostConfig{NodeHostDir: given.directory, RTTMillisecond: 10,
		RaftAddress: given.addresses[given.id-1], Expert: config.ExpertConfig{LogDBFactory: tan.Factory}}))
	members := map[uint64]string{}
	for at, address := range given.addresses {
		members[uint64(at+1)] = address
	}
	replica := config.Config{ShardID: shard, ReplicaID: uint64(given.id), HeartbeatRTT: 10, ElectionRTT: 100, CheckQuorum: true,
		PreVote: true, SnapshotEntries: uint64(given.snapshotEntries), CompactionOverhead: 5000}
	create := func(_, _ uint64) statemachine.IConcurrentStateMachine { return dragonboatState{state} }
	must(0, host.StartConcurrentReplica(members, false, create, replica))
	return dragonboatNode{host, host.GetNoOPSession(shard), replica.ReplicaID}
}

// withRetries repeats a call that was refused, and so has had no effect.
func withRetries[T any](call func(context.Context) (T, error)) (T, error) {
	limited, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for {
		value, err := call(limited)
		if !errors.Is(err, dragonboat.ErrSystemBusy) && !errors.Is(err, dragonboat.ErrShardNotReady) {
			return value, err
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (n dragonboatNode) leads() bool {
	leader, _, known, _ := n.host.GetLeaderID(shard)
	return known && leader == n.id
}

func (n dragonboatNode) write(command []byte) (uint64, error) {
	result, err := withRetries(func(limited context.Context) (statemachine.Result, error) {
		return n.host.SyncPropose(limited, n.session, command)
	})
	return result.Value, err
}

func (n dragonboatNode) read() (uint64, error) {
	result, err := withRetries(func(limited context.Context) (any, error) { return n.host.SyncRead(limited, shard, nil) })
	count, _ := result.(uint64)
	return count, err
}
