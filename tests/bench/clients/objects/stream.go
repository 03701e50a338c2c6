package main

import (
	"io"
	"log"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// stream lists all objects with RangeStream. The time is 0 if the server does not have this method.
func stream(client *clientv3.Client) result {
	began, count := time.Now(), 0
	call := must(client.ActiveConnection().NewStream(background, &grpc.StreamDesc{ServerStreams: true},
		"/etcdserverpb.KV/RangeStream", grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	must(0, call.SendMsg(&pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}))
	for {
		// This version of the client has no RangeStreamResponse. ResponseOp has the same field.
		var response pb.ResponseOp
		err := call.RecvMsg(&response)
		if err == io.EOF {
			break
		}
		if status.Code(err) == codes.Unimplemented {
			return result{"seconds": 0}
		}
		count += len(must(response.GetResponseRange(), err).Kvs)
	}
	if count != *objects {
		log.Fatalf("streamed %d of %d objects", count, *objects)
	}
	return result{"seconds": time.Since(began).Seconds()}
}
