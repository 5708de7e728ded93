package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// An elastic run has a node table. Its nodes run the controller, and start, move and delete replicas as store.Diff says. This file is
// what the server does around those, for the scripts of elastic_traps_test.go.

const (
	// elasticLimit is when a script must have ended, and the controller have nothing left to do.
	elasticLimit = 20*time.Second + 4*recovery
	// elasticNodes is the number of node IDs in use. A node that is not a member is absent.
	elasticNodes = 5
	// offerDeadline is so short that throttled copies outlast it.
	offerDeadline = 2 * time.Second
	dutyInterval  = 100 * time.Millisecond
)

// elastic is the state of a cluster whose replicas move.
type elastic struct {
	c        *cluster
	founders []uint64
	catalog  *metadata.Catalog // the newest that any node has had
	rate     int               // bytes per second that a node may download; 0 = unlimited
	failedAt time.Duration
}

// tenancy is what a node has only in an elastic run.
type tenancy struct {
	absent    bool // it is not a member
	deleted   []store.Incarnation
	table     *metadata.Catalog // whose node table it has cached
	current   bool              // see store.Inventory.Current
	readIndex uint64            // from the metadata leader, 0 = none yet
	announced bool              // its start is recorded
	proposing bool
	paidAt    time.Duration // when its downloads are within the rate again
}

func newElastic(w *world, founders int) *elastic {
	c := &cluster{w: w, pipes: map[[2]uint64]*pipe{}, ledgers: map[replica.GroupID]*ledger{}, segment: 4 << 10 << w.rng.IntN(3)}
	c.offerDeadline = offerDeadline
	c.abandoned = w.between(2*clocksDiffer, 3*clocksDiffer)
	c.addNodes(elasticNodes)
	c.elastic = &elastic{c: c, founders: c.ids()[:founders], catalog: metadata.New(metadata.Config{}).Catalog()}
	for _, n := range c.nodes {
		n.absent, n.table = n.id > uint64(founders), c.elastic.catalog
	}
	return c.elastic
}

func (e *elastic) start() {
	for _, n := range e.c.nodes {
		n.start()
	}
	e.c.bootstrap()
}

// founders returns the nodes that the cluster began with.
func (c *cluster) founders() []uint64 {
	if c.elastic == nil {
		return c.ids()
	}
	return c.elastic.founders
}

// present returns the nodes that are members.
func (c *cluster) present() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.absent })
}

// placement returns what the newest catalog says of a group.
func (e *elastic) placement(id replica.GroupID) metadata.Partition {
	for mp := range e.catalog.Replicated() {
		if mp.Group() == id {
			return mp
		}
	}
	if id == replica.MetadataGroup {
		return e.catalog.NodeTable().Metadata
	}
	return metadata.Partition{}
}

// holders returns the nodes that must have a replica of a group.
func (c *cluster) holders(id replica.GroupID) []*node {
	if c.elastic == nil || id == replica.MetadataGroup {
		return c.present()
	}
	mp := c.elastic.placement(id)
	return slices.DeleteFunc(c.present(), func(n *node) bool { return !mp.Holds(n.replicaID()) })
}

func (n *node) replicaID() uint8 { return uint8(n.id - 1) }

// observe takes a catalog that a node has applied. The first node to apply a removal makes it happen.
func (e *elastic) observe(by *node, cat *metadata.Catalog) {
	if cat.NodeTable().Index > by.table.NodeTable().Index {
		by.table = cat
	}
	if cat.Index() <= e.catalog.Index() {
		return
	}
	before, table := e.catalog, cat.NodeTable()
	e.catalog = cat
	e.traceMoves(before)
	for _, n := range e.c.nodes {
		if before.NodeTable().Node(n.replicaID()) != nil && table.Node(n.replicaID()) == nil {
			e.c.w.after(0, n.leave)
			for _, m := range by.meta.Members() {
				if m.Node == n.replicaID() {
					e.c.w.fail("a consumer of the removed %v is still a member of its group", n)
				}
			}
		}
	}
}

func (e *elastic) traceMoves(before *metadata.Catalog) {
	trace := func(ref metadata.GroupRef, mp metadata.Partition) {
		switch old, _ := before.Lookup(ref); {
		case mp.Moving() && mp.Epoch() != old.Epoch():
			e.c.w.say("catalog", "epoch %d moves group %s from replica IDs %v to %v", mp.Epoch(), ref.Group(), mp.Members, mp.Target())
		case old.Moving() && !mp.Moving():
			e.c.w.say("catalog", "the move of group %s in epoch %d is finished", ref.Group(), mp.Epoch())
		}
	}
	trace(metadata.MetadataRef, e.catalog.NodeTable().Metadata)
	for ref, mp := range e.catalog.Assignments() {
		trace(ref, mp)
	}
}

// leave ends a node that was removed.
func (n *node) leave() {
	n.died("since it was removed")
	n.absent, n.lost = true, false
}

// metadataConfig completes the configuration of the node's metadata replica from its cached node table.
func (n *node) metadataConfig(cfg replica.GroupConfig) replica.GroupConfig {
	if e := n.c.elastic; e != nil {
		if n.replaced {
			n.table = e.catalog // from the handshake
		}
		cfg.Assignment = store.AssignmentOf(n.table, n.table.NodeTable().Metadata)
	}
	return cfg
}

// runDuties does what the server does in the background.
func (n *node) runDuties() {
	n.later(n.w.between(dutyInterval/2, dutyInterval), n.runDuties)
	if n.paused {
		return
	}
	cat := n.meta.Catalog()
	if n.syncMetadata(); !n.current || n.proposing || !cat.Bootstrapped() {
		return
	}
	var finished metadata.FinishMoves
	report := func(ref metadata.GroupRef, g *replica.Group) {
		if m, ok := store.FinishedMove(cat, ref, g); ok {
			finished.Moves = append(finished.Moves, m)
		}
	}
	report(metadata.MetadataRef, n.metaRaft)
	for _, id := range sortedKeys(n.parts) {
		if g := n.group(id); g != nil {
			report(n.parts[id].incarnation.GroupRef, g)
		}
	}
	switch {
	case !n.announced:
		id := n.host.Identity()
		start := metadata.NodeStart{Replica: n.replicaID(), Directory: wire.GetU128(id.Directory[:]), Counter: id.Starts}
		n.propose(controller.Command{Operation: metadata.OpNodeStarted, Body: start.Append(nil)}, func() { n.announced = true })
	case len(finished.Moves) > 0:
		n.propose(controller.Command{Operation: metadata.OpFinishMoves, Body: finished.Append(nil)}, func() {})
	case n.metaRaft.Status().Ready:
		if commands := n.control(cat); len(commands) > 0 {
			n.propose(commands[n.w.rng.IntN(len(commands))], func() {})
		}
	}
}

// syncMetadata gets a read index from the metadata leader, and releases the starts of replicas once that is applied.
func (n *node) syncMetadata() {
	if leader := n.metaRaft.Status().Leader; n.readIndex == 0 && leader != 0 {
		g := n.c.nodes[leader-1].group(replica.MetadataGroup)
		if p := n.c.pipes[[2]uint64{n.id, leader}]; g != nil && (p == nil || p.open && !p.cut) && g.VerifyLeader(doNotWait) == nil {
			n.readIndex = g.Status().Commit
		}
	}
	if !n.current && n.readIndex != 0 && n.metaRaft.Status().Applied >= n.readIndex {
		n.current = true
		n.compare()
	}
}

// control returns the commands of the metadata leader: the node table, then the controller's.
func (n *node) control(cat *metadata.Catalog) []controller.Command {
	e := n.c.elastic
	if !cat.NodeTable().Seeded() {
		var seed metadata.SeedNodes
		for id := range uint8(len(e.founders)) {
			seed.Nodes = append(seed.Nodes, metadata.Node{ID: id, Name: fmt.Sprintf("node%d", id+1)})
		}
		return []controller.Command{{Operation: metadata.OpSeedNodes, Body: seed.Append(nil)}}
	}
	return controller.Decide(cat, n.view(), controller.Policy{})
}

// view is the controller's view from this node.
func (n *node) view() controller.View {
	e, view := n.c.elastic, controller.View{Nodes: map[uint8]controller.NodeStatus{}}
	for _, member := range n.meta.Catalog().NodeTable().Nodes {
		alive := n.host.Alive(uint64(member.ID) + 1)
		view.Nodes[member.ID] = controller.NodeStatus{Alive: alive}
		if !alive && !member.Dead {
			e.failedAt = n.w.now
		}
	}
	view.RecentFailure = n.w.now-e.failedAt < time.Second
	return view
}

// propose sends a server operation to the metadata leader. A node has one in flight at a time.
func (n *node) propose(command controller.Command, committed func()) {
	leader := n.metaRaft.Status().Leader
	if leader == 0 {
		return
	}
	k, run := n.c.dial(n.c.nodes[leader-1], wire.U128{}), n.run
	if k == nil {
		return
	}
	n.proposing = true
	k.commit(func(*conn) *metadata.Command {
		return &metadata.Command{Operation: command.Operation, Body: command.Body}
	}, func(a answer) {
		if k.lose(); n.run != run {
			return
		}
		if n.proposing = false; !a.lost && a.code == 0 {
			committed()
		}
	})
}

// assign passes the catalog's assignment of a group to its running replica.
func (n *node) assign(cat *metadata.Catalog, ref metadata.GroupRef) {
	if mp, exists := cat.Lookup(ref); exists && n.group(ref.Group()) != nil {
		if err := n.group(ref.Group()).Mover().Assign(store.AssignmentOf(cat, mp)); err != nil {
			n.w.fail("%v: %v", n, err)
		}
	}
}

// throttle stands in for the rate limit, which sleeps: it returns how many bytes a new download of the node may take before its connection
// breaks. The download resumes later.
func (n *node) throttle() (bytes int, limited bool) {
	e := n.c.elastic
	if e == nil || e.rate == 0 || n.c.calm {
		return 0, false
	}
	if n.w.now < n.paidAt {
		return 0, true
	}
	bytes = 3 * int(n.c.segment)
	n.paidAt = n.w.now + time.Duration(bytes)*time.Second/time.Duration(e.rate)
	return bytes, true
}
