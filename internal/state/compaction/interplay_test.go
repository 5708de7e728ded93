package compaction

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// A backup needs whole batches after the image.
func TestBoundaryNeverSplitsABatch(t *testing.T) {
	t.Parallel()
	for _, size := range []int{7, 150} { // the bitmap has room for 128 messages
		r := newRig(t, nil)
		r.cfg.Memory = 64
		for len(r.history) < 300 {
			var pairs []string
			for i := range size {
				pairs = append(pairs, fmt.Sprint("k", i%3), "v")
			}
			r.produce(pairs...)
		}
		for boundary := uint64(0); boundary < r.p.NextOffset(); {
			boundary = r.pass().Boundary
			r.want(compacted(r.history, boundary))
			next := uint64(0)
			for _, exported := range r.export() {
				if base := wire.Batch(exported).BaseOffset(); base != next {
					t.Fatalf("batches of %d, boundary %d: the export continues with offset %d after %d", size, boundary, base, next)
				}
				next = exported.End()
			}
		}
	}
}

// updateBeyondExpiry writes a key three times in two minutes, with a pass and an expiry of one minute after each write.
func (r *rig) updateBeyondExpiry(key string) {
	for range 3 {
		r.clock.Advance(40 * time.Second)
		r.send(key, "v")
		r.cfg.Expired = r.clock.Now() - 60*second
		r.pass()
		if cut := must(r.p.Due(partition.Retention{Expiry: 60 * second})); cut != nil {
			r.submit(cut)
		}
	}
}

func TestUpdatedKeyDoesNotKeepExpiredKeysAlive(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.send("stale", "v")
	r.updateBeyondExpiry("hot")
	r.want(r.history[3:])
}

func TestExportOmitsDeletedRecordsOfTheImage(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.fill(6, 5)
	r.pass()
	r.submit(&partition.Cut{Kind: partition.TrimBelow, Value: 4})
	first := r.export()[0]
	if k := record.KeptOf(first); k.Base != 4 || k.Next != 6 || k.Messages != 2 {
		t.Errorf("exported %+v, want the messages 4 and 5", k)
	}
}

func TestPassContinuesAfterAnAcceptedLossOfFiles(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.fill(10, 5)
	r.pass()
	r.fill(60, 5)
	r.checkpoint()
	must(0, errors.Join(r.fs.Remove(r.imageFile()), r.fs.SyncDir(logDir+"/0")))
	r.losePower(1)
	r.log.TrimToFirst() // what a sole replica does
	if !r.p.LacksStart() {
		t.Fatal("no message after the image was lost")
	}
	r.pass()
	r.want(r.history[65:])
}

// follow applies the entries that another replica has.
func (r *rig) follow(leader *rig) {
	for index := r.log.LastIndex() + 1; index <= leader.log.LastIndex(); index++ {
		e := must(leader.log.Entries(index, index+1, 1))[0]
		e.Data = slices.Clone(e.Data)
		must(0, must(r.log.Append([]record.Entry{e})).Do())
		must(0, r.p.Apply(e, nil))
		r.log.Applied(index)
	}
}

// A follower with a full disk deletes its segments for a snapshot. If the download fails, another leader may send it entries instead.
func TestImageSurvivesAfterACancelledSnapshot(t *testing.T) {
	t.Parallel()
	leader, follower := newRig(t, nil), newRig(t, nil)
	leader.fill(20, 5)
	leader.seal()
	follower.follow(leader)
	follower.log.TrimBefore(0, leader.pass().Boundary)
	follower.checkpoint()
	for range 2 {
		leader.seal()
		leader.fill(1, 5)
		follower.follow(leader)
		follower.checkpoint()
		must(0, follower.log.CheckStart())
		follower.want(leader.fetch(0))
		leader.pass()
	}
}
