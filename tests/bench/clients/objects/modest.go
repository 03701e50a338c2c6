package main

import (
	"context"
	"log"
	"math/rand"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	modestPrefix       = "/modest/"
	watchedKey         = "/watched"
	modestKeys         = 2000
	modestInterval     = 50 * time.Millisecond // has one operation of each kind
	modestTimeout      = 10 * time.Second
	modestLeaseSeconds = 60
)

// operation is given the number of its interval.
type operation func(limited context.Context, number int) error

// recorder collects the latencies of the modest client.
type recorder struct {
	sync.Mutex // guards all fields
	byName     map[string][]time.Duration
	failed     int
}

// measure runs the operation when it is due, and counts its latency from then, however late it starts. A failure counts as a
// timeout, so no success is slower.
func (all *recorder) measure(kind string, run operation, number int, due time.Time) {
	time.Sleep(time.Until(due))
	late := time.Since(due)
	limited, release := context.WithDeadline(background, due.Add(modestTimeout))
	defer release()
	err := run(limited, number)
	latency := time.Since(due)

	all.Lock()
	defer all.Unlock()
	if err != nil {
		latency = max(latency, modestTimeout)
		if all.failed++; all.failed == 1 {
			log.Printf("first failure of the modest client: %s: %v", kind, err)
		}
	}
	for name, sample := range map[string]time.Duration{kind: latency, "all": latency, "late": late} {
		all.byName[name] = append(all.byName[name], sample)
	}
}

// watchPuts opens a watch, and returns the operation that waits for the event of the put with the same number.
func watchPuts(client *clientv3.Client, count int) operation {
	arrived := make([]chan struct{}, count)
	for number := range arrived {
		arrived[number] = make(chan struct{})
	}
	responses := client.Watch(background, watchedKey, clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			for _, event := range response.Events {
				close(arrived[must(strconv.Atoi(string(event.Kv.Value)))])
			}
		}
	}()
	return func(limited context.Context, number int) error {
		select {
		case <-arrived[number]:
			return nil
		case <-limited.Done():
			return limited.Err()
		}
	}
}

// modestOperations returns the operations by their kind. Those of one group are due at the same time.
func modestOperations(client *clientv3.Client, count int) []map[string]operation {
	lease := must(client.Grant(background, modestLeaseSeconds)).ID
	get := func(limited context.Context, number int) error {
		return read(limited, client, 1, numbered(modestPrefix, number%modestKeys))
	}
	put := func(limited context.Context, number int) error {
		_, err := client.Put(limited, watchedKey, strconv.Itoa(number))
		return err
	}
	list := func(limited context.Context, _ int) error {
		return read(limited, client, modestKeys, modestPrefix, clientv3.WithPrefix())
	}
	renew := func(limited context.Context, _ int) error {
		_, err := client.KeepAliveOnce(limited, lease)
		return err
	}
	return []map[string]operation{{"gets": get}, {"puts": put, "events": watchPuts(client, count)}, {"lists": list}, {"renewals": renew}}
}

// modest follows a fixed schedule for -duration, on one connection. No operation waits for an earlier one. It returns the 99th
// percentiles of each kind, of all operations, and of how late they started.
func modest(client *clientv3.Client) result {
	createSmallKeys(client, modestPrefix, modestKeys)
	count := max(1, int(*duration/modestInterval))
	groups := modestOperations(client, count)
	waitForStart()

	all := recorder{byName: map[string][]time.Duration{}}
	var running sync.WaitGroup
	// Random times within the intervals keep the schedule out of step with the server's timers.
	random, began := rand.New(rand.NewSource(1)), time.Now().Add(modestInterval)
	for number := range count {
		for _, group := range groups {
			due := began.Add(time.Duration((float64(number) + random.Float64()) * float64(modestInterval)))
			for kind, run := range group {
				running.Add(1)
				go func() {
					defer running.Done()
					all.measure(kind, run, number, due)
				}()
			}
		}
	}
	running.Wait()
	found := result{"failed": float64(all.failed)}
	for name, latencies := range all.byName {
		found[name] = percentile(latencies, 0.99)
	}
	return found
}
