package partition

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
)

func keptEntry(k record.Kept) []byte {
	return new(record.KeptBuilder).Finish(record.AppendControl(nil, record.KindKept, nil), 3, k)
}

func TestOnlyAWholePassReplacesTheImage(t *testing.T) {
	t.Parallel()
	whole := record.Kept{Next: 6, First: true, Last: true}
	for name, tt := range map[string]struct {
		records  []record.Kept
		boundary uint64
	}{
		"unfinished":             {[]record.Kept{{Next: 4, First: true}}, 0},
		"finished":               {[]record.Kept{{Next: 4, First: true}, {Base: 4, Next: 8, Last: true}}, 8},
		"first record lost":      {[]record.Kept{whole, {Base: 4, Next: 8, Last: true}}, 6},
		"middle record lost":     {[]record.Kept{whole, {Next: 2, First: true}, {Base: 4, Next: 8, Last: true}}, 6},
		"restarted":              {[]record.Kept{{Next: 2, First: true}, whole}, 6},
		"older than the current": {[]record.Kept{whole, {Next: 5, First: true, Last: true}}, 6},
	} {
		r := newRig(t, Config{})
		r.send(identity{}, 0, 10)
		for _, k := range tt.records {
			r.apply(keptEntry(k))
		}
		if got := r.p.Image().Boundary(); got != tt.boundary {
			t.Errorf("%s: the boundary is %d, want %d", name, got, tt.boundary)
		}
	}
}

func TestKeptRecordBeyondTheEndBreaksAnInvariant(t *testing.T) {
	t.Parallel()
	for _, entry := range [][]byte{keptEntry(record.Kept{Next: 1}), record.AppendControl(nil, record.KindKept, []byte("short"))} {
		if err := newRig(t, Config{}).p.Apply(record.Entry{Index: 1, Term: 1, Data: entry}, nil); !errors.As(err, new(*InvariantError)) {
			t.Errorf("got %v", err)
		}
	}
}

func TestCheckpointOfACompactedPartition(t *testing.T) {
	t.Parallel()
	r := newRig(t, Config{})
	r.send(identity{}, 0, 10)
	plain := r.p.Checkpoint(nil)
	r.apply(keptEntry(record.Kept{Next: 6, Time: 0x11, Tombstone: 0x22, Messages: 3, First: true, Last: true}))
	r.apply(keptEntry(record.Kept{Next: 4, First: true}))
	want, _ := hex.DecodeString(strings.ReplaceAll("0700000000000000"+
		"0000000000000000 01000000 0200000000000000 0600000000000000 1100000000000000 2200000000000000 03000000 00010000"+
		"0000000000000000 01000000 0300000000000000 0400000000000000 0000000000000000 0000000000000000 00000000 00010000", " ", ""))
	want = append(want, plain...)
	if got := r.p.Checkpoint(nil); !bytes.Equal(got, want) {
		t.Fatalf("got\n%x, want\n%x", got, want)
	}
	restored := New(Config{})
	if err := restored.Restore(nil, want, 3); err != nil || !bytes.Equal(restored.Checkpoint(nil), want) {
		t.Errorf("it does not survive a restore: %v", err)
	}
	for n := 1; n < len(want); n++ {
		if err := New(Config{}).Restore(nil, want[:n], 3); !errors.Is(err, ErrCorruptRecord) {
			t.Fatalf("truncated to %d bytes: %v", n, err)
		}
	}
}
