package side

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestEncoding(t *testing.T) {
	want := Message{Kind: Report, Flags: 0x81, Nonce: 0x0102, From: 1, To: 2, Term: 3, Index: 4, LogTerm: 5}
	m := want.Encode()
	if context := "WPS1\x06\x81\x00\x00\x02\x01\x00\x00\x00\x00\x00\x00"; string(m.Context) != context || m.GetType() != raftpb.MsgAppResp {
		t.Errorf("%v with context %q, want MsgAppResp with %q", m.GetType(), m.Context, context)
	}
	if got, ok := Decode(m); !ok || got != want {
		t.Errorf("decoded %+v, %t", got, ok)
	}
	if term := (Message{Kind: Inquire}).Encode().GetTerm(); term != 1 {
		t.Errorf("term 0 is sent as %d, want 1", term)
	}
	for _, other := range []*raftpb.Message{
		{Type: m.Type},
		{Type: m.Type, Context: m.Context[:15]},
		{Type: m.Type, Context: []byte("CampaignTransfer")},
		{Type: raftpb.MsgHeartbeatResp.Enum(), Context: m.Context},
	} {
		if _, ok := Decode(other); ok {
			t.Errorf("%v was decoded as a side message", other)
		}
	}
}
