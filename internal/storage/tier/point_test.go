package tier

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

const goldenPoint = "WPPOINT\x01\x00\x00\x00\x00\x00\x00\x00\x00" + `{"Index":9,"Time":5,"Catalog":"AQ==","Positions":{"7":{"Time":4,` +
	`"Floor":{"Generation":1,"Epoch":2,"Start":3},"UploadedEnd":6,"Next":8,"Offsets":[{"kind":1,"id":2,"offset":3}]}},` +
	`"Credentials":false,"Locked":["bob"]}`

func withChecksum(b []byte) []byte { return le.AppendUint64(bytes.Clone(b), xxh3.Hash(b)) }

func TestPointFormat(t *testing.T) {
	want := &Point{PointID: PointID{9, 5}, Catalog: []byte{1}, Locked: []string{"bob"}, Positions: Positions{
		7: {Time: 4, Floor: Floor{1, 2, 3}, UploadedEnd: 6, Next: 8, Offsets: []wire.RestoredOffset{{Kind: 1, ID: 2, Offset: 3}}},
	}}
	keys := [][]byte{make([]byte, 32), bytes.Repeat([]byte{1}, 32)}
	encrypted, err := want.Encode(keys[1])
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range [][]byte{withChecksum([]byte(goldenPoint)), encrypted} {
		if got, err := ParsePoint(b, keys); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v, %v", got, err)
		}
		for i := range b {
			flipped := bytes.Clone(b)
			flipped[i] ^= 2
			for _, damaged := range [][]byte{flipped, b[:i]} {
				if _, err := ParsePoint(damaged, keys); !errors.Is(err, ErrCorrupt) {
					t.Fatalf("damage at byte %d: %v", i, err)
				}
			}
		}
	}
}

// An older point could undo a revocation, so only corruption makes it an alternative.
func TestNewestPointIsNotSkippedForItsKeyOrVersion(t *testing.T) {
	encrypted, _ := new(Point).Encode(make([]byte, 32))
	newer := withChecksum(bytes.Replace([]byte(goldenPoint), []byte{1}, []byte{2}, 1))
	for content, want := range map[string]any{string(encrypted): new(*PointKeyError), string(newer): new(*record.VersionError)} {
		store := simstore.New()
		store.Restore("old/"+PointID{Index: 9, Time: 5}.Name(), withChecksum([]byte(goldenPoint)))
		store.Restore("old/"+PointID{Index: 10, Time: 1}.Name(), []byte(content))
		if p, _, err := NewestPoint(t.Context(), NewArchive(store, "old"), nil); !errors.As(err, want) {
			t.Errorf("%+v, %v; want %T", p, err, want)
		}
	}
}

func FuzzParsePoint(f *testing.F) {
	f.Add([]byte(goldenPoint))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := ParsePoint(withChecksum(b), nil); (p == nil) == (err == nil) {
			t.Errorf("%+v, %v", p, err)
		}
	})
}
