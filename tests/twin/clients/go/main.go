// Makes calls with one instance of etcd's Go client, as ../go_client.py directs. Each line of input is a request, and each line of
// output the reply with the same ID. Requests run concurrently. A stream is read only by the request "next".
package main

import (
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type request struct {
	ID, Stream, Revision, TTL   int64
	Op, Key, Endpoint, CA, User string
	Value                       []byte
	Lease                       etcd.LeaseID
	Sorted                      bool
	Deadline, Ping              float64 // in seconds; 0 for none
}

type reply struct {
	ID     int64
	Result any
	Error  string
}

// A stream returns its next message, or nil at its end.
type stream func() (any, error)

var (
	client   *etcd.Client
	streams  sync.Map // by the ID of the request that opened them
	sessions sync.Map // by lease
)

func seconds(count float64) time.Duration { return time.Duration(count * float64(time.Second)) }

func rows(kvs []*mvccpb.KeyValue) [][]any {
	result := [][]any{}
	for _, kv := range kvs {
		result = append(result, []any{string(kv.Key), len(kv.Value), crc32.ChecksumIEEE(kv.Value), kv.ModRevision})
	}
	return result
}

func connect(r request) (err error) {
	config := etcd.Config{Endpoints: []string{r.Endpoint}, Username: r.User, Password: r.User, Logger: zap.NewNop(),
		DialKeepAliveTime: seconds(r.Ping), DialKeepAliveTimeout: time.Minute, PermitWithoutStream: true,
		DialTimeout: time.Minute} // also limits the wait for the first renewal of a lease
	if r.CA != "" {
		if config.TLS, err = (transport.TLSInfo{TrustedCAFile: r.CA}).ClientConfig(); err != nil {
			return err
		}
	}
	client, err = etcd.New(config)
	return err
}

func get(ctx context.Context, r request) (any, error) {
	options := []etcd.OpOption{etcd.WithPrefix()}
	if r.Sorted {
		options = append(options, etcd.WithSort(etcd.SortByModRevision, etcd.SortDescend))
	}
	response, err := client.Get(ctx, r.Key, options...)
	if err != nil {
		return nil, err
	}
	return rows(response.Kvs), nil
}

// grant also starts the session that renews the lease.
func grant(ctx context.Context, r request) (any, error) {
	lease, err := client.Grant(ctx, r.TTL)
	if err != nil {
		return nil, err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID))
	sessions.Store(lease.ID, session)
	return lease.ID, err
}

func sessionOf(r request) *concurrency.Session {
	session, _ := sessions.Load(r.Lease)
	return session.(*concurrency.Session)
}

func rangeStream(ctx context.Context, r request) (stream, error) {
	chunks, err := client.GetStream(ctx, r.Key, etcd.WithPrefix())
	return func() (any, error) {
		chunk, open := <-chunks
		if !open || chunk.Err() != nil {
			return nil, chunk.Err()
		}
		return rows(chunk.Kvs), nil
	}, err
}

func watch(ctx context.Context, r request) (stream, error) {
	responses := client.Watch(ctx, r.Key, etcd.WithPrefix(), etcd.WithRev(r.Revision))
	return func() (any, error) {
		response, open := <-responses
		if !open {
			return nil, ctx.Err()
		}
		if response.Err() != nil && response.CancelReason != "" {
			return nil, errors.New(response.CancelReason)
		}
		var kvs []*mvccpb.KeyValue
		for _, event := range response.Events {
			kvs = append(kvs, event.Kv)
		}
		return rows(kvs), response.Err()
	}, nil
}

func snapshot(ctx context.Context, _ request) (stream, error) {
	response, err := client.SnapshotWithVersion(ctx)
	return func() (any, error) {
		chunk := make([]byte, 64<<10)
		size, err := response.Snapshot.Read(chunk)
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return chunk[:size], err
	}, err
}

var openers = map[string]func(context.Context, request) (stream, error){"range_stream": rangeStream, "watch": watch, "snapshot": snapshot}

func serve(r request) (any, error) {
	ctx := context.Background()
	if r.Deadline > 0 {
		limited, cancel := context.WithTimeout(ctx, seconds(r.Deadline))
		context.AfterFunc(limited, cancel) // a stream outlives this function
		ctx = limited
	}
	switch r.Op {
	case "connect":
		return nil, connect(r)
	case "get":
		return get(ctx, r)
	case "put":
		_, err := client.Put(ctx, r.Key, string(r.Value), etcd.WithLease(r.Lease))
		return nil, err
	case "delete":
		_, err := client.Delete(ctx, r.Key)
		return nil, err
	case "grant":
		return grant(ctx, r)
	case "alive":
		return sessionOf(r).Ctx().Err() == nil, nil
	case "lock":
		mutex := concurrency.NewMutex(sessionOf(r), r.Key)
		err := mutex.Lock(ctx)
		return mutex.Key(), err
	case "next":
		next, _ := streams.Load(r.Stream)
		return next.(stream)()
	default:
		next, err := openers[r.Op](ctx, r)
		streams.Store(r.ID, next)
		return r.ID, err
	}
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var writing sync.Mutex
	for input.More() {
		var r request
		if err := input.Decode(&r); err != nil {
			log.Fatal(err)
		}
		go func() {
			result, err := serve(r)
			answer := reply{ID: r.ID, Result: result}
			if err != nil {
				answer.Error = err.Error()
			}
			writing.Lock()
			defer writing.Unlock()
			if err := output.Encode(answer); err != nil {
				log.Fatal(err)
			}
		}()
	}
}
