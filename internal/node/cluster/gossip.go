package cluster

import (
	"context"
	"encoding/json"
	"sync"
	"time"
)

// A node exchanges node tables with each peer that does not answer on its links. That is how a node learns of peers that joined while it
// was away, of its own removal, and of a peer's new address; and how an emptied founder learns that its cluster exists. A node whose
// metadata replica waits for a recovery election exchanges tables with all peers.

// gossipInterval is the pause between two exchanges with such a peer.
const gossipInterval = 400 * time.Millisecond

// gossip runs until ctx ends, with at most one exchange of tables and one of settings per address at a time.
func (m *Membership) gossip(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	var busy sync.Map
	once := func(key string, f func()) {
		if _, running := busy.LoadOrStore(key, nil); !running {
			wg.Go(func() { defer busy.Delete(key); f() })
		}
	}
	t := m.mesh.t.Load()
	exchange := func(address string) {
		once(address, func() {
			if reply, err := announce(ctx, t, address, m.announcement()); err == nil { // the links log why a node is unreachable
				m.learn(reply)
			}
		})
	}
	var compared sync.Map // by node: the run ID of the process whose settings were compared
	tick := time.NewTicker(gossipInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		leader := m.meta.Group.Status().Leader
		// A recovery election must ask every voter, and only a peer's table may name one that has joined meanwhile.
		recovering := leader == 0 && m.meta.Group.Suspect() && m.Seeded()
		for _, p := range m.mesh.roster.Load().peers(m.mesh.self) {
			if leader != 0 || !m.mesh.Node(p.NodeID).Responds() { // its table may change unnoticed
				m.exchanged.Delete(p.NodeID)
			}
			if recovering || !m.mesh.Node(p.NodeID).Callable() && (m.Seeded() || t.RemovalReported(p.NodeID)) {
				exchange(p.Address)
			}
			hello, _ := t.Known(p.NodeID)
			run, _ := compared.Load(p.NodeID)
			if run != hello.Run && m.mesh.Node(p.NodeID).Responds() {
				once("settings of "+p.Address, func() {
					if m.readSettings(ctx, p.Name, p.Address) {
						compared.Store(p.NodeID, hello.Run)
					}
				})
			}
		}
		if len(m.local.Seeds) > 0 && m.Seeded() && !m.mesh.Node(leader).Responds() {
			once("", func() {
				addresses, _ := resolveSeeds(ctx, m.local.Seeds)
				for _, address := range addresses {
					exchange(address)
				}
			})
		}
	}
}

// announcement describes this node and its cluster.
func (m *Membership) announcement() *announcement {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := &m.local.Self.Endpoints
	return &announcement{
		Cluster: m.record.Cluster, ClusterName: m.record.ClusterName, Table: m.record.Table, Settings: m.local.Settings,
		Founding: m.founding.marked.Load(), ReplicaLimits: m.limits.all(),
		Sender: location{Node: m.record.Node, Joined: m.record.Joined, Host: e.Host, Port: e.Ports.Replica, Configured: e.Configured},
	}
}

// learn takes the table and the address from an announcement of this node's cluster.
func (m *Membership) learn(a *announcement) {
	t := a.table()
	if a.Cluster != m.record.Cluster || t.Unrelated(m.table.Load()) || m.fromEarlierCluster(t) {
		return
	}
	if m.adopt(t); t.Seeded() && t.Index > m.meta.Machine.Catalog().NodeTable().Index {
		// The catalog may be unable to advance until the recovery election knows whom to ask.
		_ = m.meta.Group.Mover().Assign(metadataAssignment(t)) // a decoded assignment is valid
	}
	from := a.Sender
	m.exchanged.Store(from.Node, nil)
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.table.Load().Node(uint8(from.Node - 1))
	if n != nil && n.Joined == from.Joined && !m.record.Removed && !m.mesh.Node(from.Node).Responds() && m.moved[from.Node] != from {
		m.moved[from.Node] = from
		m.updateMesh()
	}
}

// knowsTableOf implements replica.GroupConfig.KnowsTableOf. Nodes exchange no tables until one is seeded.
func (m *Membership) knowsTableOf(node uint64) bool {
	_, exchanged := m.exchanged.Load(node)
	return exchanged || !m.Seeded()
}

// serveExchange answers an announcement.
func (m *Membership) serveExchange(ctx context.Context, b []byte) []byte {
	var request announcement
	var refusal *joinRefusal
	if err := json.Unmarshal(b, &request); err != nil {
		refusal = &joinRefusal{Reason: "malformed request: " + err.Error(), Fatal: true}
	} else if request.Join != nil {
		refusal = m.admit(ctx, request.Join)
	} else if request.Check != nil {
		refusal = m.check(request.Check)
	} else {
		m.learn(&request)
	}
	reply := m.announcement()
	if cat := m.meta.Machine.Catalog(); !request.hasCluster() && cat.UsesObjectStore() {
		reply.Store = new(cat.StoreIdentity())
	}
	reply.Refusal, reply.HasQuorum = refusal, request.AskQuorum && m.meta.Sync(ctx)
	return reply.encode()
}
