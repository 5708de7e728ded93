package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/wire"
)

// rig is a metadata machine whose groups finish their moves on demand. Node i is named "n<i>".
type rig struct {
	t      *testing.T
	m      *metadata.Machine
	view   View
	policy Policy
}

func newRig(t *testing.T, nodes uint8) *rig {
	r := &rig{t: t, view: View{Nodes: map[uint8]NodeStatus{}}, policy: Policy{Balance: true}}
	var cfg metadata.Config
	for id := range nodes {
		cfg.Nodes, r.view.Nodes[id] = append(cfg.Nodes, id), NodeStatus{Alive: true}
	}
	r.m = metadata.New(cfg)
	_ = r.m.Lead(1, true)
	r.must(Command{metadata.OpRaiseVersion, (&metadata.RaiseVersion{Version: metadata.Oldest}).Append(nil)}, nil)
	r.must(Command{metadata.OpBootstrap, (&metadata.Bootstrap{Username: "iggy"}).Append(nil)}, nil)
	return r
}

func (r *rig) cat() *metadata.Catalog { return r.m.Catalog() }

func (r *rig) must(c Command, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
	cmd := &metadata.Command{Operation: c.Operation, Body: c.Body, Done: func(res metadata.Result) { err = res.Err }}
	if data := r.m.Admit(cmd); data != nil {
		err = errors.Join(r.m.Apply(record.Entry{Index: r.m.Applied() + 1, Data: data}, []replica.Request{cmd}), err)
	}
	if err != nil {
		r.t.Fatalf("operation %d: %v", c.Operation, err)
	}
}

func (r *rig) seed() *rig {
	var seed metadata.SeedNodes
	for id := range r.view.Nodes {
		seed.Nodes = append(seed.Nodes, metadata.Node{ID: id, Name: fmt.Sprint("n", id)})
	}
	r.must(Command{metadata.OpSeedNodes, seed.Append(nil)}, nil)
	return r
}

func (r *rig) join(nodes int) {
	for range nodes {
		id := uint8(len(r.cat().NodeTable().Nodes))
		add := metadata.AddNode{Directory: wire.U128{Lo: r.m.Applied()}, Name: fmt.Sprint("n", id)}
		r.must(Command{metadata.OpAddNode, add.Append(nil)}, nil)
		r.must(Command{metadata.OpNodeStarted, (&metadata.NodeStart{Replica: id, Directory: add.Directory}).Append(nil)}, nil)
		r.view.Nodes[id] = NodeStatus{Alive: true}
	}
}

// topic creates a topic, with the default factor if factor is 0, and returns its first partition.
func (r *rig) topic(name string, partitions, factor uint32) metadata.GroupRef {
	create := metadata.CreateKafkaTopic{Actor: metadata.Actor{CreatedAt: 1}, Topic: metadata.KafkaTopic{Name: name}, Partitions: partitions}
	if factor != 0 {
		create.Options = wire.Options{{Key: metadata.OptReplicationFactor, Value: wire.Uint32Value(factor)}}
	}
	r.must(Command{metadata.OpCreateKafkaTopic, create.Append(nil)}, nil)
	t := r.cat().KafkaTopic(name)
	return t.Ref(t.Partitions[0])
}

func (r *rig) group(ref metadata.GroupRef) metadata.Partition {
	p, _ := r.cat().Lookup(ref)
	return p
}

func (r *rig) decide() bool {
	r.t.Helper()
	commands := Decide(r.cat(), r.view, r.policy)
	for _, c := range commands {
		r.must(c, nil)
	}
	return len(commands) > 0
}

// finish finishes the moves whose new voters are all up.
func (r *rig) finish() bool {
	var finish metadata.FinishMoves
	add := func(ref metadata.GroupRef, p metadata.Partition) bool {
		waits := func(id uint8) bool { return !r.view.Nodes[id].Alive && !slices.Contains(p.Members, id) }
		if p.Moving() && !slices.ContainsFunc(p.Target(), waits) {
			finish.Moves = append(finish.Moves, metadata.FinishedMove{Group: ref, Epoch: p.Epoch()})
		}
		return true
	}
	r.cat().Assignments()(add)
	add(metadata.MetadataRef, r.group(metadata.MetadataRef))
	r.must(Command{metadata.OpFinishMoves, finish.Append(nil)}, nil)
	return len(finish.Moves) > 0
}

func (r *rig) converge() {
	r.t.Helper()
	for range 1000 {
		if decided, finished := r.decide(), r.finish(); !decided && !finished {
			return
		}
	}
	r.t.Fatal("the controller does not come to rest")
}

// expect checks the number of replicas on each node, and of metadata voters.
func (r *rig) expect(voters int, replicas ...int) {
	r.t.Helper()
	table := r.cat().NodeTable()
	got := make([]int, len(table.Nodes))
	for p := range r.cat().Replicated() {
		for i, n := range table.Nodes {
			if p.Holds(n.ID) {
				got[i]++
			}
		}
	}
	if !slices.Equal(got, replicas) || len(table.Metadata.Members) != voters || len(table.Metadata.Holders()) != len(got) {
		r.t.Fatalf("replicas %v and metadata voters %v, want %v and %d", got, table.Metadata.Members, replicas, voters)
	}
}

func (r *rig) remove(name string, o RemoveOptions) (Command, error) {
	return RemoveNode(r.cat(), r.view, name, o)
}

func (r *rig) refused(want string) func(Command, error) {
	return func(_ Command, err error) {
		r.t.Helper()
		if refusal, ok := errors.AsType[*wire.Refusal](err); !ok || !strings.Contains(refusal.Reason, want) {
			r.t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestGrowAndShrink(t *testing.T) {
	r := newRig(t, 1)
	r.topic("t", 8, 0)
	r.must(Command{Operation: metadata.OpCreateCoordinators}, nil)
	r.seed().join(1)
	if n := underReplicated(r.cat(), r.view); n != 24 {
		t.Errorf("%d groups are under-replicated", n)
	}
	r.converge()
	r.expect(2, 24, 24)
	r.join(1)
	r.converge()
	r.expect(3, 24, 24, 24)
	r.join(3)
	r.policy.Balance = false
	r.converge()
	r.expect(3, 24, 24, 24, 0, 0, 0)
	r.policy = Policy{Balance: true, MetadataVoters: 5}
	r.converge()
	r.expect(5, 12, 12, 12, 12, 12, 12)
	for _, name := range []string{"n0", "n1", "n2"} {
		r.must(r.remove(name, RemoveOptions{}))
	}
	r.converge()
	r.expect(3, 24, 24, 24)
	r.must(r.remove("n3", RemoveOptions{}))
	r.must(r.remove("n4", RemoveOptions{}))
	r.refused("last active node")(r.remove("n5", RemoveOptions{}))
	r.converge()
	r.expect(1, 24)
}

func TestSecondJoinExtendsRunningMoves(t *testing.T) {
	r := newRig(t, 1).seed()
	r.topic("t", 8, 0)
	r.must(Command{Operation: metadata.OpCreateCoordinators}, nil)
	r.join(1)
	r.finish()
	r.decide()
	r.join(1)
	for r.decide(); r.finish(); r.decide() {
		for p := range r.cat().Replicated() {
			if len(p.Members) == 2 {
				t.Fatalf("group %v has two voters", p.Group())
			}
		}
	}
	r.expect(3, 24, 24, 24)
}

func TestUpgradeMovesNothing(t *testing.T) {
	for nodes := range uint8(7) {
		r := newRig(t, nodes+1)
		for i := range 4 {
			ref := r.topic(fmt.Sprint("t", i), 1, 0)
			r.must(Command{metadata.OpSetPreferred, (&metadata.SetPreferred{Topic: ref.Topic, Created: ref.Created}).Append(nil)}, nil)
		}
		r.must(Command{Operation: metadata.OpCreateCoordinators}, nil)
		if r.decide() || r.seed().decide() {
			t.Errorf("%d nodes: the controller acts", nodes+1)
		}
	}
}

func TestDrainTakesLeadershipThenReplicasThenTheVote(t *testing.T) {
	r := newRig(t, 3).seed()
	r.topic("t", 30, 0)
	r.join(1)
	r.must(r.remove("n0", RemoveOptions{}))
	r.decide()
	for p := range r.cat().Replicated() {
		if p.TargetPreferred() == 0 {
			t.Fatalf("partition %d still prefers the draining node", p.ID)
		}
	}
	for holdsAny(r.cat(), 0) {
		if !slices.Contains(r.group(metadata.MetadataRef).Target(), 0) {
			t.Fatal("the vote left before the replicas")
		}
		r.decide()
		r.finish()
	}
	r.decide()
	r.finish()
	r.must(UndoRemoveNode(r.cat(), "n0"))
	r.refused("is not being removed")(UndoRemoveNode(r.cat(), "n0"))
	r.converge()
	if !holdsAny(r.cat(), 0) {
		t.Error("the node got no replicas back")
	}
}

func TestRemovalsThatLoseDataAreRefused(t *testing.T) {
	r := newRig(t, 4)
	r.refused("all upgraded")(r.remove("n0", RemoveOptions{}))
	r.refused("on a standalone node")(DiscardPartition(r.cat(), View{}, metadata.GroupRef{}))
	r.seed().topic("t", 4, 0)
	r.topic("single", 4, 1)
	r.refused(`no node named "x"`)(r.remove("x", RemoveOptions{}))
	r.refused("is running")(r.remove("n0", RemoveOptions{Dead: true}))
	r.refused("only the partitions of a dead node")(r.remove("n0", RemoveOptions{Discard: true}))
	for id := range r.view.Nodes {
		r.view.Nodes[id] = NodeStatus{Alive: true, FreeBytes: 1 << 30}
	}
	r.view.Size = func(replica.GroupID) uint64 { return 1 << 30 }
	r.refused("need 4096 MiB, but the other nodes have 3072 MiB")(r.remove("n0", RemoveOptions{}))
	if got := DrainObstacle(r.cat(), r.view, 0); !strings.Contains(got, "free disk space") {
		t.Errorf("obstacle %q", got)
	}
	r.view.Size, r.view.Nodes[0] = nil, NodeStatus{}
	r.refused("is unreachable")(r.remove("n0", RemoveOptions{}))
	r.refused("has the only replica of partition")(r.remove("n0", RemoveOptions{Dead: true}))
	before := r.cat().KafkaTopic("single").Partitions
	r.must(r.remove("n0", RemoveOptions{Dead: true, Discard: true}))
	r.converge()
	for i, p := range r.cat().KafkaTopic("single").Partitions {
		if discarded := p.Group() != before[i].Group(); discarded != before[i].Holds(0) || p.Holds(0) {
			t.Errorf("%+v became %+v", before[i], p)
		}
	}
	if n := r.cat().NodeTable().Node(0); n != nil || underReplicated(r.cat(), r.view) != 0 {
		t.Errorf("node %+v is left, or a group is under-replicated", n)
	}

	pair := r.topic("pair", 3, 2)
	r.view.Nodes[r.group(pair).Members[0]] = NodeStatus{}
	name := fmt.Sprint("n", r.group(pair).Members[0])
	r.refused("no quorum for partition 0 of kafka/pair")(r.remove(name, RemoveOptions{Dead: true, Discard: true}))
	triple := r.topic("triple", 1, 3)
	r.refused("has a quorum")(DiscardPartition(r.cat(), r.view, triple))
	r.refused("kafka/triple has replication factor 3, but only 2 nodes")(r.remove(name, RemoveOptions{Dead: true}))
	r.must(DiscardPartition(r.cat(), r.view, pair))
	if _, found := r.cat().Lookup(pair); found {
		t.Error("the partition was not replaced")
	}
}

func TestPlannerSeesTheDestinationOfACanceledMove(t *testing.T) {
	r := newRig(t, 1).seed()
	ref := r.topic("a", 1, 1)
	r.join(1)
	r.must(StartMove(r.cat(), r.view, ref, "n0", "n1"))
	r.must(CancelMove(r.cat(), ref))
	g := placementGroup(r.cat().NodeTable(), r.group(ref), 1)
	if !slices.Equal(g.Destinations, []uint8{1}) {
		t.Errorf("the planner gets %+v", g)
	}
}

func TestManualMovesAreNotUndone(t *testing.T) {
	r := newRig(t, 1).seed()
	refs := []metadata.GroupRef{r.topic("a", 1, 1), r.topic("b", 1, 1)}
	r.join(1)
	r.refused("is not being moved")(CancelMove(r.cat(), refs[0]))
	r.refused("n1 has no replica")(StartMove(r.cat(), r.view, refs[0], "n1", "n0"))
	r.refused("n0 already has a replica")(StartMove(r.cat(), r.view, refs[0], "n0", "n0"))
	for range refs { // the balancer tries each once
		r.decide()
		r.must(CancelMove(r.cat(), refs[slices.IndexFunc(refs, func(ref metadata.GroupRef) bool { return r.group(ref).Moving() })]))
		r.finish()
	}
	r.converge()
	r.expect(2, 2, 0)
	for _, ref := range refs {
		r.must(StartMove(r.cat(), r.view, ref, "n0", "n1"))
	}
	r.refused("already being moved")(StartMove(r.cat(), r.view, refs[0], "n0", "n1"))
	r.converge()
	r.expect(2, 0, 2)

	r.must(r.remove("n1", RemoveOptions{}))
	r.decide()
	r.refused("undo the removal")(CancelMove(r.cat(), refs[0]))
	r.converge()
	r.expect(1, 2)
}

func TestLoop(t *testing.T) {
	r := newRig(t, 3).seed()
	ref := r.topic("t", 1, 0)
	r.topic("u", 1, 0)
	var log bytes.Buffer
	leads, measured, proposed, free := false, 0, 0, uint64(1)
	l := NewLoop(Config{
		Policy: r.policy, Catalog: r.cat, Leads: func() bool { return leads }, Status: r.status,
		FreeBytes: func(context.Context) map[uint8]uint64 { return map[uint8]uint64{3: free, 4: free} },
		Sizes:     func(context.Context) map[replica.GroupID]uint64 { measured++; return nil },
		Propose:   func(_ context.Context, c Command) error { proposed++; r.must(c, nil); return nil },
		Logger:    slog.New(slog.NewTextHandler(&log, nil)),

		PrepareRemoval: func(_ context.Context, id uint8) { log.WriteString("prepared " + r.cat().NodeTable().Node(id).Name) },
	})
	now := time.Unix(1e9, 0)
	run := func(d time.Duration) {
		for end := now.Add(d); now.Before(end); now = now.Add(time.Second) {
			l.reconcile(t.Context(), now)
		}
	}
	run(time.Minute)
	leads = true
	run(time.Minute)
	if allocs := testalloc.PerRun(t, 10, func() { l.reconcile(t.Context(), now) }); allocs != 0 || measured+proposed != 0 {
		t.Errorf("an idle loop allocates %v times, measures %d times and proposes %d times", allocs, measured, proposed)
	}

	r.join(2)
	r.finish()
	r.must(r.remove("n0", RemoveOptions{}))
	if run(time.Minute); r.group(ref).Moving() {
		t.Fatal("a replica moves to a full disk")
	}
	free = 1 << 40
	if run(busyUsageAge + time.Second); !r.group(ref).Moving() {
		t.Fatal("the move does not start when there is disk space")
	}
	destination := r.group(ref).Target()[2]
	r.view.Nodes[destination] = NodeStatus{}
	if run(failurePause / 2); r.group(ref).Target()[2] != destination {
		t.Fatal("the destination gets no time to restart")
	}
	if run(failurePause); r.group(ref).Target()[2] == destination {
		t.Fatal("the move waits for a lost destination")
	}
	for range 5 {
		r.finish()
		run(time.Second)
	}
	for _, want := range []string{`"move started" group="partition 0 of kafka/t"`, `"move finished"`, "prepared n0",
		`"node removed" node=n0`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %s in the log:\n%s", want, &log)
		}
	}
}

func TestDiscardOfLiveReplicaNeedsItsConfirmation(t *testing.T) {
	r := newRig(t, 3).seed()
	single := r.topic("single", 1, 1)
	r.refused("has a quorum")(DiscardPartition(r.cat(), r.view, single))
	r.view.Lost = func(metadata.GroupRef) bool { return true }
	r.must(DiscardPartition(r.cat(), r.view, single))
}

func TestDeadNodeOfTwoMustBeReplaced(t *testing.T) {
	r := newRig(t, 1).seed()
	r.join(1)
	r.converge()
	r.view.Nodes[0] = NodeStatus{}
	r.refused("no quorum for the metadata group: start a node named n0")(r.remove("n0", RemoveOptions{Dead: true}))
}

// underReplicated counts the partitions and coordinators that have fewer live voters than their replication factor.
func underReplicated(cat *metadata.Catalog, view View) int {
	n := 0
	for g := range groups(cat) {
		if countNodes(g.Members, view.alive) < g.factor {
			n++
		}
	}
	return n
}

func (r *rig) status(id uint8) NodeStatus { return NodeStatus{Alive: r.view.alive(id)} }
