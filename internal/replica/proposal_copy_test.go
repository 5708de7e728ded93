package replica

import (
	"bytes"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Request buffers and the shard's slab of entries are reused as soon as a proposal was stepped. Raft copies both, but its API does not
// promise that. If an upgrade of raft fails this test, propose has to make the copies.
func TestRaftCopiesProposals(t *testing.T) {
	r := newRig(t, vfs.NewMem(1))
	r.lead()
	want := r.m.encode(0, 42)
	entry := &raftpb.Entry{Data: bytes.Clone(want)}
	proposal := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: ptr(uint64(1)), Entries: []*raftpb.Entry{entry}}
	if err := r.g.rn.Step(proposal); err != nil {
		t.Fatal(err)
	}
	clear(entry.Data)
	entry.Data, proposal.Entries[0] = nil, nil
	r.tick(1)
	last := r.g.Log().LastIndex()
	if got, err := r.g.Log().Entries(last, last+1, 1<<20); err != nil || !bytes.Equal(got[0].Data, want) {
		t.Errorf("the log ends with %v, want %v: %v", got, want, err)
	}
}
