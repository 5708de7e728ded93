package metadata

import (
	"bytes"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/wire"
)

func (r *rig) server(op wire.Operation, body interface{ Append([]byte) []byte }) Result {
	r.t.Helper()
	return r.do(&Command{Operation: op, Body: body.Append(nil)})
}

// elasticRig has a stream, and a node table that is not seeded yet.
func elasticRig(t testing.TB, nodes int, cfg Config) (*rig, *client) {
	for id := range uint8(nodes) {
		cfg.Nodes = append(cfg.Nodes, id)
	}
	r, root := newRig(t, cfg)
	root.must(&wire.CreateStream{Name: "s"})
	return r, root
}

func (r *rig) seed() {
	r.t.Helper()
	r.raise(v10Elastic.Version())
	var seed SeedNodes
	for _, id := range r.m.cfg.Nodes {
		seed.Nodes = append(seed.Nodes, Node{ID: id, Name: fmt.Sprint("n", id), Zone: fmt.Sprint("z", id%3)})
	}
	check(r.t, r.server(OpSeedNodes, &seed), "")
}

func (r *rig) join(name string) Node {
	r.t.Helper()
	directory := wire.U128{Lo: r.index}
	check(r.t, r.server(OpAddNode, &AddNode{Directory: directory, Name: name}), "")
	check(r.t, r.server(OpNodeStarted, &NodeStart{Replica: r.m.Catalog().NodeTable().ByName(name).ID, Directory: directory}), "")
	r.finish(MetadataRef)
	return *r.m.Catalog().NodeTable().ByName(name)
}

func (r *rig) group(ref GroupRef) Partition {
	p, _ := r.m.Catalog().Lookup(ref)
	return p
}

func (r *rig) target(ref GroupRef, voters ...uint8) Result {
	return r.server(OpSetTargets, &SetTargets{[]Target{{Group: ref, Epoch: r.group(ref).Epoch(), Voters: voters, Preferred: voters[0]}}})
}

func (r *rig) finish(ref GroupRef) {
	r.t.Helper()
	check(r.t, r.server(OpFinishMoves, &FinishMoves{[]FinishedMove{{ref, r.group(ref).Epoch()}}}), "")
}

func (c *client) topic(name string, partitions uint32, options ...any) *Topic {
	c.r.t.Helper()
	c.must(&wire.CreateTopic{Stream: wire.ID(0), Name: name, PartitionsCount: partitions, Options: opt(options...)})
	return c.r.topicNamed(name)
}

func (r *rig) topicNamed(name string) *Topic {
	_, t := r.m.Catalog().Topic(wire.ID(0), wire.Name(name))
	return t
}

// checkReplay applies the log on a node with another configuration, and restores the checkpoint.
func (r *rig) checkReplay() {
	r.t.Helper()
	other := New(Config{Replica: 9, DefaultFactor: 7})
	for _, e := range r.log {
		if err := other.Apply(e, nil); err != nil {
			r.t.Fatal(err)
		}
	}
	if !bytes.Equal(other.Checkpoint(nil), r.m.Checkpoint(nil)) {
		r.t.Error("a follower has another state")
	}
	restored := r.checkRestorable()
	if !reflect.DeepEqual(restored.Catalog().NodeTable(), r.m.Catalog().NodeTable()) || restored.preferred != r.m.preferred ||
		!reflect.DeepEqual(slices.Collect(restored.Catalog().Replicated()), slices.Collect(r.m.Catalog().Replicated())) {
		r.t.Error("the checkpoint loses placement")
	}
}

func TestNodeLifecycle(t *testing.T) {
	r, root := elasticRig(t, 3, Config{})
	add := &AddNode{Directory: wire.U128{Lo: 7}, Name: "new", Zone: "z", Endpoints: Endpoints{
		Host: "h", Advertised: "a", Ports: Ports{1, 2, 3, 4, 5, 6}, Kafka: []KafkaEndpoint{{"outside", "k:9092"}}, Configured: true,
		PerNetwork: []NetworkAddress{{netip.MustParsePrefix("10.0.0.0/8"), "inner"}},
	}}
	r.raise(v10Elastic.Version())
	check(t, r.server(OpAddNode, add), "committed 2")
	r.seed()
	check(t, r.server(OpAddNode, add), "")
	table, joined := r.m.Catalog().NodeTable(), r.index
	check(t, r.server(OpAddNode, add), "")
	r.seed()
	if want := (Node{ID: 3, Joined: joined, Directory: add.Directory, Name: "new", Zone: "z", Endpoints: add.Endpoints}); table !=
		r.m.Catalog().NodeTable() || !reflect.DeepEqual(table.Nodes[3:], []Node{want}) {
		t.Fatalf("nodes %+v", r.m.Catalog().NodeTable().Nodes)
	}
	if a := table.Metadata.Assignment(); !slices.Equal(a.Voters, []uint64{1, 2, 3}) || !slices.Equal(a.Learners, []uint64{joined<<8 | 4}) {
		t.Errorf("metadata assignment %+v", a)
	}
	if decoded, err := DecodeNodeTable(table.Append(nil)); err != nil || !reflect.DeepEqual(decoded, table) {
		t.Errorf("decoded %+v, %v", decoded, err)
	}
	check(t, r.server(OpAddNode, &AddNode{Directory: wire.U128{Lo: 8}, Name: "new"}), "committed 2")
	check(t, r.server(OpAddNode, &AddNode{Directory: wire.U128{Lo: 8}, Name: "other", Endpoints: add.Endpoints}), "committed 2")
	check(t, root.do(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", Options: opt("replication_factor", "4")}), "status 2018")
	check(t, r.server(OpNodeStarted, &NodeStart{Replica: 3, Directory: add.Directory}), "")
	check(t, r.server(OpUpdateNode, &UpdateNode{ID: 3, Zone: "y"}), "committed 20")
	check(t, r.server(OpUpdateNode, &UpdateNode{ID: 3, Joined: joined, Zone: "y"}), "")
	topic := root.topic("t", 1, "replication_factor", "4")
	r.checkReplay()

	drain, remove := &DrainNode{ID: 3, Joined: joined}, &RemoveNode{ID: 3, Joined: joined}
	check(t, r.server(OpDrainNode, drain), "committed 2018")
	check(t, root.update(wire.ScopeTopic, 0, nil, "replication_factor"), "")
	check(t, r.server(OpDrainNode, drain), "")
	r.finish(MetadataRef)
	check(t, r.target(topic.Ref(topic.Partitions[0]), 0, 1, 2), "")
	check(t, r.server(OpRemoveNode, remove), "committed 58") // the source of a move still keeps its files
	r.finish(topic.Ref(topic.Partitions[0]))
	check(t, r.server(OpRemoveNode, remove), "")
	table = r.m.Catalog().NodeTable()
	if a := table.AssignmentOf(table.Metadata); !slices.Equal(a.Dead, []uint64{joined<<8 | 4}) || a.TableIndex != r.index {
		t.Errorf("a recovery election would wait for the removed node: %+v", a)
	}
	if n := r.join("second"); n.ID != 4 {
		t.Errorf("ID %d was reused while its learner was in the metadata group", n.ID)
	}
	if n := r.join("third"); n.ID != 3 || n.Joined == joined || n.State != NodeActive {
		t.Errorf("node %+v", n)
	}
	check(t, r.server(OpDrainNode, drain), "committed 20") // meant for the former occupant
	r.checkReplay()
}

func TestRemovingANodeEndsItsGroupMemberships(t *testing.T) {
	r, root := elasticRig(t, 3, Config{})
	r.seed()
	root.topic("t", 2)
	n := r.join("new")
	id := wire.ID(0)
	root.must(&wire.CreateConsumerGroup{Stream: id, Topic: id, Name: "g"})
	res := r.do(&Command{Operation: wire.OpRegister, Client: wire.U128{Lo: 2}, Node: n.ID,
		Secret: Secret{Revision: r.m.Catalog().UserByID(RootUser).Revision}})
	for _, c := range []*client{{r: r, id: wire.U128{Lo: 2}, session: res.Session}, root} {
		c.must(&wire.JoinConsumerGroup{Stream: id, Topic: id, Group: id})
	}
	check(t, r.server(OpDrainNode, &DrainNode{ID: n.ID, Joined: n.Joined, Dead: true}), "")
	check(t, r.server(OpRemoveNode, &RemoveNode{ID: n.ID, Joined: n.Joined}), "")
	if g := r.m.Catalog().Group(id, id, id); g.MemberCount() != 1 || len(g.Member(root.id).Pollable()) != 2 {
		t.Errorf("members %+v", g.Members)
	}
}

func TestTargetsAreConditionalOnTheEpoch(t *testing.T) {
	r, root := elasticRig(t, 3, Config{})
	r.seed()
	topic := root.topic("t", 2)
	r.join("n3")
	ref, before := topic.Ref(topic.Partitions[0]), r.m.Catalog()
	check(t, r.target(ref, 1, 2, 3), "")
	first := r.index
	added := membership.ID(first, 4)
	want := membership.Assignment{Epoch: first, Voters: []uint64{2, 3, added}, Replicas: []uint64{1, 2, 3, added}}
	if p := r.group(ref); !reflect.DeepEqual(p.Assignment(), want) || !slices.Equal(p.Members, []uint8{0, 1, 2}) || p.Preferred != 1 {
		t.Fatalf("%+v with %+v", p, p.Assignment())
	}
	if old, _ := before.Lookup(ref); old.Moving() || topic.SameStorage(r.topicNamed("t")) {
		t.Error("the change is visible in the older catalog, or not in the difference")
	}
	stale := Target{Group: ref, Voters: []uint8{0}}
	check(t, r.server(OpSetTargets, &SetTargets{[]Target{stale}}), "")
	stale.Manual = true
	check(t, r.server(OpSetTargets, &SetTargets{[]Target{stale}}), "committed 58")
	check(t, r.target(ref, 0, 9), "") // no such node
	if r.group(ref).Epoch() != first {
		t.Fatal("a stale or impossible target was applied")
	}

	// A cancellation races with the report of the move's end.
	check(t, r.target(ref, 0, 1, 2), "")
	check(t, r.server(OpFinishMoves, &FinishMoves{[]FinishedMove{{ref, first}}}), "")
	if p := r.group(ref); !p.Moving() || !p.Holds(0) || !p.Holds(3) {
		t.Fatalf("a stale report released a replica: %+v", p.Assignment())
	}
	r.checkReplay()
	r.finish(ref)
	check(t, r.target(ref, 1, 2, 3), "")
	r.finish(ref)
	p := r.group(ref)
	if id, _ := p.RaftID(3); id == added || p.Holds(0) || !slices.Equal(p.Members, []uint8{1, 2, 3}) ||
		!slices.Equal(p.Founders(), []uint8{0, 1, 2}) {
		t.Errorf("%+v with %+v", p, p.Assignment())
	}
	r.checkReplay()
}

func TestDiscardedPartitionStaysMirrored(t *testing.T) {
	r, _ := elasticRig(t, 3, Config{})
	r.seed()
	r.raise(v11Mirrors.Version())
	checkCode(t, r.createMirrorTopic(r.server(OpPutMirror, &PutMirror{testMirror("m")}).Index, "t", "", ""), 0)
	old := r.mirrorTopic().Partitions[0]
	discard := Target{Group: r.mirrorTopic().Ref(old), Voters: []uint8{1}, Preferred: 1, Discard: true}
	check(t, r.server(OpSetTargets, &SetTargets{[]Target{discard}}), "")
	if p := r.checkRestorable().Catalog().KafkaTopic("t").Partitions; p[0].Created == old.Created || !p[0].Mirrored || !p[1].Mirrored {
		t.Errorf("partitions after the discard: %+v", p)
	}
}

func TestDiscardedGroupsGetDistinctIDs(t *testing.T) {
	r, root := elasticRig(t, 3, Config{})
	r.seed()
	a, b := root.topic("a", 1), root.topic("b", 1)
	discard := func(t *Topic) Target {
		return Target{Group: t.Ref(t.Partitions[0]), Voters: []uint8{1}, Preferred: 1, Discard: true}
	}
	for range 2 {
		check(t, r.server(OpSetTargets, &SetTargets{[]Target{discard(a), discard(b)}}), "")
	}
	ids := map[uint64]bool{uint64(a.Partitions[0].Group()): true, uint64(b.Partitions[0].Group()): true}
	for p := range r.m.Catalog().Replicated() {
		ids[uint64(p.Group())] = true
	}
	if len(ids) != 4 || r.m.Catalog().KafkaTopicID(a) == r.m.Catalog().KafkaTopicID(r.topicNamed("a")) {
		t.Errorf("group IDs %v, or the Kafka topic ID is unchanged", ids)
	}
	r.checkReplay()
}

func TestReplicationFactor(t *testing.T) {
	r, root := elasticRig(t, 6, Config{})
	root.topic("upgraded", 2)
	r.raise(v10Elastic.Version() - 1)
	update := &wire.UpdateTopic{Stream: wire.ID(0), Topic: wire.ID(0), Name: "upgraded", Options: opt("replication_factor", "2")}
	check(t, root.do(update), "status 5")
	r.seed()
	root.topic("default", 4)
	root.topic("single", 3, "replication_factor", "1")
	root.must(&wire.CreatePartitions{Stream: wire.ID(0), Topic: wire.Name("single"), PartitionsCount: 3})
	check(t, r.do(&Command{Operation: OpCreateCoordinators}), "")
	for name, factor := range map[string]int{"upgraded": 6, "default": 3, "single": 1, "coordinators": 3} {
		topic, groups := r.topicNamed(name), r.m.Catalog().Coordinators()
		if topic != nil {
			groups = topic.Partitions
		}
		var load [6]int
		for _, p := range groups {
			zones := map[uint8]bool{}
			for _, id := range p.Members {
				load[id]++
				zones[id%3] = true
			}
			if len(p.Members) != factor || len(zones) != min(3, factor) || !slices.Contains(p.Members, p.Preferred) {
				t.Errorf("%q: %+v", name, p)
			}
		}
		if got := r.m.Catalog().ReplicationFactor(topic); got != factor || slices.Min(load[:]) != slices.Max(load[:]) {
			t.Errorf("%q: factor %d, replicas by node %v", name, got, load)
		}
	}
	factor := func() int { return r.m.Catalog().ReplicationFactor(r.topicNamed("upgraded")) }
	if root.must(update); factor() != 2 {
		t.Errorf("factor %d after the update", factor())
	}
	check(t, root.update(wire.ScopeTopic, 0, opt("replication_factor", "7")), "status 2018")
	check(t, root.update(wire.ScopeTopic, 0, nil, "replication_factor", "message_expiry", "max_topic_size"), "")
	if _, stored := r.topicNamed("upgraded").Derived.Get(OptReplicationFactor); stored || factor() != 6 {
		t.Errorf("factor %d after the reset", factor())
	}
	r.checkReplay()

	// A restore keeps an explicit factor, and computes a new placement.
	backup, err := ReadBackup(r.m.Catalog().Backup())
	if err != nil || backup.NodeTable().Seeded() {
		t.Fatalf("the backup has a node table, or %v", err)
	}
	small, _ := newRig(t, Config{Nodes: []uint8{7, 8}})
	small.seed()
	for topic := range backup.Topics() {
		check(t, small.server(OpRestoreTopic, &RestoreTopic{Stream: *backup.StreamByID(0), Topic: topic}), "")
	}
	for topic, p := range small.m.Catalog().Partitions() {
		if (len(p.Members) == 1) != (topic.Name == "single") || p.Members[0] < 7 {
			t.Errorf("%s: members %v", topic.Name, p.Members)
		}
	}
	small.checkReplay()
}

func TestDefaultFactorFollowsTheNodes(t *testing.T) {
	for configured, want := range map[uint8][]int{0: {1, 2, 3, 3}, 2: {1, 2, 2, 2}, AllNodes: {1, 2, 3, 4}} {
		r, root := elasticRig(t, 1, Config{DefaultFactor: configured})
		root.topic("standalone", 1)
		r.seed()
		root.topic("seeded", 1)
		for i, factor := range want {
			for topic := range r.m.Catalog().Topics() {
				view := OptionView{Topics: r.m.Catalog()}.Of(wire.ID(0), topic.ID)
				if view.Replicas != factor || r.m.Replicas() != factor {
					t.Errorf("default %d, %d nodes: %s has factor %d, a new topic %d", configured, i+1, topic.Name, view.Replicas, r.m.Replicas())
				}
			}
			r.join(fmt.Sprint("added", i))
		}
	}
}
