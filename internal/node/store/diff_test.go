package store

import (
	"reflect"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/state/metadata"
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
	keys := func(cat *metadata.Catalog) (all []Incarnation) {
		for ref := range cat.Assignments() {
			all = append(all, Incarnation{GroupRef: ref})
		}
		return all
	}
	empty := apply(&wire.CreateStream{Name: "s"})
	created := apply(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 2})
	grouped := apply(&wire.CreateConsumerGroup{Stream: s, Topic: wire.ID(0), Name: "g"})
	shrunk := apply(&wire.DeletePartitions{Stream: s, Topic: wire.ID(0), PartitionsCount: 1})
	deleted := apply(&wire.DeleteTopic{Stream: s, Topic: wire.ID(0)})
	recreated := apply(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 1})
	old, fresh := keys(created), keys(recreated)
	ids := []group.ID{group.Metadata, old[0].Group(), old[1].Group(), fresh[0].Group()}

	for name, tt := range map[string]struct {
		cat     *metadata.Catalog
		have    Inventory
		running []Incarnation
		want    Actions
	}{
		"first catalog":         {created, Inventory{}, nil, Actions{Start: old}},
		"no storage change":     {grouped, Inventory{Reconciled: created}, old, Actions{}},
		"partition deleted":     {shrunk, Inventory{Reconciled: grouped}, old, Actions{Stop: old[1:], Changed: old[:1]}},
		"ids reused":            {recreated, Inventory{Reconciled: created}, old, Actions{Start: fresh, Stop: old}},
		"failed start":          {created, Inventory{Reconciled: created, Unreconciled: old}, old[:1], Actions{Start: old[1:]}},
		"started only once":     {created, Inventory{Unreconciled: old[1:]}, nil, Actions{Start: old}},
		"stopped only once":     {deleted, Inventory{Reconciled: created, Unreconciled: old[1:]}, old, Actions{Stop: old}},
		"deleted between diffs": {deleted, Inventory{Reconciled: empty, Unreconciled: old}, old, Actions{Stop: old}},
		"leftovers": {
			recreated, Inventory{Reconciled: recreated, Directories: []Incarnation{old[0], fresh[0]}, Recorded: ids}, nil,
			Actions{Delete: old[:1], Forget: ids[1:3]},
		},
		"older catalog":    {empty, Inventory{Reconciled: created, Unreconciled: old[1:]}, old, Actions{}},
		"still stopping":   {deleted, Inventory{Reconciled: deleted, Directories: old, Recorded: ids[:3]}, old, Actions{}},
		"newer directory":  {empty, Inventory{Directories: old}, nil, Actions{Undecided: true}},
		"newer votes":      {empty, Inventory{Recorded: ids}, nil, Actions{Undecided: true}},
		"not bootstrapped": {metadata.New(metadata.Config{}).Catalog(), Inventory{Unreconciled: old}, old, Actions{Undecided: true}},
	} {
		tt.have.Current, tt.have.Running = true, running(tt.running...)
		if got := Diff(tt.cat, tt.have); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tt.want)
		}
	}
}

func running(all ...Incarnation) func(group.ID) (uint64, bool) {
	return func(id group.ID) (uint64, bool) {
		if at := slices.IndexFunc(all, func(i Incarnation) bool { return i.Group() == id }); at >= 0 {
			return all[at].Epoch, true
		}
		return 0, false
	}
}

// A partition moves from node 0 to node 1 and back.
func TestDiffOfMoves(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	p := r.connect()
	p.login()
	p.topicOf(0)
	apply := func(op wire.Operation, body interface{ Append([]byte) []byte }) *metadata.Catalog {
		t.Helper()
		if err := r.commit(&metadata.Command{Operation: op, Body: body.Append(nil)}).Err; err != nil {
			t.Fatal(err)
		}
		return r.machine.Catalog()
	}
	created := apply(metadata.OpSeedNodes, &metadata.SeedNodes{Nodes: []metadata.Node{{ID: 0, Name: "a"}, {ID: 1, Name: "b"}}})
	ref := keysOf(created.StreamByID(0).TopicByID(0))[0].ref()
	move := func(to uint8) (during, after *metadata.Catalog) {
		mp, _ := r.machine.Catalog().Lookup(ref)
		target := metadata.Target{Group: ref, Epoch: mp.Epoch(), Voters: []uint8{to}, Preferred: to}
		during = apply(metadata.OpSetTargets, &metadata.SetTargets{Targets: []metadata.Target{target}})
		return during, apply(metadata.OpFinishMoves, &metadata.FinishMoves{Moves: []metadata.FinishedMove{{Group: ref, Epoch: during.Index()}}})
	}
	leaving, left := move(1)
	_, back := move(0)
	dead := apply(metadata.OpDrainNode, &metadata.DrainNode{ID: 1, Dead: true})
	second, _, _ := IncarnationOf(back, ref, 0)
	founder, away, returned := []Incarnation{{ref, 0}}, []Incarnation{{ref, leaving.Index()}}, []Incarnation{second}
	votes := []group.ID{ref.Group()}

	for name, tt := range map[string]struct {
		cat     *metadata.Catalog
		have    Inventory
		running []Incarnation
		want    Actions
	}{
		"not assigned":       {created, Inventory{Node: 1, Current: true}, nil, Actions{}},
		"destination":        {leaving, Inventory{Node: 1, Current: true, Reconciled: created}, nil, Actions{Start: away}},
		"source":             {leaving, Inventory{Current: true, Reconciled: created}, founder, Actions{Changed: founder}},
		"finished":           {left, Inventory{Current: true, Reconciled: leaving}, founder, Actions{Stop: founder}},
		"away and back":      {back, Inventory{Current: true, Reconciled: leaving}, founder, Actions{Stop: founder, Start: returned}},
		"node declared dead": {dead, Inventory{Current: true, Reconciled: back}, returned, Actions{Changed: returned}},
		"stale catalog":      {created, Inventory{Directories: founder}, nil, Actions{Undecided: true}},
		"newer incarnation":  {left, Inventory{Directories: returned, Recorded: votes}, nil, Actions{Undecided: true}},
		"older incarnation": {
			back, Inventory{Directories: append(founder, second), Recorded: votes}, nil, Actions{Delete: founder, Undecided: true},
		},
		"moved while down": {
			left, Inventory{Current: true, Directories: founder, Recorded: votes}, nil, Actions{Delete: founder, Forget: votes},
		},
	} {
		tt.have.Running = running(tt.running...)
		if got := Diff(tt.cat, tt.have); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tt.want)
		}
	}
}

func TestDirectoryNames(t *testing.T) {
	t.Parallel()
	partition := metadata.GroupRef{Stream: 1, Topic: 2, Partition: 3, Created: 40}
	coordinator := metadata.CoordinatorRef(metadata.Partition{ID: 3, Created: 40})
	for dir, want := range map[string]Incarnation{
		"streams/1/topics/2/partitions/3-40":    {partition, 0},
		"streams/1/topics/2/partitions/3-40-77": {partition, 77},
		"coordinators/3-40":                     {coordinator, 0},
		"coordinators/3-40-77":                  {coordinator, 77},
	} {
		if got, ok := parseDir(dir); !ok || got != want {
			t.Errorf("%s: %+v, %v", dir, got, ok)
		}
	}
	for _, dir := range []string{"coordinators/3-40-0", "coordinators/3-40.old", "coordinators/3", "streams/1/topics/2/partitions/3-40-7-1"} {
		if got, ok := parseDir(dir); ok {
			t.Errorf("%s is taken for %+v", dir, got)
		}
	}
}
