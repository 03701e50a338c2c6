package main

import (
	"flag"
	"fmt"
	"log"
	"math/rand"
	"runtime/debug"
	"time"
	"unsafe"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const fillConnections, fillersOfConnection = 4, 8

var (
	existing   = flag.Int("existing", 0, "for fill: number of objects that exist already")
	batch      = flag.Int("batch", 16, "for fill: objects in a transaction")
	overwrites = flag.Int("overwrites", 0, "for overwrite: number of puts")
)

// putOf does not copy the value, unlike clientv3.OpPut.
func putOf(object int) *pb.RequestOp {
	value := newValue()
	put := pb.PutRequest{Key: []byte(keyOf(object)), Value: unsafe.Slice(unsafe.StringData(value), len(value))}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &put}}
}

// fill creates the missing objects faster than an API server would: several in each transaction.
func fill(*clientv3.Client) result {
	debug.SetGCPercent(800)
	began, step := time.Now(), *batch
	inParallel(fillConnections, func(connection int) {
		store := clientv3.RetryKVClient(connect())
		inParallel(fillersOfConnection, func(filler int) {
			first := *existing + (connection*fillersOfConnection+filler)*step
			for ; first < *objects; first += fillConnections * fillersOfConnection * step {
				var request pb.TxnRequest
				for object := first; object < min(first+step, *objects); object++ {
					request.Success = append(request.Success, putOf(object))
				}
				must(store.Txn(background, &request))
			}
		})
	})
	return result{"seconds": time.Since(began).Seconds()}
}

// overwrite replaces random objects, one in each request.
func overwrite(client *clientv3.Client) result {
	inParallel(writers, func(writer int) {
		for at := writer; at < *overwrites; at += writers {
			must(client.Put(background, keyOf(rand.Intn(*objects)), newValue()))
		}
	})
	return result{}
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
