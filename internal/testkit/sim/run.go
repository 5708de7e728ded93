package sim

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// cluster is everything of a run.
type cluster struct {
	w             *world
	nodes         []*node
	links         []*pipe // in a fixed order
	pipes         map[[2]uint64]*pipe
	conns         []*conn
	ledgers       map[replica.GroupID]*ledger
	powerFailures int           // on any node
	segment       int64         // size of the segments
	moves         *moves        // not nil = the nodes run the workload of membership changes, without a broker
	elastic       *elastic      // not nil = nodes leave, and replicas move
	offerDeadline time.Duration // replica.Config.TransferDeadline
	// persisted is a run in which every topic is: then all machines may lose their power.
	persisted bool
	abandoned time.Duration // how long a consumer that is not heard of keeps messages

	senders   func(*Port) Sender // of every second producer; nil = the simulation's own
	producers []*producer
	consumers []*consumer
	members   []*member
	admins    []*admin
	leases    *leases // nil in most runs
	acks      int     // requests whose outcome a client knows
	faults    int
	cures     []func()      // each ends a fault
	calm      bool          // nothing goes wrong any more
	rest      time.Duration // clients do nothing before
	quiet     time.Duration // nothing else goes wrong before
	barred    time.Duration // when the producers lost the permission to send; 0 = they have it
}

// Result is what came of a run.
type Result struct {
	Seed     uint64
	Failure  string   // empty = everything held
	Trace    []string // what happened, line by line
	Sum      uint64   // over everything that happened, the messages between the nodes too
	Acks     int      // requests that a client has the outcome of
	Faults   int
	Nodes    int
	Duration time.Duration // simulated
}

// String is the result in a line.
func (r *Result) String() string {
	return fmt.Sprintf("seed %d: %d nodes, %v, %d requests, %d faults, sum %016x", r.Seed, r.Nodes, r.Duration.Round(time.Second), r.Acks,
		r.Faults, r.Sum)
}

const (
	// trouble is for how long things go wrong at least. It goes on until there were enough faults and answered requests.
	trouble  = 60 * time.Second
	troubles = 5
	requests = 5000
	// endless is when it fails instead: something keeps the clients from their work.
	endless = 10 * trouble
	// recovery is how long a cluster may take, once nothing goes wrong any more, until everything is answered.
	recovery = 30 * time.Second
)

// Run simulates a cluster. With detail the trace has every request. senders makes those of every second producer, nil = the simulation's
// own. Raft's randomness has to be seeded by the caller, see the package's documentation.
func Run(seed uint64, detail bool, senders func(*Port) Sender) *Result {
	w := newWorld(seed)
	w.detail = detail
	c := newCluster(w)
	c.senders = senders
	if senders == nil && hasIdempotentProducers(seed) {
		c.senders = newSequencer
	}
	c.run(seed%leaseEvery == 0)
	return &Result{
		Seed: seed, Failure: w.failure, Trace: w.lines, Sum: w.sum, Acks: c.acks, Faults: c.faults, Nodes: len(c.nodes), Duration: w.now,
	}
}

func (c *cluster) run(leased bool) {
	w := c.w
	defer func() {
		if p := recover(); p != nil {
			w.fail("panic: %v", p)
			w.lines = append(w.lines, string(debug.Stack()))
		}
	}()
	for _, n := range c.nodes {
		n.start()
	}
	c.bootstrap()
	for range 1 + w.rng.IntN(2) {
		c.addAdmin()
	}
	for range 5 {
		c.addProducer()
	}
	for range 4 {
		c.addConsumer()
	}
	for range 4 {
		c.addMember()
	}
	if leased {
		c.addLeases()
	}
	c.trouble()
	if w.journaled {
		c.troubleJournals()
	}
	c.watch()
	w.run(trouble)
	for w.failure == "" && (c.faults < troubles || c.acks < requests) {
		if w.now >= endless {
			w.fail("after %v there were only %d faults and %d answered requests", endless, c.faults, c.acks)
		}
		w.run(w.now + time.Second)
	}
	c.settle()
}

func newCluster(w *world) *cluster {
	c := &cluster{w: w, pipes: map[[2]uint64]*pipe{}, ledgers: map[replica.GroupID]*ledger{}, segment: 4 << 10 << w.rng.IntN(5),
		persisted: w.chance(4) != w.journaled}
	c.abandoned = w.between(2*clocksDiffer, 6*clocksDiffer)
	c.addNodes([...]int{3, 3, 3, 3, 3, 4, 5, 5}[w.rng.IntN(8)])
	return c
}

// addNodes creates the nodes and the links between them.
func (c *cluster) addNodes(size int) {
	w := c.w
	for id := uint64(1); id <= uint64(size); id++ {
		n := &node{w: w, c: c, id: id, slow: time.Millisecond, known: map[replica.GroupID]known{}}
		n.disk = &disk{w: w, mem: vfs.NewMem(id), beside: n.beside}
		n.draw()
		c.nodes = append(c.nodes, n)
	}
	for _, from := range c.nodes {
		for _, to := range c.nodes {
			if from != to {
				p := &pipe{from: from, to: to}
				c.pipes[[2]uint64{from.id, to.id}] = p
				c.links = append(c.links, p)
				w.after(w.between(0, redialEvery), p.dial)
			}
		}
	}
}

// draw chooses other settings.
func (n *node) draw() {
	rng := n.w.rng
	n.settings = settings{shards: 1 + rng.IntN(3), offsetKeys: 2 + rng.IntN(6), checkpoint: 8 << 10 << rng.IntN(5),
		room: 2 << 10 << rng.IntN(8), files: 4 << rng.IntN(8)}
}

// bootstrap has the first leader of the metadata raise the cluster version and make the root user.
func (c *cluster) bootstrap() {
	for _, n := range c.nodes {
		if !n.up() || n.paused || !n.metaRaft.Status().Ready {
			continue
		}
		if n.meta.Catalog().Bootstrapped() {
			return
		}
		root := metadata.Bootstrap{Username: "root", PasswordHash: rootHash, TicketKey: credential.TicketKey{1}}
		cmd := &metadata.Command{Operation: metadata.OpBootstrap, Body: root.Append(nil), Node: uint8(n.id - 1), Now: n.clock.Now()}
		if n.meta.Catalog().Version() < metadata.Oldest {
			cmd.Operation = metadata.OpRaiseVersion
			cmd.Body = (&metadata.RaiseVersion{Version: metadata.Oldest}).Append(nil)
		}
		_ = n.metaRaft.TrySubmit(cmd)
		n.stir()
	}
	c.w.after(50*time.Millisecond, c.bootstrap)
}

const rootHash = "$argon2id$v=19$m=19456,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc"

func (c *cluster) ids() []uint64 {
	ids := make([]uint64, len(c.nodes))
	for i, n := range c.nodes {
		ids[i] = n.id
	}
	return ids
}

// other is any node but one.
func (c *cluster) other(n *node) *node {
	return c.nodes[(int(n.id)+c.w.rng.IntN(len(c.nodes)-1))%len(c.nodes)]
}

// partitions returns those whose deletion has not been requested.
func (c *cluster) partitions() []replica.GroupID {
	var ids []replica.GroupID
	for _, a := range c.admins {
		for _, t := range a.topics {
			ids = append(ids, t.groups...)
		}
	}
	return ids
}

// groups are these and the metadata's.
func (c *cluster) groups() []replica.GroupID {
	return append(c.partitions(), replica.MetadataGroup)
}

func (c *cluster) ledger(id replica.GroupID) *ledger {
	l := c.ledgers[id]
	if l == nil {
		l = &ledger{c: c, w: c.w, led: c.w.now, id: id, states: map[uint64]uint64{}, eras: []*era{{}}, last: map[uint32]uint64{}}
		c.ledgers[id] = l
	}
	return l
}
