package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	greedyPrefix  = "/greedy/"
	greedyKeys    = 40000
	greedyCalls   = 32 // at once
	greedyTimeout = time.Minute
	sortedPage    = 100 // keys
)

var (
	greedyLoad  = flag.String("load", "lists", "for greedy: lists, writes or replays")
	connections = flag.Int("connections", greedyCalls, "for greedy: number of connections that its calls share")
)

func listSorted(limited context.Context, client *clientv3.Client, _ int) error {
	return read(limited, client, sortedPage, greedyPrefix, clientv3.WithPrefix(), clientv3.WithLimit(sortedPage),
		clientv3.WithSort(clientv3.SortByValue, clientv3.SortAscend))
}

func writeLarge(limited context.Context, client *clientv3.Client, caller int) error {
	_, err := client.Put(limited, numbered("/large/", caller), newValue())
	return err
}

func replayHistory(limited context.Context, client *clientv3.Client, _ int) error {
	count := 0
	for response := range client.Watch(limited, greedyPrefix, clientv3.WithPrefix(), clientv3.WithRev(1)) {
		if err := response.Err(); err != nil {
			return err
		}
		if count += len(response.Events); count == greedyKeys {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("received %d of %d events", count, greedyKeys), limited.Err())
}

// greedy keeps greedyCalls calls of -load in flight until its input ends.
// Its time lasts until the last call has returned, so the rate does not depend on the order in which a server finishes them.
func greedy(client *clientv3.Client) result {
	call, known := map[string]func(context.Context, *clientv3.Client, int) error{
		"lists": listSorted, "writes": writeLarge, "replays": replayHistory}[*greedyLoad]
	if !known {
		log.Fatalf("unknown load %q", *greedyLoad)
	}
	createSmallKeys(client, greedyPrefix, greedyKeys)
	clients := make([]*clientv3.Client, *connections)
	for at := range clients {
		clients[at] = connect()
		must(clients[at].Get(background, greedyPrefix))
	}
	waitForStart()
	var ended atomic.Bool
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		ended.Store(true)
	}()
	var succeeded, failed atomic.Int64
	began := time.Now()
	inParallel(greedyCalls, func(caller int) {
		for !ended.Load() {
			limited, release := context.WithTimeout(background, greedyTimeout)
			if err := call(limited, clients[caller%len(clients)], caller); err == nil {
				succeeded.Add(1)
			} else if failed.Add(1) == 1 {
				log.Print("first failure of the greedy client: ", err)
			}
			release()
		}
	})
	return result{"rate": float64(succeeded.Load()) / time.Since(began).Seconds(), "failed": float64(failed.Load())}
}
