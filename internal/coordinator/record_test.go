package coordinator

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
)

// prefix follows the kind: group "g", user 1 created at 2, time 3.
const prefix = "01000000 67 01000000 0200000000000000 0300000000000000"

// documented has a record of each kind, written out from docs/storage-format.md.
var documented = map[string]logRecord{
	"01" + prefix + "04000000 01000000 63 01000000 72 01000000 6d 01" +
		"01000000 01000000 6d 01000000 69 00000000 01000000 68 0500000000000000 0600000000000000 01000000 01000000 72 01000000 aa 01000000 bb": {
		kind: recordGeneration, generation: Generation{4, "c", "r", "m", true,
			[]Member{{"m", "i", "", "h", 5, 6, []Protocol{{"r", []byte{0xaa}}}, []byte{0xbb}}}},
	},
	"02" + prefix + "01000000 04000000 05000000 06000000 0700000000000000 0800000000000000 ffffffff 01000000 78 0900000000000000": {
		kind: recordCommit, offsets: []Offset{{Key{Partition{4, 5, 6}, 7}, 8, -1, "x", 9}},
	},
	"03" + prefix + "01000000 04000000 05000000 06000000 0700000000000000": {kind: recordDeleteOffsets, keys: []Key{{Partition{4, 5, 6}, 7}}},

	"04" + prefix: {kind: recordDeleteGroup},
	"05" + prefix: {kind: recordExpire},
}

func unhex(t testing.TB, text string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestRecordFormat(t *testing.T) {
	for text, want := range documented {
		want.group, want.user, want.time = "g", User{1, 2}, 3
		data := unhex(t, text)
		if got, err := decodeRecord(data); err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		for n := range data {
			if _, err := decodeRecord(data[:n]); !errors.Is(err, errCorrupt) {
				t.Errorf("%d bytes of kind %d: %v", n, want.kind, err)
			}
		}
	}
	_, errRecord := decodeRecord([]byte{13})
	_, errCheckpoint := decodeCheckpoint([]byte{3})
	if !errors.Is(errRecord, replica.ErrUnknownEntry) || !errors.Is(errCheckpoint, replica.ErrUnknownEntry) {
		t.Errorf("formats of a newer release: %v, %v", errRecord, errCheckpoint)
	}
}

func FuzzRecord(f *testing.F) {
	for text := range documented {
		f.Add(unhex(f, text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := decodeRecord(data); err == nil && !bytes.Equal(r.append(nil), data) {
			t.Errorf("%+v is encoded differently", r)
		}
	})
}

func FuzzCheckpoint(f *testing.F) {
	for text := range documented {
		f.Add(unhex(f, "01"+text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := decodeCheckpoint(data)
		if err != nil {
			return
		}
		if again, err := decodeCheckpoint(s.appendCheckpoint(nil)); err != nil || !reflect.DeepEqual(again, s) {
			t.Errorf("got %+v, %v; want %+v", again, err, s)
		}
	})
}
