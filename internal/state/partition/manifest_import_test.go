package partition

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

func TestImportLowersTheLogStartOnce(t *testing.T) {
	t.Parallel()
	for sent, want := range map[int]Ends{4: {4, 4, 3}, 6: {6, 6, 6}} {
		s := tieredShelf(t, sent, 0)
		run := tier.Run{Start: 1, Readable: 3, Objects: []tier.Object{{Next: 2}, {Base: 2, Next: 4}}}
		apply := func() { s.applyEntry(s.place(tierEntry(TierChange{Op: TierImport, Run: run}), nil), nil) }
		if apply(); s.p.Manifest() != nil {
			t.Fatal("a run that overlaps the log was imported")
		}
		s.applyEntry(s.place(trimEntry(4), nil), nil)
		apply()
		for range 2 {
			if got := s.tiers(); got.Floor() != (tier.Floor{Epoch: 1, Start: 1}) || got.LocalStart() != 4 || got.Ends != want || s.p.LacksStart() {
				t.Fatalf("%+v, want the ends %+v", got, want)
			}
			s.open(s.p.Checkpoint(nil), s.index)
		}
		s.applyEntry(s.place(trimEntry(4), nil), nil)
		if apply(); s.tiers().Start != 4 {
			t.Error("a repeated import has undone a trim")
		}
	}
}

func TestImportedKeyIsReleasedWithItsLastObject(t *testing.T) {
	s := tieredShelf(t, 4, 0)
	keys := []tier.KeyUse{{ID: record.KeyID{1}, Next: 2}, {ID: record.KeyID{2}, Next: 4}}
	run := tier.Run{Objects: []tier.Object{{Next: 2}, {Base: 2, Next: 4}}, Keys: keys}
	for _, entry := range [][]byte{trimEntry(4), tierEntry(TierChange{Op: TierImport, Run: run}), trimEntry(2)} {
		s.applyEntry(s.place(entry, nil), nil)
	}
	if got := s.p.Manifest().Keys; !slices.Equal(got, keys[1:]) {
		t.Errorf("keys: %v", got)
	}
}

func TestRunCheckpointKeepsTheNamesOfObjects(t *testing.T) {
	p, run := New(Config{}), tier.Run{Generation: 7, Epoch: 2, Start: 1, Readable: 3, Objects: []tier.Object{{Next: 4}}}
	if err := p.Restore(nil, RunCheckpoint(run), 1); err != nil {
		t.Fatal(err)
	}
	if l := p.Offloaded(); l.Generation != 7 || l.Epoch != 2 || l.End() != 4 || p.Ends() != (Ends{4, 4, 3}) || p.Stats().FirstOffset != 1 {
		t.Errorf("%+v with the ends %+v", l, p.Ends())
	}
}

func TestParseRunRefusesInvalidManifests(t *testing.T) {
	for name, run := range map[string]tier.Run{
		"empty":        {},
		"hole":         {Objects: []tier.Object{{Next: 2}, {Base: 3, Next: 4}}},
		"early start":  {Objects: []tier.Object{{Base: 1, Next: 2}}},
		"late start":   {Start: 2, Objects: []tier.Object{{Next: 2}}},
		"readable end": {Readable: 3, Objects: []tier.Object{{Next: 2}}},
	} {
		if _, err := ParseRun(AppendRun(nil, run)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
