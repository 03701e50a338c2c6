package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"
)

const configMaps = "/api/v1/namespaces/default/configmaps"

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

func (server *apiServer) watch(deliver func([]byte)) {
	events := json.NewDecoder(must(server.send(background, http.MethodGet, "?watch=true", nil)).Body)
	go func() {
		for {
			var event struct{ Object configMap }
			if events.Decode(&event) != nil {
				return
			}
			if value := event.Object.BinaryData["value"]; len(value) > 0 {
				deliver(value)
			}
		}
	}()
}
