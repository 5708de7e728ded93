package conformance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/whippettest"
)

// common has what rows share: one node, and a cluster of three. Both are started for the first row that wants them.
var common struct {
	dir  string
	node struct {
		sync.Once
		*server.Server
		err error
	}
	cluster struct {
		sync.Once
		*localnode.Cluster
		err error
	}
}

func TestMain(m *testing.M) { harness.Main(rows{m}) }

type rows struct{ *testing.M }

// Run runs the rows, and ends what they shared.
func (r rows) Run() int {
	var err error
	if common.dir, err = os.MkdirTemp("", "conformance"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := r.M.Run()
	if s := common.node.Server; s != nil {
		err = s.Close(context.Background())
	}
	if c := common.cluster.Cluster; c != nil {
		err = errors.Join(err, c.Stop())
	}
	err = errors.Join(err, closeVacant(), closeTrio(), python.stop(), rust.stop(), python012.stop(), rust012.stop())
	if err := errors.Join(err, os.RemoveAll(common.dir)); err != nil {
		fmt.Fprintln(os.Stderr, "end what the rows shared:", err)
		return 1
	}
	return code
}

// shared gives the addresses of the node that rows share.
func shared(t *testing.T) server.Bound {
	t.Helper()
	n := &common.node
	n.Do(func() {
		cfg := server.DefaultConfig()
		cfg.Path = filepath.Join(common.dir, "node")
		for _, a := range []*string{&cfg.TCP.Address, &cfg.HTTP.Address, &cfg.QUIC.Address, &cfg.WebSocket.Address} {
			*a = "127.0.0.1:0"
		}
		cfg.Root.Username, cfg.Root.Password = whippettest.Username, whippettest.Password
		n.Server, n.err = server.Start(context.Background(), cfg, server.WithLogger(slog.New(slog.DiscardHandler)),
			server.WithHasher(credential.Config{Cheap: true}))
	})
	if n.err != nil {
		t.Fatal(n.err)
	}
	return n.Bound()
}

// sharedCluster gives the addresses of a cluster's three nodes. Rows do not stop them.
func sharedCluster(t *testing.T) []server.Bound {
	t.Helper()
	c := &common.cluster
	c.Do(func() { c.Cluster, c.err = startThree(filepath.Join(common.dir, "cluster"), harness.StableSettings) })
	if c.err != nil {
		t.Fatal(c.err)
	}
	return boundOf(c.Cluster)
}

func startThree(dir, settings string) (*localnode.Cluster, error) {
	program, err := harness.Binary("")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return localnode.StartCluster(ctx, localnode.ClusterConfig{Executable: program, Dir: dir, Nodes: 3, Settings: settings})
}

func boundOf(c *localnode.Cluster) (all []server.Bound) {
	for _, n := range c.Nodes() {
		all = append(all, server.Bound(n.Addresses()))
	}
	return all
}
