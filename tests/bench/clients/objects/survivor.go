package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"log"
	"math/rand"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	holders, leasesOfHolder = 10, 10
	heldPrefix              = "/held/"
	writeTimeout            = 5 * time.Second
)

var ttl = flag.Int64("ttl", 5, "for survive: seconds of its leases")

// period collects what the clients notice between two reports.
type period struct {
	sync.Mutex
	found     result
	lastWrite time.Time
}

func (p *period) count(name string) {
	p.Lock()
	defer p.Unlock()
	p.found[name]++
}

func (p *period) acknowledge() {
	p.Lock()
	defer p.Unlock()
	p.found["updates"]++
	p.found["pause"] = max(p.found["pause"], time.Since(p.lastWrite).Seconds())
	p.lastWrite = time.Now()
}

// end includes a pause that still lasts.
func (p *period) end() result {
	p.Lock()
	defer p.Unlock()
	found := p.found
	found["pause"] = max(found["pause"], time.Since(p.lastWrite).Seconds())
	p.found = result{}
	return found
}

// lastWrite is the newest acknowledged write of an object. Its zero value stands for the creation.
type lastWrite struct {
	revision   int64
	value      string
	hasFailure bool // a write that has failed may still be applied at any time
}

func (w lastWrite) explains(stored *mvccpb.KeyValue) bool {
	return stored != nil && (w.revision == 0 || stored.ModRevision == w.revision && string(stored.Value) == w.value ||
		stored.ModRevision > w.revision && w.hasFailure)
}

// writeAndVerify updates objects that no other writer has. It checks each write when it replaces it, or at the end.
func writeAndVerify(client *clientv3.Client, writer int, due <-chan struct{}, noticed *period) {
	written := map[string]lastWrite{}
	verify := func(key string, stored *mvccpb.KeyValue) {
		if !written[key].explains(stored) {
			log.Printf("%s has lost the write of revision %d", key, written[key].revision)
			noticed.count("lost_writes")
		}
	}
	for range due {
		key, value := keyOf(rand.Intn(*objects/writers)*writers+writer), newValue()
		limited, release := context.WithTimeout(background, writeTimeout)
		response, err := client.Put(limited, key, value, clientv3.WithPrevKV())
		release()
		last := written[key]
		if err != nil {
			noticed.count("failed")
			last.hasFailure = true
		} else {
			noticed.acknowledge()
			verify(key, response.PrevKv)
			last.revision, last.value = response.Header.Revision, value
		}
		written[key] = last
	}
	for key := range written {
		verify(key, append(must(client.Get(background, key)).Kvs, nil)[0])
	}
}

// holdLeases returns a new client that keeps leases alive, each with a key.
func holdLeases(holder int, noticed *period) *clientv3.Client {
	// DialTimeout also limits the wait for the first renewal.
	client := must(clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ","), TLS: tlsConfig(),
		DialTimeout: time.Duration(*ttl) * time.Second}))
	for number := range leasesOfHolder {
		lease := must(client.Grant(background, *ttl)).ID
		must(client.Put(background, numbered(heldPrefix, holder*leasesOfHolder+number), "", clientv3.WithLease(lease)))
		renewals := must(client.KeepAlive(background, lease))
		go func() {
			for range renewals {
			}
			noticed.count("lost_leases")
		}()
	}
	return client
}

// survive updates objects at -rate and holds leases, until its input ends. Each line of the input has the endpoints to use from
// then on, and is answered with what the clients have noticed since the line before.
func survive(client *clientv3.Client) result {
	noticed, clients := &period{found: result{}}, []*clientv3.Client{client}
	for holder := range holders {
		clients = append(clients, holdLeases(holder, noticed))
	}
	newValue()
	noticed.lastWrite = time.Now()
	ended, cancel := context.WithCancel(background)
	due := make(chan struct{})
	go func() {
		defer close(due)
		repeat(ended, time.Second/time.Duration(*rate), func() { due <- struct{}{} })
	}()
	go func() {
		defer cancel()
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			for _, one := range clients {
				one.SetEndpoints(strings.Split(input.Text(), ",")...)
			}
			must(0, json.NewEncoder(os.Stdout).Encode(noticed.end()))
		}
	}()
	inParallel(writers, func(writer int) { writeAndVerify(client, writer, due, noticed) })
	missing := func(prefix string, expected int) float64 {
		return float64(int64(expected) - must(client.Get(background, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count)
	}
	found := noticed.end()
	found["missing_objects"], found["missing_leased_keys"] = missing(prefix, *objects), missing(heldPrefix, holders*leasesOfHolder)
	return found
}
