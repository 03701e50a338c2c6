// Takes the place of the package testserver of k8s.io/apiserver, so that the storage tests get a process of kvd and not an embedded etcd.
package testserver

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

type T interface {
	Cleanup(func())
	Fatal(...any)
	Logf(string, ...any)
	TempDir() string
}

func must(t T, err error) {
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	return listener
}

// RunEtcd starts the program in SUITE_SERVER for the duration of a test. Only the settings that these tests change become options.
func RunEtcd(t T, changes ...func(*embed.Config)) *kubernetes.Client {
	var settings embed.Config
	for _, change := range changes {
		change(&settings)
	}
	clients, peers := listen(t), listen(t)
	clientURL, peerURL := "http://"+clients.Addr().String(), "http://"+peers.Addr().String()
	server := exec.Command(os.Getenv("SUITE_SERVER"), "--name=test", "--data-dir="+filepath.Join(t.TempDir(), "data"), "--log-level=warn",
		"--listen-client-urls="+clientURL, "--advertise-client-urls="+clientURL, "--listen-peer-urls="+peerURL,
		"--initial-advertise-peer-urls="+peerURL, "--initial-cluster=test="+peerURL,
		fmt.Sprint("--quota-backend-bytes=", settings.QuotaBackendBytes))
	if interval := settings.WatchProgressNotifyInterval; interval != 0 {
		server.Args = append(server.Args, fmt.Sprint("--watch-progress-notify-interval=", interval))
	}
	server.Stderr = os.Stderr
	clients.Close()
	peers.Close()
	must(t, server.Start())
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	t.Logf("started the server under test") // kubernetes_storage.py looks for this line

	// gRPC would wait a second after a refused connection.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if connection, err := net.Dial("tcp", clients.Addr().String()); err == nil {
			connection.Close()
			break
		}
	}
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{clientURL}, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { client.Close() })
	_, err = client.KV.Get(ctx, "ready")
	must(t, err)

	// Some tests count their requests.
	recorder := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV, client.Kubernetes = storagetesting.NewKVRecorder(client.KV, recorder), recorder
	return client
}
