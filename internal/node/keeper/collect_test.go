package keeper

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

const delay = time.Hour

// fakeCluster is a metadata leader with scripted partitions. Each is known by its creation index, and the catalog is at index 10.
type fakeCluster struct {
	*collector

	t           *testing.T
	objects     *simstore.Store
	committed   []uint64
	inventories map[uint64]*inventory
	unavailable uint64
	end         uint64 // of every log
}

func newFakeCluster(t *testing.T, objects *simstore.Store) *fakeCluster {
	f := &fakeCluster{t: t, objects: objects, inventories: map[uint64]*inventory{}}
	f.elect()
	return f
}

func withCluster(t *testing.T, run func(*testing.T, *fakeCluster)) {
	virtualtime.Test(t, func(t *testing.T) { run(t, newFakeCluster(t, simstore.New())) })
}

func (f *fakeCluster) elect() {
	cfg := Config{DeleteDelay: delay, Clock: clock.NewManual(1), Logger: slog.New(slog.DiscardHandler)}
	f.collector = newCollector(f.objects, f, newClaims(f.objects, f, cfg.Logger), cfg)
}

func (f *fakeCluster) addToken(_ context.Context, token uint64) error {
	f.committed = append(f.committed, token)
	return nil
}

func (f *fakeCluster) tokens(context.Context) ([]uint64, error) { return f.committed, nil }

func (f *fakeCluster) partitions(context.Context) (map[group.ID]partition, uint64, error) {
	all := map[group.ID]partition{}
	for _, v := range f.inventories {
		all[v.Group()] = v.partition
	}
	return all, 10, nil
}

func (f *fakeCluster) inventory(_ context.Context, p partition) (inventory, error) {
	if p.Created == f.unavailable {
		return inventory{}, wire.ErrTransientNotAccepted
	}
	return *f.inventories[p.Created], nil
}

func (f *fakeCluster) logEnd(context.Context, partition) (uint64, error) { return f.end, nil }

func (f *fakeCluster) addPartition(created uint64) *inventory {
	topic := new(metadata.Topic)
	topic.Kafka.Settings = wire.Options{{Key: metadata.KafkaRemoteStorage, Value: wire.StringValue("true")}}
	f.inventories[created] = &inventory{partition: partition{topic, metadata.Partition{Created: created}}}
	return f.inventories[created]
}

// upload stores an object with ten offsets. Its footer is not valid.
func (f *fakeCluster) upload(v *inventory, base uint64) string {
	o := tier.Object{Base: base, Next: base + 10, Size: 2, FooterBytes: 1}
	v.objects = append(v.objects, o)
	f.objects.Restore(v.name(o).String(), make([]byte, o.Size))
	return v.name(o).String()
}

// orphan stores an object of a partition that the catalog does not have.
func (f *fakeCluster) orphan(created uint64) string {
	defer delete(f.inventories, created)
	return f.upload(f.addPartition(created), 0)
}

// roundAfter renews the claim and collects, and compares the objects that are left.
func (f *fakeCluster) roundAfter(pause time.Duration, want ...string) {
	f.t.Helper()
	time.Sleep(pause)
	if err := errors.Join(f.claims.renew(f.t.Context()), f.collect(f.t.Context())); (err != nil) != (f.unavailable != 0) {
		f.t.Fatalf("round: %v", err)
	}
	if got := f.objects.Names(tier.DataPrefix); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		f.t.Fatalf("objects: got %q, want %q", got, want)
	}
}

func failing(kind simstore.Op) func(context.Context, simstore.Op, string) error {
	return func(_ context.Context, op simstore.Op, _ string) error {
		if op == kind {
			return simstore.ErrInjected
		}
		return nil
	}
}

func (f *fakeCluster) failOnly(kind simstore.Op) {
	f.objects.SetFaults(simstore.Faults{Before: failing(kind)})
}

func TestDeletionWaitsForTheDelay(t *testing.T) {
	withCluster(t, func(_ *testing.T, f *fakeCluster) {
		p := f.addPartition(1)
		a, b, c := f.upload(p, 0), f.upload(p, 10), f.upload(p, 20)
		f.roundAfter(0, a, b, c)
		p.floor.Start = 15
		f.roundAfter(delay, a, b, c)
		p.floor.Start = 20
		f.roundAfter(delay-1, a, b, c)
		f.roundAfter(1, b, c)
		f.elect()
		f.roundAfter(delay, b, c)
		f.roundAfter(delay, c)
	})
}

func TestPurgeBetweenTwoRounds(t *testing.T) {
	withCluster(t, func(_ *testing.T, f *fakeCluster) {
		p := f.addPartition(1)
		p.floor.Start = 100
		purged := f.upload(p, 100)
		f.roundAfter(0, purged)
		p.floor, p.objects = tier.Floor{Generation: 5}, nil
		refilled := f.upload(p, 0)
		f.roundAfter(delay, purged, refilled)
		f.roundAfter(delay, refilled)
	})
}

func TestOnlyConfirmedOrphansAreDeleted(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		silent, deleted, newer := f.upload(f.addPartition(1), 0), f.orphan(10), f.orphan(11)
		stranger := deleted + ".bak"
		f.objects.Restore(stranger, nil)
		f.unavailable = 1
		f.roundAfter(0, silent, deleted, newer, stranger)
		f.roundAfter(delay, silent, newer, stranger)
		f.roundAfter(delay, silent, newer, stranger)
		if _, finished := f.report(); finished != 0 || len(f.floors) != 0 {
			t.Errorf("finished at %d, floors %v", finished, f.floors)
		}
	})
}

func TestFailedRoundIsRepeated(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		f.roundAfter(0, f.orphan(1))
		time.Sleep(delay)
		if f.objects.SetFaults(simstore.Faults{Hang: true}); !errors.Is(f.collect(t.Context()), errListingStalled) {
			t.Error("a hanging listing is not reported")
		}
		if f.failOnly(simstore.Delete); !errors.Is(f.collect(t.Context()), simstore.ErrInjected) {
			t.Error("a failed deletion is not reported")
		}
		f.objects.SetFaults(simstore.Faults{})
		f.roundAfter(0)
	})
}

func TestMissingObjectsAreCounted(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		expect := func(when string, want int) {
			t.Helper()
			err := f.collect(t.Context())
			if got, _ := f.report(); got != want {
				t.Errorf("%s: %d missing, want %d; %v", when, got, want, err)
			}
		}
		p := f.addPartition(1)
		f.upload(p, 0)
		f.objects.Restore(f.upload(p, 10), []byte{0}) // truncated
		content, err := os.ReadFile("../../storage/tier/testdata/object-v1")
		if err != nil {
			t.Fatal(err)
		}
		q := f.addPartition(2)
		q.objects = []tier.Object{{Base: 100, Next: 110, Size: 906, FooterBytes: 168, Sum: xxh3.Hash(content[906-168:])}}
		lost := q.name(q.objects[0]).String()
		f.failOnly(simstore.Get)
		expect("unconfirmed", 0)
		f.objects.SetFaults(simstore.Faults{})
		expect("confirmed", 2)
		f.unavailable = 1
		expect("without a primary", 2)
		f.objects.Restore(lost, content)
		content = f.objects.Corrupt(lost, 400)
		expect("restored with a corrupt block", 2)
		f.objects.Restore(lost, content)
		expect("restored", 1)
		delete(f.inventories, 1)
		expect("deleted", 0)
	})
}

func TestVerifyInPages(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		p := f.addPartition(1)
		for i := range uint64(3) {
			f.objects.Lose(f.upload(p, 10*i))
		}
		p.floor.Start = 10 // the first object was collected, not lost
		f.objects.SetFaults(simstore.Faults{Latency: pageTime / 2})
		first, err := verifyPage(t.Context(), f.objects, f, p.partition, 0, true)
		if err != nil || first.Objects != 2 || !first.More || len(first.Problems) != 1 {
			t.Fatalf("first page: %+v, %v", first, err)
		}
		if last, err := verifyPage(t.Context(), f.objects, f, p.partition, first.Next, true); err != nil || last.Objects != 1 || last.More {
			t.Errorf("last page: %+v, %v", last, err)
		}
		f.objects.SetFaults(simstore.Faults{Down: true})
		if page, err := verifyPage(t.Context(), f.objects, f, p.partition, 0, false); err == nil {
			t.Errorf("during an outage: %+v", page)
		}
	})
}
