// What the modest and the greedy client have in common.

package main

import (
	"context"
	"fmt"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	smallValue = 100 // bytes
	keysPerTxn = 10
)

func numbered(prefix string, number int) string { return fmt.Sprintf("%s%06d", prefix, number) }

// createSmallKeys writes the same keys and values in each run.
func createSmallKeys(client *clientv3.Client, prefix string, count int) {
	inParallel(writers, func(writer int) {
		for first := writer * keysPerTxn; first < count; first += writers * keysPerTxn {
			var puts []clientv3.Op
			for key := first; key < min(first+keysPerTxn, count); key++ {
				puts = append(puts, clientv3.OpPut(numbered(prefix, key), text()[key*smallValue:][:smallValue]))
			}
			must(client.Txn(background).Then(puts...).Commit())
		}
	})
}

// read fails unless the response has the expected number of keys.
func read(limited context.Context, client *clientv3.Client, expected int, key string, options ...clientv3.OpOption) error {
	response, err := client.Get(limited, key, options...)
	if err == nil && len(response.Kvs) != expected {
		return fmt.Errorf("read %d of %d keys at %s", len(response.Kvs), expected, key)
	}
	return err
}

// waitForStart reports that the client is ready, and waits for an empty line of input.
func waitForStart() {
	fmt.Println("ready")
	must(os.Stdin.Read(make([]byte, 1)))
}
