package sim

import (
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// stage is a scripted elastic run: three nodes, and a producer that writes to one partition with a single replica.
type stage struct {
	script
	*elastic
	topic *topic
}

func perform(t *testing.T, steps func(s *stage), options ...wire.Option) {
	t.Helper()
	seed := chooseSeeds(t, []uint64{1})[0]
	cryptotest.SetGlobalRandom(t, seed)
	w := newWorld(seed)
	s := &stage{script{w}, newElastic(w, 3), &topic{name: "t"}}
	s.c.segment = 4 << 10
	r := s.c.result(seed, func() {
		s.start()
		s.until("the node table", func() bool { return s.catalog.NodeTable().Seeded() })
		a := &admin{stream: "s", topics: []*topic{s.topic}, stopped: true}
		a.session = session{caller: s.c.caller(wire.U128{Hi: 1 << 41}), user: metadata.RootUser}
		s.c.admins = []*admin{a}
		create := &wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1}
		create.Options = wire.Options(options).Set(metadata.OptReplicationFactor, wire.Uint32Value(1))
		group := &wire.CreateConsumerGroup{Stream: wire.Name("s"), Topic: wire.Name("t"), Name: groupName}
		a.login(func() {
			a.do(&wire.CreateStream{Name: "s"}, func(answer) {
				a.do(create, func(answer) { a.do(group, func(r answer) { a.changed(s.topic, 1, r) }) })
			})
		})
		s.until("the topic", func() bool { return a.idle })
		s.c.addProducer()
		s.pass(time.Second)
		steps(s)
		s.c.settle()
	})
	if r.Failure != "" {
		t.Fatalf("%s\n%s", r.Failure, strings.Join(r.Trace[max(0, len(r.Trace)-lastLines):], "\n"))
	}
}

func (s *stage) partition() (metadata.GroupRef, metadata.Partition) {
	t := s.catalog.StreamByID(s.topic.stream).TopicByID(s.topic.id)
	return t.Ref(t.Partitions[0]), t.Partitions[0]
}

func (s *stage) group() replica.GroupID { return s.topic.groups[0] }

// ends returns the node that has the partition, and another one.
func (s *stage) ends() (home, other *node) {
	_, mp := s.partition()
	return s.c.nodes[mp.Members[0]], s.c.nodes[(mp.Members[0]+1)%3]
}

// commit proposes commands together, and waits for their outcomes.
func (s *stage) commit(commands ...controller.Command) {
	s.until("a metadata leader", func() bool { return s.c.leader(replica.MetadataGroup) != nil })
	n, done := s.c.leader(replica.MetadataGroup), 0
	for _, c := range commands {
		cmd := &metadata.Command{Operation: c.Operation, Body: c.Body, Now: n.clock.Now(), Done: func(metadata.Result) { done++ }}
		s.expect(n.metaRaft.TrySubmit(cmd) == nil, "the metadata leader is busy")
	}
	n.stir()
	s.until("the commands", func() bool { return done == len(commands) })
}

func (s *stage) retarget(to *node, discard bool) controller.Command {
	ref, mp := s.partition()
	target := metadata.Target{Group: ref, Epoch: mp.Epoch(), Voters: []uint8{to.replicaID()}, Preferred: to.replicaID(), Discard: discard}
	return controller.Command{Operation: metadata.OpSetTargets, Body: (&metadata.SetTargets{Targets: []metadata.Target{target}}).Append(nil)}
}

func (s *stage) moveTo(to *node) {
	s.commit(s.retarget(to, false))
	s.until("the end of the move", func() bool { return s.unsettled() == "" })
}

// After the move both ends restart from a metadata checkpoint that predates it. Then the partition moves back.
func TestElasticIgnoresStaleCatalog(t *testing.T) {
	perform(t, func(s *stage) {
		source, destination := s.ends()
		for _, n := range []*node{source, destination} {
			run := n.run
			n.stop(n.start) // which writes a checkpoint
			s.until("a restart", func() bool { return n.run > run && n.current && n.announced })
		}
		before := s.catalog.Index()
		s.moveTo(destination)
		for _, n := range []*node{source, destination} {
			n.died("at once")
			n.isolate(true)
			n.start()
			s.expect(n.meta.Catalog().Index() <= before && n.meta.Catalog().PartitionCount() == 1, "the checkpoint is not from before the move")
		}
		s.pass(2 * time.Second)
		s.expect(slices.Contains(destination.host.RecordedGroups(), s.group()), "the destination has forgotten its vote")
		source.isolate(false)
		destination.isolate(false)
		s.moveTo(source)
	})
}

// The report of a finished move commits just after its cancellation, when only the destination has the newest messages.
func TestElasticCancellationBeatsFinish(t *testing.T) {
	perform(t, func(s *stage) {
		source, destination := s.ends()
		s.until("the last proposal", func() bool { return !destination.proposing })
		destination.proposing = true // which holds back its report
		s.commit(s.retarget(destination, false))
		ref, mp := s.partition()
		s.until("the target", func() bool {
			g := destination.group(s.group())
			return g != nil && g.Mover().Members().Reached(mp.Epoch())
		})
		s.pass(time.Second)
		finish := metadata.FinishMoves{Moves: []metadata.FinishedMove{{Group: ref, Epoch: mp.Epoch()}}}
		s.commit(s.retarget(source, false), controller.Command{Operation: metadata.OpFinishMoves, Body: finish.Append(nil)})
		destination.proposing = false
	})
}

func (s *stage) drain(n *node) controller.Command {
	return controller.Command{Operation: metadata.OpDrainNode, Body: (&metadata.DrainNode{ID: n.replicaID()}).Append(nil)}
}

func TestElasticRemovesOnlyDrainedNode(t *testing.T) {
	perform(t, func(s *stage) {
		home, _ := s.ends()
		remove := metadata.RemoveNode{ID: home.replicaID()}
		s.commit(s.drain(home), controller.Command{Operation: metadata.OpRemoveNode, Body: remove.Append(nil)})
		s.until("the removal", func() bool { return home.absent })
	})
}

// The sessions of the members belong to the metadata leader, through which they have logged in. elastic.observe checks them.
func TestElasticEndsMembersOfRemovedNode(t *testing.T) {
	perform(t, func(s *stage) {
		for range 6 {
			s.c.addMember()
		}
		n := s.c.leader(replica.MetadataGroup)
		s.until("the members", func() bool { return len(n.meta.Members()) == 6 })
		for _, m := range s.c.members {
			m.stopped = true
		}
		s.commit(s.drain(n))
		s.until("the removal", func() bool { return n.absent })
	})
}

func TestElasticFailsLostPartitionUntilDiscarded(t *testing.T) {
	perform(t, func(s *stage) {
		home, _ := s.ends()
		home.died("and loses its directory")
		home.replaceDirectory(vfs.NewMem(home.id))
		home.start()
		s.pass(8 * time.Second)
		s.expect(home.group(s.group()) == nil && s.traced(replica.ErrReplicaLost.Error()) > 1, "the partition has restarted empty")

		s.c.ledger(s.group()).deleted = true
		s.commit(s.retarget(home, true))
		_, mp := s.partition()
		s.topic.groups[0] = mp.Group()
		s.until("a write to the new partition", func() bool { return s.c.ledger(s.group()).now().acked > 0 })
	})
}

// Retention deletes segments all the time, and the copy takes several times as long as an offer lasts.
func TestElasticCopyOutlastsRetention(t *testing.T) {
	perform(t, func(s *stage) {
		_, destination := s.ends()
		l := s.c.ledger(s.group())
		s.c.producers[0].pause = 30 * time.Millisecond
		s.until("retention", func() bool { return l.now().trimmed > 0 })
		s.rate = 72 << 10
		began, trimmed := s.w.now, l.now().trimmed
		s.moveTo(destination)
		s.expect(s.w.now-began > 2*offerDeadline && l.now().trimmed > trimmed, "the copy was too fast")
	}, wire.Option{Key: wire.OptSegmentSize, Value: wire.Uint64Value(wire.MinSegmentSize)},
		wire.Option{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(64 * wire.MinSegmentSize)})
}

func TestElasticMoveLeavesDiskSpace(t *testing.T) {
	perform(t, func(s *stage) {
		source, destination := s.ends()
		s.until("a long log", func() bool { return source.group(s.group()).Log().Extent().Bytes > 64<<10 })
		destination.disk.mem.SetCapacity(destination.disk.mem.Used() + destination.host.Metrics().Reserve + 48<<10)
		s.commit(s.retarget(destination, false))
		s.pass(3 * time.Second)
		s.expect(s.traced("the copy needs") > 0 && !destination.host.Metrics().DiskFull, "the move has filled the disk")
		destination.disk.free()
	})
}
