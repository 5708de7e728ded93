package server

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// failoverRig is a cluster of three nodes in which n1 leads the metadata. Topic "t" has one partition with three replicas.
type failoverRig struct {
	*fleet
	ctx     context.Context // ends the workload
	running sync.WaitGroup
	clients []*client.Client
	frozen  [4]atomic.Bool // by node: clients' bytes do not reach it, and its replies do not reach them
	moves   atomic.Int32   // of sessions
}

func runFailoverRig(t *testing.T, primary int, run func(*failoverRig)) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3))
		}
		f.awaitReady()
		ctx, cancel := context.WithCancel(context.Background())
		r := &failoverRig{fleet: f, ctx: ctx}
		defer func() {
			cancel()
			r.heal()
			r.running.Wait()
			for _, c := range r.clients {
				_ = c.Close()
			}
		}()
		f.with(1, func(ctx context.Context, c *client.Client) error {
			if _, err := c.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1}); err != nil {
				return err
			}
			for _, req := range []wire.TransferLeader{
				{Kind: wire.TransferMetadata, Target: "n1"},
				{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t"), Target: fmt.Sprint("n", primary)},
			} {
				f.await("a transfer to "+req.Target, func() bool { _, err := c.TransferLeader(ctx, req); return err == nil })
			}
			return nil
		})
		run(r)
	})
}

// OnSessionMove implements client.HookSessionMove.
func (r *failoverRig) OnSessionMove(string) { r.moves.Add(1) }

// Dial implements client.Dialer.
func (r *failoverRig) Dial(ctx context.Context, to string) (net.Conn, error) {
	conn, err := r.net.Dialer("127.0.1.1")(ctx, to)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(to)
	return &freezingConn{Conn: conn, frozen: &r.frozen[host[len(host)-1]-'0']}, nil
}

// freezingConn is a connection to a process that may be stopped: its kernel accepts bytes, and the connection does not break.
type freezingConn struct {
	net.Conn
	frozen *atomic.Bool
	closed atomic.Bool
}

func (c *freezingConn) Write(b []byte) (int, error) {
	if c.frozen.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *freezingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	for c.frozen.Load() && !c.closed.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	if c.closed.Load() {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *freezingConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

func (r *failoverRig) isolate(node int) { r.cutLinks(true, node, node%3+1, (node+1)%3+1) }

func (r *failoverRig) hang(node int) {
	r.isolate(node)
	r.frozen[node].Store(true)
}

func (r *failoverRig) kill(node int) {
	r.net.CloseAll(hostOf(node))
	r.isolate(node)
}

func (r *failoverRig) heal() {
	for node := 1; node <= 3; node++ {
		r.cutLinks(false, node, node%3+1)
		r.frozen[node].Store(false)
	}
}

// connect returns a client with default options, which tries the nodes in the given order.
func (r *failoverRig) connect(nodes ...int) *client.Client {
	r.t.Helper()
	o := client.Options{Username: "iggy", Password: "iggy", Dialer: r, Hooks: []client.Hook{r}}
	for _, i := range nodes {
		o.Addresses = append(o.Addresses, hostOf(i)+":8090")
	}
	c, err := client.New(o)
	if err == nil {
		r.clients = append(r.clients, c)
		err = c.Connect(r.ctx)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}
