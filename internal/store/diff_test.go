package store

import (
	"reflect"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/group"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestDiff(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	p := r.connect()
	p.login()
	s := wire.Name("s")
	apply := func(q wire.Request) *metadata.Catalog {
		t.Helper()
		if _, err := p.do(q); err != nil {
			t.Fatal(err)
		}
		return r.machine.Catalog()
	}
	keys := func(cat *metadata.Catalog) []Key { return keysOf(cat.StreamByID(0).TopicByID(0)) }
	empty := apply(&wire.CreateStream{Name: "s"})
	created := apply(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 2})
	grouped := apply(&wire.CreateConsumerGroup{Stream: s, Topic: wire.ID(0), Name: "g"})
	shrunk := apply(&wire.DeletePartitions{Stream: s, Topic: wire.ID(0), PartitionsCount: 1})
	deleted := apply(&wire.DeleteTopic{Stream: s, Topic: wire.ID(0)})
	recreated := apply(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 1})
	old, fresh := keys(created), keys(recreated)
	ids := []group.ID{group.Metadata, old[0].GroupID(), old[1].GroupID(), fresh[0].GroupID()}

	for name, tt := range map[string]struct {
		cat     *metadata.Catalog
		have    Inventory
		running []Key
		want    Actions
	}{
		"first catalog":         {created, Inventory{}, nil, Actions{Start: old}},
		"no storage change":     {grouped, Inventory{Reconciled: created}, old, Actions{}},
		"partition deleted":     {shrunk, Inventory{Reconciled: grouped}, old, Actions{Stop: old[1:], Changed: old[:1]}},
		"ids reused":            {recreated, Inventory{Reconciled: created}, old, Actions{Start: fresh, Stop: old}},
		"failed start":          {created, Inventory{Reconciled: created, Unsettled: old}, old[:1], Actions{Start: old[1:]}},
		"started only once":     {created, Inventory{Unsettled: old[1:]}, nil, Actions{Start: old}},
		"stopped only once":     {deleted, Inventory{Reconciled: created, Unsettled: old[1:]}, old, Actions{Stop: old}},
		"deleted between diffs": {deleted, Inventory{Reconciled: empty, Unsettled: old}, old, Actions{Stop: old}},
		"leftovers": {
			recreated, Inventory{Reconciled: recreated, Directories: []Key{old[0], fresh[0]}, Remembered: ids}, nil,
			Actions{Delete: old[:1], Forget: ids[2:3]},
		},
		"still stopping":   {deleted, Inventory{Reconciled: deleted, Directories: old, Remembered: ids[:3]}, old, Actions{}},
		"newer directory":  {empty, Inventory{Directories: old}, nil, Actions{Undecided: true}},
		"newer votes":      {empty, Inventory{Remembered: ids}, nil, Actions{Undecided: true}},
		"not bootstrapped": {metadata.New(metadata.Config{}).Catalog(), Inventory{Unsettled: old}, old, Actions{Undecided: true}},
	} {
		tt.have.Running = func(id group.ID) bool {
			return slices.ContainsFunc(tt.running, func(k Key) bool { return k.GroupID() == id })
		}
		if got := Diff(tt.cat, tt.have); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tt.want)
		}
	}
}
