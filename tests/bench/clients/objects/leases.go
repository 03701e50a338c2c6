package main

import (
	"bufio"
	"fmt"
	"os"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const manyLeasesSeconds = 20

// leases keeps -objects leases alive. When it has all of them, and for each line of its input, it prints how many it has lost.
func leases(client *clientv3.Client) result {
	var lost atomic.Int64
	inParallel(writers, func(writer int) {
		for at := writer; at < *objects; at += writers {
			renewals := must(client.KeepAlive(background, must(client.Grant(background, manyLeasesSeconds)).ID))
			go func() {
				for range renewals {
				}
				lost.Add(1)
			}()
		}
	})
	for input := bufio.NewScanner(os.Stdin); ; {
		fmt.Println(lost.Load())
		if !input.Scan() {
			return result{"left": float64(len(must(client.Leases(background)).Leases))}
		}
	}
}
