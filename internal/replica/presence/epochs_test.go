package presence

import (
	"encoding/hex"
	"slices"
	"testing"
)

func TestHeartbeatWithEpochs(t *testing.T) {
	const header = "0300" + "4d00000000000000"
	const epochs = "0000000000000000" + "00000000" + "0700000000000000" + "04"
	frame, _ := hex.DecodeString(header + "0500000000000000" + "01000000" + "0900000000000000" + "00" + epochs)
	h := heartbeat{group: 5, term: 1, commit: 9, epochs: Epochs{To: 7}}
	if got := appendHeartbeat(appendHeartbeatsHeader(nil, 3, 77), h); !slices.Equal(got, frame) {
		t.Errorf("encoded as %x", got)
	}
	var f Frame
	if err := f.Decode(2, KindHeartbeats, frame); err != nil || !slices.Equal(f.heartbeats, []heartbeat{h}) {
		t.Errorf("decoded as %+v, %v", f.heartbeats, err)
	}
	if len(dropRepeated(frame, 5)) != heartbeatsHeader || len(dropRepeated(frame, 0)) != len(frame) {
		t.Error("the epochs were taken for a heartbeat")
	}
	if orphan, _ := hex.DecodeString(header + epochs); f.Decode(2, KindHeartbeats, orphan) == nil {
		t.Error("epochs without a heartbeat were accepted")
	}
}
