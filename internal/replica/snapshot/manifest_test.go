package snapshot

import (
	"testing"

	"github.com/whippetmq/whippet/internal/storage/segment"
)

func FuzzManifest(f *testing.F) {
	man := Manifest{Group: 5, Index: 10, Term: 2, CheckpointBytes: 100, CheckpointSum: 7, Pieces: []segment.SnapshotFile{
		{First: 1, Last: 4, Length: 1000, Chain: 5}, {BaseOffset: 3, First: 5, Last: 10, Before: 5, Length: 2000, Term: 1, Repeated: true},
	}}
	f.Add(man.Encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeManifest(b)
		if err != nil {
			return
		}
		if got := m.Encode(); string(got) != string(b) {
			t.Errorf("%x became %x", b, got)
		}
	})
}
