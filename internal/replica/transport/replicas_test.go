package transport

import (
	"bytes"
	"encoding/hex"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// Messages between founders keep the format of earlier releases. Others carry both raft IDs, which must be on the nodes of the link.
func TestRaftIDsOnTheWire(t *testing.T) {
	for to, want := range map[uint64]string{2: "", 0x702: "0100000000000000" + "0207000000000000"} {
		q := &queue{open: -1}
		if err := q.appendMessage(5, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(1)), To: &to}); err != nil {
			t.Fatal(err)
		}
		body := bytes.Join(q.buffers, nil)[frameHeader:]
		if got := hex.EncodeToString(body[messageFields:]); got != want {
			t.Errorf("to %#x: %q follows the fixed part, want %q", to, got, want)
		}
		if m, err := decodeMessage(body, 1, 2); err != nil || m.GetFrom() != 1 || m.GetTo() != to {
			t.Errorf("to %#x: decoded as %v, %v", to, m, err)
		}
		if _, err := decodeMessage(body, 3, 2); want != "" && err == nil {
			t.Error("node 3 may speak for a replica on node 1")
		}
	}
}
