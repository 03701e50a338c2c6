package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

const (
	configMaps   = "/api/v1/namespaces/default/configmaps"
	listAttempts = 300
)

// apiServer is a store with one reader. A put creates a ConfigMap, and a get reads the one that was created last.
type apiServer struct {
	client       *http.Client
	url, token   string
	begun, ended atomic.Int64 // numbers in the names of ConfigMaps
}

type configMap struct {
	Metadata   map[string]any    `json:"metadata"`
	BinaryData map[string][]byte `json:"binaryData"`
}

func connectToAPIServer(kubeconfig string) *apiServer {
	var config struct {
		Clusters []struct{ Cluster map[string]string }
		Users    []struct{ User map[string]string }
	}
	must(0, json.Unmarshal(must(os.ReadFile(kubeconfig)), &config))
	cluster, authorities := config.Clusters[0].Cluster, x509.NewCertPool()
	authorities.AppendCertsFromPEM(must(os.ReadFile(cluster["certificate-authority"])))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authorities}, ForceAttemptHTTP2: true}
	server := &apiServer{client: &http.Client{Transport: transport}, url: cluster["server"] + configMaps, token: config.Users[0].User["token"]}
	must(server.put(background, nil)) // for the first get
	return server
}

func (server *apiServer) send(ctx context.Context, method, suffix string, body []byte) (*http.Response, error) {
	request := must(http.NewRequestWithContext(ctx, method, server.url+suffix, bytes.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+server.token)
	request.Header.Set("Content-Type", "application/json")
	return server.client.Do(request)
}

func (server *apiServer) call(ctx context.Context, method, suffix string, body []byte) error {
	response, err := server.send(ctx, method, suffix, body)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

func (server *apiServer) name() string      { return "API server" }
func (server *apiServer) readers() []reader { return []reader{server} }

// maintain leaves the compactions to the API server.
func (server *apiServer) maintain(context.Context, *observations) {}

func (server *apiServer) put(ctx context.Context, value []byte) (string, error) {
	number := server.begun.Add(1)
	object := configMap{map[string]any{"name": fmt.Sprint("map-", number)}, map[string][]byte{"value": value}}
	err := server.call(ctx, http.MethodPost, "", must(json.Marshal(object)))
	if err == nil {
		server.ended.Store(number)
	}
	return server.name(), err
}

func (server *apiServer) get(ctx context.Context) error {
	return server.call(ctx, http.MethodGet, fmt.Sprint("/map-", server.ended.Load()), nil)
}

// watch lists and then watches, as an informer does, and goes on from the last event if the watch ends.
func (server *apiServer) watch(deliver func([]byte)) {
	var list configMap
	for attempt := 1; list.Metadata["resourceVersion"] == nil; attempt++ { // it answers 429 until its cache is filled
		response := must(server.send(background, http.MethodGet, "", nil))
		must(0, json.NewDecoder(response.Body).Decode(&list))
		response.Body.Close()
		if attempt == listAttempts {
			log.Fatal("cannot list ConfigMaps: ", response.Status)
		}
		time.Sleep(retryPause)
	}
	go func() {
		for version := list.Metadata["resourceVersion"]; ; time.Sleep(retryPause) {
			version = server.follow(version, deliver)
		}
	}()
}

// follow returns the resource version of the last event when the watch ends.
func (server *apiServer) follow(version any, deliver func([]byte)) any {
	response := must(server.send(background, http.MethodGet, fmt.Sprint("?watch=true&resourceVersion=", version), nil))
	defer response.Body.Close()
	for events := json.NewDecoder(response.Body); ; {
		var event struct {
			Type   string
			Object configMap
		}
		if err := events.Decode(&event); err != nil || event.Type != "ADDED" {
			log.Printf("the watch has ended: %s, event %q, error %v", response.Status, event.Type, err)
			return version
		}
		version = event.Object.Metadata["resourceVersion"]
		deliver(event.Object.BinaryData["value"])
	}
}
