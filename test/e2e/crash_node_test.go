package crash

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/test/testbin"
)

// binaryVariable names a program to test instead of one built from this tree.
const binaryVariable = "WHIPPET_BINARY"

const (
	user     = "crash"
	password = "crash-test"
)

// node is `whippet server` in a process of its own.
type node struct {
	t       testing.TB
	binary  string
	dir     string
	address string
	log     string             // path
	process *localnode.Process // the last one; nil = none yet
}

func newNode(t testing.TB) *node {
	t.Helper()
	n := &node{t: t, dir: t.TempDir(), binary: os.Getenv(binaryVariable)}
	if n.binary == "" {
		var err error
		if n.binary, err = testbin.Whippet(); err != nil {
			t.Fatal(err)
		}
	}
	// A port of our own for all starts: clients find the node where it was.
	n.address = testport.Reserve(t)
	n.log = filepath.Join(t.TempDir(), "node.log")
	t.Cleanup(func() {
		n.kill()
		if t.Failed() {
			n.showLog()
		}
	})
	return n
}

// showLog prints the end of what the node wrote.
func (n *node) showLog() {
	const most = 8 << 10
	b, err := os.ReadFile(n.log)
	if err != nil {
		n.t.Log(err)
		return
	}
	n.t.Logf("end of the node's log:\n%s", b[max(0, len(b)-most):])
}

func (n *node) connection() string {
	return fmt.Sprintf("iggy://%s:%s@%s", user, password, n.address)
}

// launch runs the node without waiting for it.
func (n *node) launch() {
	n.t.Helper()
	p, err := localnode.Launch(localnode.Program{
		Executable: n.binary,
		Args:       []string{"server", "--data", filepath.Join(n.dir, "data")},
		Env: append(os.Environ(), "IGGY_TCP_ADDRESS="+n.address, "IGGY_ROOT_USERNAME="+user, "IGGY_ROOT_PASSWORD="+password,
			"IGGY_HTTP_ENABLED=false", "IGGY_QUIC_ENABLED=false", "IGGY_WEBSOCKET_ENABLED=false"),
		Dir: n.dir, // no configuration file of the caller's
		Log: n.log,
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.process = p
}

// start runs the node and returns when it answers, with the time that took.
func (n *node) start() time.Duration {
	n.t.Helper()
	began := time.Now()
	n.launch()
	ctx, cancel := context.WithTimeout(n.t.Context(), 30*time.Second)
	defer cancel()
	err := n.process.Await(ctx, func(ctx context.Context) error {
		c, err := client.Connect(ctx, n.connection())
		if err != nil {
			return err
		}
		return c.Close()
	})
	if err != nil {
		n.t.Fatalf("the node does not answer: %v", err)
	}
	return time.Since(began)
}

// kill ends the process with SIGKILL and waits until it is gone.
func (n *node) kill() {
	if n.process != nil {
		_ = n.process.Kill() // it may have ended already
	}
}

// stop ends the process in an orderly way; anything but exit code 0 fails the test.
func (n *node) stop() {
	n.t.Helper()
	if err := n.process.Stop(n.t.Context(), 30*time.Second); err != nil {
		n.t.Error(err)
	} else if err := n.process.Wait(); err != nil {
		n.t.Errorf("orderly stop: %v", err)
	}
}
