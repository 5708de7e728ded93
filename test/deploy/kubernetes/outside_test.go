package kubernetes

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// This machine resolves the pods' names, so the nodes advertise others, which it cannot resolve.
func TestClientsOutsideTheCluster(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	values := []string{quick}
	for i := range 3 {
		values = append(values, fmt.Sprintf("settings.cluster.nodes.%d.advertised_address=node-%[1]d.invalid", i))
	}
	r.install(values...)
	r.expectClientsWork(r.forwardPort("8090"), "forwarded")

	// The chart does not know of a proxy in front of a ClusterIP. Health names the client.
	stopWorker := r.startWorker(r.get("service/whippet", "{.spec.clusterIP}")+":8090", "blocked")
	await(t, "a warning", func() error {
		health, err := r.tryCLI(nil, "cluster", "health") // fails until the worker's new topic has its leaders
		if err != nil {
			return err
		}
		return containsAll(health, "cluster.forwarded_networks")
	})
	stopWorker()

	r.upgrade("service.type=NodePort")
	expectAll(t, r.helm("get", "notes", "whippet"), "until you set kafka.advertised")
	machine := r.get("pod/whippet-0", "{.status.hostIP}")
	port := r.get("service/whippet", `{.spec.ports[?(@.name=="tcp")].nodePort}`)
	for i := range 3 { // each connection reaches any pod
		r.expectClientsWork(net.JoinHostPort(machine, port), fmt.Sprint("exposed-", i))
	}
}

// forwardPort runs "kubectl port-forward" until the test ends, and returns its local address.
func (r *release) forwardPort(port string) string {
	r.t.Helper()
	cmd := exec.CommandContext(r.t.Context(), "kubectl", "--context", *kubeContext, "--namespace", r.namespace,
		"port-forward", "service/whippet", ":"+port)
	out, err := cmd.StdoutPipe()
	r.must("", err)
	r.must("", cmd.Start())
	r.t.Cleanup(func() { _ = cmd.Wait() }) // it has been killed
	line := r.must(bufio.NewReader(out).ReadString('\n'))
	var address string
	_, err = fmt.Sscanf(line, "Forwarding from %s", &address)
	return r.must(address, err)
}

func (r *release) worker(ctx context.Context, address, stream string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, programs+"/python/bin/python", "testdata/worker.py", address, stream)
	cmd.Env = append(os.Environ(), "PASSWORD="+r.secretValue("whippet", "root-password"))
	return cmd
}

func (r *release) startWorker(address, stream string) (stop func()) {
	r.t.Helper()
	ctx, cancel := context.WithCancel(r.t.Context())
	cmd := r.worker(ctx, address, stream)
	r.must("", cmd.Start())
	return func() {
		cancel()
		_ = cmd.Wait() // it has been killed
	}
}

// expectClientsWork runs Iggy's Python client, and then the Go client on the same topic.
func (r *release) expectClientsWork(address, stream string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	out, err := r.worker(ctx, address, stream).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "committed 4500") {
		r.t.Fatalf("Iggy's client at %s: %v\n%s", address, err, out)
	}

	c, err := client.Connect(ctx, "whippet://iggy:"+r.secretValue("whippet", "root-password")+"@"+address)
	r.must("", err)
	defer func() { _ = c.Close() }() // all requests have been answered
	for partition := range uint32(3) {
		_, err = c.Send(ctx, stream, "parcels", wire.PartitionID(partition), client.Message{Payload: []byte("last")})
		r.must("", err)
	}
	read := 0
	consumer := c.Consumer(stream, "parcels", "delivery", client.InGroup(), client.CommitManually())
	for m, err := range consumer.Messages(ctx) {
		r.must("", err)
		if string(m.Payload) != "last" {
			r.t.Fatalf("the group continues at %q, which Iggy's client has committed", m.Payload)
		}
		r.must("", consumer.Commit(ctx, m))
		read++
		if read == 3 {
			return
		}
	}
	r.t.Fatalf("the Go client at %s has read %d of 3 messages", address, read)
}
