package store

import (
	"crypto/rand"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// compacted is topic s/t of a node in virtual time, with 20 updates of 10 keys.
type compacted struct {
	*peer

	fs *vfs.Mem
}

func optionsOf(pairs ...string) (o wire.Options) {
	for i := 0; i < len(pairs); i += 2 {
		o = o.Set(pairs[i], wire.StringValue(pairs[i+1]))
	}
	return o
}

func newEmptyCompacted(t *testing.T, fs *vfs.Mem, options ...string) compacted {
	r := newRigOn(t, fs, "", metadata.Config{}, nil)
	raise := metadata.RaiseVersion{Version: metadata.CompactedTopics.Version()}
	r.commit(&metadata.Command{Operation: metadata.OpRaiseVersion, Body: raise.Append(nil)})
	c := compacted{r.connect(), fs}
	c.login()
	c.must(&wire.CreateStream{Name: "s"})
	c.must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1, Options: optionsOf(options...)})
	return c
}

func newCompacted(t *testing.T, options ...string) compacted {
	c := newEmptyCompacted(t, vfs.NewMem(1), options...)
	for i := range 20 {
		value := make([]byte, 32<<10)
		_, _ = rand.Read(value)
		batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: value, Headers: wire.KeyHeaders(fmt.Append(nil, i%10), false)}})
		c.must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
	}
	return c
}

func (c compacted) must(req wire.Request) {
	c.t.Helper()
	if _, err := c.do(req); err != nil {
		c.t.Fatal(err)
	}
}

func (c compacted) configure(options ...string) {
	c.t.Helper()
	c.must(&wire.UpdateTopic{Stream: wire.Name("s"), Topic: wire.Name("t"), Name: "t", Options: optionsOf(options...)})
}

func (c compacted) reader() Consumer {
	return c.consumer(wire.SingleConsumer(wire.ID(1)), wire.Name("s"), wire.Name("t"), 0)
}

// after lets virtual time pass, and checks how many messages are left.
func (c compacted) after(d time.Duration, want uint64) CompactionStats {
	c.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	stats := c.r.parts.CompactionStats()
	if got := c.reader().Part.machine.Stats().Messages; got != want {
		c.t.Fatalf("%d messages are left, want %d; %+v", got, want, stats)
	}
	return stats
}

func TestCompactionFollowsItsSettings(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "segment.ms", "5000", "min.compaction.lag.ms", "20000")
		c.after(time.Minute, 20)
		c.configure("cleanup.policy", "compact", "min.compaction.lag.ms", "90000")
		c.after(25*time.Second, 20)
		before := c.fs.Used()
		stats := c.after(15*time.Second, 10)
		if used := c.fs.Used(); stats.Passes != 1 || stats.DeletedMessages != 10 || stats.Pending != 0 || before-used < 9*32<<10 {
			t.Errorf("%+v; the disk has %d bytes after %d", stats, used, before)
		}
		if c.after(3*time.Minute, 10).Passes != 1 || c.r.parts.cfg.Memory[memory.Compaction].Used() != 0 {
			t.Error("an idle partition is compacted again, or holds memory")
		}

		reader := c.reader()
		backlog, err := reader.Backlog(t.Context(), wire.FromLast(), 15, c.budget)
		if err != nil || backlog.Start != 10 {
			t.Errorf("the last 15 of 10 messages begin at offset %d: %v", backlog.Start, err)
		}
	})
}

func TestRetentionNeedsThePolicyDelete(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "message_expiry", "1min")
		c.configure("cleanup.policy", "compact", "segment.ms", "1000")
		c.after(3*time.Minute, 10)
		c.configure("cleanup.policy", "delete, compact")
		c.after(5*time.Second, 0)
	})
}

func TestPassWaitsForDiskSpace(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.fs.SetCapacity(c.fs.Used() + 256<<10)
		c.configure("cleanup.policy", "compact", "segment.ms", "1000")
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
		for c.r.parts.CompactionStats().Pending == 0 {
			c.after(100*time.Millisecond, 20)
		}
		c.configure("cleanup.policy", "delete")
		if stats := c.after(time.Minute, 20); stats != (CompactionStats{}) {
			t.Errorf("%+v", stats)
		}
	})
}
