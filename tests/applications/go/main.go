// An application with etcd's Go client, which ../go_application.py directs. It compiles with the versions 3.4 to 3.7 of the client.
//
// usage: application ENDPOINTS USER [CA CERTIFICATE KEY]
//
// Each line of input is a request, and requests run concurrently. Each line of output is a reply with the ID of its request.
// A call has one reply. A watch or a session has many, and the last one has an error. The application itself never retries.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
)

type request struct {
	ID, Revision, TTL           int64
	Op, Key, Value, Method      string
	Body                        []byte
	Endpoints                   []string
	Lease                       etcd.LeaseID
	Serializable, RequireLeader bool
	IsEndless                   bool // only the first response of the stream is read
}

type reply struct {
	ID, Revision, Version int64
	Member                uint64
	Lease                 etcd.LeaseID
	Key, Value, Error     string
	Body                  []byte
	Seconds               float64 // since the request
}

var (
	client   *etcd.Client
	sessions sync.Map // by lease
	releases sync.Map // by lease and key: the function that unlocks or resigns
	output   sync.Mutex
)

// rawCodec passes encoded messages through, for the services whose messages are not in the client's module.
type rawCodec struct{}

func (rawCodec) Name() string                        { return "proto" }
func (rawCodec) Marshal(message any) ([]byte, error) { return message.([]byte), nil }
func (rawCodec) Unmarshal(data []byte, message any) error {
	*message.(*[]byte) = append(*message.(*[]byte), data...)
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(err error) { must(0, err) }

func session(r request) *concurrency.Session {
	found, _ := sessions.Load(r.Lease)
	return found.(*concurrency.Session)
}

// transfer moves one unit between two keys. Its second read is serializable, at the revision of the first.
func transfer(stm concurrency.STM, key string) error {
	from, _ := strconv.Atoi(stm.Get(key + "/from"))
	to, _ := strconv.Atoi(stm.Get(key + "/to"))
	stm.Put(key+"/from", strconv.Itoa(from-1))
	stm.Put(key+"/to", strconv.Itoa(to+1))
	return nil
}

func readStream(ctx context.Context, r request) (body []byte) {
	stream := must(client.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, r.Method, grpc.ForceCodec(rawCodec{})))
	check(stream.SendMsg(r.Body))
	check(stream.CloseSend())
	for {
		err := stream.RecvMsg(&body)
		if err == io.EOF || (err == nil && r.IsEndless) {
			return body
		}
		check(err)
	}
}

// watch reports its creation, which has no key, and then each event.
func watch(ctx context.Context, r request, send func(reply)) {
	for response := range client.Watch(ctx, r.Key, etcd.WithRev(r.Revision), etcd.WithCreatedNotify()) {
		check(response.Err())
		if response.Created {
			send(reply{Member: response.Header.MemberId})
		}
		for _, event := range response.Events {
			send(reply{Member: response.Header.MemberId, Key: string(event.Kv.Key), Revision: event.Kv.ModRevision})
		}
	}
	panic(errors.New("the watch has ended"))
}

// keepSession reports each renewal.
func keepSession(ctx context.Context, r request, send func(reply)) {
	lease := must(client.Grant(ctx, r.TTL)).ID
	renewals := must(client.KeepAlive(ctx, lease))
	sessions.Store(lease, must(concurrency.NewSession(client, concurrency.WithLease(lease))))
	for renewal := range renewals {
		send(reply{Member: renewal.MemberId, Lease: lease})
	}
	panic(errors.New("the session has ended"))
}

func call(ctx context.Context, r request, send func(reply)) (result reply) {
	held := fmt.Sprint(r.Lease, r.Key)
	switch r.Op {
	case "endpoints":
		client.SetEndpoints(r.Endpoints...)
	case "put":
		result.Revision = must(client.Put(ctx, r.Key, r.Value)).Header.Revision
	case "get":
		options := []etcd.OpOption{etcd.WithRev(r.Revision)}
		if r.Serializable {
			options = append(options, etcd.WithSerializable())
		}
		response := must(client.Get(ctx, r.Key, options...))
		result.Member = response.Header.MemberId
		for _, found := range response.Kvs {
			result.Value, result.Version = string(found.Value), found.Version
		}
	case "delete":
		result.Version = must(client.Delete(ctx, r.Key)).Deleted
	case "create":
		isNew := etcd.Compare(etcd.Version(r.Key), "=", 0)
		if !must(client.Txn(ctx).If(isNew).Then(etcd.OpPut(r.Key, r.Value)).Commit()).Succeeded {
			panic(errors.New("the key exists"))
		}
	case "transfer":
		must(concurrency.NewSTM(client, func(stm concurrency.STM) error { return transfer(stm, r.Key) }))
	case "compact":
		must(client.Compact(ctx, r.Revision))
	case "members":
		result.Version = int64(len(must(client.MemberList(ctx)).Members))
	case "status":
		result.Member = must(client.Status(ctx, client.Endpoints()[0])).Header.MemberId
	case "grant":
		result.Lease = must(client.Grant(ctx, r.TTL)).ID
	case "renew":
		must(client.KeepAliveOnce(ctx, r.Lease))
	case "ttl":
		if must(client.TimeToLive(ctx, r.Lease)).TTL < 0 {
			panic(errors.New("the lease has expired"))
		}
	case "revoke":
		must(client.Revoke(ctx, r.Lease))
	case "lock":
		mutex := concurrency.NewMutex(session(r), r.Key)
		check(mutex.Lock(ctx))
		releases.Store(held, mutex.Unlock)
	case "campaign":
		election := concurrency.NewElection(session(r), r.Key)
		check(election.Campaign(ctx, "candidate"))
		check(election.Proclaim(ctx, r.Value))
		result.Value = string(must(election.Leader(ctx)).Kvs[0].Value)
		releases.Store(held, election.Resign)
	case "release":
		release, _ := releases.Load(held)
		check(release.(func(context.Context) error)(ctx))
	case "invoke":
		check(client.ActiveConnection().Invoke(ctx, r.Method, r.Body, &result.Body, grpc.ForceCodec(rawCodec{})))
	case "stream":
		result.Body = readStream(ctx, r)
	case "watch":
		watch(ctx, r, send)
	case "session":
		keepSession(ctx, r, send)
	default:
		panic(errors.New("unknown operation"))
	}
	return result
}

func serve(r request) {
	began, ctx := time.Now(), context.Background()
	send := func(result reply) {
		result.ID, result.Seconds = r.ID, time.Since(began).Seconds()
		output.Lock()
		defer output.Unlock()
		json.NewEncoder(os.Stdout).Encode(result)
	}
	defer func() {
		if failure := recover(); failure != nil {
			send(reply{Error: fmt.Sprint(failure)})
		}
	}()
	if r.RequireLeader {
		ctx = etcd.WithRequireLeader(ctx)
	}
	send(call(ctx, r, send))
}

func main() {
	config := etcd.Config{Endpoints: strings.Split(os.Args[1], ","), Username: os.Args[2], Password: os.Args[2], DialTimeout: time.Minute}
	if len(os.Args) > 3 {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(os.Args[4], os.Args[5]))}}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[3])))
	}
	client = must(etcd.New(config))
	for input := json.NewDecoder(os.Stdin); ; {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		go serve(r)
	}
}
