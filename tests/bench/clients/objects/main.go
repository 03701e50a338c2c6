// Uses a cluster as Kubernetes' API server does, with etcd's Go client, and prints the result as JSON.
//
// usage: objects [OPTION...] create|fill|overwrite|update|list|namespace|stream|watch|floor|application|leases|modest|greedy|survive|single|heavy
package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	prefix     = "/registry/pods/"
	namespaces = 200
	writers    = 128
	page       = 500
	// Leases are granted beside the updates, as the API server does for events.
	grantsPerSecond, grantedSeconds = 5, 3660
)

var (
	endpoints    = flag.String("endpoints", "", "URLs, separated by commas")
	authority    = flag.String("cacert", "", "file of the CA")
	certificate  = flag.String("cert", "", "file of the client's certificate")
	privateKey   = flag.String("key", "", "file of its key")
	objects      = flag.Int("objects", 20000, "number of objects")
	size         = flag.Int("size", 4096, "bytes of an object")
	duration     = flag.Duration("duration", 25*time.Second, "of the updates")
	rate         = flag.Int("rate", 0, "updates per second; 0: as many as possible")
	compactEvery = flag.Duration("compact", 7*time.Second, "time between compactions")
	passes       = flag.Int("passes", 0, "replaces -duration and -compact: updates for each object, with four compactions in each pass")
	listEvery    = flag.Duration("list", 0, "pause between lists during the updates; 0: no lists")
	watchers     = flag.Int("watchers", 300, "for watch: each has a connection of its own")
	directory    = flag.String("directory", "", "for floor: where its file is")

	background = context.Background()
)

type result map[string]float64

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func tlsConfig() *tls.Config {
	return must(transport.TLSInfo{TrustedCAFile: *authority, CertFile: *certificate, KeyFile: *privateKey}.ClientConfig())
}

func connect() *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ","), TLS: tlsConfig()}))
}

func processorSeconds() float64 {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func keyOf(object int) string {
	return fmt.Sprintf("%snamespace-%03d/pod-%08d", prefix, object%namespaces, object)
}

func inParallel(count int, work func(int)) {
	var group sync.WaitGroup
	for number := range count {
		group.Add(1)
		go func() {
			defer group.Done()
			work(number)
		}()
	}
	group.Wait()
}

// write returns whether the object still had the revision, and its revision afterwards.
func write(client *clientv3.Client, object int, revision int64) (bool, int64) {
	key := keyOf(object)
	response := must(client.Txn(background).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(clientv3.OpPut(key, newValue())).Else(clientv3.OpGet(key)).Commit())
	if response.Succeeded {
		return true, response.Header.Revision
	}
	return false, response.Responses[0].GetResponseRange().Kvs[0].ModRevision
}

func create(client *clientv3.Client) result {
	order, began := rand.Perm(*objects), time.Now()
	inParallel(writers, func(writer int) {
		for at := writer; at < len(order); at += writers {
			write(client, order[at], 0)
		}
	})
	return result{"seconds": time.Since(began).Seconds()}
}

// list reads all objects in pages, at one revision.
func list(client *clientv3.Client, visit func(key []byte, revision int64), options ...clientv3.OpOption) time.Duration {
	began, from, revision, count := time.Now(), prefix, int64(0), 0
	options = append(options, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(page))
	for more := true; more; {
		response := must(client.Get(background, from, append(options, clientv3.WithRev(revision))...))
		if revision == 0 {
			revision = response.Header.Revision
		}
		for _, object := range response.Kvs {
			visit(object.Key, object.ModRevision)
			from = string(object.Key) + "\x00"
		}
		count, more = count+len(response.Kvs), response.More
	}
	if count != *objects {
		log.Fatalf("listed %d of %d objects", count, *objects)
	}
	return time.Since(began)
}

func timeList(client *clientv3.Client) time.Duration { return list(client, func([]byte, int64) {}) }

func listOnce(client *clientv3.Client) result {
	used := processorSeconds()
	return result{"seconds": timeList(client).Seconds(), "own_cpu": processorSeconds() - used}
}

func percentile(times []time.Duration, share float64) float64 {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[int(share*float64(len(times)-1))].Seconds()
}

// receive waits for the events of the revisions after `seen` and up to the last one, which may not be known yet.
func receive(events clientv3.WatchChan, seen, last *atomic.Int64) {
	for response := range events {
		must(0, response.Err())
		for _, event := range response.Events {
			if next := seen.Add(1); event.Kv.ModRevision != next {
				log.Fatalf("expected revision %d, and got %d", next, event.Kv.ModRevision)
			}
		}
		if end := last.Load(); end != 0 && seen.Load() >= end {
			return
		}
	}
}

// compact removes the history that existed one interval earlier, as the API server does. It takes the revisions from the
// watcher, which thus receives all events, even if it falls behind.
func compact(ended context.Context, client *clientv3.Client, seen *atomic.Int64) {
	pause, revisions := *compactEvery, int64(0)
	if *passes != 0 {
		pause, revisions = 10*time.Millisecond, int64(*objects/4)
	}
	first := seen.Load()
	revision := first
	repeat(ended, pause, func() {
		if seen.Load() < revision+revisions {
			return
		}
		if *passes == 0 || revision != first { // passes begin with a compacted history
			must(client.Compact(background, revision))
		}
		revision = seen.Load()
	})
}

// repeat calls work at intervals, until the context ends.
func repeat(ended context.Context, interval time.Duration, work func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ended.Done():
			return
		case <-ticker.C:
			work()
		}
	}
}

func update(client *clientv3.Client) result {
	revisions := make([]atomic.Int64, *objects)
	list(client, func(key []byte, revision int64) {
		var object int
		must(fmt.Sscanf(string(key[len(key)-8:]), "%d", &object))
		revisions[object].Store(revision)
	}, clientv3.WithKeysOnly())
	first := must(client.Get(background, prefix)).Header.Revision
	events := client.Watch(background, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(first+1))
	newValue()

	var seen, last, begun, updates atomic.Int64
	seen.Store(first)
	var lists []time.Duration
	latencies, began, used := make([][]time.Duration, writers), time.Now(), processorSeconds()
	ended, cancel := context.WithCancel(background)
	defer cancel()
	if *passes == 0 {
		time.AfterFunc(*duration, cancel)
	}
	writeUntilEnd := func(writer int) {
		for ended.Err() == nil {
			due := time.Now()
			if *rate != 0 { // a request that is sent late counts from the time at which it was due
				due = began.Add(time.Duration(begun.Add(1)) * time.Second / time.Duration(*rate))
				time.Sleep(time.Until(due))
			}
			object := rand.Intn(*objects)
			succeeded, revision := write(client, object, revisions[object].Load())
			revisions[object].Store(revision)
			latencies[writer] = append(latencies[writer], time.Since(due))
			if succeeded && updates.Add(1) == int64(*passes**objects) {
				cancel()
			}
		}
	}
	tasks := []func(){
		func() {
			inParallel(writers, writeUntilEnd)
			last.Store(first + updates.Load() + 1)
			for done, revision := false, int64(0); !done; { // the watcher's last event
				done, revision = write(client, 0, revision)
			}
		},
		func() { receive(events, &seen, &last) },
		func() { compact(ended, client, &seen) },
		func() {
			repeat(ended, time.Second/grantsPerSecond, func() { must(client.Grant(background, grantedSeconds)) })
		},
		func() {
			for *listEvery != 0 && ended.Err() == nil {
				lists = append(lists, timeList(client))
				time.Sleep(*listEvery)
			}
		},
	}
	inParallel(len(tasks), func(task int) { tasks[task]() })
	return result{"updates": float64(updates.Load()), "seconds": time.Since(began).Seconds(), "own_cpu": processorSeconds() - used,
		"p99": percentile(slices.Concat(latencies...), 0.99), "list": percentile(lists, 0.5)}
}

// watch writes each object once, while many clients watch them.
func watch(client *clientv3.Client) result {
	first := must(client.Get(background, prefix)).Header.Revision
	streams := make([]clientv3.WatchChan, *watchers)
	for at := range streams {
		streams[at] = connect().Watch(background, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-streams[at]
	}
	var last atomic.Int64
	last.Store(first + int64(*objects))
	began := time.Now()
	create(client)
	inParallel(len(streams), func(at int) {
		var seen atomic.Int64
		seen.Store(first)
		receive(streams[at], &seen, &last)
	})
	return result{"seconds": time.Since(began).Seconds()}
}

func main() {
	flag.Parse()
	commands := map[string]func(*clientv3.Client) result{"create": create, "update": update, "watch": watch, "stream": stream,
		"fill": fill, "namespace": listNamespace, "modest": modest, "greedy": greedy, "overwrite": overwrite, "survive": survive,
		"single": single, "heavy": heavy, "list": listOnce, "application": application, "leases": leases, "floor": func(*clientv3.Client) result { return floor() }}
	command, known := commands[flag.Arg(0)]
	if !known {
		log.Fatal("usage: objects [OPTION...] create|fill|overwrite|update|list|namespace|stream|watch|floor|application|leases|modest|greedy|survive|single|heavy")
	}
	must(0, json.NewEncoder(os.Stdout).Encode(command(connect())))
}
