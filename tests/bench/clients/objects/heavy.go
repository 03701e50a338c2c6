package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	dataPrefix, largeKey = "/data/", "/large"
	largeBytes           = 1 << 20
	txnOperations        = 128
)

var callers = flag.Int("callers", 1, "for heavy: concurrent calls")

func require(holds bool, otherwise string) {
	if !holds {
		log.Fatal(otherwise)
	}
}

// dataKey is as in ../../stores.py.
func dataKey(number int) string { return fmt.Sprintf("%s%06d/%d", dataPrefix, number/10, number%10) }

func largeValue() []byte {
	value := make([]byte, largeBytes)
	rand.Read(value)
	return value
}

func readAll(client *clientv3.Client, options ...clientv3.OpOption) func(int) {
	options = append(options, clientv3.WithPrefix())
	return func(int) {
		require(len(must(client.Get(background, dataPrefix, options...)).Kvs) == *objects, "a range is incomplete")
	}
}

func readInTransaction(client *clientv3.Client) func(int) {
	return func(call int) {
		gets := make([]clientv3.Op, txnOperations)
		for at := range gets {
			gets[at] = clientv3.OpGet(dataKey((call*7919 + at*7) % *objects))
		}
		responses := must(client.Txn(background).Then(gets...).Commit()).Responses
		require(len(responses) == len(gets), "a transaction is incomplete")
		for _, response := range responses {
			require(len(response.GetResponseRange().Kvs) == 1, "a transaction has missed a key")
		}
	}
}

func putLarge(client *clientv3.Client) func(int) {
	value := string(largeValue())
	return func(call int) { must(client.Put(background, fmt.Sprint(largeKey, call%*callers), value)) }
}

func getLargeAsJSON(client *clientv3.Client) func(int) {
	value := largeValue()
	must(client.Put(background, largeKey, string(value)))
	request := fmt.Sprintf(`{"key":%q}`, base64.StdEncoding.EncodeToString([]byte(largeKey)))
	expected := []byte(`"value":"` + base64.StdEncoding.EncodeToString(value))
	web := http.Client{Transport: &http.Transport{DisableCompression: true}}
	var body bytes.Buffer
	return func(int) {
		response := must(web.Post(*endpoints+"/v3/kv/range", "application/json", strings.NewReader(request)))
		defer response.Body.Close()
		body.Reset()
		must(body.ReadFrom(response.Body))
		at := bytes.Index(body.Bytes(), []byte(`"value"`))
		require(at >= 0 && bytes.HasPrefix(body.Bytes()[at:], expected), "the gateway has returned another value")
	}
}

// visit opens a connection for one request, so that the server has to finish the handshake. It offers only X25519,
// because Go prefers a costlier key exchange, which only etcd would accept.
func visit(sessions tls.ClientSessionCache) func(int) {
	config := &tls.Config{RootCAs: tlsConfig().RootCAs, ClientSessionCache: sessions, CurvePreferences: []tls.CurveID{tls.X25519},
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(*certificate, *privateKey))}}
	return func(int) {
		connection := must(tls.Dial("tcp", strings.TrimPrefix(*endpoints, "https://"), config))
		defer connection.Close()
		must(io.WriteString(connection, "GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))
		require(must(http.ReadResponse(bufio.NewReader(connection), nil)).StatusCode == http.StatusOK, "/version has failed")
	}
}

// heavy repeats -operation at one endpoint, after one call that is not measured.
func heavy(client *clientv3.Client) result {
	operations := map[string]func() func(int){
		"range": func() func(int) { return readAll(client) },
		"sorted": func() func(int) {
			return readAll(client, clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend))
		},
		"txn":       func() func(int) { return readInTransaction(client) },
		"put":       func() func(int) { return putLarge(client) },
		"gateway":   func() func(int) { return getLargeAsJSON(client) },
		"handshake": func() func(int) { return visit(nil) },
		"resume":    func() func(int) { return visit(tls.NewLRUClientSessionCache(1)) },
	}
	call := operations[*workloadName]()
	call(0)
	var calls atomic.Int64
	began := time.Now()
	inParallel(*callers, func(int) {
		for first := true; first || time.Since(began) < *duration; first = false {
			call(int(calls.Add(1)))
		}
	})
	return result{"calls": float64(calls.Load()), "seconds": time.Since(began).Seconds()}
}
