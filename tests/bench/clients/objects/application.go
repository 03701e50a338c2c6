package main

import (
	"context"
	"flag"
	"net"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const leaseSeconds = 5

var (
	beside   = flag.String("beside", "list", "for application: what its connection also carries: list or unread-watch")
	linkRate = flag.Int("link", 0, "for application: bytes per second that it receives; 0: no limit")
)

// slowLink delays each read by the time that its bytes take at the rate of -link.
type slowLink struct{ net.Conn }

func (link slowLink) Read(into []byte) (int, error) {
	count, err := link.Conn.Read(into)
	time.Sleep(time.Duration(count) * time.Second / time.Duration(*linkRate))
	return count, err
}

func dialLink(ended context.Context, address string) (net.Conn, error) {
	connection, err := new(net.Dialer).DialContext(ended, "tcp", address)
	if err != nil || *linkRate == 0 {
		return connection, err
	}
	// Data in a large buffer would have passed a real link already.
	return slowLink{connection}, connection.(*net.TCPConn).SetReadBuffer(128 << 10)
}

// leaveWatchUnread has the deletion of all objects sent to a watch of the client, which never reads it.
func leaveWatchUnread(client, other *clientv3.Client) {
	stream := must(etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(background))
	request := etcdserverpb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), PrevKv: true}
	must(0, stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &request}}))
	must(stream.Recv())
	must(other.Delete(background, prefix, clientv3.WithPrefix()))
	time.Sleep(3 * leaseSeconds * time.Second)
}

// application holds a lease and makes small writes with it, on the connection that also carries -beside.
func application(other *clientv3.Client) result {
	client := must(clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ",")[:1], TLS: tlsConfig(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dialLink)}}))
	lease := must(client.Grant(background, leaseSeconds)).ID
	renewals := must(client.KeepAlive(background, lease))
	go func() {
		for range renewals {
		}
	}()
	found, began, done := result{"failed": 0, "lost": 0}, time.Now(), make(chan time.Duration)
	go func() {
		if *beside == "list" {
			must(client.Get(background, prefix, clientv3.WithPrefix()))
		} else {
			leaveWatchUnread(client, other)
		}
		done <- time.Since(began)
	}()
	for found["seconds"] == 0 {
		limited, release := context.WithTimeout(background, leaseSeconds*time.Second)
		sent := time.Now()
		if _, err := client.Put(limited, "application", "alive", clientv3.WithLease(lease)); err != nil {
			found["failed"]++
		}
		release()
		found["longest"] = max(found["longest"], time.Since(sent).Seconds())
		select {
		case took := <-done:
			found["seconds"] = took.Seconds()
		case <-time.After(50 * time.Millisecond):
		}
	}
	if must(other.TimeToLive(background, lease)).TTL < 0 {
		found["lost"] = 1
	}
	return found
}
