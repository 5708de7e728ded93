package protocol

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// frameReplay sends captured frames to a new node. The numbers that the capture got from its own node are replaced.
type frameReplay struct {
	*fleet.LeasedSession

	link               *fleet.Raw
	incarnation, owner uint64
}

func (r *frameReplay) adapt(frame []byte) {
	le := binary.LittleEndian
	replace := func(at int, value uint64) {
		if le.Uint64(frame[at:]) != 0 {
			le.PutUint64(frame[at:], value)
		}
	}
	replace(184, r.Session)
	replace(200, r.incarnation)
	replace(208, r.owner)
	replace(216, r.Session) // any position that the node has applied
	if le.Uint32(frame[196:]) == 109 {
		replace(len(frame)-16, r.incarnation)
		replace(len(frame)-8, r.owner)
	}
}

// capturedMessages decodes the records of a read, which must be the three messages of the capture.
func capturedMessages(t *testing.T, records []byte) {
	t.Helper()
	polled := wire.PolledMessages{Records: records}
	var got []string
	for m := range polled.Messages() {
		headers, err := m.Headers()
		if err != nil || len(headers) != 1 || m.ID != (wire.U128{Lo: m.Offset + 1}) {
			t.Errorf("message %+v: %v", m, err)
		}
		got = append(got, string(m.Payload))
	}
	for b := range polled.Batches() {
		if err := b.Verify(); err != nil {
			t.Error(err)
		}
	}
	if !slices.Equal(got, []string{"plain", "first", "second"}) {
		t.Errorf("messages: %q", got)
	}
}

func TestCapturedSessionOfTheRustClient(t *testing.T) {
	t.Parallel()
	capture, err := os.ReadFile("testdata/rust-0.12.2.frames")
	if err != nil {
		t.Fatal(err)
	}
	node := fleet.Start(t, nil)
	le := binary.LittleEndian
	r := frameReplay{LeasedSession: fleet.NewLeasedSession(t), link: fleet.Dial(t, node)}
	var waiting uint64 // the request number of the fetch that finds no messages
	for line := range strings.Lines(string(capture)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == "#" {
			continue
		}
		frame, err := hex.DecodeString(digits)
		if err != nil {
			t.Fatal(err)
		}
		r.adapt(frame)
		r.link.Write(frame)
		number := le.Uint64(frame[168:])
		if name == "waiting_fetch" {
			waiting = number
			continue
		}
		if name == "cancel" { // it has no reply
			continue
		}
		a := r.Read(r.link)
		if waiting != 0 && a.Header.Request == waiting { // leaving the group ends the wait, unless the cancel is first
			waiting, a = 0, r.Read(r.link)
		}
		want := map[string]wire.ErrorCode{"change_feed": wire.ErrFeatureUnavailable}[name]
		if a.Code() != want || a.Header.Request != number || !bytes.Equal(a.Head[224:232], frame[200:208]) {
			t.Fatalf("%s: %v, %+v", name, a.Code(), a.Header)
		}
		if marked := a.Head[220] == 1 && a.Header.Op != 0 && a.Header.Op == a.Header.Commit; marked != (frame[176] >= 128) {
			t.Errorf("%s: committed mark %d, %+v", name, a.Head[220], a.Header)
		}
		body, _ := a.Payload()
		switch name {
		case "login":
			r.Session = le.Uint64(body[4:])
			if version := le.Uint32(body[12:]); version != 12290 {
				t.Errorf("protocol version %d", version)
			}
		case "create_topic": // it ends with the partition's context, one member, and no member known to be in sync
			r.incarnation = le.Uint64(body[len(body)-27:])
		case "route", "route_again":
			if len(body) != 25 || le.Uint64(body) != r.incarnation || le.Uint32(body[20:]) != 1 || body[24] != 0 {
				t.Errorf("%s of incarnation %d: %x", name, r.incarnation, body)
			}
		case "send_sequenced", "send_sequenced_again":
			if offset := le.Uint64(body[16:]); offset != 1 {
				t.Errorf("%s: offset %d", name, offset)
			}
		case "deferred_poll":
			capturedMessages(t, body[40:])
		case "get_external_offset":
			if offset := le.Uint64(body[12:]); offset != 99 {
				t.Errorf("external offset %d", offset)
			}
		case "get_topic":
			if !bytes.Contains(body, le.AppendUint64([]byte("message_expiry\x0c\x08\x00\x00\x00"), 3600000000)) ||
				!bytes.HasSuffix(body, []byte{1, 0, 1, 0}) {
				t.Errorf("topic: %x", body)
			}
		case "fetch":
			if le.Uint32(body) != 1 || le.Uint32(body[8:]) != 0 || le.Uint64(body[48:]) != 3 {
				t.Fatalf("sections: %x", body)
			}
			r.owner = le.Uint64(body[32:])
			capturedMessages(t, body[60:])
		}
	}
}
