package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// A majority of the founders can start a cluster. If their directories were emptied while the others are down, they start a second one
// with the same ID, whose log Raft cannot tell from the first one's. The two must never exchange entries.
//
// So a founder that starts empty is "founding" until its catalog has a node table, which needs all founders. Meanwhile it never presents
// itself as suspect, so every node that knew its former directory, or has it in its node table, refuses it. If its metadata log is still
// empty at that refusal, it replaces the former node. Otherwise it stops.

const (
	// supersededName is where the metadata of an unused second cluster is kept.
	supersededName = "metadata.superseded"
	// checkLimit bounds a question to another node while this one's links wait.
	checkLimit = 2 * time.Second
)

// ErrSuperseded stops a node that has founded a second cluster in which nothing was stored. It only needs to be started again.
var ErrSuperseded = errors.New("this node has founded a second cluster, which is unused: at its next start it rejoins the first")

// founding is the state of a node with nodedir.FoundingName.
type founding struct {
	marked atomic.Bool
	muted  atomic.Bool   // Raft messages are dropped, so that the log stays as it is
	turn   chan struct{} // capacity 1: held while a refusal is examined
	done   bool          // the node stops; guarded by turn
}

// PrepareDirectory must be called once the node's directory is open, and before the metadata directory is created or read.
func (m *Membership) PrepareDirectory(metadataDir string) error {
	fs, dir := m.local.FS, m.local.Dir
	marked, err := nodedir.Founding(fs, dir)
	if err != nil {
		return err
	}
	_, err = fs.Stat(metadataDir)
	if err != nil && !vfs.IsNotExist(err) {
		return err
	}
	switch exists := err == nil; {
	case marked && m.record.Replaced: // see leaveSecondCluster
		if exists {
			kept := filepath.Join(dir, supersededName)
			if err := errors.Join(fs.RemoveAll(kept), fs.Rename(metadataDir, kept), fs.SyncDir(dir)); err != nil {
				return fmt.Errorf("set the metadata of the second cluster aside: %w", err)
			}
		}
		return nodedir.SetFounding(fs, dir, false)
	case !marked && !exists && !m.record.Replaced && !m.Seeded() && len(m.founders()) > 1:
		m.founding.marked.Store(true)
		return nodedir.SetFounding(fs, dir, true)
	}
	m.founding.marked.Store(marked)
	return nil
}

// endFounding removes the mark.
func (m *Membership) endFounding() error {
	if !m.founding.marked.Load() {
		return nil
	}
	err := nodedir.SetFounding(m.local.FS, m.local.Dir, false)
	if err == nil {
		m.founding.marked.Store(false)
	}
	return err
}

// mayRenew is called when a peer has refused this node as outdated. It returns true unless the node is founding: then it stops the node,
// or renews its identity itself.
func (m *Membership) mayRenew(ctx context.Context, by transport.Peer, reason transport.Reason) bool {
	f := &m.founding
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return false
	}
	if f.done || !f.marked.Load() {
		return !f.done
	}
	f.muted.Store(true)
	defer func() { f.muted.Store(f.done) }()
	host := m.mesh.host.Load()
	self := m.local.joinRequest(tokenID(host.Identity().Directory))
	var stop error
	switch st := m.meta.Group.Status(); {
	case reason == transport.ReasonOldCopy: // the peer has admitted this directory before, so both belong to one cluster
	case st.LastIndex > 0 && !m.isEstablished(ctx, st.Leader):
		stop = m.leaveSecondCluster(ctx, by)
	default:
		if reply := m.ask(ctx, by.Address, &announcement{Check: self}); reply != nil && reply.Refusal != nil {
			stop = fmt.Errorf("cannot replace the node of the same name: %w", reply.Refusal)
		}
	}
	if f.done = stop != nil; f.done {
		m.failed <- stop
		return false
	}
	err := host.Outdated(host.Identity().Directory) // before the mark is removed, and while the log cannot grow
	if err == nil {
		err = m.endFounding()
	}
	if err != nil {
		m.local.Logger.Error("failed to record that this node's data directory is outdated", "error", err)
	}
	return false
}

// ask returns nil if the node does not answer in time.
func (m *Membership) ask(ctx context.Context, address string, request *announcement) *announcement {
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	reply, _ := announce(ctx, m.mesh.t.Load(), address, request)
	return reply
}

// isEstablished reports whether another node belongs to a cluster that all founders have seen. A leader that is itself a replacement
// accepts an emptied founder at once, and may have sent it entries before another node refused it.
func (m *Membership) isEstablished(ctx context.Context, node uint64) bool {
	n := m.mesh.roster.Load().node(node)
	if n == nil || node == m.mesh.self {
		return false
	}
	reply := m.ask(ctx, n.PeerAddress(), &announcement{})
	return reply != nil && !reply.Founding && reply.table().Seeded()
}

// leaveSecondCluster returns the error with which the node stops. If nothing was stored in the second cluster, the node becomes a
// replacement at its next start. Otherwise nothing changes, because only the operator can say which cluster to keep.
func (m *Membership) leaveSecondCluster(ctx context.Context, survivor transport.Peer) error {
	if cat := m.meta.Machine.Catalog(); cat.StreamCount() > 0 || cat.UserCount() > 1 || len(cat.Coordinators()) > 0 || m.meta.HasReplicas() {
		return fmt.Errorf("%s belongs to an earlier cluster of the same name, and this node has founded a second one since its data "+
			"directory was emptied. To return to the earlier cluster and delete the data of the second, start this node once with --fresh. "+
			"To keep the second, empty the data directory of %[1]s instead (see docs/operations/lost-quorum.md)", survivor.Name)
	}
	reply := m.ask(ctx, survivor.Address, &announcement{})
	m.mu.Lock()
	if reply != nil && reply.Cluster == m.record.Cluster && m.fromEarlierCluster(reply.table()) {
		m.record.Table = reply.Table // with it the replacement refuses the rest of the second cluster from its first moment
	}
	m.record.Replaced, m.unsaved = true, true
	m.mu.Unlock()
	if err := m.save(); err != nil {
		return err
	}
	return ErrSuperseded
}

// fromEarlierCluster reports whether a table lists this node with another directory, while the node has a log that may be a second
// cluster's. The node must not mix that table with its own catalog.
func (m *Membership) fromEarlierCluster(t *metadata.NodeTable) bool {
	return m.founding.marked.Load() && m.meta.Group.Status().LastIndex > 0 &&
		listsOtherDirectory(t, m.local.Self.ID, m.mesh.host.Load().Identity().Directory)
}

// admitFounding refuses a founding peer that the node table lists with another directory. A replacement does not know the directories
// of the nodes, or knows those of the second cluster that it has left, and would otherwise follow that cluster's leader.
func (m *Membership) admitFounding(h *transport.Hello) error {
	if !m.founding.marked.Load() && listsOtherDirectory(m.table.Load(), uint8(h.NodeID-1), h.Directory) {
		return fmt.Errorf("%w: the node table lists this founder with another directory", nodedir.ErrOutdated)
	}
	return nil
}

// listsOtherDirectory reports whether a table has recorded a start of a founder, on another directory than the given one.
func listsOtherDirectory(t *metadata.NodeTable, founder uint8, directory [16]byte) bool {
	n := t.Node(founder)
	return n != nil && n.Joined == 0 && !n.Directory.IsZero() && n.Directory != tokenID(directory)
}

// check answers whether a node could serve in this cluster, without adding it.
func (m *Membership) check(request *joinRequest) *joinRefusal {
	add, err := metadata.DecodeAddNode(request.Node)
	if err != nil {
		return refuseForGood("malformed request: %v", err)
	}
	return checkCompatible(&m.local, m.meta.Machine.Catalog().Version(), request, &add.Endpoints)
}
