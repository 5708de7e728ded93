package keeper

import (
	"context"
	"iter"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// archivedListing lists every object as archived.
type archivedListing struct{ objstore.Store }

func (s archivedListing) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		for o, err := range s.Store.List(ctx, prefix) {
			if o.Archived = true; !yield(o, err) {
				return
			}
		}
	}
}

func TestCollectionFindsArchivedObjects(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		name := f.upload(f.addPartition(1), 0)
		f.store = archivedListing{f.objects}
		f.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, _ simstore.Op, requested string) error {
			if requested == name {
				return objstore.ErrArchived
			}
			return nil
		}})
		f.roundAfter(0, name)
		if lost, _ := f.report(); lost != 1 {
			t.Errorf("%d lost objects", lost)
		}
	})
}

func TestCountAfterARestoreFromSnapshots(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		p := f.addPartition(1)
		f.upload(p, 0)
		f.upload(p, 10)
		p.objects = p.objects[:1]
		f.upload(f.addPartition(2), 0)
		f.orphan(11)
		want := wire.UnreferencedObjects{Objects: 2, Bytes: 4, Partitions: 2}
		if got, err := countUnreferenced(t.Context(), f.objects, f); got != want || err != nil {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		f.unavailable = 2
		if got, err := countUnreferenced(t.Context(), f.objects, f); err == nil {
			t.Errorf("without a primary: %+v", got)
		}
	})
}
