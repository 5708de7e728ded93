package metadata

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/wire"
)

// described is what users see of a catalog, with the offsets that partitions begin with.
func described(c *Catalog) (all []any) {
	for s := range c.Streams() {
		all = append(all, s.Entry())
		for t := range s.Topics() {
			all = append(all, new(Catalog).TopicEntry(t)) // as stored, whatever the cluster version
			for _, p := range t.Partitions {
				all = append(all, []uint64{p.CreatedAt, p.First})
			}
			for _, g := range t.Groups() {
				all = append(all, g.Name, g.ID)
			}
		}
	}
	for u := range c.Users() {
		if u.ID != RootUser {
			all = append(all, u.Entry(), u.PasswordHash, u.Permissions())
		}
		for _, t := range u.Tokens(0) {
			all = append(all, *t)
		}
	}
	return all
}

// newest has a machine work at the newest version.
func newest(r *rig) {
	r.t.Helper()
	check(r.t, r.do(&Command{Operation: OpRaiseVersion, Body: (&RaiseVersion{Newest}).Append(nil)}), "")
}

// putBack restores everything of a catalog, one entry each.
func putBack(r *rig, from *Catalog, as func(*Topic) *Topic) {
	r.t.Helper()
	for u := range from.Users() {
		check(r.t, r.do(&Command{Operation: OpRestoreUser, Body: (&RestoreUser{User: *u}).Append(nil)}), "")
	}
	for s := range from.Streams() {
		check(r.t, r.do(&Command{Operation: OpRestoreTopic, Body: (&RestoreTopic{Stream: *s}).Append(nil)}), "")
		for t := range s.Topics() {
			check(r.t, r.do(&Command{Operation: OpRestoreTopic, Body: (&RestoreTopic{Stream: *s, Topic: as(t)}).Append(nil)}), "")
		}
	}
}

// TestRestoredCatalog: another cluster gets everything from a backup, and again changes nothing.
func TestRestoredCatalog(t *testing.T) {
	old := story(t)
	from, err := ReadBackup(old.m.Catalog().Backup())
	if err != nil {
		t.Fatal(err)
	}
	if *from.TicketKey() != [32]byte{} || len(from.Nodes()) > 0 {
		t.Error("a backup has what is of one cluster alone")
	}
	first, _ := from.Topic(wire.ID(0), wire.ID(0))
	first.TopicByID(0).Partitions[1].First = 77
	r, root := newRig(t, Config{})
	newest(r)
	putBack(r, from, (*Topic).Unlimited)
	if c, _ := r.m.Catalog().Topic(wire.Name("a"), wire.Name("z")); c.Topic(wire.Name("z")).Config.MaxTopicSize != wire.Unlimited {
		t.Error("a topic has a limit while it is restored")
	}
	for range 2 {
		putBack(r, from, func(t *Topic) *Topic { return t })
		if d := cmp.Diff(described(from), described(r.m.Catalog())); d != "" {
			t.Fatalf("-backup +restored\n%s", d)
		}
	}
	if c := r.m.Catalog(); c.TopicCount() != from.TopicCount() || c.PartitionCount() != from.PartitionCount() ||
		c.GroupCount() != from.GroupCount() {
		t.Errorf("%d topics, %d partitions, %d groups", c.TopicCount(), c.PartitionCount(), c.GroupCount())
	}
	for p := range slices.Values(r.m.Catalog().StreamByID(0).TopicByID(0).Partitions) {
		if !slices.Equal(p.Members, []uint8{0}) {
			t.Errorf("partition %d is held by %v", p.ID, p.Members)
		}
	}
	// It is in checkpoints, and new things get numbers of their own.
	other := New(r.m.cfg)
	if err := other.Restore(nil, r.m.Checkpoint(nil), r.index); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(described(r.m.Catalog()), described(other.Catalog())); d != "" {
		t.Error(d)
	}
	root.must(&wire.CreateStream{Name: "new"})
	root.must(&wire.CreateConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Name: "new"})
}

// TestRestoreTakesNobodysPlace: what is there under the number or the name of something else stays.
func TestRestoreTakesNobodysPlace(t *testing.T) {
	from := story(t).m.Catalog()
	r, root := newRig(t, Config{})
	newest(r)
	root.must(&wire.CreateStream{Name: "c"})
	root.must(&wire.CreateUser{Username: "sue", Password: "secret", Status: wire.UserActive})
	before := described(r.m.Catalog())
	for _, name := range []string{"a", "c"} { // the number of c, its name
		check(t, r.do(&Command{Operation: OpRestoreTopic, Body: (&RestoreTopic{Stream: *from.Stream(wire.Name(name))}).Append(nil)}),
			"committed 1012")
	}
	check(t, r.do(&Command{Operation: OpRestoreUser, Body: (&RestoreUser{User: *from.UserByID(1)}).Append(nil)}), "committed 46")
	if d := cmp.Diff(before, described(r.m.Catalog())); d != "" {
		t.Error(d)
	}
}
