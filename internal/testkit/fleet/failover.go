package fleet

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

// FailoverRig is a cluster of three nodes in which n1 leads the metadata. Topic "t" has one partition with three replicas.
type FailoverRig struct {
	*Fleet
	Ctx     context.Context // ends the workload
	Running sync.WaitGroup
	Clients []*client.Client
	Frozen  [4]atomic.Bool // by node: clients' bytes do not reach it, and its replies do not reach them
	Moves   atomic.Int32   // of sessions
}

// RunFailoverRig runs a test in virtual time, with the partition led by the given node.
func RunFailoverRig(t *testing.T, primary int, run func(*FailoverRig)) {
	InVirtualTime(t, func(t *testing.T, f *Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, Founder(i, 3))
		}
		f.AwaitReady()
		ctx, cancel := context.WithCancel(context.Background())
		r := &FailoverRig{Fleet: f, Ctx: ctx}
		defer func() {
			cancel()
			r.heal()
			r.Running.Wait()
			for _, c := range r.Clients {
				_ = c.Close()
			}
		}()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			if _, err := c.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1}); err != nil {
				return err
			}
			for _, req := range []wire.TransferLeader{
				{Kind: wire.TransferMetadata, Target: "n1"},
				{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t"), Target: fmt.Sprint("n", primary)},
			} {
				f.Await("a transfer to "+req.Target, func() bool { _, err := c.TransferLeader(ctx, req); return err == nil })
			}
			return nil
		})
		run(r)
	})
}

// OnSessionMove implements client.HookSessionMove.
func (r *FailoverRig) OnSessionMove(string) { r.Moves.Add(1) }

// Dial implements client.Dialer.
func (r *FailoverRig) Dial(ctx context.Context, to string) (net.Conn, error) {
	conn, err := r.Net.Dialer("127.0.1.1")(ctx, to)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(to)
	return &freezingConn{Conn: conn, frozen: &r.Frozen[host[len(host)-1]-'0']}, nil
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

// Isolate cuts a node off from its peers. Clients still reach it.
func (r *FailoverRig) Isolate(node int) { r.CutLinks(true, node, node%3+1, (node+1)%3+1) }

// Hang makes a node silent to peers and clients, without closing its connections.
func (r *FailoverRig) Hang(node int) {
	r.Isolate(node)
	r.Frozen[node].Store(true)
}

// Kill closes a node's connections and isolates it. Unlike with Fleet.Kill, its process keeps running.
func (r *FailoverRig) Kill(node int) {
	r.Net.CloseAll(HostOf(node))
	r.Isolate(node)
}

func (r *FailoverRig) heal() {
	for node := 1; node <= 3; node++ {
		r.CutLinks(false, node, node%3+1)
		r.Frozen[node].Store(false)
	}
}

// Connect returns a client with default options, which tries the nodes in the given order.
func (r *FailoverRig) Connect(nodes ...int) *client.Client {
	r.T.Helper()
	o := client.Options{Username: "iggy", Password: "iggy", Dialer: r, Hooks: []client.Hook{r}}
	for _, i := range nodes {
		o.Addresses = append(o.Addresses, HostOf(i)+":8090")
	}
	c, err := client.New(o)
	if err == nil {
		r.Clients = append(r.Clients, c)
		err = c.Connect(r.Ctx)
	}
	if err != nil {
		r.T.Fatal(err)
	}
	return c
}
