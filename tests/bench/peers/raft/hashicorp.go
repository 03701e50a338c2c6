package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

type hashicorpState struct{ *ring }

func (s hashicorpState) Apply(entry *raft.Log) any           { return s.apply(entry.Data) }
func (s hashicorpState) Snapshot() (raft.FSMSnapshot, error) { return hashicorpSnapshot(s.save()), nil }
func (s hashicorpState) Restore(saved io.ReadCloser) error   { return s.load(saved) }

type hashicorpSnapshot []byte

func (hashicorpSnapshot) Release() {}

func (s hashicorpSnapshot) Persist(sink raft.SnapshotSink) error {
	must(sink.Write(s))
	return sink.Close()
}

type hashicorpNode struct {
	raft  *raft.Raft
	state *ring
}

// startHashicorp chooses the settings for throughput: raft-wal with a cache, and the largest batches.
func startHashicorp(given options, state *ring) node {
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = raft.ServerID(fmt.Sprint(given.id)), "error"
	config.BatchApplyCh, config.MaxAppendEntries = true, 1024
	config.LeaderLeaseTimeout = time.Second // with the default, a busy leader steps down
	config.SnapshotThreshold, config.SnapshotInterval = uint64(given.snapshotEntries), 50*time.Millisecond
	entries := must(wal.Open(given.directory))
	snapshots := must(raft.NewFileSnapshotStore(given.directory, 1, io.Discard))
	network := must(raft.NewTCPTransport(given.addresses[given.id-1], nil, 3, timeout, os.Stderr))
	var members raft.Configuration
	for at, address := range given.addresses {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint(at + 1)), Address: raft.ServerAddress(address)})
	}
	must(0, raft.BootstrapCluster(config, entries, entries, snapshots, network, members))
	cached := must(raft.NewLogCache(4096, entries))
	return hashicorpNode{must(raft.NewRaft(config, hashicorpState{state}, cached, entries, snapshots, network)), state}
}

func (n hashicorpNode) leads() bool { return n.raft.State() == raft.Leader }

func (n hashicorpNode) write(command []byte) (uint64, error) {
	applied := n.raft.Apply(command, timeout)
	if err := applied.Error(); err != nil {
		return 0, err
	}
	return applied.Response().(uint64), nil
}

func (n hashicorpNode) read() (uint64, error) {
	err := n.raft.VerifyLeader().Error()
	return n.state.count(), err
}
