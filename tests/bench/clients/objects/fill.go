package main

import (
	"flag"
	"fmt"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const objectsAtOnce = 16

var existing = flag.Int("existing", 0, "for fill: number of objects that exist already")

// fill creates the missing objects faster than an API server would: several in each transaction.
func fill(client *clientv3.Client) result {
	began := time.Now()
	inParallel(writers, func(writer int) {
		for first := *existing + writer*objectsAtOnce; first < *objects; first += writers * objectsAtOnce {
			var puts []clientv3.Op
			for object := first; object < min(first+objectsAtOnce, *objects); object++ {
				puts = append(puts, clientv3.OpPut(keyOf(object), newValue()))
			}
			must(client.Txn(background).Then(puts...).Commit())
		}
	})
	return result{"seconds": time.Since(began).Seconds()}
}

// listNamespace reads the objects of the first namespace in pages. They are spread over the whole history.
func listNamespace(client *clientv3.Client) result {
	name := fmt.Sprintf("%snamespace-000/", prefix)
	began, count := time.Now(), 0
	for from, more := name, true; more; {
		response := must(client.Get(background, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(name)), clientv3.WithLimit(page)))
		count, more = count+len(response.Kvs), response.More
		from = string(response.Kvs[len(response.Kvs)-1].Key) + "\x00"
	}
	if expected := (*objects + namespaces - 1) / namespaces; count != expected {
		log.Fatalf("listed %d of %d objects", count, expected)
	}
	return result{"seconds": time.Since(began).Seconds(), "objects": float64(count)}
}
