package main

import (
	"context"
	"fmt"
	random "math/rand"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	prefix             = "/objects/"
	keys               = 2000
	compactionInterval = 15 * time.Second
)

// members puts through one client with all endpoints. Each reader has only the endpoint of its member.
type members struct {
	client *clientv3.Client
	each   []reader
	names  map[uint64]string // by member ID
}

type member struct {
	client *clientv3.Client
	label  string
}

func connect(endpoints ...string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()}))
}

func connectToMembers(endpoints string) *members {
	ctx, release := context.WithTimeout(background, callTimeout)
	defer release()
	all := strings.Split(endpoints, ",")
	cluster := &members{client: connect(all...), names: map[uint64]string{}}
	for _, one := range must(cluster.client.MemberList(ctx)).Members {
		cluster.names[one.ID] = one.Name
	}
	for _, endpoint := range all {
		client := connect(endpoint)
		cluster.each = append(cluster.each, member{client, cluster.names[must(client.Get(ctx, prefix)).Header.MemberId]})
	}
	return cluster
}

func randomKey() string { return fmt.Sprint(prefix, random.Intn(keys)) }

func (cluster *members) readers() []reader { return cluster.each }

func (cluster *members) put(ctx context.Context, value []byte) (string, error) {
	response, err := cluster.client.Put(ctx, randomKey(), string(value))
	if err != nil {
		return "", err
	}
	return cluster.names[response.Header.MemberId], nil
}

// maintain discards all history at each interval, but not at the very end of the load.
func (cluster *members) maintain(running context.Context, seen *observations) {
	end, _ := running.Deadline()
	for due := time.Now().Add(compactionInterval); due.Before(end); due = due.Add(compactionInterval) {
		time.Sleep(time.Until(due))
		ctx, release := context.WithTimeout(background, callTimeout)
		began := time.Now()
		newest, err := cluster.client.Get(ctx, prefix)
		if err == nil {
			_, err = cluster.client.Compact(ctx, newest.Header.Revision)
		}
		release()
		seen.report("compaction", "", began, err)
	}
}

func (one member) name() string { return one.label }

func (one member) get(ctx context.Context) error {
	_, err := one.client.Get(ctx, randomKey())
	return err
}

// watch goes on from the compacted revision if a compaction ends it. The events in between count as failed.
func (one member) watch(deliver func([]byte)) {
	responses := one.client.Watch(background, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	next := (<-responses).Header.Revision + 1
	go func() {
		for {
			for response := range responses {
				next = max(next, response.CompactRevision)
				for _, event := range response.Events {
					deliver(event.Kv.Value)
					next = event.Kv.ModRevision + 1
				}
			}
			time.Sleep(retryPause)
			responses = one.client.Watch(background, prefix, clientv3.WithPrefix(), clientv3.WithRev(next))
		}
	}()
}
