// A slow application with etcd's Go client, for tests/applications/ended_watches_test.py.
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Longer than the library keeps the error of a stream for an application that has unread events.
const workPerEvent = 400 * time.Millisecond

func main() {
	client, err := etcd.New(etcd.Config{Endpoints: os.Args[1:2], Username: os.Args[2], Password: os.Args[2], Logger: zap.NewNop()})
	if err != nil {
		panic(err)
	}
	var watches sync.WaitGroup
	for _, key := range os.Args[3:] {
		watches.Go(func() {
			for response := range client.Watch(etcd.WithRequireLeader(context.Background()), key, etcd.WithRev(1)) {
				if response.Err() != nil {
					fmt.Println("error", key, response.Err(), response.CancelReason)
				}
				for _, event := range response.Events {
					fmt.Println("event", key, string(event.Kv.Value))
					time.Sleep(workPerEvent)
				}
			}
		})
	}
	watches.Wait()
}
