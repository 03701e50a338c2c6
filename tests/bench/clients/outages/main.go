// Applications on etcd's Go client, for the table `outages`. They run until the input ends, and print each observation as a line of JSON.
//
// There is one application for each endpoint. Its watches and its renewals begin at that member, so that any faulty member has some.
// From then on, it uses all endpoints, unless it is told to keep the one.
package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	random "math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	watchedKey   = "watched"
	heldPrefix   = "held/"
	randomBytes  = 2000 // in each value: more than fits into a packet, even after compression
	rewatchPause = 100 * time.Millisecond
)

var (
	endpoints      = flag.String("endpoints", "", "URLs, separated by commas")
	authority      = flag.String("cacert", "", "file of the CA")
	certificate    = flag.String("cert", "", "file of the client's certificate")
	privateKey     = flag.String("key", "", "file of its key")
	login          = flag.String("user", "", "NAME:PASSWORD")
	callsPerSecond = flag.Float64("rate", 10, "puts, and as many gets, of all applications together")
	callTimeout    = flag.Duration("timeout", 5*time.Second, "of each call; 0 for none")
	ttlSeconds     = flag.Int("ttl", 10, "of the leases, in seconds")
	hasOneEndpoint = flag.Bool("one-endpoint", false, "each application uses only its own member")

	background = context.Background()
)

// record has the fields of Record in tests/bench/outage_records.py.
type record struct {
	Kind  string  `json:"kind"`
	Name  string  `json:"name"`
	Began float64 `json:"began"`
	Ended float64 `json:"ended"`
	Error string  `json:"error"`
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func now() float64 { return float64(time.Now().UnixMicro()) / 1e6 }

func report(kind, name string, began float64, err error) {
	one := record{Kind: kind, Name: name, Began: began, Ended: now()}
	if err != nil {
		one.Error = err.Error()
	}
	fmt.Println(string(must(json.Marshal(one))))
}

func connect(endpoint string) *clientv3.Client {
	config := clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}
	config.Username, config.Password, _ = strings.Cut(*login, ":")
	if *authority != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: *authority, CertFile: *certificate, KeyFile: *privateKey}.ClientConfig())
	}
	return must(clientv3.New(config))
}

// watch returns once the watch is established. If it ends, that is reported as `ending`, and a new one continues it.
func watch(ctx context.Context, client *clientv3.Client, name, ending string) {
	responses := client.Watch(ctx, watchedKey, clientv3.WithCreatedNotify())
	next := (<-responses).Header.Revision + 1
	report("watch", name, 0, nil)
	go func() {
		for {
			var cause error
			for response := range responses {
				cause = response.Err()
				for _, event := range response.Events {
					written, _, _ := strings.Cut(string(event.Kv.Value), " ")
					report("event", name, must(strconv.ParseFloat(written, 64)), nil)
					next = event.Kv.ModRevision + 1
				}
			}
			report(ending, name, 0, cause)
			time.Sleep(rewatchPause)
			responses = client.Watch(ctx, watchedKey, clientv3.WithRev(next))
		}
	}()
}

func holdLease(client *clientv3.Client, name string) {
	lease := must(client.Grant(background, int64(*ttlSeconds))).ID
	must(client.Put(background, heldPrefix+name, "", clientv3.WithLease(lease)))
	renewals := must(client.KeepAlive(background, lease))
	<-renewals
	report("held", name, 0, nil)
	go func() {
		for range renewals {
		}
		report("lost", name, 0, nil)
	}()
}

func holdLock(client *clientv3.Client, name string) {
	session := must(concurrency.NewSession(client, concurrency.WithTTL(*ttlSeconds)))
	must(0, concurrency.NewMutex(session, heldPrefix+name).Lock(background))
	report("held", name, 0, nil)
	go func() {
		<-session.Done()
		report("lost", name, 0, nil)
	}()
}

// put writes a value that begins with the present time, from which a watch can tell its age.
func put() clientv3.Op {
	noise := make([]byte, randomBytes)
	must(rand.Read(noise))
	return clientv3.OpPut(watchedKey, fmt.Sprintf("%f %s", now(), base64.StdEncoding.EncodeToString(noise)))
}

func get() clientv3.Op { return clientv3.OpGet(watchedKey) }

// repeat starts calls until `running` ends, and then waits for them. No call waits for an earlier one, so a slow member does not reduce
// the load. The pauses and the choice of the client are random, so that the calls do not fall into step with the round robin of gRPC.
func repeat(running context.Context, clients []*clientv3.Client, name string, operation func() clientv3.Op) {
	var calls sync.WaitGroup
	for running.Err() == nil {
		calls.Add(1)
		go func() {
			defer calls.Done()
			limited, release := background, context.CancelFunc(func() {})
			if *callTimeout > 0 {
				limited, release = context.WithTimeout(background, *callTimeout)
			}
			defer release()
			began := now()
			_, err := clients[random.Intn(len(clients))].Do(limited, operation())
			report("call", name, began, err)
		}()
		time.Sleep(time.Duration((0.5 + random.Float64()) * float64(time.Second) / *callsPerSecond))
	}
	calls.Wait()
}

func main() {
	flag.Parse()
	all := strings.Split(*endpoints, ",")
	var clients []*clientv3.Client
	for at, endpoint := range all {
		client := connect(endpoint)
		watch(background, client, fmt.Sprint("go watch ", at+1), "lost")
		watch(clientv3.WithRequireLeader(background), client, fmt.Sprint("go watch with hasleader ", at+1), "ended")
		holdLease(client, fmt.Sprint("go lease ", at+1))
		holdLock(client, fmt.Sprint("go lock ", at+1))
		if !*hasOneEndpoint {
			client.SetEndpoints(all...)
		}
		clients = append(clients, client)
	}
	running, stop := context.WithCancel(background)
	go func() {
		defer stop()
		must(io.Copy(io.Discard, os.Stdin))
	}()
	getsEnded := make(chan struct{})
	go func() {
		defer close(getsEnded)
		repeat(running, clients, "go get", get)
	}()
	repeat(running, clients, "go put", put)
	<-getsEnded
}
