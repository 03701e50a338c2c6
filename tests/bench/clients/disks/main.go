// The load of the table `disks`: puts at random times, linearizable gets, and watches. No call waits for an earlier one.
//
// It prints "ready" and waits for a line of input before it begins. Then it prints each observation as a line of JSON.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	random "math/rand"
	"os"
	"sync"
	"time"
)

const (
	valueBytes  = 4000
	callTimeout = 15 * time.Second // also for the last events
	retryPause  = 100 * time.Millisecond
)

var (
	endpoints  = flag.String("endpoints", "", "URLs of the members, separated by commas")
	kubeconfig = flag.String("kubeconfig", "", "use the API server in this file, which is in JSON, instead")
	putRate    = flag.Float64("puts", 200, "per second")
	getRate    = flag.Float64("gets", 20, "per second at each reader")
	duration   = flag.Duration("duration", 30*time.Second, "of the load")

	background = context.Background()
)

// A store is what the load runs against. Its readers are the places at which it gets and watches.
type store interface {
	put(ctx context.Context, value []byte) (place string, err error)
	readers() []reader
	// maintain does the store's regular work until `running` ends.
	maintain(running context.Context, seen *observations)
}

type reader interface {
	name() string
	get(ctx context.Context) error
	// watch returns once the watch is established, and then passes on the value of each put.
	watch(deliver func(value []byte))
}

// sample has the fields of Sample in tests/bench/disk_samples.py.
type sample struct {
	Kind    string  `json:"kind"`
	Place   string  `json:"place"`
	Began   float64 `json:"began"`
	Seconds float64 `json:"seconds"`
	Error   string  `json:"error"`
}

// observations identifies a put by the time of its start, in nanoseconds, with which its value begins.
type observations struct {
	mutex        sync.Mutex // guards all fields
	output       *bufio.Writer
	acknowledged []int64
	delivered    map[string]map[int64]bool // by reader
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func (seen *observations) report(kind, place string, began time.Time, err error) {
	one := sample{Kind: kind, Place: place, Began: float64(began.UnixMicro()) / 1e6, Seconds: time.Since(began).Seconds()}
	if err != nil {
		one.Error = err.Error()
	}
	seen.mutex.Lock()
	defer seen.mutex.Unlock()
	must(0, json.NewEncoder(seen.output).Encode(one))
}

func (seen *observations) put(ctx context.Context, target store) {
	value := make([]byte, valueBytes)
	must(rand.Read(value))
	began := time.Now()
	binary.BigEndian.PutUint64(value, uint64(began.UnixNano()))
	place, err := target.put(ctx, value)
	seen.report("put", place, began, err)
	if err == nil {
		seen.mutex.Lock()
		defer seen.mutex.Unlock()
		seen.acknowledged = append(seen.acknowledged, began.UnixNano())
	}
}

func (seen *observations) event(place string, value []byte) {
	began := int64(binary.BigEndian.Uint64(value))
	seen.report("event", place, time.Unix(0, began), nil)
	seen.mutex.Lock()
	defer seen.mutex.Unlock()
	seen.delivered[place][began] = true
}

// undelivered returns the acknowledged puts whose events have not arrived at this reader.
func (seen *observations) undelivered(place string) (puts []int64) {
	seen.mutex.Lock()
	defer seen.mutex.Unlock()
	for _, began := range seen.acknowledged {
		if !seen.delivered[place][began] {
			puts = append(puts, began)
		}
	}
	return puts
}

func (seen *observations) awaitEvents(readers []reader) {
	deadline := time.Now().Add(callTimeout)
	for _, one := range readers {
		for len(seen.undelivered(one.name())) > 0 && time.Now().Before(deadline) {
			time.Sleep(retryPause)
		}
		for _, began := range seen.undelivered(one.name()) {
			seen.report("event", one.name(), time.Unix(0, began), errors.New("the event has not arrived"))
		}
	}
}

// repeat starts calls as a Poisson process until `running` ends, and then waits for them.
func repeat(running context.Context, perSecond float64, call func(context.Context)) {
	var calls sync.WaitGroup
	for due := time.Now(); running.Err() == nil; time.Sleep(time.Until(due)) {
		start(&calls, func() {
			limited, release := context.WithTimeout(background, callTimeout)
			defer release()
			call(limited)
		})
		due = due.Add(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)))
	}
	calls.Wait()
}

func start(group *sync.WaitGroup, work func()) {
	group.Add(1)
	go func() {
		defer group.Done()
		work()
	}()
}

func main() {
	flag.Parse()
	var target store
	if *kubeconfig != "" {
		target = connectToAPIServer(*kubeconfig)
	} else {
		target = connectToMembers(*endpoints)
	}
	seen := &observations{output: bufio.NewWriter(os.Stdout), delivered: map[string]map[int64]bool{}}
	for _, one := range target.readers() {
		seen.delivered[one.name()] = map[int64]bool{}
		one.watch(func(value []byte) { seen.event(one.name(), value) })
	}
	fmt.Println("ready")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))

	running, release := context.WithTimeout(background, *duration)
	defer release()
	var loads sync.WaitGroup
	start(&loads, func() { target.maintain(running, seen) })
	start(&loads, func() { repeat(running, *putRate, func(ctx context.Context) { seen.put(ctx, target) }) })
	for _, one := range target.readers() {
		start(&loads, func() {
			repeat(running, *getRate, func(ctx context.Context) {
				began := time.Now()
				seen.report("get", one.name(), began, one.get(ctx))
			})
		})
	}
	loads.Wait()
	seen.awaitEvents(target.readers())
	seen.mutex.Lock() // for good, as the watches go on
	must(0, seen.output.Flush())
}
