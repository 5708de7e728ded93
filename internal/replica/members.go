package replica

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// This file makes the configuration durable. The commit index is not stored, so a restarted replica would fall back to the configuration
// of its checkpoint, and a former sole voter would elect itself beside the real leader. Therefore configuration entries are flushed before
// they are acknowledged, and are read when the log is opened. A leader appends one only after it has applied the previous one, so all but
// the last are committed.

// reconfiguredName is an empty file that is created before the first configuration entry is written. Logs without one are not searched.
const reconfiguredName = "reconfigured"

// decodeChange returns the configuration that results from a configuration entry.
func decodeChange(self, index uint64, data []byte) (*membership.Config, error) {
	var change raftpb.ConfChangeV2
	if err := proto.Unmarshal(data, &change); err != nil {
		return nil, err
	}
	return membership.DecodeRecord(self, index, change.Context)
}

// self returns the raft ID of the local replica.
func (f *groupFiles) self() uint64 { return membership.ID(f.cfg.Epoch, f.host.cfg.NodeID) }

// hasAssignedPeers reports whether the assignment names another replica. That one need not have any entry: see findCopies.
func (f *groupFiles) hasAssignedPeers() bool { return len(f.assignment.Load().Others(f.self())) > 0 }

// mayBeReconfigured reports whether a log can have configuration entries, given the configuration of its checkpoint.
func mayBeReconfigured(dir segment.Dir, members *membership.Config) bool {
	return members.Epoch() != 0 || hasEntry(dir, reconfiguredName)
}

func hasEntry(dir segment.Dir, name string) bool {
	return slices.ContainsFunc(dir.Entries, func(e vfs.DirEntry) bool { return e.Name == name })
}

// markReconfigured durably creates reconfiguredName.
func (f *groupFiles) markReconfigured() error {
	fs := f.host.cfg.FS
	if _, err := vfs.MakeDirs(fs, f.cfg.Dir); err != nil {
		return err
	}
	file, err := fs.Create(filepath.Join(f.cfg.Dir, reconfiguredName))
	if err != nil {
		return err
	}
	if err := file.Close(); err != nil {
		return err
	}
	return fs.SyncDir(f.cfg.Dir)
}

// loadMembers advances the configuration of a checkpoint to the newest one that the log proves to be committed, and decides whether a
// sole voter may trust it.
func (f *groupFiles) loadMembers(dir segment.Dir, l *loaded) error {
	unreadable := false
	if mayBeReconfigured(dir, l.members) {
		err := l.readChanges()
		damage, corrupt := errors.AsType[*record.CorruptionError](err)
		switch {
		case corrupt && (!l.members.Sole() || f.hasAssignedPeers()):
			l.damage.first, unreadable = damage, true
		case err != nil && !corrupt:
			return fmt.Errorf("read configuration entries: %w", err)
		}
	}
	if !l.members.Sole() {
		return nil
	}
	lost, empty := f.host.dir.Suspects.Of(f.cfg.ID)&nodedir.LogLost != 0, l.log.LastIndex() == 0
	switch {
	case unreadable, l.logged != nil && !l.logged.Sole():
	case lost && (f.hasAssignedPeers() || empty && hasEntry(dir, snapshot.QuarantineName)):
	case empty && f.hasAssignedPeers() && f.host.dir.Votes.Get(f.cfg.ID).For != f.self():
		// Either it never ran, or its files are gone. A recovery election finds out.
		if err := f.recordLoss(nodedir.TailLost); err != nil {
			return err
		}
	default:
		return nil
	}
	l.members = l.members.AsProvisional()
	return nil
}

// readChanges reads the configuration entries after the checkpoint.
func (l *loaded) readChanges() error {
	for next, end := max(l.index+1, l.log.FirstIndex()), l.log.LastIndex()+1; next < end; {
		entries, err := l.log.Entries(next, end, maxApplyBytes)
		if err != nil {
			return err
		}
		for _, e := range entries {
			kind, body, ok := record.ParseControl(e.Data)
			if !ok || kind != record.KindConfChange {
				continue
			}
			if l.logged != nil {
				l.members = l.logged
			}
			if l.logged, err = decodeChange(l.members.Self(), e.Index, body); err != nil {
				return fmt.Errorf("index %d: %w", e.Index, err)
			}
		}
		next += uint64(len(entries))
	}
	if l.logged == nil {
		return nil
	}
	return l.log.Sync() // the previous process may have been killed before it flushed them
}

// checkLost returns ErrReplicaLost if the group's only replica is empty because the node's directory was replaced.
func (f *groupFiles) checkLost(l *loaded) error {
	alone := !f.hasAssignedPeers() && (l.members.Sole() || f.assignment.Load().Epoch != 0)
	if alone && f.lost(l.log) {
		return ErrReplicaLost
	}
	return nil
}

// lost reports whether a log is empty because the node's directory was replaced, and the group must not restart from it.
func (f *groupFiles) lost(log *segment.Log) bool {
	return f.cfg.RefuseLost && log.LastIndex() == 0 && f.host.dir.Suspects.Of(f.cfg.ID)&nodedir.LogLost != 0
}

// HasVoted reports whether the node has durably stored a term of the group.
func (h *Host) HasVoted(id GroupID) bool { return h.dir.Votes.Get(id).Term != 0 }

// CheckMissing must be called before the directory of a group is created. If the node has a vote of the group, its replica has run and
// the files are lost. A replica with others is then made suspect. A sole one gets ErrReplicaLost, and the directory must
// stay absent, so that the loss is found again and the operator can put the files back. The directory must be flushed before
// the group first starts.
func (h *Host) CheckMissing(cfg *GroupConfig) error {
	if !h.HasVoted(cfg.ID) {
		return nil
	}
	f := groupFiles{host: h, cfg: cfg, assignment: new(atomic.Pointer[membership.Assignment])}
	f.assignment.Store(&cfg.Assignment)
	if !f.hasAssignedPeers() && (cfg.Assignment.Epoch != 0 || f.founders().Sole()) {
		return &FencedError{cfg.ID, fmt.Errorf(`%w: restore %s, or run "whippet partition recover"`, ErrReplicaLost, cfg.Dir)}
	}
	f.logger().Error("the directory of a replica is missing; it restarts empty and resynchronizes from any other replicas", "dir", cfg.Dir)
	return f.recordLoss(nodedir.TailLost | nodedir.LogLost)
}
