package presence

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

// TestFrames holds the frames against their bytes: nodes of two releases have to understand each other.
func TestFrames(t *testing.T) {
	hs := []heartbeat{{group: 5, term: 1, commit: 9, flags: flagSleep},
		{group: group.Metadata, term: MaxTerm, commit: 1 << 60, flags: flagResigned}}
	beats := appendHeartbeatsHeader(nil, 3, 77)
	for _, h := range hs {
		beats = appendHeartbeat(beats, h)
	}
	es := []exception{{5, notFollowing}, {group.Metadata, notAsleep}}
	answers := appendAnswerHeader(nil, 2, 5*time.Nanosecond, true)
	for _, e := range es {
		answers = appendException(answers, e)
	}
	for _, tt := range []struct {
		kind  uint8
		bytes []byte
		want  string
		frame Frame
	}{
		{KindHeartbeats, beats, "0300" + "4d00000000000000" +
			"0500000000000000" + "01000000" + "0900000000000000" + "01" +
			"0000000000000080" + "ffffffff" + "0000000000000010" + "02",
			Frame{from: 9, shard: 3, sent: 77, urgent: true, heartbeats: hs}},
		{KindAnswer, answers, "0200" + "0500000000000000" + "01" +
			"0500000000000000" + "01" + "0000000000000080" + "02",
			Frame{from: 9, shard: 2, sent: 5, urgent: true, answer: true, exceptions: es}},
		{KindHeartbeats, beats[:heartbeatsHeader], "03004d00000000000000", Frame{from: 9, shard: 3, sent: 77}},
		{KindAnswer, answers[:answerHeader], "0200050000000000000001", Frame{from: 9, shard: 2, sent: 5, urgent: true, answer: true}},
	} {
		if got := hex.EncodeToString(tt.bytes); got != tt.want {
			t.Errorf("kind %d is written as %s, want %s", tt.kind, got, tt.want)
		}
		var f Frame
		if err := f.Decode(9, tt.kind, tt.bytes); err != nil || !reflect.DeepEqual(f, tt.frame) {
			t.Errorf("kind %d is read as %+v, %v; want %+v", tt.kind, f, err, tt.frame)
		}
		header, size := heartbeatsHeader, heartbeatSize
		if tt.kind == KindAnswer {
			header, size = answerHeader, exceptionSize
		}
		for n := range len(tt.bytes) {
			whole := n >= header && (n-header)%size == 0
			if err := f.Decode(9, tt.kind, tt.bytes[:n]); (err == nil) != whole {
				t.Errorf("kind %d cut at %d: %v", tt.kind, n, err)
			}
		}
	}
}

// TestResignedAtOnce: a disk that fails ends thousands of leaderships. All are told, a bounded number with each ping, until the pings
// are answered.
func TestResignedAtOnce(t *testing.T) {
	s := newScene(t)
	s.do([]string{"nodes", "3"})
	l, other := s.nodes[0], s.nodes[1]
	out := &l.table.node(other.id).to[1]
	for i := range group.ID(2*maxResigned + 1) {
		out.resigned = append(out.resigned, resigned{group: 1000 + i, term: 1})
	}
	for left := 2*maxResigned + 1; left > 0; {
		s.tick()
		if now := len(out.resigned); now != max(0, left-maxResigned) {
			t.Fatalf("%d are left of %d after a ping", now, left)
		}
		left = len(out.resigned)
	}
}
