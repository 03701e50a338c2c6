// One node of three of another Raft library, with the state and the load of ../../node_bench.cc.
//
// usage: raft hashicorp/raft|dragonboat ID DIRECTORY STATE_BYTES SNAPSHOT_ENTRIES PORT PORT PORT
package main

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	timeout       = 5 * time.Second // as NodeOptions::request_timeout
	headerBytes   = 16
	commandsBytes = 8 << 20
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// ring is the replicated state. A snapshot is a full copy of it, as with raft::MemoryState.
type ring struct {
	mutex     sync.Mutex
	bytes     []byte // the number of applied commands, their digest, and the commands
	snapshots atomic.Int64
}

func (r *ring) apply(command []byte) uint64 {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	order := binary.LittleEndian
	count := order.Uint64(r.bytes) + 1
	order.PutUint64(r.bytes, count)
	order.PutUint64(r.bytes[8:], order.Uint64(r.bytes[8:])*31+order.Uint64(command))
	room := len(r.bytes) - headerBytes - len(command)
	copy(r.bytes[headerBytes+int(count)*len(command)%room:], command)
	return count
}

func (r *ring) word(offset int) uint64 {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return binary.LittleEndian.Uint64(r.bytes[offset:])
}

func (r *ring) count() uint64  { return r.word(0) }
func (r *ring) digest() uint64 { return r.word(8) }

func (r *ring) save() []byte {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.snapshots.Add(1)
	return slices.Clone(r.bytes)
}

func (r *ring) load(saved io.Reader) error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	_, err := io.ReadFull(saved, r.bytes)
	return err
}

type options struct {
	id, snapshotEntries int
	directory           string
	addresses           []string // of the nodes 1 to 3
}

// node is what the load needs of a library. Writes and reads return the number of applied commands.
type node interface {
	leads() bool
	write(command []byte) (uint64, error)
	read() (uint64, error)
}

// answers counts the answers to the calls of one request.
type answers struct {
	mutex             sync.Mutex
	countMin          uint64
	began, last       time.Time
	pause             time.Duration
	succeeded, failed int
}

func (a *answers) add(count uint64, err error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if err == nil && count >= a.countMin {
		now := time.Now()
		a.pause, a.last = max(a.pause, now.Sub(a.last)), now
		a.succeeded++
	} else if a.failed++; a.failed == 1 {
		log.Printf("a call has failed, or is stale: %v", err)
	}
}

type request struct {
	operation                             string
	size, callers, milliseconds, callsMax int
}

func (r request) run(member node, commands []byte, found *answers) {
	end := found.began.Add(time.Duration(r.milliseconds) * time.Millisecond)
	goesOn := func(number int) bool { return number < r.callsMax && (number == 0 || time.Now().Before(end)) }
	call := func(number int) {
		if r.operation == "read" {
			found.add(member.read())
		} else {
			found.add(member.write(commands[number*r.size%(len(commands)-r.size):][:r.size]))
		}
	}
	var group sync.WaitGroup
	defer group.Wait()
	if r.operation == "pace" {
		for number := 0; goesOn(number); number++ {
			time.Sleep(time.Until(found.began.Add(time.Duration(number) * time.Second / time.Duration(r.callers))))
			group.Go(func() { call(number) })
		}
		return
	}
	var begun atomic.Int64
	next := func() int { return int(begun.Add(1) - 1) }
	for range r.callers {
		group.Go(func() {
			for number := next(); goesOn(number); number = next() {
				call(number)
			}
		})
	}
}

func main() {
	number := func(at int) int { return must(strconv.Atoi(os.Args[at])) }
	given := options{id: number(2), directory: os.Args[3], snapshotEntries: number(5)}
	for _, port := range os.Args[6:] {
		given.addresses = append(given.addresses, "127.0.0.1:"+port)
	}
	state, commands := &ring{bytes: make([]byte, number(4))}, make([]byte, commandsBytes)
	rand.Read(state.bytes[headerBytes:])
	rand.Read(commands)
	must(0, os.MkdirAll(given.directory, 0o700))
	libraries := map[string]func(options, *ring) node{"hashicorp/raft": startHashicorp, "dragonboat": startDragonboat}
	member := libraries[os.Args[1]](given, state)
	for {
		var r request
		if _, err := fmt.Scan(&r.operation, &r.size, &r.callers, &r.milliseconds, &r.callsMax); err != nil {
			return
		}
		now := time.Now()
		found := &answers{countMin: state.count(), began: now, last: now}
		r.run(member, commands, found)
		fmt.Printf("calls=%d failed=%d seconds=%f pause=%f leads=%d count=%d digest=%d snapshots=%d\n",
			found.succeeded, found.failed, found.last.Sub(found.began).Seconds(), found.pause.Seconds(),
			map[bool]int{true: 1}[member.leads()], state.count(), state.digest()%1_000_000_007, state.snapshots.Load())
	}
}
