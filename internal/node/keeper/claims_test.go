package keeper

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/simstore"
)

func TestCloneDeletesOnlyAfterItsClaim(t *testing.T) {
	withCluster(t, func(t *testing.T, original *fakeCluster) {
		object := original.upload(original.addPartition(1), 0)
		original.roundAfter(0, object)
		clone := newFakeCluster(t, original.objects) // it has deleted the topic
		clone.committed = slices.Clone(original.committed)
		claim := func() {
			if removed, err := clone.claims.removeForeign(t.Context()); removed != 1 || err != nil {
				t.Fatalf("removed %d claims: %v", removed, err)
			}
		}
		for range 3 {
			clone.roundAfter(delay, object)
			original.roundAfter(0, object)
		}
		if a, b := original.claims.foreignCount(), clone.claims.foreignCount(); a != 1 || b != 1 {
			t.Errorf("foreign claims: %d and %d", a, b)
		}
		claim() // in error: the original still runs
		clone.roundAfter(delay, object)
		original.roundAfter(0, object)
		clone.roundAfter(delay, object)
		claim()
		clone.roundAfter(0, object)
		clone.roundAfter(delay)
	})
}

func TestOutageRestartsTheDelayAndUsesOneToken(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		object := f.orphan(1)
		f.roundAfter(0, object)
		f.objects.SetFaults(simstore.Faults{LateWrites: 1, LateBy: 3 * delay, Before: failing(simstore.List)})
		for range 5 {
			if f.claims.renew(t.Context()) == nil {
				t.Fatal("renewed during the outage")
			}
		}
		if len(f.committed) != 2 {
			t.Errorf("%d tokens", len(f.committed))
		}
		f.objects.SetFaults(simstore.Faults{})
		f.roundAfter(delay, object)
		f.roundAfter(delay)
		f.roundAfter(delay)
		if left := f.objects.Names(claimsPrefix); len(left) != 1 || f.claims.foreignCount() != 0 {
			t.Errorf("after the late writes: claims %v, %d foreign", left, f.claims.foreignCount())
		}
	})
}

func TestDeposedLeaderKeepsItsSuccessorsClaim(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		deposed := f.claims
		f.failOnly(simstore.Put)
		_ = deposed.renew(t.Context()) // it commits a token
		f.objects.SetFaults(simstore.Faults{})
		f.elect()
		f.roundAfter(0)
		if err := deposed.renew(t.Context()); err != nil || deposed.foreignCount() != 0 || f.objects.Content(claimName(f.committed[1])) == nil {
			t.Errorf("claims %v: %v", f.objects.Names(claimsPrefix), err)
		}
	})
}
