package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/wire"
)

const (
	// retryInterval is the pause between two attempts to update the node table or its cache.
	retryInterval = 200 * time.Millisecond
	// commitLimit bounds one such attempt.
	commitLimit = 5 * time.Second
)

// Local describes this node as its configuration does.
type Local struct {
	Self       metadata.Node   // its name, zone and endpoints
	Founders   []metadata.Node // cluster.nodes; may be empty
	Seeds      []string        // cluster.join
	Encryption Encryption
	Settings   []Setting
	FS         vfs.FS
	Dir        string
	Logger     *slog.Logger
	// ReplicaLimit is how many replicas of partitions the node has memory for.
	ReplicaLimit int
}

// Metadata is this node's replica of the metadata.
type Metadata struct {
	Machine *metadata.Machine
	Group   *replica.Group
	// Commit has the leader commit a command.
	Commit func(ctx context.Context, op wire.Operation, body []byte) error
	// Sync waits until the node has applied everything that the leader has committed, or ctx ends.
	Sync func(ctx context.Context) bool
	// HasReplicas reports whether the node's directory may hold a partition or a coordinator.
	HasReplicas func() bool
}

// Membership keeps the mesh and the node directory in step with the newest node table, which comes from the catalog or, while the node is
// cut off from the metadata leader, from other nodes (gossip.go). It also seeds the table and reports this node's addresses.
type Membership struct {
	local   Local
	mesh    *Mesh
	meta    Metadata
	joins   admissions
	removed chan struct{}
	failed  chan error                         // capacity 1
	table   atomic.Pointer[metadata.NodeTable] // written under mu

	founding founding
	limits   replicaLimits

	// exchanged has the nodes whose tables were learned since the metadata last had a leader, and which have responded ever since.
	exchanged sync.Map

	saving chan struct{} // capacity 1: held while the record is written

	mu      sync.Mutex
	record  nodedir.Membership
	unsaved bool
	moved   map[uint64]location // by node: addresses that the table does not have yet
}

// NewMembership sets the nodes of a mesh that has not started.
func NewMembership(local Local, record nodedir.Membership, mesh *Mesh) (*Membership, error) {
	local.Self.ID, local.Self.Joined = uint8(record.Node-1), record.Joined
	m := &Membership{local: local, mesh: mesh, record: record, moved: map[uint64]location{}}
	m.removed, m.saving = make(chan struct{}), make(chan struct{}, 1)
	m.failed, m.founding.turn = make(chan error, 1), make(chan struct{}, 1)
	m.limits.byNode = map[uint64]replicaLimit{record.Node: {Joined: record.Joined, Replicas: local.ReplicaLimit}}
	t := &metadata.NodeTable{}
	if len(record.Table) > 0 {
		var err error
		if t, err = metadata.DecodeNodeTable(record.Table); err != nil {
			return nil, fmt.Errorf("%s: %w", nodedir.MembershipName, err)
		}
	}
	m.table.Store(t)
	mesh.membership = m
	return m, mesh.SetNodes(m.rosterOf(t))
}

// Seeded reports whether a node table is known.
func (m *Membership) Seeded() bool { return m.table.Load().Seeded() }

// Removed is closed when the node has learned that it was removed from the cluster.
func (m *Membership) Removed() <-chan struct{} { return m.removed }

// Failed delivers the reason why the node must not take part in its cluster.
func (m *Membership) Failed() <-chan error { return m.failed }

// Prepare must be called before the host starts a group. If the directory replaces a lost one, it makes all replicas suspect. It then
// sets the members of the metadata group in cfg.
func (m *Membership) Prepare(host *replica.Host, machine *metadata.Machine, cfg *replica.GroupConfig) error {
	if m.record.Replaced {
		if err := host.Outdated(host.Identity().Directory); err != nil {
			return err
		}
		m.record.Replaced = false
		if err := m.record.Save(m.local.FS, m.local.Dir); err != nil {
			return err
		}
	}
	cfg.ConfirmCopy = m.confirmCopy
	cfg.KnowsTableOf = m.knowsTableOf
	cfg.HasEpoch = func(epoch uint64) bool { return metadataAssignment(machine.Catalog().NodeTable()).Epoch == epoch }
	if t := m.table.Load(); t.Seeded() {
		id, _ := t.Metadata.RaftID(m.local.Self.ID)
		cfg.Voters, cfg.Epoch, cfg.Assignment = NodeIDs(t.Metadata.Founders()), membership.Epoch(id), metadataAssignment(t)
		cfg.Preferred = cfg.Preferred && cfg.Assignment.Epoch == 0
	}
	return nil
}

func metadataAssignment(t *metadata.NodeTable) membership.Assignment {
	return t.AssignmentOf(t.Metadata)
}

// Attach must be called before the mesh starts.
func (m *Membership) Attach(meta Metadata) {
	m.meta = meta
	m.adopt(meta.Machine.Catalog().NodeTable())
}

// Run works until ctx ends.
func (m *Membership) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.gossip(ctx) })
	wg.Go(func() { m.logRecoveryObstacles(ctx) })
	wg.Go(func() { m.follow(ctx, m.updateCatalog) })
	m.follow(ctx, func(_ context.Context, cat *metadata.Catalog) bool {
		return m.adopt(cat.NodeTable()) && (!cat.NodeTable().Seeded() || m.endFounding() == nil)
	})
}

// follow calls step whenever the node table or the cluster version changes, and repeats it until it reports that nothing is left to do.
func (m *Membership) follow(ctx context.Context, step func(context.Context, *metadata.Catalog) (done bool)) {
	changed := make(chan struct{}, 1)
	var seen atomic.Pointer[metadata.NodeTable]
	m.meta.Machine.Subscribe(func(cat *metadata.Catalog) {
		if t := cat.NodeTable(); seen.Swap(t) != t || !t.Seeded() {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	})
	retry := time.NewTimer(retryInterval)
	defer retry.Stop()
	for {
		if retry.Stop(); !step(ctx, m.meta.Machine.Catalog()) {
			retry.Reset(retryInterval)
		}
		select {
		case <-changed:
		case <-retry.C:
		case <-ctx.Done():
			return
		}
	}
}

// updateCatalog seeds the node table if this node leads the metadata, and afterwards keeps this node's entry current.
func (m *Membership) updateCatalog(ctx context.Context, cat *metadata.Catalog) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, commitLimit)
	defer cancel()
	t, self := cat.NodeTable(), &m.local.Self
	switch n := t.Node(self.ID); {
	case !cat.InService() && !t.Seeded():
		return true
	case !t.Seeded():
		return m.leads() && m.mesh.Version() != 0 && m.Seed(ctx) == nil
	case n == nil || n.Joined != self.Joined || n.Zone == self.Zone && n.Endpoints.Equal(&self.Endpoints):
		return true
	}
	update := metadata.UpdateNode{ID: self.ID, Joined: self.Joined, Zone: self.Zone, Endpoints: self.Endpoints}
	return m.meta.Commit(ctx, metadata.OpUpdateNode, update.Append(nil)) == nil
}

// Seed commits the founders as the node table, unless there is one. All must be connected: one that came later would be
// taken for a replacement.
func (m *Membership) Seed(ctx context.Context) error {
	return m.meta.Commit(ctx, metadata.OpSeedNodes, (&metadata.SeedNodes{Nodes: m.founders()}).Append(nil))
}

func (m *Membership) leads() bool {
	st := m.meta.Group.Status()
	return st.Leader == m.mesh.self && st.Ready
}

// founders returns the nodes of a cluster whose table is not seeded.
func (m *Membership) founders() []metadata.Node {
	others := slices.DeleteFunc(slices.Clone(m.local.Founders), func(n metadata.Node) bool { return n.ID == m.local.Self.ID })
	if !m.local.Self.Endpoints.Configured {
		others = nil
	}
	return append(others, m.local.Self)
}

// wasRemoved reports whether a table proves that an occupant of an ID has left the cluster.
func wasRemoved(t *metadata.NodeTable, node, joined uint64) bool {
	n := t.Node(uint8(node - 1))
	return t.Seeded() && t.Index >= joined && (n == nil || n.Joined != joined)
}

// adopt switches to a table if it is newer than the current one. It reports whether the current one is cached.
func (m *Membership) adopt(t *metadata.NodeTable) (saved bool) {
	changed, removed := m.switchTo(t)
	err := m.save()
	if err != nil && changed {
		m.local.Logger.Warn("cannot cache the node table, retrying", "error", err)
	}
	if removed {
		close(m.removed) // without the mark, the next start learns it again
	}
	return err == nil
}

func (m *Membership) switchTo(t *metadata.NodeTable) (changed, removed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.table.Load()
	if t.Index <= before.Index || m.record.Removed {
		return false, false
	}
	m.table.Store(t)
	m.record.Table, m.record.Removed, m.unsaved = t.Append(nil), wasRemoved(t, m.record.Node, m.record.Joined), true
	if !m.record.Removed {
		m.noteChanges(before, t)
		m.updateMesh()
	}
	return true, m.record.Removed
}

// save writes the record if it has changed.
func (m *Membership) save() error {
	m.saving <- struct{}{}
	defer func() { <-m.saving }()
	m.mu.Lock()
	record, unsaved := m.record, m.unsaved
	m.unsaved = false
	m.mu.Unlock()
	if !unsaved {
		return nil
	}
	err := record.Save(m.local.FS, m.local.Dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unsaved = m.unsaved || err != nil
	return err
}

// noteChanges logs the nodes that have joined or left, and drops the locations that the new table supersedes. It requires m.mu.
func (m *Membership) noteChanges(before, after *metadata.NodeTable) {
	for _, old := range before.Nodes {
		n := after.Node(old.ID)
		gone := n == nil || n.Joined != old.Joined
		if gone {
			m.local.Logger.Info("node removed from the cluster", "node", old.Name)
		} else if old.State == metadata.NodeJoining && n.State == metadata.NodeActive {
			m.local.Logger.Info("node joined the cluster", "node", n.Name, "address", peerAddress(&n.Endpoints), "zone", n.Zone)
		}
		if gone || !n.Endpoints.Equal(&old.Endpoints) {
			delete(m.moved, NodeID(old.ID))
		}
	}
}

// updateMesh requires m.mu.
func (m *Membership) updateMesh() {
	if err := m.mesh.SetNodes(m.rosterOf(m.table.Load())); err != nil {
		m.local.Logger.Error("cannot apply the node table", "error", err)
	}
}

// rosterOf chooses each node's addresses. A founder that takes its own from cluster.nodes is reached as this node's cluster.nodes says,
// so that the list can differ between nodes and can be edited while the cluster is down.
func (m *Membership) rosterOf(t *metadata.NodeTable) []Node {
	nodes := slices.Clone(t.Nodes)
	if !t.Seeded() {
		nodes = m.founders()
	}
	roster := make([]Node, len(nodes))
	for i, n := range nodes {
		if at, ok := m.moved[NodeID(n.ID)]; ok {
			n.Endpoints.Host, n.Endpoints.Ports.Replica, n.Endpoints.Configured = at.Host, at.Port, at.Configured
		}
		listed := slices.IndexFunc(m.local.Founders, func(f metadata.Node) bool { return f.ID == n.ID && f.Name == n.Name })
		if n.ID == m.local.Self.ID {
			n.Endpoints = m.local.Self.Endpoints
		} else if listed >= 0 && n.Joined == 0 && n.Endpoints.Configured {
			n.Endpoints = withRecordedListeners(m.local.Founders[listed].Endpoints, &n.Endpoints)
		}
		roster[i] = rosterEntry(&n)
	}
	return roster
}
