// The load of ../../client_bench.cc, with etcd's Go client and its embedded server.
//
// usage: etcd ENDPOINT, or with an embedded member: etcd DIRECTORY PEER_URL
package main

import (
	"context"
	"fmt"
	"log"
	"net/url"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
)

var (
	background = context.Background()
	value      = strings.Repeat("v", 256)
	holders    atomic.Int64
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func require(holds bool, otherwise string) {
	if !holds {
		log.Fatal(otherwise)
	}
}

// caller is one goroutine of the load. Each of its operations is repeated until the time is over.
type caller struct {
	store       *clientv3.Client
	key         string
	size, calls int
	end         time.Time
}

func (c *caller) goesOn() bool {
	if c.calls > 0 && !time.Now().Before(c.end) {
		return false
	}
	c.calls++
	return true
}

func (c *caller) put() int64 { return must(c.store.Put(background, c.key, value)).Header.Revision }

func (c *caller) watch(ended context.Context) clientv3.WatchChan {
	events := c.store.Watch(ended, c.key, clientv3.WithCreatedNotify())
	require((<-events).Created, "a watch was not created")
	return events
}

func expectEvent(events clientv3.WatchChan, revision int64) {
	require((<-events).Events[0].Kv.ModRevision == revision, "a watch has another event")
}

func (c *caller) puts() {
	for last := int64(0); c.goesOn(); {
		revision := c.put()
		require(revision > last, "a put has returned an old revision")
		last = revision
	}
}

func (c *caller) gets() {
	c.put()
	for c.goesOn() {
		require(string(must(c.store.Get(background, c.key)).Kvs[0].Value) == value, "a get has returned another value")
	}
}

func (c *caller) lists() {
	for c.goesOn() {
		require(len(must(c.store.Get(background, "/data/", clientv3.WithPrefix())).Kvs) == c.size, "a list is incomplete")
	}
}

func (c *caller) events() {
	ended, cancel := context.WithCancel(background)
	defer cancel()
	for events := c.watch(ended); c.goesOn(); {
		expectEvent(events, c.put())
	}
}

func (c *caller) watches() {
	for c.goesOn() {
		ended, cancel := context.WithCancel(background)
		all := make([]clientv3.WatchChan, c.size)
		for at := range all {
			all[at] = c.watch(ended)
		}
		revision := c.put()
		for _, events := range all {
			expectEvent(events, revision)
		}
		cancel()
	}
}

func (c *caller) locks() {
	session := must(concurrency.NewSession(c.store))
	defer session.Close()
	for c.goesOn() {
		lock := concurrency.NewMutex(session, "lock")
		must(0, lock.Lock(background))
		require(holders.Add(1) == 1, "a lock has two holders")
		runtime.Gosched()
		holders.Add(-1)
		must(0, lock.Unlock(background))
	}
}

func openStore(arguments []string) *clientv3.Client {
	if len(arguments) == 1 {
		return must(clientv3.New(clientv3.Config{Endpoints: arguments}))
	}
	config, peers := embed.NewConfig(), []url.URL{*must(url.Parse(arguments[1]))}
	config.Dir, config.LogLevel = arguments[0], "error"
	config.ListenPeerUrls, config.AdvertisePeerUrls, config.InitialCluster = peers, peers, config.Name+"="+arguments[1]
	config.ListenClientUrls, config.AdvertiseClientUrls = nil, nil
	member := must(embed.StartEtcd(config))
	<-member.Server.ReadyNotify()
	return v3client.New(member.Server)
}

func main() {
	operations := map[string]func(*caller){"put": (*caller).puts, "get": (*caller).gets, "list": (*caller).lists,
		"event": (*caller).events, "watches": (*caller).watches, "lock": (*caller).locks}
	store := openStore(os.Args[1:])
	for {
		var operation string
		var size, callers, milliseconds int
		if _, err := fmt.Scan(&operation, &size, &callers, &milliseconds); err != nil {
			return
		}
		began := time.Now()
		var calls atomic.Int64
		var group sync.WaitGroup
		for number := range callers {
			group.Go(func() {
				own := caller{store: store, key: fmt.Sprint("/caller/", number), size: size,
					end: began.Add(time.Duration(milliseconds) * time.Millisecond)}
				operations[operation](&own)
				calls.Add(int64(own.calls))
			})
		}
		group.Wait()
		fmt.Printf("calls=%d seconds=%f\n", calls.Load(), time.Since(began).Seconds())
	}
}
