package keeper

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/tier"
)

func TestAbandonedObjectsAreDeletedOnlyAfterAClaim(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		p := f.addPartition(1)
		p.First, f.end = 1, 30
		unlisted := func(name tier.Name) string {
			name.Group = p.Group()
			f.objects.Restore(name.String(), []byte("x"))
			return name.String()
		}
		kept := []string{
			f.upload(p, 0), f.upload(p, 10),
			unlisted(tier.Name{Base: 10, Next: 20, Sum: 1}),       // given up
			unlisted(tier.Name{Base: 20, Next: 30}),               // being uploaded
			unlisted(tier.Name{Epoch: tier.ImportEpoch, Next: 1}), // being imported
		}
		p.objects[1].Flags = tier.FlagPlaceholder
		abandoned := []string{
			unlisted(tier.Name{Next: 10, Sum: 1}), unlisted(tier.Name{Base: 20, Next: 31}),
			unlisted(tier.Name{Epoch: 2, Next: 10}), unlisted(tier.Name{Generation: 7, Next: 10}),
		}
		all := slices.Concat(kept, abandoned)
		f.roundAfter(0, all...)
		f.roundAfter(delay, all...)
		if got := f.abandonedNames(); !slices.Equal(got, abandoned) {
			t.Errorf("abandoned: got %q, want %q", got, abandoned)
		}
		if _, err := f.claims.removeForeign(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.elect()
		f.roundAfter(0, all...)
		f.end = 40 // which makes no abandoned object a possible upload again
		f.roundAfter(delay, kept...)
	})
}

// A rebuild would not see the placeholder, and would take the corrupt object that it replaces.
func TestPlaceholderIsNotAbandonedBeforeItsCommit(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fakeCluster) {
		p := f.addPartition(1)
		lost := f.upload(p, 0)
		u, err := tier.Placeholder(t.Context(), p.name(p.objects[0]), 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		placeholder := p.name(u.Object).String()
		if err := f.objects.Put(t.Context(), placeholder, u.Body, int64(u.Size), u.MD5); err != nil {
			t.Fatal(err)
		}
		f.roundAfter(0, lost, placeholder)
		if got := f.abandonedNames(); len(got) > 0 {
			t.Errorf("abandoned: %q", got)
		}
	})
}
