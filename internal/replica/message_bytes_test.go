package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/record"
	"github.com/whippetmq/whippet/internal/record/recordtest"
	"github.com/whippetmq/whippet/internal/txn"
)

// The image of a primary with free space must not use up the reserve of a full follower.
func TestKeptRecordsCountAsMessages(t *testing.T) {
	kept, trim := record.AppendControl(nil, record.KindKept, make([]byte, 1000)), record.AppendControl(nil, record.KindTrim, nil)
	if got := messageBytes([]*raftpb.Entry{{Data: kept}, {Data: trim}, {}}); got != int64(len(kept)) {
		t.Errorf("%d bytes, want %d", got, len(kept))
	}
}

// A transaction must be able to end on a full follower too. A gap is part of a restore, which can wait.
func TestMarkersDoNotCountAsMessages(t *testing.T) {
	marker, gap := recordtest.Marker(0, 1, txn.Producer{ID: 1}, 16, false), recordtest.Gap(1, 1, 5)
	if m, g := messageBytes([]*raftpb.Entry{{Data: marker}}), messageBytes([]*raftpb.Entry{{Data: gap}}); m != 0 || g != record.HeaderSize {
		t.Errorf("a marker counts for %d bytes, a gap for %d", m, g)
	}
}
