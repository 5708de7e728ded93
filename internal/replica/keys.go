package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// KeyUser is a Machine whose state can refer to encrypted data outside the log.
type KeyUser interface {
	// CheckpointKeys returns the keys of the data that a checkpoint refers to. Any goroutine.
	CheckpointKeys(state []byte) ([]record.KeyID, error)
}

// checkpointKeys implements snapshot.Config.StateKeys.
func (h *Host) checkpointKeys(id GroupID, dir string) ([]record.KeyID, error) {
	g := h.Group(id)
	if g == nil {
		return nil, nil
	}
	user, ok := g.Machine().(KeyUser)
	if !ok {
		return nil, nil
	}
	state, err := LoadState(segment.List(h.cfg.FS, dir), id)
	if err != nil {
		return nil, err
	}
	return user.CheckpointKeys(state)
}

// LoadState returns the state machine's part of the newest checkpoint in a directory, or segment.ErrNoCheckpoint.
func LoadState(dir segment.Dir, id GroupID) (state []byte, err error) {
	_, body, err := dir.LoadCheckpoint(uint64(id))
	if err == nil {
		_, _, state, err = snapshot.DecodeCheckpoint(body, 0)
	}
	return state, err
}

// lacksKey reports whether an append must be dropped, because the destination of a move could not decrypt it. A voter stores such entries,
// since its quorum may depend on that, and only has the key reported.
func (m *Mover) lacksKey(msg *raftpb.Message) bool {
	keys := m.g.host.cfg.Keys
	if !keys.Watches() {
		return false
	}
	members := m.Members()
	learner := !members.IsVoter(members.Self()) && (m.logged == nil || !m.logged.IsVoter(members.Self()))
	for _, e := range msg.Entries {
		if e.GetType() != raftpb.EntryNormal {
			learner = false // this may be its promotion
		} else if err := keys.AdmitEntry(e.Data, learner); err != nil {
			if !m.keyLogged {
				m.keyLogged = true
				m.g.logger().Error("refusing the entries of a move", "error", err)
			}
			return true
		}
	}
	return false
}
