package chaos

import (
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"flag"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

var (
	mbit    = flag.Int("mbit", 0, "limit each direction between two nodes to this many Mbit/s; needs a new network namespace")
	release = flag.String("from", "", "with -mbit, the binary of an earlier release, from which the nodes are upgraded under the workload")
)

const (
	faultInterval    = 15 * time.Second
	saturatedPercent = 90
)

// TestLimitedLinks runs the workload and the faults on three nodes with TLS, while a second topic saturates the links between them.
func TestLimitedLinks(t *testing.T) {
	if *mbit == 0 {
		t.Skip("needs -mbit")
	}
	limitLinks(t)
	r, ca := newRun(t), testca.New(t, "chaos")
	current, err := harness.Binary("")
	must(t, err)
	t.Setenv(harness.BinaryVariable, cmp.Or(*release, current))
	r.cluster = startWithTLS(t, ca)
	must(t, r.cluster.Topic(t.Context(), stream, topic, partitions))
	load := startWorkload(t, r.cluster, ca.CertFile)
	load.awaitProgress()
	r.progress = load.awaitProgress
	if *release != "" {
		r.upgrade(current) // first, because releases before 0.5.0 stall on saturated links
	}
	r.survivor = r.cluster.Node(0)
	bulk := startBulk(load)

	periods, saturated := 0, 0
	for deadline := endOfRun(); periods == 0 || time.Now().Before(deadline); periods++ {
		used := measureLinks(t, faultInterval)
		r.logf("use of the links %v in percent: %v", links, used)
		if slices.Max(used) >= saturatedPercent {
			saturated++
		}
		r.logUsage(r.survivor)
		r.injectFault()
	}
	if 2*saturated < periods {
		t.Errorf("a link was saturated in only %d of %d periods: if the processor is the limit, lower -mbit", saturated, periods)
	}
	load.stop()
	r.await("3 nodes with all replicas", func(ctx context.Context) error { return r.cluster.Stable(ctx, 3) })
	load.verify(nil)
	bulk.verify()
}

// upgrade restarts the nodes in turn with another binary, and kills each once while the cluster is in that state.
func (r *run) upgrade(binary string) {
	r.t.Setenv(harness.BinaryVariable, binary)
	for _, n := range r.cluster.Nodes() {
		r.logf("%s is upgraded", n.Name)
		for _, end := range []func() error{func() error { return n.Stop(r.t.Context()) }, n.Kill} {
			must(r.t, end())
			must(r.t, n.Start())
			r.await("3 nodes with all replicas", func(ctx context.Context) error { return r.cluster.Stable(ctx, 3) })
			r.progress()
		}
	}
}

// startWithTLS starts three nodes on the limited links. Peers and all clients need TLS.
func startWithTLS(t *testing.T, ca *testca.Certificate) *harness.Cluster {
	own := ca.Issue(pkix.Name{CommonName: "node"}, func(c *x509.Certificate) { c.DNSNames = []string{"localhost"} })
	settings := map[string]string{"logging.level": `"info"`, "cluster.tls.ca_file": strconv.Quote(ca.CertFile)}
	for _, listener := range []string{"cluster", "tcp", "kafka"} {
		settings[listener+".tls.enabled"] = "true"
		settings[listener+".tls.cert_file"] = strconv.Quote(own.CertFile)
		settings[listener+".tls.key_file"] = strconv.Quote(own.KeyFile)
	}
	c, err := harness.Prepare(harness.Options{
		Dir: filepath.Join(t.ArtifactDir(), "cluster"), Nodes: 3, Kafka: true, KafkaFounders: true, Spread: true, Rebalance: true,
		Set: settings, ClientTLS: ca.Client(nil),
	})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close(context.Background())) }) // it kills the nodes, and so needs no deadline
	for _, n := range c.Nodes() {
		useLinks(n)
		must(t, n.Start())
	}
	must(t, c.WaitReady(t.Context(), harness.Patience))
	must(t, c.WaitConnected(t.Context()))
	return c
}
