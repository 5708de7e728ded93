package storage

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

const (
	safeToKill = "can now be killed safely"
	// logFlushTime is how long the stopping node's disk takes to flush a log. It keeps writes in flight when the power is cut.
	logFlushTime = 2 * time.Millisecond
)

// A shutdownCase is a cluster whose node 1 is told to stop under load, and loses power before it has finished.
type shutdownCase struct {
	name  string
	nodes int
	wait  time.Duration // cluster.shutdown_wait; with it, node 3 is down, so node 1 waits that long
}

// Once a stopping node has flushed, a power cut costs it no record, no offset and no vote. Before that, it must notice the cut.
func TestPowerCutDuringAShutdown(t *testing.T) {
	t.Parallel()
	virtualtime.Require(t)
	const moments = 12
	for _, c := range []shutdownCase{{"one node", 1, 0}, {"handover", 3, 0}, {"waiting", 3, 300 * time.Millisecond}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			operations, _ := c.run(t, -1)
			var safe int
			for i := range int64(moments) {
				_, flushed := c.run(t, 1+i*operations/moments)
				if flushed {
					safe++
				}
			}
			if safe == 0 || safe == moments {
				t.Errorf("%d of %d cuts followed the flush, want some before it and some after it", safe, moments)
			}
		})
	}
}

func (c shutdownCase) configure(i int) func(*server.Config) {
	return func(cfg *server.Config) {
		if c.nodes > 1 {
			fleet.Founder(i, c.nodes)(cfg)
		}
		if i == 1 {
			cfg.Cluster.ShutdownWait = c.wait
		}
	}
}

// run cuts the power before the nth change to the disk since the signal, or after the shutdown if there are fewer. It returns how many
// there were, and whether the node had reported its flush.
func (c shutdownCase) run(t *testing.T, nth int64) (operations int64, flushed bool) {
	t.Run(fmt.Sprint("cut at ", nth), func(t *testing.T) {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			cut := &powerCut{fleet: f, nth: nth}
			f.Fault = cut.intercept
			f.Log = slog.NewTextHandler(&cut.log, nil)
			f.Start(1, c.configure(1))
			f.Fault = nil
			f.Log = nil
			for i := 2; i <= c.nodes; i++ {
				f.Start(i, c.configure(i))
			}
			if c.nodes > 1 {
				f.Settle()
			}
			f.CreateTopic(1)
			cacheWrites(f)
			f.Send(1, "a")
			if c.wait > 0 {
				f.Kill(3)
				f.AwaitFailureDetection()
			}
			load := startLedger(f, min(2, c.nodes))
			f.Await("unflushed writes", load.flowing)
			cut.stopNode()
			load.stop()
			operations = cut.operations.Load()
			flushed = cut.flushed
			if nth < 0 && !flushed {
				t.Fatalf("the node has stopped without reporting its flush:\n%s", cut.log.String())
			}
			c.recover(t, f, cut, load)
		})
	})
	return operations, flushed
}

func (c shutdownCase) recover(t *testing.T, f *fleet.Fleet, cut *powerCut, load *ledger) {
	moveToAnotherMachine(f, uint64(cut.nth))
	if cut.flushed && c.nodes > 1 {
		f.Kill(2) // so node 1 has to vote, and may have the only copy of a record
	}
	var log fleet.LogText
	f.Log = slog.NewTextHandler(&log, nil)
	defer func() {
		if t.Failed() {
			t.Logf("before the cut:\n%s\nafter it:\n%s", cut.log.String(), log.String())
		}
	}()
	f.Start(1, c.configure(1))
	f.Option = nil
	f.Log = nil
	unclean := f.Running[1].Host.Identity().Unclean
	if cut.flushed && unclean {
		t.Fatal("the node counts the kill as a power failure")
	}
	if cut.flushed && len(f.Glob(1, "crashes")) > 0 {
		t.Error("the node counts the kill as a crash")
	}
	if c.wait > 0 {
		f.Start(3, c.configure(3))
	}
	if c.nodes == 1 && unclean {
		return // an ordinary power failure, which may take records
	}
	load.verify(t, f)
	if strings.Contains(log.String(), "corrupt") {
		t.Errorf("the node takes an incomplete write for corruption:\n%s", log.String())
	}
}

// A node that cannot flush must not be taken for one that has.
func TestPowerCutAfterAFailedShutdownFlush(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		var failing atomic.Bool
		var log fleet.LogText
		f.Log = slog.NewTextHandler(&log, nil)
		f.Fault = func(op vfs.Op) error {
			if failing.Load() && isLogFlush(op) {
				return syscall.EIO
			}
			return nil
		}
		node := f.StartStandalone()
		f.CreateTopic(1)
		cacheWrites(f)
		f.Send(1, "a")
		failing.Store(true)
		_ = node.Close(t.Context()) // it may report the failed flush
		if strings.Contains(log.String(), safeToKill) {
			t.Errorf("the node reports a flush that has failed:\n%s", log.String())
		}
		failing.Store(false)
		f.Kill(1)
		moveToAnotherMachine(f, 1)
		if !f.StartStandalone().Host.Identity().Unclean {
			t.Error("the node has not noticed the power failure")
		}
	})
}

// A write that a power cut has interrupted may lack its first sectors and have its last, which a killed process never leaves behind.
func TestTornWriteOfAStoppingNodeIsNoCorruption(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		var hanging atomic.Bool
		release := make(chan struct{})
		f.Fault = func(op vfs.Op) error {
			if hanging.Load() && isLogFlush(op) {
				<-release
			}
			return nil
		}
		node := f.StartStandalone()
		f.CreateTopic(1)
		cacheWrites(f)
		f.Send(1, "a")
		err := node.Host.FlushForShutdown(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		hanging.Store(true)
		c := f.Connect(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte(strings.Repeat("x", 8000))})
		if err == nil {
			t.Error("a write is acknowledged before its flush")
		}
		_ = c.Close() // so that it does not repeat the send
		f.Kill(1)
		hanging.Store(false)
		close(release)
		killed := f.Disks[1]
		for seed := range uint64(8) {
			var log fleet.LogText
			f.Log = slog.NewTextHandler(&log, nil)
			f.Disks[1] = killed
			moveToAnotherMachine(f, seed)
			f.StartStandalone()
			f.Send(1, "b")
			if strings.Contains(log.String(), "corrupt") {
				t.Errorf("seed %d:\n%s", seed, log.String())
			}
			f.Stop(1)
		}
	})
}

// moveToAnotherMachine leaves the killed node 1 its flushed data and some of the rest. It applies to the nodes that start next.
func moveToAnotherMachine(f *fleet.Fleet, seed uint64) {
	f.Disks[1] = f.Disks[1].CrashClone(seed)
	f.Option = func(int) fleet.Option { return func(s *fleet.Setup) { s.BootID = "another machine" } }
}

func isLogFlush(op vfs.Op) bool {
	isSegment := strings.HasSuffix(op.Name, ".log") && strings.Contains(op.Name, "streams")
	return op.Kind == vfs.OpSync && (isSegment || strings.HasSuffix(op.Name, "/journal"))
}

// powerCut kills node 1 during its shutdown.
type powerCut struct {
	fleet *fleet.Fleet
	nth   int64
	log   fleet.LogText

	stopping   atomic.Bool
	operations atomic.Int64
	once       sync.Once
	flushed    bool // the node had logged safeToKill before the kill
}

func (p *powerCut) intercept(op vfs.Op) error {
	if !p.stopping.Load() || !op.Kind.Changes() {
		return nil
	}
	if isLogFlush(op) {
		time.Sleep(logFlushTime)
	}
	if p.operations.Add(1) == p.nth {
		p.kill()
	}
	return nil
}

func (p *powerCut) kill() {
	p.once.Do(func() {
		p.flushed = strings.Contains(p.log.String(), safeToKill)
		p.fleet.Kill(1)
	})
}

func (p *powerCut) stopNode() {
	p.stopping.Store(true)
	_ = p.fleet.Running[1].Close(context.Background()) // it fails after the kill
	p.kill()
}

// ledger writes to all partitions of "s.t", and remembers what was acknowledged.
type ledger struct {
	cancel  context.CancelFunc
	senders sync.WaitGroup

	mu           sync.Mutex
	acknowledged [fleet.JoinPartitions]map[uint64]string // by offset
}

func startLedger(f *fleet.Fleet, via int) *ledger {
	ctx, cancel := context.WithCancel(f.T.Context())
	l := &ledger{cancel: cancel}
	c := f.Connect(via)
	for p := range uint32(fleet.JoinPartitions) {
		l.acknowledged[p] = map[uint64]string{}
		l.senders.Go(func() { l.send(ctx, c, p) })
	}
	l.senders.Go(func() {
		<-ctx.Done()
		_ = c.Close() // so that it repeats nothing after the restart
	})
	return l
}

func (l *ledger) send(ctx context.Context, c *client.Client, p uint32) {
	for i := 0; ctx.Err() == nil; i++ {
		text := fmt.Sprint(i, strings.Repeat("x", 2000)) // several sectors, so that a write can be torn
		confirmation, err := c.Send(ctx, "s", "t", wire.PartitionID(p), client.Message{Payload: []byte(text)})
		if err == nil {
			l.mu.Lock()
			l.acknowledged[p][confirmation.Offset] = text
			l.mu.Unlock()
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (l *ledger) flowing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, records := range l.acknowledged {
		if len(records) == 0 {
			return false
		}
	}
	return true
}

func (l *ledger) stop() {
	l.cancel()
	l.senders.Wait()
}

// verify checks that each partition takes a write, and has all acknowledged records at offsets without a gap.
func (l *ledger) verify(t *testing.T, f *fleet.Fleet) {
	f.Send(1, "after the restart")
	f.With(1, func(ctx context.Context, c *client.Client) error {
		for p, acknowledged := range l.acknowledged {
			request := client.PollRequest{Stream: "s", Topic: "t", Partition: uint32(p), Strategy: wire.FromFirst(), Count: 10_000}
			polled, err := c.Poll(ctx, request)
			if err != nil {
				return err
			}
			var stored []string
			for m := range polled.Messages() {
				if m.Offset != uint64(len(stored)) {
					return fmt.Errorf("partition %d skips from offset %d to %d", p, len(stored), m.Offset)
				}
				stored = append(stored, string(m.Payload))
			}
			if len(stored) == 0 || stored[len(stored)-1] != "after the restart" {
				return fmt.Errorf("the %d records of partition %d do not end with the new one", len(stored), p)
			}
			for offset, text := range acknowledged {
				if offset >= uint64(len(stored)) || stored[offset] != text {
					t.Errorf("partition %d has lost the record at offset %d", p, offset)
				}
			}
		}
		return nil
	})
}
