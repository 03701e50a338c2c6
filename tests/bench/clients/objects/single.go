// The loads of the table single. The first of -endpoints must be the leader.

package main

import (
	"flag"
	"fmt"
	"log"
	"math/rand"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	singleKeys            = 1000
	contenders            = 16
	renewers, nodesOfEach = 256, 8
	warmUpShare           = 10 // the warm-up takes a tenth of -duration
)

var workloadName = flag.String("operation", "put", "for single: put, get, event, lock, list or renew; for heavy, see heavy.go")

// A workload has several callers, each of which makes one call after the other.
type workload struct {
	callers int
	call    func(caller int)
	drain   func() // optional: waits for what the calls have left to do
}

// run returns the latencies. Each caller makes at least one call. With -rate, a latency begins when the call is sent,
// because Go's timers can be late by as much as a call takes.
func (work workload) run(length time.Duration) []time.Duration {
	latencies, began := make([][]time.Duration, work.callers), time.Now()
	inParallel(work.callers, func(caller int) {
		for calls := 0; calls == 0 || time.Since(began) < length; calls++ {
			sent := time.Now()
			work.call(caller)
			latencies[caller] = append(latencies[caller], time.Since(sent))
			if *rate != 0 {
				time.Sleep(time.Until(began.Add(time.Duration(calls+1) * time.Second / time.Duration(*rate))))
			}
		}
	})
	if work.drain != nil {
		work.drain()
	}
	return slices.Concat(latencies...)
}

// connectTo spreads clients over the members by their number. Client 0 gets the leader.
func connectTo(number int) *clientv3.Client {
	members := strings.Split(*endpoints, ",")
	return must(clientv3.New(clientv3.Config{Endpoints: []string{members[number%len(members)]}}))
}

func openWatch(client *clientv3.Client, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	events := client.Watch(background, key, append(options, clientv3.WithCreatedNotify())...)
	if response := <-events; !response.Created {
		log.Fatalf("could not watch %s: %v", key, response.Err())
	}
	return events
}

func nextEvents(events clientv3.WatchChan) []*clientv3.Event {
	response := <-events
	if len(response.Events) == 0 {
		log.Fatalf("a watch ended: %v", response.Err())
	}
	return response.Events
}

func singlePuts(leader *clientv3.Client) workload {
	return workload{callers: 1, call: func(int) { must(leader.Put(background, numbered("put/", rand.Intn(singleKeys)), newValue())) }}
}

func singleGets(leader *clientv3.Client) workload {
	must(leader.Put(background, "get", newValue()))
	return workload{callers: 1, call: func(int) { must(0, read(background, leader, 1, "get")) }}
}

// A call of singleEvents ends when all -watchers have the event, even if the response to its put comes later.
func singleEvents(leader *clientv3.Client) workload {
	streams := make([]clientv3.WatchChan, *watchers)
	inParallel(len(streams), func(at int) { streams[at] = openWatch(connectTo(at), "event") })
	return workload{callers: 1, call: func(int) {
		go func() { must(leader.Put(background, "event", newValue())) }()
		for _, events := range streams {
			nextEvents(events)
		}
	}}
}

func lockTurns(*clientv3.Client) workload {
	locks := make([]*concurrency.Mutex, contenders)
	inParallel(contenders, func(at int) { locks[at] = concurrency.NewMutex(must(concurrency.NewSession(connectTo(at))), "lock") })
	return workload{callers: contenders, call: func(caller int) {
		must(0, locks[caller].Lock(background))
		must(0, locks[caller].Unlock(background))
	}}
}

func fullLists(leader *clientv3.Client) workload {
	create(leader)
	return workload{callers: 1, call: func(int) { timeList(leader) }}
}

// nodeLeases updates the Lease objects of Kubernetes' nodes at all members, and watches them with their previous values.
func nodeLeases(leader *clientv3.Client) workload {
	const leasePrefix = "/registry/leases/kube-node-lease/node-"
	const marker = leasePrefix + "last"
	client, revisions := connect(), make([]int64, renewers*nodesOfEach)
	renew := func(node int) {
		key := numbered(leasePrefix, node)
		response := must(client.Txn(background).If(clientv3.Compare(clientv3.ModRevision(key), "=", revisions[node])).
			Then(clientv3.OpPut(key, newValue())).Else(clientv3.OpGet(key)).Commit())
		if !response.Succeeded {
			log.Fatalf("%s was changed by another client", key)
		}
		revisions[node] = response.Header.Revision
	}
	inParallel(renewers, func(caller int) {
		for node := caller; node < len(revisions); node += renewers {
			renew(node)
		}
	})
	events, drained := openWatch(leader, leasePrefix, clientv3.WithPrefix(), clientv3.WithPrevKV()), make(chan struct{})
	go func() {
		for {
			if received := nextEvents(events); string(received[len(received)-1].Kv.Key) == marker {
				drained <- struct{}{}
			}
		}
	}()
	return workload{callers: renewers, call: func(caller int) { renew(caller + renewers*rand.Intn(nodesOfEach)) }, drain: func() {
		must(client.Put(background, marker, ""))
		<-drained
	}}
}

// single waits before and after the measured calls, so that the members' CPU time can be read without that of opening and
// closing connections.
func single(*clientv3.Client) result {
	prepare, known := map[string]func(*clientv3.Client) workload{"put": singlePuts, "get": singleGets, "event": singleEvents,
		"lock": lockTurns, "list": fullLists, "renew": nodeLeases}[*workloadName]
	if !known {
		log.Fatalf("unknown -operation %s", *workloadName)
	}
	newValue()
	work := prepare(connectTo(0))
	work.run(*duration / warmUpShare)
	waitForStart()
	began := time.Now()
	latencies := work.run(*duration)
	seconds := time.Since(began).Seconds()
	fmt.Println("done")
	fmt.Scanln()
	return result{"calls": float64(len(latencies)), "seconds": seconds, "median": percentile(latencies, 0.5)}
}
