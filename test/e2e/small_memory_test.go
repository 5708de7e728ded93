package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// startWithin starts a node that is killed when it takes more than so many MiB, or skips the test where that cannot be had.
// The test must not be parallel: its own process enters the control group for a moment, and so would the nodes of other tests.
func startWithin(t *testing.T, limit int) *harness.Cluster {
	t.Helper()
	if _, err := harness.Binary(""); err != nil { // outside of the group: a compiler takes more
		t.Fatal(err)
	}
	own, file := ownGroup(t)
	group := filepath.Join(own, fmt.Sprintf("whippet-test-%d", os.Getpid()))
	if err := os.Mkdir(group, 0o700); err != nil {
		t.Skipf("no control group can be made here (%v); internal/base/memory tests the sizes", err)
	}
	t.Cleanup(func() {
		err := harness.Until(context.Background(), harness.Patience, "the control group to be empty",
			func(context.Context) error { return os.Remove(group) })
		if err != nil {
			t.Error(err)
		}
	})
	enter := func(group string) error { return os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte("0"), 0) }
	if err := errors.Join(os.WriteFile(filepath.Join(group, file), fmt.Append(nil, limit<<20), 0), enter(group)); err != nil {
		t.Skipf("the memory of a control group cannot be limited here (%v); internal/base/memory tests the sizes", err)
	}
	defer func() {
		if err := enter(own); err != nil {
			t.Fatalf("leave the control group: %v", err)
		}
	}()
	return harness.New(t, harness.Options{}) // a process begins in the group of the one that starts it
}

// ownGroup is the directory of this process's control group, and the name of the file with its limit of memory.
func ownGroup(t *testing.T) (dir, file string) {
	t.Helper()
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Skip(err)
	}
	for line := range strings.Lines(string(groups)) {
		switch part := strings.SplitN(strings.TrimSpace(line), ":", 3); part[1] {
		case "memory":
			return filepath.Join("/sys/fs/cgroup/memory", part[2]), "memory.limit_in_bytes"
		case "":
			dir, file = filepath.Join("/sys/fs/cgroup", part[2]), "memory.max"
		}
	}
	return dir, file
}

// load is what clients do to a node at the same time. The first one that fails ends it.
type load struct {
	t      *testing.T
	node   *harness.Node
	ctx    context.Context
	cancel context.CancelFunc
	token  string
	failed sync.Once
	ready  sync.WaitGroup // all are signed in
	done   sync.WaitGroup
}

// start has n clients do the same, once those of all kinds are signed in.
func (l *load) start(n int, kind string, f func(i int, r *harness.Raw) error) {
	l.ready.Add(n)
	for i := range n {
		l.done.Go(func() {
			r, err := l.login()
			l.ready.Done()
			l.ready.Wait()
			if err == nil {
				err = f(i, r)
			}
			if err != nil {
				l.failed.Do(func() { l.t.Errorf("%s %d: %v", kind, i, err) })
				l.cancel()
			}
		})
	}
}

// login signs in with a ticket: thousands of passwords would take minutes.
func (l *load) login() (*harness.Raw, error) {
	r, err := harness.DialRaw(l.ctx, l.node.Direct())
	if err != nil {
		return nil, err
	}
	l.t.Cleanup(r.Close)
	var reply wire.LoginReply
	err = r.Call(l.ctx, &wire.LoginRegisterWithPat{
		Version: wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "harness", SDKVersion: "1"}, Token: l.token,
	}, &reply)
	r.Session = reply.Session
	return r, err
}

// send sends a message several times, each until it is taken.
func (l *load) send(r *harness.Raw, topic wire.Identifier, i, times, size int, sent *atomic.Int64) error {
	req, err := harness.SendRequest(wire.Name("s"), topic, uint32(i%4), wire.Message{ID: wire.NewID(), Payload: make([]byte, size)})
	for n := 0; n < times && err == nil; {
		if err = r.Call(l.ctx, req, nil); errors.Is(err, wire.ErrTransientNotAccepted) {
			err = nil
			continue
		}
		n++
		sent.Add(1)
	}
	return err
}

// TestSmallMemory: producers of large messages, consumers that do not read what they have asked for and many other connections make
// progress beside each other in little memory, and the node is not killed for taking more.
func TestSmallMemory(t *testing.T) {
	limit := harness.Scale(256, 512)
	connections, consumers, producers := harness.Scale(200, 2000), harness.Scale(40, 200), harness.Scale(10, 20)
	each := harness.Scale(4, 10)
	c := startWithin(t, limit)
	if size := fmt.Sprintf(`process="%d MiB"`, limit); !strings.Contains(c.Node(0).Log(), size) {
		t.Errorf("the node has not sized itself by %s", size)
	}
	l := &load{t: t, node: c.Node(0)}
	l.ctx, l.cancel = context.WithTimeout(t.Context(), harness.Scale(2*time.Minute, 10*time.Minute))
	defer l.cancel()
	large, small := wire.Name("large"), wire.Name("small")
	var ticket wire.TicketReply
	if err := errors.Join(c.Topic(l.ctx, "s", "large", 4), c.Topic(l.ctx, "s", "small", 4),
		l.node.Call(l.ctx, &wire.Ticket{}, &ticket)); err != nil {
		t.Fatal(err)
	}
	l.token = ticket.Token

	var produced, others, read, refused atomic.Int64
	l.ready.Add(1)
	l.start(producers, "producer", func(i int, r *harness.Raw) error { return l.send(r, large, i, each, 16_000_000, &produced) })
	l.start(connections, "connection", func(i int, r *harness.Raw) error { return l.send(r, small, i, 5, 100, &others) })
	l.start(consumers, "consumer", func(i int, r *harness.Raw) error {
		for offset := uint64(0); offset < uint64(harness.Scale(1, 3)); {
			err := r.Write(l.ctx, r.Frame(&wire.PollMessages{
				Consumer: wire.SingleConsumer(wire.ID(uint32(i + 1))), Stream: wire.Name("s"), Topic: large,
				Partition: wire.SomePartition(uint32(i % 4)),
				Strategy:  wire.FromOffset(offset), Count: 1,
			}))
			if err != nil {
				return err
			}
			enough := min(produced.Load()+2, int64(producers*each))
			err = harness.Until(l.ctx, harness.Patience, "producers to go on while a consumer does not read", func(context.Context) error {
				if produced.Load() < enough {
					return harness.ErrNotYet
				}
				return nil
			})
			if err != nil {
				return err
			}
			a, err := r.Read(l.ctx)
			if err != nil {
				return err
			}
			var m wire.PolledMessages
			switch body, err := a.Payload(); {
			case errors.Is(err, wire.ErrTransientNotAccepted):
				refused.Add(1)
				continue
			case err != nil:
				return err
			default:
				if err := m.Decode(body); err != nil {
					return err
				}
			}
			offset += uint64(m.Count)
			read.Add(int64(m.Count))
		}
		return nil
	})
	l.ready.Done()
	l.done.Wait()
	t.Logf("%d large messages sent and %d read, %d polls refused, %d small messages", produced.Load(), read.Load(), refused.Load(),
		others.Load())
}
