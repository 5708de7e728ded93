package upkeep

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/teststore"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// newSmallCompacted has an empty compacted topic on a disk of 4 MiB.
func newSmallCompacted(t *testing.T, options ...string) compacted {
	fs := vfs.NewMem(1)
	fs.SetCapacity(4 << 20)
	return newEmptyCompacted(t, fs, append(options, "cleanup.policy", "compact")...)
}

// put reports whether 32 KiB were stored, and lets a little virtual time pass.
func (c compacted) put(topic string, key int) bool {
	c.T.Helper()
	return c.putBytes(topic, key, 32<<10)
}

func (c compacted) putBytes(topic string, key, bytes int) bool {
	c.T.Helper()
	value := make([]byte, bytes)
	_, _ = rand.Read(value)
	batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: value, Headers: wire.KeyHeaders(fmt.Append(nil, key), false)}})
	err := c.Send(c.Partition(wire.Name("s"), wire.Name(topic)), &partition.Send{Batch: batch})
	if err != nil && !errors.Is(err, replica.ErrDiskFull) {
		c.T.Fatal(err)
	}
	time.Sleep(spacePoll)
	return err == nil
}

func TestHoldCoversAllCompactedTopicsUntilThePassEnds(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newSmallCompacted(t)
		for _, policy := range []string{"compact", "delete"} {
			c.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: policy, PartitionsCount: 1, Options: teststore.Options("cleanup.policy", policy)})
		}
		turn := &c.s.compactor.turn
		if err := turn.take(t.Context(), 0); err != nil { // as a long pass would
			t.Fatal(err)
		}
		stored := 0
		for c.put("t", stored%10) {
			stored++
		}
		small := 0
		for c.putBytes("compact", 0, 1<<10) {
			small++
		}
		if small < 10 || small > 64 {
			t.Errorf("a quiet topic could append %d KiB during the hold", small)
		}
		if c.after(time.Minute, uint64(stored)); stored < 40 || c.put("compact", 0) || !c.put("delete", 0) {
			t.Fatalf("after %d updates, want exactly the compacted topics to be held", stored)
		}
		turn.release(false)
		time.Sleep(stallTimeout / 2) // virtual
		if stats := c.s.CompactionStats(); !c.put("t", 0) || !c.put("compact", 0) || stats.HeldSends != 3 || stats.Failures != 0 {
			t.Errorf("after the pass: %+v", stats)
		}
	})
}

func TestGrowingTableMayFillTheDisk(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newSmallCompacted(t)
		for key, last := 0, time.Now(); key < 95; { // three quarters of the disk
			if c.put("t", key) {
				key, last = key+1, time.Now()
			} else if time.Since(last) > 2*stallTimeout {
				t.Fatalf("key %d is refused: %+v", key, c.s.CompactionStats())
			}
		}
		c.after(5*time.Minute, 95) // the backoff grows to minutes
		if failing := c.s.CompactionFailures(); len(failing) != 1 || failing[0].Shortage == nil {
			t.Fatalf("failing: %+v", failing)
		}
		c.fs.SetCapacity(0)
		if stats := c.after(3*time.Second, 95); stats.Failing != 0 {
			t.Errorf("after the disk was enlarged: %+v", stats)
		}
	})
}

func TestProtectedMessagesAreNotHeld(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newSmallCompacted(t, "min.compaction.lag.ms", "3600000")
		for i := range 95 {
			if !c.put("t", 0) {
				t.Fatalf("update %d is refused: %+v", i, c.s.CompactionStats())
			}
		}
	})
}

func TestLargestGainGoesFirstWhileSpaceIsShort(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var turn passTurn
		var order []uint64
		for _, gain := range []uint64{0, 1, 2, 4, 3} {
			go func() {
				if turn.take(t.Context(), gain) == nil {
					order = append(order, gain)
				}
			}()
			synctest.Wait()
		}
		for _, short := range []bool{false, true, true, true} {
			turn.release(short)
			synctest.Wait()
		}
		if !slices.Equal(order, []uint64{0, 1, 4, 3, 2}) {
			t.Errorf("order of the gains: %v", order)
		}
	})
}

func TestClaimEndsWithItsNode(t *testing.T) {
	var claims spaceClaims
	claims.claim(SpaceClaim{1, 60}, 100, 0)
	claims.claim(SpaceClaim{2, 10}, 100, 0)
	claims.expire(0, func(node uint64) bool { return node != 1 })
	if got := claims.claim(SpaceClaim{3, 60}, 100, 0); got != 90 {
		t.Errorf("%d bytes are available, want 90", got)
	}
}

// The disk has space for the pass, but takes no message that could make it due.
func TestFullDiskIgnoresTheDirtyRatio(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t, "cleanup.policy", "compact", "segment.ms", "1000")
		c.after(5*time.Second, 10)
		c.ConfigureTopic("min.cleanable.dirty.ratio", "0.9")
		for range 20 {
			c.put("t", 0)
		}
		c.after(5*time.Second, 30)
		c.fs.SetCapacity(c.fs.Used() + c.Host.Metrics().Reserve - 1<<10)
		if c.put("t", 0); c.after(2*time.Minute, 10).Failures != 0 || !c.put("t", 0) {
			t.Errorf("the disk stays full: %+v", c.s.CompactionStats())
		}
	})
}

func TestProtectedBurstLeavesTheSpaceOfItsPass(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const keys = 20
		c := newSmallCompacted(t, "min.compaction.lag.ms", "25000", "segment.ms", "10000")
		for key := range keys {
			c.put("t", key)
		}
		c.after(4*time.Minute, keys)
		stored := keys
		for c.put("t", stored%keys) {
			stored++
		}
		c.after(time.Second, uint64(stored))
		for _, own := range c.s.compactor.budgets.all { // only a slow pass holds for that long
			if since := own.heldSince.Load(); since != nil {
				own.heldSince.Store(new(since.Add(-lastingHold)))
			}
		}
		if c.after(time.Second, uint64(stored)); stored < 3*keys || len(c.s.LastingHolds()) != 1 {
			t.Errorf("after %d records, the lasting holds are %v", stored, c.s.LastingHolds())
		}
		time.Sleep(2 * time.Minute) // virtual
		if stats := c.s.CompactionStats(); !c.put("t", 0) || stats.Failures != 0 || len(c.s.LastingHolds()) != 0 {
			t.Errorf("after the lag: %+v", stats)
		}
	})
}
