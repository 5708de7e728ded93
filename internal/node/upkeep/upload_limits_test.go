package upkeep

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestOldestSegmentGetsTheNextSlot(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var q slotQueue
		for i := range 5 {
			if err := q.acquire(t.Context(), 0); errors.Is(err, errNoSlot) != (i == 4) {
				t.Fatalf("slot %d: %v", i, err)
			}
		}
		var served []uint64
		for _, appended := range []uint64{3, 1, 2} {
			go func() {
				if q.acquire(t.Context(), appended) == nil {
					served = append(served, appended)
					q.release()
				}
			}()
			synctest.Wait()
		}
		q.release()
		if synctest.Wait(); !slices.Equal(served, []uint64{1, 2, 3}) {
			t.Errorf("served %v", served)
		}
	})
}

func TestUploadBacklog(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		part := new(Service).Partition(new(store.Partition))
		plan := tierPlan{policy: metadata.Tiering{Enabled: true}, Tiers: partition.Tiers{Manifest: new(partition.Manifest)}}
		for i := range uint64(4) {
			plan.Local = append(plan.Local, segment.Info{BaseOffset: i, NextOffset: i + 1, FileBytes: 512 << 20, Sealed: i < 3})
		}
		check := func(pending uint64, age time.Duration, behind bool) {
			t.Helper()
			if got := part.tierState().observe(plan); got.PendingBytes != pending<<20 || got.PendingAge != age || part.UploadsBehind() != behind {
				t.Errorf("got %+v, behind %v", got, part.UploadsBehind())
			}
			time.Sleep(time.Minute)
		}
		check(1536, 0, true)
		plan.policy.LocalAge, plan.policy.LocalBytes = wire.Never, wire.Unlimited // waiting would free nothing
		check(1536, time.Minute, false)
		plan.policy.LocalAge, plan.Manifest.Objects = 0, []tier.Object{{Next: 1}}
		check(1024, 0, false)
		plan.Start, plan.Manifest.Objects = 2, nil // retention is no progress
		check(512, time.Minute, false)
		plan.policy.CopyDisabled = true
		check(0, 0, false)
	})
}
