package upkeep

import (
	"crypto/rand"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/teststore"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// compacted is topic s/t of a node in virtual time, with 20 updates of 10 keys.
type compacted struct {
	*teststore.Node

	s  *Service
	fs *vfs.Mem
}

func startNode(t *testing.T, fs vfs.FS, peers cluster.Peers) compacted {
	c := compacted{Node: teststore.New(t, fs, peers)}
	c.fs, _ = fs.(*vfs.Mem)
	c.s = New(Config{Host: c.Host, Store: c.Store, Router: c.Router, Peers: peers, Clock: c.Clock, Logger: c.Logger, Memory: c.Memory})
	c.Start(c.s)
	return c
}

func newEmptyCompacted(t *testing.T, fs *vfs.Mem, options ...string) compacted {
	c := startNode(t, fs, cluster.Standalone("n"))
	c.CreateTopic(options...)
	return c
}

func newCompacted(t *testing.T, options ...string) compacted {
	c := newEmptyCompacted(t, vfs.NewMem(1), options...)
	for i := range 20 {
		value := make([]byte, 32<<10)
		_, _ = rand.Read(value)
		batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: value, Headers: wire.KeyHeaders(fmt.Append(nil, i%10), false)}})
		c.Must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
	}
	return c
}

func (c compacted) part() *store.Partition { return c.Partition(wire.Name("s"), wire.Name("t")) }

func (c compacted) topic() *metadata.Topic {
	t, _, _ := c.part().Find(c.Store.Catalog())
	return t
}

// after lets virtual time pass, and checks how many messages are left.
func (c compacted) after(d time.Duration, want uint64) CompactionStats {
	c.T.Helper()
	time.Sleep(d)
	synctest.Wait()
	stats := c.s.CompactionStats()
	if got := c.part().Stats().Messages; got != want {
		c.T.Fatalf("%d messages are left, want %d; %+v", got, want, stats)
	}
	return stats
}

func TestCompactionFollowsItsSettings(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "segment.ms", "5000", "min.compaction.lag.ms", "20000")
		c.after(time.Minute, 20)
		c.ConfigureTopic("cleanup.policy", "compact", "min.compaction.lag.ms", "90000")
		c.after(25*time.Second, 20)
		before := c.fs.Used()
		stats := c.after(15*time.Second, 10)
		if used := c.fs.Used(); stats.Passes != 1 || stats.DeletedMessages != 10 || stats.Pending != 0 || before-used < 9*32<<10 {
			t.Errorf("%+v; the disk has %d bytes after %d", stats, used, before)
		}
		if c.after(3*time.Minute, 10).Passes != 1 || c.Memory[memory.Compaction].Used() != 0 {
			t.Error("an idle partition is compacted again, or holds memory")
		}

		reader := c.part().Consumer(c.topic(), wire.SingleConsumer(wire.ID(1)), wire.NewID())
		backlog, err := reader.Backlog(t.Context(), wire.FromLast(), 15, c.Store.NewBudget(nil))
		if err != nil || backlog.Start != 10 {
			t.Errorf("the last 15 of 10 messages begin at offset %d: %v", backlog.Start, err)
		}
	})
}

func TestRetentionNeedsThePolicyDelete(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "message_expiry", "1min")
		c.ConfigureTopic("cleanup.policy", "compact", "segment.ms", "1000")
		c.after(3*time.Minute, 10)
		c.ConfigureTopic("cleanup.policy", "delete, compact")
		c.after(5*time.Second, 0)
	})
}

func TestPassWaitsForDiskSpace(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.fs.SetCapacity(c.fs.Used() + 256<<10)
		c.ConfigureTopic("cleanup.policy", "compact", "segment.ms", "1000")
		if stats := c.after(time.Minute, 20); stats.Failing != 1 || stats.Failures < 2 || stats.Failures > 7 || stats.WrittenBytes != 0 {
			t.Errorf("on a full disk: %+v", stats)
		}
		c.fs.SetCapacity(0)
		if stats := c.after(70*time.Second, 10); stats.Failing != 0 {
			t.Errorf("afterwards: %+v", stats)
		}
	})
}

func TestNoPassAfterThePolicyWasRevoked(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "cleanup.policy", "compact", "segment.ms", "1000")
		for c.s.CompactionStats().Pending == 0 {
			c.after(100*time.Millisecond, 20)
		}
		c.ConfigureTopic("cleanup.policy", "delete")
		if stats := c.after(time.Minute, 20); stats != (CompactionStats{}) {
			t.Errorf("%+v", stats)
		}
	})
}
