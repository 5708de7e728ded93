package partition

import (
	"bytes"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

func testKeys(t *testing.T, fill byte) *record.Keys {
	t.Helper()
	k, err := record.NewKeys(bytes.Repeat([]byte{fill}, 32))
	if err != nil {
		t.Fatal(err)
	}
	k.Begin()
	return k
}

// TestEncryptedSend: a replay is known by its body, on this primary and on the next, whether either of them encrypts or not.
func TestEncryptedSend(t *testing.T) {
	r := newRig(t, Config{})
	secret := []byte("nobody may read this")
	for request, keys := range []*record.Keys{nil, testKeys(t, 'a'), testKeys(t, 'b')} {
		send := func(payload []byte) *Send {
			s := &Send{Client: client(1).client, User: client(1).user, Request: uint64(request + 1), Batch: rawBatch(2, 0, payload)}
			if data := r.p.Admit(s); data != nil {
				if bytes.Contains(data, payload) == (keys != nil) {
					t.Errorf("request %d: plain text in the entry: %v", s.Request, keys == nil)
				}
				r.apply(data, s)
			}
			return s
		}
		r.p.cfg.Keys = keys
		first, other := send(secret), send([]byte("another message"))
		if first.Err != nil || first.Duplicate || other.Err != nil || other.Duplicate {
			t.Errorf("request %d: %+v, %+v", request+1, first, other)
		}
		for _, r.p.cfg.Keys = range []*record.Keys{keys, nil, testKeys(t, 'c')} {
			if s := send(secret); !s.Duplicate || s.BaseOffset != first.BaseOffset {
				t.Errorf("request %d: a replay was not known: %+v", request+1, s)
			}
		}
	}
}

// TestRejectedSendIsPlainAgain: it may be forwarded to another node.
func TestRejectedSendIsPlainAgain(t *testing.T) {
	r := newRig(t, Config{Keys: testKeys(t, 'a')})
	for _, leading := range []bool{true, false} {
		want := rawBatch(2, 0, []byte("x"))
		s := &Send{Batch: bytes.Clone(want)}
		if r.p.Admit(s) == nil || bytes.Equal(s.Batch.Frames(), want.Frames()) {
			t.Fatal("not encrypted")
		}
		if !leading {
			r.p.stopLeading()
		}
		r.p.Rejected([]replica.Request{s})
		if err := s.Verify(); err != nil || !bytes.Equal(s.Batch.Frames(), want.Frames()) {
			t.Errorf("leading %v: %v", leading, err)
		}
	}
}

// TestUnreadableIsTold of batches whose key this replica lacks.
func TestUnreadableIsTold(t *testing.T) {
	var told []record.KeyID
	r := newRig(t, Config{Keys: testKeys(t, 'a'), OnMissingKey: func(id record.KeyID) { told = append(told, id) }})
	r.send(client(1), 1, 1)
	lacking := r.p.cfg.Keys
	r.p.cfg.Keys = testKeys(t, 'b')
	s := &Send{Batch: rawBatch(1, 0, []byte("x"))}
	data := r.p.Admit(s)
	r.p.cfg.Keys = lacking
	r.apply(data, s)
	if want := []record.KeyID{record.IDOfKey(bytes.Repeat([]byte{'b'}, 32))}; !slices.Equal(told, want) {
		t.Errorf("told of %v, want %v", told, want)
	}
}
