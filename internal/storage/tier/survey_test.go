package tier

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
)

// putRun stores objects of ten messages each for group 5 of the cluster "old".
func putRun(t *testing.T, store *simstore.Store, generation uint64, bases ...uint64) (objects []Object) {
	for _, base := range bases {
		o := objectOf(t, base, 10, 10)
		store.Restore("old/"+Run{Group: 5, Generation: generation}.name(o.Object).String(), o.content)
		objects = append(objects, o.Object)
	}
	return objects
}

func TestSurveyFindsRunsAndGaps(t *testing.T) {
	lose := func(i int) func(*simstore.Store) { return func(s *simstore.Store) { s.Lose(s.Names("")[i]) } }
	laterTerm := func(base uint64, count uint32) func(*simstore.Store) {
		return func(s *simstore.Store) {
			seg := newTestSegment(base)
			seg.add(2, recordtest.Gap(base, 1, count))
			u, content := seg.prepare(t, nil)
			s.Restore("old/"+Run{Group: 5}.name(u.Object).String(), content)
		}
	}
	for name, c := range map[string]struct {
		change     func(*simstore.Store)
		start, end uint64
		want       string
	}{
		"trimmed":              {func(*simstore.Store) {}, 15, 30, "run 15-40 "},
		"hole":                 {lose(1), 0, 0, "run 0-10 run 20-40 gap 10-20 "},
		"hole below the start": {lose(1), 20, 40, "run 20-40 "},
		"first is missing":     {lose(0), 3, 40, "run 10-40 gap 3-10 "},
		"unknown start":        {lose(0), 0, 0, "run 10-40 "},
		"last is missing":      {lose(3), 0, 40, "run 0-30 gap 30-40 "},
		"last is empty":        {func(s *simstore.Store) { s.Restore(s.Names("")[3], []byte{}) }, 0, 0, "run 0-30 gap 30-40 "},
		"swapped":              {func(s *simstore.Store) { s.Restore(s.Names("")[0], s.Content(s.Names("")[1])) }, 0, 0, "run 10-40 gap 0-10 "},
		"purged twice":         {func(s *simstore.Store) { putRun(t, s, 9, 0, 10); putRun(t, s, 10, 0) }, 15, 40, "run 0-10 "},
		"a later primary":      {laterTerm(30, 12), 0, 0, "run 0-42 "},
		"it continues the end": {laterTerm(30, 12), 0, 30, "run 0-42 "},
		"a clone's object":     {laterTerm(10, 3), 0, 30, "run 0-40 "},
		"of the same range":    {laterTerm(10, 10), 0, 30, "run 0-40 "},
	} {
		store, got := simstore.New(), ""
		putRun(t, store, 0, 0, 10, 20, 30)
		c.change(store)
		remains, err := Survey(t.Context(), NewArchive(store, "old"), 5, Floor{Start: c.start}, c.end)
		for _, r := range remains.Runs {
			got += fmt.Sprintf("run %d-%d ", r.Start, r.End())
		}
		for _, g := range remains.Gaps {
			got += fmt.Sprintf("gap %d-%d ", g.From, g.Next)
		}
		if err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestSurveyedRunIsCopiedOnce(t *testing.T) {
	ctx, store, id := t.Context(), simstore.New(), Identity{Store: 1}
	objects, seg := putRun(t, store, 0, 0, 10), newTestSegment(20)
	seg.add(4, recordtest.Marker(20, 1, txn.Producer{ID: 6}, 1, true))
	seg.add(4, recordtest.Transactional(recordtest.Batch(21, 1, []byte("aborted")), txn.Producer{ID: 7}, 2, 0))
	aborts := append(make([]txn.Abort, usualFooter/abortSize), txn.Abort{ProducerID: 7, FirstOffset: 21, MarkerOffset: 99})
	u, content := seg.prepare(t, nil, aborts...)
	store.Restore("old/"+Run{Group: 5}.name(u.Object).String(), content)

	from, to := NewArchive(store, "old"), NewBucket(store, func() Identity { return id })
	remains, err := Survey(ctx, from, 5, Floor{}, 0)
	want := Run{Group: 5, Readable: 20, LastTerm: 4, Objects: append(objects, u.Object)}
	if err != nil || !reflect.DeepEqual(remains.Last(), want) {
		t.Fatalf("%+v, %v; want %+v", remains, err, want)
	}
	store.Restore(id.Marker(), []byte("x"))
	for range 2 {
		if err := Copy(ctx, from, to, want, 9, nil); err != nil {
			t.Fatal(err)
		}
	}
	copies := store.Names("/data/0000000000000009/0-1/")
	if len(copies) != 3 || store.Requests(simstore.Put) != 3 || !bytes.Equal(store.Content(copies[2]), content) {
		t.Errorf("%d uploads made %v", store.Requests(simstore.Put), copies)
	}
}

func TestRunKnowsTheLastObjectOfEachKey(t *testing.T) {
	old, current := record.KeyID{1}, record.KeyID{2}
	found := []surveyed{
		{name: Name{Next: 10}, keys: []record.KeyID{old}},
		{name: Name{Base: 10, Next: 20}, keys: []record.KeyID{old, current}},
		{name: Name{Base: 20, Next: 30}, keys: []record.KeyID{current}},
	}
	if got := joinRuns(found, 0, 0).Last().Keys; !reflect.DeepEqual(got, []KeyUse{{old, 20}, {current, 30}}) {
		t.Errorf("keys: %v", got)
	}
}
