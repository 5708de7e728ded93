package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

// rig is a number of nodes in this process, joined by the real peer links: over loopback on the real clock, and over a simulated network in
// virtual time.
type rig struct {
	t     testing.TB
	sim   *simnet.Network // nil = loopback
	ports int             // that were assigned in sim
	nodes []*node
	links map[[2]uint64]*faults // by dialler and dialled
	tune  func(*replica.Config)
	// machine wraps the list that every group has; nil = as it is.
	machine func(*replica.ListMachine) replica.Machine
}

// node is one of them.
type node struct {
	rig     *rig
	id      uint64
	address string
	fs      vfs.FS
	dir     string
	relay   *relay
	h       *replica.Host
	groups  map[replica.GroupID]*member
	known   []replica.GroupConfig
}

// member is a replica of a group.
type member struct {
	*replica.Group
	m *replica.ListMachine

	killed atomic.Bool // its host runs on for a moment, but what it acknowledges then may be missing from the disk that is left
}

// relay is the transport of a node, which exists before the transport does.
type relay struct {
	t atomic.Pointer[transport.Transport]
	h atomic.Pointer[replica.Host]
}

func (r *relay) Send(to uint64, ms []replica.Message) {
	if t := r.t.Load(); t != nil {
		t.Send(to, ms)
	}
}

func (r *relay) Control(to uint64, kind uint8, shard uint16, body []byte) bool {
	t := r.t.Load()
	return t != nil && t.Control(to, kind, shard, body)
}

func (r *relay) Messages(from uint64, ms []replica.Message) { r.h.Load().Step(from, ms) }

func (r *relay) Call(uint64, []byte, func(transport.Answer)) {}

func (r *relay) Bulk(ctx context.Context, from uint64, conn net.Conn) {
	r.h.Load().ServeBulk(ctx, from, conn)
}

func (r *relay) DialBulk(ctx context.Context, to uint64) (net.Conn, error) {
	if t := r.t.Load(); t != nil {
		return t.DialBulk(ctx, to)
	}
	return nil, errCut
}

func (r *relay) Lost(n uint64) { r.h.Load().Lost(n) }

func (r *relay) Dropped(n uint64, g replica.GroupID) { r.h.Load().Dropped(n, g) }

func (r *relay) Connected(p transport.Hello) {
	r.h.Load().Connected(peerOf(p))
}

func peerOf(p transport.Hello) replica.Peer {
	return replica.Peer{Node: p.NodeID, Directory: p.Directory, Starts: p.StartCount, Run: p.Run, Suspect: p.Suspect, Shards: int(p.Shards)}
}

func (r *relay) ControlFrame(from uint64, kind uint8, shard uint16, body []byte) {
	r.h.Load().Control(from, kind, shard, body)
}

// handler separates the two meanings of Control.
type handler struct{ *relay }

func (h handler) Control(from uint64, kind uint8, shard uint16, body []byte) {
	h.ControlFrame(from, kind, shard, body)
}

// faults of one direction between two nodes.
type faults struct {
	mu    sync.Mutex
	cut   bool          // what is written disappears, and nothing can be dialled
	delay time.Duration // of everything that is written
	conns map[*faultyConn]struct{}
}

// faultyConn is a connection of a dialler.
type faultyConn struct {
	net.Conn
	f *faults
}

func (c *faultyConn) Write(b []byte) (int, error) {
	c.f.mu.Lock()
	cut, delay := c.f.cut, c.f.delay
	c.f.mu.Unlock()
	if delay > 0 {
		time.Sleep(delay) // the fault itself
	}
	if cut {
		return len(b), nil // a cable that was pulled
	}
	return c.Conn.Write(b)
}

func (c *faultyConn) Close() error {
	c.f.mu.Lock()
	delete(c.f.conns, c)
	c.f.mu.Unlock()
	return c.Conn.Close()
}

// set cuts or joins one direction. What a cut swallowed breaks the connection when it is joined again.
func (f *faults) set(cut bool) {
	f.mu.Lock()
	was := f.cut
	f.cut = cut
	var conns []*faultyConn
	if was && !cut {
		for c := range f.conns {
			conns = append(conns, c)
		}
	}
	f.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

func (f *faults) slow(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.delay = d
}

var errCut = errors.New("no route")

func newRig(t testing.TB, nodes int, tune func(*replica.Config)) *rig {
	r := makeRig(t, nodes, tune)
	for _, n := range r.nodes {
		n.start()
	}
	return r
}

func makeRig(t testing.TB, nodes int, tune func(*replica.Config)) *rig {
	t.Helper()
	r := &rig{t: t, links: map[[2]uint64]*faults{}, tune: tune}
	if _, isTest := t.(*testing.T); isTest && !replica.RaceEnabled {
		r.sim = simnet.New(testseed.Get(t))
	}
	for id := uint64(1); id <= uint64(nodes); id++ {
		r.nodes = append(r.nodes, &node{rig: r, id: id, address: r.newAddress(), fs: vfs.NewMem(id), dir: "/data"})
		for other := uint64(1); other <= uint64(nodes); other++ {
			r.links[[2]uint64{id, other}] = &faults{conns: map[*faultyConn]struct{}{}}
		}
	}
	t.Cleanup(func() {
		for _, n := range r.nodes {
			n.kill()
		}
	})
	return r
}

// simulatedHost is the host of all nodes in a simulated network. The rig injects the faults itself.
const simulatedHost = "127.0.0.1"

func (r *rig) newAddress() string {
	if r.sim == nil {
		return testport.Reserve(r.t)
	}
	r.ports++
	return fmt.Sprint(simulatedHost, ":", r.ports)
}

func (r *rig) listen(address string) (net.Listener, error) {
	if r.sim == nil {
		return net.Listen("tcp", address)
	}
	return r.sim.Listen(address), nil
}

func (r *rig) dial(ctx context.Context, address string) (net.Conn, error) {
	if r.sim == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	return r.sim.Dialer(simulatedHost)(ctx, address)
}

// isolate cuts or joins both directions between a node and all others.
func (r *rig) isolate(n *node, cut bool) {
	for _, o := range r.nodes {
		if o != n {
			r.links[[2]uint64{n.id, o.id}].set(cut)
			r.links[[2]uint64{o.id, n.id}].set(cut)
		}
	}
}

func (n *node) start() {
	t := n.rig.t
	t.Helper()
	n.relay = &relay{}
	cfg := replica.TestConfig(n.fs)
	cfg.Dir = filepath.Join(n.dir, "node")
	cfg.NodeID, cfg.Transport, cfg.Bulk = n.id, n.relay, n.relay
	cfg.Tick = 20 * time.Millisecond
	if replica.RaceEnabled {
		cfg.Tick = 100 * time.Millisecond // as in production, so that a pause of the machine is no election
	}
	if n.rig.tune != nil {
		n.rig.tune(&cfg)
	}
	n.h = replica.OpenHost(t, cfg)
	n.relay.h.Store(n.h)
	n.groups = map[replica.GroupID]*member{}
	identity := n.h.Identity()
	tc := transport.Config{
		Hello: transport.Hello{
			Newest: 10, // the first version with data connections
			NodeID: n.id, ClusterID: cfg.ClusterID, Directory: identity.Directory, StartCount: identity.Starts, Shards: uint16(n.h.Shards()),
		},
		Handler: handler{n.relay}, Secret: []byte("a secret of at least thirty-two bytes"),
		RedialMin: 2 * time.Millisecond, RedialMax: 20 * time.Millisecond, Logger: cfg.Logger,
	}
	if !replica.RaceEnabled { // otherwise the timeouts of production
		tc.SilentTimeout, tc.DialTimeout, tc.HandshakeTimeout = 200*time.Millisecond, 200*time.Millisecond, 500*time.Millisecond
	}
	h := n.h
	tc.Current = func() transport.Hello {
		own := h.Self()
		return transport.Hello{Directory: own.Directory, StartCount: own.Starts, Run: own.Run, Suspect: own.Suspect}
	}
	tc.Admit = func(p transport.Hello) error { return h.AdmitPeer(peerOf(p)) }
	tc.Outdated, tc.Alive = h.Outdated, h.Alive
	for _, o := range n.rig.nodes {
		if o.id != n.id {
			tc.Peers = append(tc.Peers, transport.Peer{NodeID: o.id, Name: fmt.Sprint("node-", o.id), Address: o.address})
		}
	}
	tc.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		for _, o := range n.rig.nodes {
			if o.address != address {
				continue
			}
			f := n.rig.links[[2]uint64{n.id, o.id}]
			f.mu.Lock()
			cut := f.cut
			f.mu.Unlock()
			if cut {
				return nil, errCut
			}
			c, err := n.rig.dial(ctx, address)
			if err != nil {
				return nil, err
			}
			fc := &faultyConn{c, f}
			f.mu.Lock()
			f.conns[fc] = struct{}{}
			f.mu.Unlock()
			return fc, nil
		}
		return nil, errCut
	}
	tr, err := transport.New(tc)
	if err != nil {
		t.Fatal(err)
	}
	l, err := n.rig.listen(n.address)
	if err != nil {
		t.Fatal(err)
	}
	n.relay.t.Store(tr)
	tr.Start(l)
	for _, gc := range n.known {
		n.join(gc)
	}
}

// kill ends a node as SIGKILL does: nobody hears a goodbye, what was written stays.
func (n *node) kill() {
	if n.h == nil {
		return
	}
	for _, g := range n.groups {
		g.killed.Store(true)
	}
	n.relay.t.Load().Close()
	n.relay.t.Store(nil)
	if m, ok := n.fs.(*vfs.Mem); ok {
		left := m.KillClone()
		replica.CloseHost(n.rig.t, n.h)
		n.fs = left
	} else {
		replica.CloseHost(n.rig.t, n.h)
	}
	n.h = nil
}

// stop ends a node in an orderly way.
func (n *node) stop() {
	replica.CloseHost(n.rig.t, n.h)
	n.relay.t.Load().Close()
	n.h = nil
}

func (n *node) join(gc replica.GroupConfig) *member {
	n.rig.t.Helper()
	m := replica.NewListMachine(n.rig.t)
	gc.Machine = m
	if n.rig.machine != nil {
		gc.Machine = n.rig.machine(m)
	}
	g, err := n.h.StartGroup(n.rig.t.Context(), gc)
	if err != nil {
		n.rig.t.Fatalf("node %d: %v", n.id, err)
	}
	n.groups[gc.ID] = &member{Group: g, m: m}
	return n.groups[gc.ID]
}

func (n *node) group(id replica.GroupID) *member { return n.groups[id] }

// create starts a group on all nodes; preferred = 0: none is.
func (r *rig) create(id replica.GroupID, preferred uint64, change func(*replica.GroupConfig)) {
	r.t.Helper()
	for _, n := range r.nodes {
		gc := replica.GroupConfig{ID: id, Dir: fmt.Sprintf("%s/groups/%d", n.dir, uint64(id)), Preferred: n.id == preferred}
		for _, o := range r.nodes {
			gc.Voters = append(gc.Voters, o.id)
		}
		if change != nil {
			change(&gc)
		}
		n.known = append(n.known, gc)
		n.join(gc)
	}
}

func (r *rig) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(o *node) bool { return o == n })
}

// leader waits for a node that leads the group and admits requests, among the given ones.
func (r *rig) leader(id replica.GroupID, among ...*node) *node {
	r.t.Helper()
	if among == nil {
		among = r.nodes
	}
	var found *node
	replica.WaitFor(r.t, "a leader", func() bool {
		for _, n := range among {
			if n.h == nil {
				continue
			}
			if st := n.group(id).Status(); st.Role == replica.Leader && st.Ready {
				found = n
				return true
			}
		}
		return false
	})
	return found
}

func (m *member) send(t testing.TB, value uint64) *replica.ListCommand {
	t.Helper()
	c := replica.NewCommand(value)
	if err := m.Submit(t.Context(), c); err != nil {
		t.Fatalf("submit %d: %v", value, err)
	}
	return c
}

func (r *rig) equal(id replica.GroupID, want []uint64) {
	r.t.Helper()
	for _, n := range r.nodes {
		if n.h != nil {
			replica.WaitFor(r.t, fmt.Sprintf("the values on node %d", n.id), func() bool { return slices.Equal(n.group(id).m.List(), want) })
		}
	}
}

func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

func TestLoopbackReplicates(t *testing.T) { replica.InVirtualTime(t, testLoopbackReplicates) }

func testLoopbackReplicates(t *testing.T) {
	r := newRig(t, 3, nil)
	r.create(5, 0, nil)
	l := r.leader(5)
	var cs []*replica.ListCommand
	for v := range uint64(500) {
		cs = append(cs, l.group(5).send(t, v+1))
	}
	for _, c := range cs {
		if err := c.Wait(t); err != nil {
			t.Fatal(err)
		}
	}
	r.equal(5, replica.UpTo(500))
	for _, n := range r.nodes {
		for _, o := range r.nodes {
			replica.WaitFor(t, "all to be alive", func() bool { return n.h.Alive(o.id) })
		}
		if misses := n.h.EntryMisses(); misses != 0 { // raft asks for its newest entries only, which are in memory
			t.Errorf("node %d read its log %d times in a steady run", n.id, misses)
		}
	}
	replica.WaitFor(t, "a lease", l.group(5).Leased)
	if err := l.group(5).ReadBarrier(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestLoopbackSleep: idle groups sleep everywhere, keep their lease, and wake by a request.
func TestLoopbackSleep(t *testing.T) { replica.InVirtualTime(t, testLoopbackSleep) }

func testLoopbackSleep(t *testing.T) {
	r := newRig(t, 3, nil)
	ids := []replica.GroupID{5, 6, 7, 8}
	for _, id := range ids {
		r.create(id, 1+uint64(id)%3, nil)
	}
	for _, id := range ids {
		l := r.leader(id)
		if err := l.group(id).send(t, 1).Wait(t); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range r.nodes {
		replica.WaitFor(t, "all to sleep", func() bool { return n.h.Awake() == 0 })
	}
	for _, id := range ids {
		l := r.leader(id)
		g := l.group(id)
		term := g.Status().Term
		replica.WaitFor(t, "a lease in its sleep", func() bool { return g.Asleep() && g.Leased() })
		if err := g.send(t, 2).Wait(t); err != nil {
			t.Errorf("request to a sleeping group: %v", err)
		}
		if st := g.Status(); st.Term != term {
			t.Errorf("term %d after %d", st.Term, term)
		}
		r.equal(id, replica.UpTo(2))
	}
}

// TestLoopbackDeathOfANode: the groups of a killed node, asleep or not, have another leader soon, and are spread over the
// nodes that are left. A group whose first candidate is late, or refused because the others heard of the leader a moment
// later, goes to whoever asks next. On the real clock a spread must therefore be uneven several times to count as a failure.
func TestLoopbackDeathOfANode(t *testing.T) {
	attempts := 1
	if replica.RaceEnabled {
		attempts = 4
	}
	for _, asleep := range []bool{false, true} {
		replica.RunInVirtualTime(t, fmt.Sprintf("asleep=%v", asleep), func(t *testing.T) {
			for i := range attempts {
				leads, took, timeout := killLeader(t, asleep)
				t.Logf("all groups lead again after %v, election timeout %v: %v", took, timeout, leads)
				if leads[2] <= 24 && leads[3] <= 24 { // within 60:40
					return
				}
				if i == attempts-1 {
					t.Fatalf("led by %v", leads)
				}
			}
		})
	}
}

// killLeader kills the node that leads forty groups; it gives who leads how many then, and how long that took.
func killLeader(t *testing.T, asleep bool) (leads map[uint64]int, took, timeout time.Duration) {
	t.Helper()
	r := newRig(t, 3, nil)
	for id := replica.GroupID(1); id <= 40; id++ {
		r.create(id, 1, nil)
	}
	for id := replica.GroupID(1); id <= 40; id++ {
		for l := r.leader(id); l.id != 1; l = r.leader(id) { // node 1 was late
			_ = l.group(id).TransferLeader(t.Context(), 1)
		}
		if err := r.nodes[0].group(id).send(t, 1).Wait(t); err != nil {
			t.Fatal(err)
		}
	}
	if asleep {
		for _, n := range r.nodes {
			replica.WaitFor(t, "all to sleep", func() bool { return n.h.Awake() == 0 })
		}
	}
	timeout = r.nodes[0].h.ElectionTimeout()
	from := time.Now()
	r.nodes[0].kill()
	leads = map[uint64]int{}
	for id := replica.GroupID(1); id <= 40; id++ {
		l := r.leader(id, r.nodes[1], r.nodes[2])
		leads[l.id]++
		if err := l.group(id).send(t, 2).Wait(t); err != nil {
			t.Errorf("group %v: %v", id, err)
		}
	}
	took = time.Since(from)
	// It comes back, and learns.
	r.nodes[0].start()
	for id := replica.GroupID(1); id <= 40; id++ {
		r.equal(id, replica.UpTo(2))
	}
	return leads, took, timeout
}

// TestShardsDiffer: nodes with different numbers of shards find each other's.
func TestShardsDiffer(t *testing.T) { replica.InVirtualTime(t, testShardsDiffer) }

func testShardsDiffer(t *testing.T) {
	r := newRig(t, 3, func(c *replica.Config) { c.Shards = int(c.NodeID) })
	for id := replica.GroupID(1); id <= 12; id++ {
		r.create(id, 1+uint64(id)%3, nil)
	}
	r.create(replica.MetadataGroup, 1, nil)
	ids := []replica.GroupID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, replica.MetadataGroup}
	for _, id := range ids {
		l := r.leader(id)
		if err := l.group(id).send(t, 1).Wait(t); err != nil {
			t.Fatal(err)
		}
		replica.WaitFor(t, "a lease", l.group(id).Leased)
	}
	for _, n := range r.nodes {
		replica.WaitFor(t, "all to sleep", func() bool { return n.h.Awake() == 0 })
	}
	for _, id := range ids {
		g := r.leader(id).group(id)
		replica.WaitFor(t, "a lease in its sleep", func() bool { return g.Asleep() && g.Leased() })
	}
	r.nodes[1].kill()
	for _, id := range ids {
		if err := r.leader(id, r.nodes[0], r.nodes[2]).group(id).send(t, 2).Wait(t); err != nil {
			t.Error(err)
		}
	}
}
